//! The seal: the state of a part as its page keeps it, so that any node can continue the part.
//!
//! | Format | Contents, with dots between them |
//! | --- | --- |
//! | encrypted | `2`; a random key, encrypted with each secret of the handler; the state, encrypted with that key |
//! | signed | a signature for each secret; the readable state follows without a dot |
//!
//! So nodes accept each other's seals while a secret is replaced. Nodes of 0.7.0 have only the
//! signed format.
//!
//! Invariant: a seal opens only for the namespace, user, name and args that it was made for.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use subtle::ConstantTimeEq as _;
use waxwing_rights::Handler;

use super::PartError;
use super::cipher::{self, FORMAT};

const ENCRYPTION_PURPOSE: &str = "live seal 2";
const SIGNATURE_PURPOSE: &str = "live seal";
/// Bytes of a signature.
const SIGNATURE_LEN: usize = 16;
/// The encrypted keys that a node tries. A handler has fewer secrets.
const KEYS_MAX: usize = 16;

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
    pub(crate) fn encrypt(&self, state: &str) -> String {
        let (key, part) = (cipher::random::<32>(), self.part(None));
        let mut seal = FORMAT.to_owned();
        for secret in self.handler.keys_for(ENCRYPTION_PURPOSE) {
            seal += &cipher::encrypt(&secret, &part, &key);
            seal.push('.');
        }
        seal + &cipher::encrypt(&hmac::Key::new(hmac::HMAC_SHA256, &key), &[], state.as_bytes())
    }

    /// Like `encrypt`, but the page can read the state.
    pub(crate) fn sign(&self, state: &str) -> String {
        self.signatures(state).join(".") + state
    }

    /// The state in a seal. `None` if the seal is forged, or belongs to another part or secret.
    pub(crate) fn open(&self, seal: &str) -> Result<Option<String>, PartError> {
        if let Some(encrypted) = seal.strip_prefix(FORMAT) {
            return Ok(self.decrypt(encrypted));
        }
        let (signatures, state) = seal.split_at(seal.find('{').ok_or(PartError::UnknownSeal)?);
        let valid = self.signatures(state);
        let is_valid =
            |one: &str| valid.iter().any(|it| it.as_bytes().ct_eq(one.as_bytes()).into());
        Ok(signatures.split('.').any(is_valid).then(|| state.to_owned()))
    }

    fn decrypt(&self, encrypted: &str) -> Option<String> {
        let ((keys, state), part) = (encrypted.rsplit_once('.')?, self.part(None));
        let key = self.handler.keys_for(ENCRYPTION_PURPOSE).find_map(|secret| {
            keys.split('.').take(KEYS_MAX).find_map(|key| cipher::decrypt(&secret, &part, key))
        })?;
        let state = cipher::decrypt(&hmac::Key::new(hmac::HMAC_SHA256, &key), &[], state)?;
        String::from_utf8(state).ok()
    }

    fn signatures(&self, state: &str) -> Vec<String> {
        let signed = self.part(Some(state));
        let sign =
            |key| URL_SAFE_NO_PAD.encode(&hmac::sign(&key, &signed).as_ref()[..SIGNATURE_LEN]);
        self.handler.keys_for(SIGNATURE_PURPOSE).map(sign).collect()
    }

    /// The texts that identify the part, and then the state. Each follows its length.
    fn part(&self, state: Option<&str>) -> Vec<u8> {
        let Self { namespace, user, name, args, .. } = *self;
        let mut bytes = Vec::new();
        // No user has an empty name.
        for text in [namespace, user.unwrap_or_default(), name, args].into_iter().chain(state) {
            bytes.extend_from_slice(&(text.len() as u64).to_be_bytes());
            bytes.extend_from_slice(text.as_bytes());
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use waxwing_rights::Handler;
    use waxwing_rights::handler::RawHandler;

    use super::{PartError, Sealer};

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

    fn both_formats(sealer: Sealer<'_>) -> [String; 2] {
        [sealer.encrypt(STATE), sealer.sign(STATE)]
    }

    #[test]
    fn seal_opens_only_for_its_part() {
        let (handler, other_handler) = (handler("a"), handler("b"));
        let own = sealer(&handler);
        for seal in both_formats(own) {
            assert_eq!(own.open(&seal), Ok(Some(STATE.to_owned())));
            for other in [
                Sealer { namespace: "other", ..own },
                Sealer { user: Some("bob"), ..own },
                Sealer { user: None, ..own },
                Sealer { user: Some("an"), name: "nA", ..own },
                Sealer { args: r#"{"id":2}"#, ..own },
                sealer(&other_handler),
            ] {
                assert_eq!(other.open(&seal), Ok(None), "{other:?}");
            }
        }
    }

    #[test]
    fn changed_seal_gives_no_state() {
        let handler = handler("a");
        let own = sealer(&handler);
        for seal in both_formats(own) {
            for at in 0..seal.len() {
                let other = if &seal[at..=at] == "A" { "Q" } else { "A" };
                for forged in [[&seal[..at], other, &seal[at + 1..]].concat(), seal[..at].into()] {
                    assert!(!matches!(own.open(&forged), Ok(Some(_))), "{forged}");
                }
            }
        }
        let [one, other] = [STATE, "{}"].map(|state| own.encrypt(state));
        let (keys, state) = (one.rsplit_once('.').unwrap().0, other.rsplit_once('.').unwrap().1);
        assert_eq!(own.open(&format!("{keys}.{state}")), Ok(None));
    }

    #[test]
    fn equal_states_have_different_seals() {
        let handler = handler("a");
        let [one, other] = [(); 2].map(|()| sealer(&handler).encrypt(STATE));
        assert!(one.split('.').skip(1).all(|piece| !other.contains(piece)), "{one} {other}");
    }

    #[test]
    fn one_common_secret_opens_the_seal() {
        for (made, opened) in [("a", "ba"), ("ba", "a"), ("ba", "b")] {
            for seal in both_formats(sealer(&handler(made))) {
                let state = sealer(&handler(opened)).open(&seal);
                assert_eq!(state, Ok(Some(STATE.to_owned())), "{made} {opened}");
            }
        }
    }

    /// Pages keep their seals while the nodes are upgraded.
    #[test]
    fn formats_are_stable() {
        let handler = handler("a");
        let own = sealer(&handler);
        assert_eq!(own.sign(STATE), r#"eKmataHrTjaiV6tyImEMIg{"count":1}"#);
        let encrypted = concat!(
            "2.",
            "MTExMTExMTExMTExMTExMS3LO09IqrU6XCLyCu8zYn0jf0K7YMN0z7ACTMf6Y02fcvNI-4iWZtSmierK9jjQUw",
            ".MjIyMjIyMjIyMjIyMjIyMu17rXnMUoPD_g4J8_OIUMlbX1_YZ4zyRzKhyA"
        );
        assert_eq!(own.open(encrypted), Ok(Some(STATE.to_owned())));
        assert_eq!(own.open(&encrypted.replacen('2', "3", 1)), Err(PartError::UnknownSeal));
    }
}
