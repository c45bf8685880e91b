//! The text by which an operator searches for clients. It can be a user, the id of a key, a session
//! or an address, and each client that fits one of them is found.
//!
//! Invariant: a key or token in the text is replaced by its name. No answer repeats the secret.

use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};

use waxwing_base::types::SessionId;
use waxwing_rights::{key, token};

use crate::ClientName;

/// What the text can mean.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SearchTerm<'a> {
    /// A user, or the id of a key.
    pub(super) name: Cow<'a, str>,
    pub(super) session: Option<SessionId>,
    /// With a port, it fits only one connection.
    pub(super) address: Option<(IpAddr, Option<u16>)>,
}

/// Replaces a key by its id, and a token by its user. Returns any other text unchanged. Empty for a
/// token without a user.
pub fn without_secret(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    if let Some(id) = key::id_of(text.as_bytes()) {
        return id.into();
    }
    match token::inspect(text).filter(|(header, _)| header.is_object()) {
        Some((_, claims)) => claims["sub"].as_str().unwrap_or_default().to_owned().into(),
        None => text.into(),
    }
}

impl<'a> SearchTerm<'a> {
    /// `None` if the text is empty, or a token without a user.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let name = without_secret(text);
        let (session, address) = (SessionId::parse(&name), parse_address(&name));
        (!name.is_empty()).then_some(Self { name, session, address })
    }

    pub(super) fn fits(&self, client: &ClientName) -> bool {
        let ClientName { user, key, session, address, .. } = client;
        self.fits_any([user, key], *session, address)
    }

    /// `names` are the user and the key of a client.
    pub(super) fn fits_any(
        &self,
        names: [&str; 2],
        session: Option<SessionId>,
        address: &str,
    ) -> bool {
        names.contains(&&*self.name)
            || (session.is_some() && session == self.session)
            || self.has_address(address)
    }

    fn has_address(&self, address: &str) -> bool {
        let Some((host, port)) = self.address else { return false };
        parse_address(address).is_some_and(|(of, at)| of == host && (port.is_none() || at == port))
    }
}

/// An address with or without a port. IPv6 addresses can have brackets.
fn parse_address(text: &str) -> Option<(IpAddr, Option<u16>)> {
    if let Ok(address) = text.parse::<SocketAddr>() {
        return Some((address.ip().to_canonical(), Some(address.port())));
    }
    let host = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    Some((host.parse::<IpAddr>().ok()?.to_canonical(), None))
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::SessionId;
    use waxwing_rights::development;
    use waxwing_rights::key::{RANDOM_LEN, generate};

    use super::{SearchTerm, without_secret};
    use crate::ClientName;

    #[test]
    fn term_fits_user_key_session_or_address() {
        let client = ClientName {
            user: "42".into(),
            key: "k7".into(),
            session: Some(SessionId([0xab; 16])),
            address: "[::ffff:192.0.2.1]:5000".into(),
            ..ClientName::default()
        };
        let v6 = ClientName { address: "[2001:db8::1]:5000".into(), ..ClientName::default() };
        for (words, is_client, is_v6) in [
            ("42", true, false),
            (" k7 ", true, false),
            ("4", false, false),
            (&*"ab".repeat(16), true, false),
            (&*"AB".repeat(16), true, false),
            (&*"ac".repeat(16), false, false),
            ("192.0.2.1", true, false),
            ("192.0.2.1:5000", true, false),
            ("192.0.2.1:5001", false, false),
            ("192.0.2.10", false, false),
            ("2001:db8:0::1", false, true),
            ("[2001:db8::1]", false, true),
            ("[2001:db8::1]:5000", false, true),
            ("[2001:db8::1]:50", false, false),
        ] {
            let term = SearchTerm::parse(words).unwrap();
            assert_eq!((term.fits(&client), term.fits(&v6)), (is_client, is_v6), "{words}");
        }
        assert_eq!(SearchTerm::parse(" "), None);
    }

    #[test]
    fn secrets_are_replaced_by_names() {
        let (id, key) = generate(&[1; RANDOM_LEN]);
        assert_eq!(without_secret(&key), id);
        assert_eq!(without_secret(&format!(" {}\n", development::token("ann", 1))), "ann");
        assert_eq!(SearchTerm::parse(&development::token("", 1)), None);
        for words in ["a.b.c", "room:1", "wx_a", "10.0.0.1"] {
            assert_eq!(without_secret(words), words);
        }
    }
}
