//! The claim `live` of a token, which describes one part.
//!
//! Invariant: a claim counts only for the channel that its token may subscribe to, and only if the
//! issuer may grant parts.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;
use waxwing_broker::{AuthContext, BrokerError};
use waxwing_rights::Handler;

use super::PartError;
use super::cipher::{self, FORMAT};
use super::schedule::PartId;
use super::view::{TOPICS_MAX, View, Viewer, object_text};

const NAME_LEN_MAX: usize = 255;
const MISSING: &str = "it has no claim live";
const SHAPE: &str = "its claim live must be an object with name, and optionally with the objects \
                     args and state, a list of up to 32 topics, track and shared";
const UNREADABLE: &str = "this node can't decrypt its state; check the backend's handler secret, \
                          and upgrade the nodes before the packages";
/// Names the keys with which backends encrypt the first state.
const STATE_PURPOSE: &str = "live state";

/// A part as its backend has granted it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// As if the part were shared.
    view: View,
    is_shared: bool,
}

#[derive(Deserialize)]
struct RawClaim<'a> {
    name: String,
    #[serde(borrow)]
    args: Option<&'a RawValue>,
    #[serde(borrow)]
    state: Option<&'a RawValue>,
    topics: Option<Vec<String>>,
    track: Option<String>,
    shared: Option<bool>,
}

impl Claim {
    /// Reads the claim of the client's verified token.
    pub fn of(auth: &AuthContext, channel: &str) -> Result<Self, PartError> {
        let handler = auth.live_handler(channel).ok_or(PartError::Off)?;
        if !auth.grants_parts() {
            let why = "only the tokens of an app, or of an issuer with live = true, grant parts";
            return Err(PartError::Token(why));
        }
        let live = auth.live_claim().ok_or(PartError::Token(MISSING))?;
        let claim = Self::parse(live.as_bytes(), channel, &handler).map_err(PartError::Token)?;
        auth.may_subscribe_by_name(channel).map_err(|error| match error {
            BrokerError::Removed => error.into(),
            _ => PartError::Token("its claim subscribe must list lv: and the id of the element"),
        })?;
        check_not_removed(auth, &claim.view)?;
        Ok(claim)
    }

    pub(crate) fn parse(
        live: &[u8],
        channel: &str,
        handler: &Handler,
    ) -> Result<Self, &'static str> {
        let live: Option<RawClaim<'_>> = serde_json::from_slice(live).map_err(|_| SHAPE)?;
        let RawClaim { name, args, state, topics, track, shared } = live.ok_or(MISSING)?;
        let topics = topics.unwrap_or_default();
        if !(1..=NAME_LEN_MAX).contains(&name.len()) || topics.len() > TOPICS_MAX {
            return Err(SHAPE);
        }
        let encrypted = state.and_then(|it| serde_json::from_str::<String>(it.get()).ok());
        let decrypted = encrypted.map(|it| decrypt_state(&it, handler).ok_or(UNREADABLE));
        let decrypted = decrypted.transpose()?;
        let state = decrypted.as_deref().or(state);
        let [args, state] = [args, state].map(|it| it.map_or(Some("{}"), object_text).ok_or(SHAPE));
        let args: BTreeMap<String, &RawValue> = serde_json::from_str(args?).map_err(|_| SHAPE)?;
        let view = View {
            channel: channel.into(),
            name: name.into(),
            args: serde_json::to_string(&args).map_err(|_| SHAPE)?.into(),
            state: state?.into(),
            topics: Vec::new(),
            track: track.map(Into::into),
            viewer: Viewer::All,
        };
        Ok(Self { view: view.with_topics(&topics), is_shared: shared.unwrap_or_default() })
    }

    /// The topic in which the user is online, for the first state.
    pub(crate) fn track(&self) -> Option<&Arc<str>> {
        self.view.track.as_ref()
    }

    /// Whether a token with the other claim continues this part.
    pub fn is_same_part(&self, other: &Self) -> bool {
        (&self.view.name, &self.view.args) == (&other.view.name, &other.view.args)
    }

    /// Whether both claims share the part, and list its user as online, in the same way.
    pub fn has_same_viewers(&self, other: &Self) -> bool {
        (self.is_shared, self.track()) == (other.is_shared, other.track())
    }

    pub(crate) fn into_view(self, auth: &AuthContext, part: PartId) -> View {
        let info = auth.info().map(Into::into);
        let viewer = match auth.subject() {
            _ if self.is_shared => Viewer::All,
            Some(name) => Viewer::User { name: name.into(), info },
            None => Viewer::Guest { part, info },
        };
        View { viewer, ..self.view }
    }
}

fn decrypt_state(text: &str, handler: &Handler) -> Option<Box<RawValue>> {
    let text = text.strip_prefix(FORMAT)?;
    let json = handler.keys_for(STATE_PURPOSE).find_map(|key| cipher::decrypt(&key, &[], text))?;
    serde_json::from_slice(&json).ok()
}

/// Refuses a user who was removed from one of the view's topics.
pub(crate) fn check_not_removed(auth: &AuthContext, view: &View) -> Result<(), PartError> {
    if view.topics.iter().any(|topic| auth.is_removed_from(topic)) {
        return Err(BrokerError::Removed.into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use waxwing_rights::handler::RawHandler;

    use super::{Claim, Handler, SHAPE, UNREADABLE};

    fn vector() -> Value {
        serde_json::from_str(include_str!("../../../testdata/live-state.json")).unwrap()
    }

    /// The handler has another secret first, as during a replacement.
    fn parse(live: &str) -> Result<Claim, &'static str> {
        let secrets = format!("whsec_{} {}", "a".repeat(32), vector()["secret"].as_str().unwrap());
        let (url, secret) = (Some("http://a/".into()), Some(secrets));
        let handler = Handler::new(&RawHandler { url, secret, ..RawHandler::default() }).unwrap();
        Claim::parse(live.as_bytes(), "lv:a", &handler)
    }

    #[test]
    fn encrypted_state_is_read_or_refused() {
        let vector = vector();
        let [state, encrypted] = ["state", "encrypted"].map(|it| vector[it].as_str().unwrap());
        for (text, expected) in [
            (encrypted, Ok(state)),
            (&encrypted.replacen('2', "3", 1), Err(UNREADABLE)),
            (&encrypted[..encrypted.len() - 4], Err(UNREADABLE)),
            ("2.", Err(UNREADABLE)),
            ("{}", Err(UNREADABLE)),
        ] {
            let claim = parse(&json!({ "name": "A", "state": text }).to_string());
            assert_eq!(claim.map(|it| it.view.state), expected.map(Into::into), "{text}");
        }
    }

    #[test]
    fn order_of_args_and_topics_has_no_meaning() {
        let one = parse(r#"{"name":"A","args":{"b":1,"a":2},"topics":["y","x"],"track":"x"}"#);
        let other = parse(r#"{"track":"x","args":{"a": 2, "b": 1},"topics":["y"],"name":"A"}"#);
        assert_eq!(one, other);
        assert_eq!(&*one.unwrap().view.args, r#"{"a":2,"b":1}"#);
    }

    #[test]
    fn empty_lists_of_php_are_objects() {
        assert_eq!(parse(r#"{"name":"A","args":[],"state":[]}"#), parse(r#"{"name":"A"}"#));
    }

    #[test]
    fn invalid_claims_are_refused() {
        let topics = format!(r#"{{"name":"A","topics":{:?}}}"#, ["t"; 33]);
        for live in ["true", "{}", r#"{"name":""}"#, r#"{"name":"A","state":[1]}"#, &topics] {
            assert_eq!(parse(live), Err(SHAPE), "{live}");
        }
        assert_eq!(parse("null"), Err("it has no claim live"));
    }
}
