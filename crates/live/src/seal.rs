//! The seal: the state of a part as its page keeps it, so that any node can continue the part.
//!
//! A seal is one signature for each secret of the handler, with dots between them, and then the
//! state. So nodes accept each other's seals while a secret is replaced.
//!
//! Invariant: a seal opens only for the namespace, user, name and args that it was made for.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use subtle::ConstantTimeEq as _;
use waxwing_rights::Handler;

const PURPOSE: &str = "live seal";
/// Bytes of a signature.
const SIGNATURE_LEN: usize = 16;

/// The part that a seal belongs to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sealer<'a> {
    pub(crate) handler: &'a Handler,
    pub(crate) namespace: &'a str,
    pub(crate) user: Option<&'a str>,
    pub(crate) name: &'a str,
    pub(crate) args: &'a str,
}

impl Sealer<'_> {
    /// `state` is a JSON object.
    pub(crate) fn seal(&self, state: &str) -> String {
        self.signatures(state).join(".") + state
    }

    /// The state in a valid seal.
    pub(crate) fn open<'s>(&self, seal: &'s str) -> Option<&'s str> {
        let (signatures, state) = seal.split_at(seal.find('{')?);
        let valid = self.signatures(state);
        let is_valid =
            |one: &str| valid.iter().any(|it| it.as_bytes().ct_eq(one.as_bytes()).into());
        signatures.split('.').any(is_valid).then_some(state)
    }

    fn signatures(&self, state: &str) -> Vec<String> {
        let Self { handler, namespace, user, name, args } = *self;
        // No user has an empty name.
        let texts = [namespace, user.unwrap_or_default(), name, args, state];
        let signatures = handler.sign_for(PURPOSE, &texts);
        signatures.map(|it| URL_SAFE_NO_PAD.encode(&it.as_ref()[..SIGNATURE_LEN])).collect()
    }
}

#[cfg(test)]
mod tests {
    use waxwing_rights::Handler;
    use waxwing_rights::handler::RawHandler;

    use super::Sealer;

    const STATE: &str = r#"{"count":1}"#;

    /// Each letter stands for a secret.
    fn handler(letters: &str) -> Handler {
        let secret = |letter: char| format!("whsec_{} ", letter.to_string().repeat(32));
        let (url, secret) = (Some("http://a/".into()), Some(letters.chars().map(secret).collect()));
        Handler::new(&RawHandler { url, secret, ..RawHandler::default() }).unwrap()
    }

    fn sealer(handler: &Handler) -> Sealer<'_> {
        Sealer { handler, namespace: "shop", user: Some("ann"), name: "A", args: "{}" }
    }

    #[test]
    fn seal_opens_only_for_its_part() {
        let (handler, other_handler) = (handler("a"), handler("b"));
        let own = sealer(&handler);
        let seal = own.seal(STATE);
        assert_eq!(own.open(&seal), Some(STATE));
        for other in [
            Sealer { namespace: "other", ..own },
            Sealer { user: Some("bob"), ..own },
            Sealer { user: None, ..own },
            Sealer { user: Some("an"), name: "nA", ..own },
            Sealer { args: r#"{"id":2}"#, ..own },
            sealer(&other_handler),
        ] {
            assert_eq!(other.open(&seal), None, "{other:?}");
        }
        for forged in [&seal.replace(":1", ":2"), &seal[1..], STATE, &format!(".{STATE}"), ""] {
            assert_eq!(own.open(forged), None, "{forged}");
        }
    }

    #[test]
    fn one_common_secret_opens_the_seal() {
        for (made, opened) in [("a", "ba"), ("ba", "a"), ("ba", "b")] {
            let seal = sealer(&handler(made)).seal(STATE);
            assert_eq!(sealer(&handler(opened)).open(&seal), Some(STATE), "{made} {opened}");
        }
    }

    /// Pages keep their seals while the nodes are upgraded.
    #[test]
    fn format_is_stable() {
        assert_eq!(sealer(&handler("a")).seal(STATE), r#"eKmataHrTjaiV6tyImEMIg{"count":1}"#);
    }
}
