//! The options of a join, from the payload of `phx_join`.
//!
//! | Phoenix clients | Supabase clients, in `config` | effect |
//! | --- | --- | --- |
//! | `self` | `broadcast.self` | the client receives its own events |
//! | `watch`: `list`, `count`, `none` | `presence.enabled` | presence messages; default: `list` |
//! | `presence` | | metadata of a presence that begins with the join |
//! | `key` | `presence.key` | key of this presence, if the token has no subject |
//! | `since` | `broadcast.since` | where to continue: a position, time, age or number of messages |
//!
//! `access_token` is the same for both.

use bytes::Bytes;
use serde::de::IgnoredAny;
use waxwing_config::limits::KEY_LEN_CEILING;

use super::payload::Members;
use super::{JoinOptions, Watching};
use crate::identity::Credential;
use crate::phoenix::{ClientPayload, Dialect};
use crate::refusal::Refusal;

impl JoinOptions {
    pub(super) fn parse(dialect: Dialect, payload: &ClientPayload) -> Result<Self, Refusal> {
        let members = Members::of(payload);
        let token = members.text("access_token");
        let token = token.and_then(|token| Credential::new(token.as_bytes()));
        let options = match dialect {
            Dialect::Phoenix => phoenix(&members),
            Dialect::Realtime => supabase(&members.object("config"))?,
        };
        // The channel keeps the key.
        if options.presence_key.as_ref().is_some_and(|key| key.len() > KEY_LEN_CEILING) {
            let message = "the key of a presence has 256 bytes at most";
            return Err(Refusal::for_good("key_too_long", message));
        }
        Ok(Self { token, ..options })
    }
}

fn phoenix(members: &Members<'_>) -> JoinOptions {
    let watch = match members.text("watch").as_deref() {
        Some("count") => Watching::Count,
        Some("none") => Watching::Nothing,
        _ => Watching::List,
    };
    let presence = members.raw("presence").filter(|meta| meta.starts_with('{'));
    JoinOptions {
        token: None,
        echo: members.get("self").unwrap_or(false),
        ack: true,
        watch,
        presence_key: members.text("key").map(String::into_boxed_str),
        presence: presence.map(|meta| Bytes::copy_from_slice(meta.as_bytes())),
        since: since(members),
    }
}

/// Clients may send a number of messages as a number.
fn since(members: &Members<'_>) -> Option<Box<str>> {
    let number = || members.get::<u32>("since").map(|messages| messages.to_string());
    members.text("since").or_else(number).map(String::into_boxed_str)
}

fn supabase(config: &Members<'_>) -> Result<JoinOptions, Refusal> {
    let changes: Option<Vec<IgnoredAny>> = config.get("postgres_changes");
    if changes.is_some_and(|changes| !changes.is_empty()) {
        let message = "this server has no postgres_changes; remove them from the channel";
        return Err(Refusal::for_good("no_postgres_changes", message));
    }
    let (broadcast, presence) = (config.object("broadcast"), config.object("presence"));
    // Older clients don't send `enabled`, and expect the list.
    let is_enabled = presence.get("enabled").unwrap_or(true);
    Ok(JoinOptions {
        token: None,
        echo: broadcast.get("self").unwrap_or(false),
        ack: broadcast.get("ack").unwrap_or(false),
        watch: if is_enabled { Watching::List } else { Watching::Nothing },
        presence_key: presence.text("key").map(String::into_boxed_str),
        presence: None,
        since: since(&broadcast),
    })
}

#[cfg(test)]
mod tests {
    use super::{JoinOptions, Watching};
    use crate::identity::Credential;
    use crate::phoenix::{ClientPayload, Dialect};

    fn parse(dialect: Dialect, payload: &'static str) -> JoinOptions {
        JoinOptions::parse(dialect, &ClientPayload::Json(payload.into())).unwrap()
    }

    #[test]
    fn phoenix_clients_wish_in_the_payload() {
        let nothing = JoinOptions { ack: true, ..JoinOptions::default() };
        let invalid = r#"{"self":"x","watch":7,"presence":true,"key":"","since":null}"#;
        for payload in ["{}", "null", "[1]", invalid] {
            assert_eq!(parse(Dialect::Phoenix, payload), nothing, "{payload}");
        }
        let payload = r#"{"access_token":"t","self":true,"watch":"count","presence":{"n": 1},
            "key":"ann","since":"5m"}"#;
        let expected = JoinOptions {
            token: Credential::new(b"t"),
            echo: true,
            ack: true,
            watch: Watching::Count,
            presence_key: Some("ann".into()),
            presence: Some("{\"n\": 1}".into()),
            since: Some("5m".into()),
        };
        assert_eq!(parse(Dialect::Phoenix, payload), expected);
        let binary = JoinOptions::parse(Dialect::Phoenix, &ClientPayload::Bytes("{}".into()));
        assert_eq!(binary, Ok(nothing));
    }

    #[test]
    fn long_presence_key_is_refused() {
        for (len, code) in [(256, None), (257, Some("key_too_long"))] {
            let payload = format!(r#"{{"key":"{}"}}"#, "k".repeat(len));
            let parsed = JoinOptions::parse(Dialect::Phoenix, &ClientPayload::Json(payload.into()));
            assert_eq!(parsed.err().map(|refusal| refusal.code), code);
        }
    }

    #[test]
    fn supabase_clients_wish_in_config() {
        assert_eq!(parse(Dialect::Realtime, "{}"), JoinOptions::default());
        let payload = r#"{"config":{"broadcast":{"ack":true,"self":true,"since":20},
            "presence":{"key":"ann","enabled":false},"postgres_changes":[],"private":false},
            "access_token":"t"}"#;
        let expected = JoinOptions {
            token: Credential::new(b"t"),
            echo: true,
            ack: true,
            watch: Watching::Nothing,
            presence_key: Some("ann".into()),
            presence: None,
            since: Some("20".into()),
        };
        assert_eq!(parse(Dialect::Realtime, payload), expected);
    }
}
