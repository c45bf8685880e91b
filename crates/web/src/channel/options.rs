//! The options of a join, from the payload of `phx_join`.
//!
//! | Phoenix clients | Supabase clients, in `config` | effect |
//! | --- | --- | --- |
//! | `self` | `broadcast.self` | the client receives its own events |
//! | `watch`: `list`, `count`, `none` | `presence.enabled` | presence messages; default: `list` |
//! | `short_diffs` | | changes of presences leave out what the client already has |
//! | `presence` | | metadata of a presence that begins with the join |
//! | `key` | `presence.key` | key of this presence, if the client may choose it |
//! | `since` | `broadcast.since` | where to continue: a position, time, age or number of messages |
//! | | `broadcast.replay` | the newest messages since a time |
//! | | `broadcast.replication_ready` | an event `system` follows the reply |
//! | | `postgres_changes` | changed rows of tables |
//! | `waxwing` | | the reply has facts about the node, and the events that can be repeated |
//!
//! `access_token` is the same for both. The value `true` stands for the last token that the client
//! has sent on this connection.

use bytes::Bytes;
use waxwing_changes::Bindings;
use waxwing_config::limits::KEY_LEN_CEILING;
use waxwing_pubsub::history::Since;

use super::payload::Members;
use super::{JoinOptions, Watching};
use crate::identity::Credential;
use crate::phoenix::{ClientPayload, Dialect};
use crate::refusal::Refusal;

/// Largest number of messages in a replay, and the default, as with Supabase.
const REPLAY_MAX: u32 = 25;

impl JoinOptions {
    /// `last_token` is the client's last token. A token in the payload replaces it.
    pub(super) fn parse(
        dialect: Dialect,
        payload: &ClientPayload,
        last_token: &mut Option<Credential>,
    ) -> Result<Self, Refusal> {
        let members = Members::of(payload);
        let token = members.text("access_token");
        // Older Supabase clients use this name.
        let token =
            token.or_else(|| members.text("user_token").filter(|_| dialect == Dialect::Realtime));
        let token = token.and_then(|token| Credential::new(token.as_bytes()));
        let token = match token {
            Some(token) => Some(remember(token, last_token)),
            None => last_token.clone().filter(|_| members.get("access_token") == Some(true)),
        };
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

/// Returns the token. Equal tokens share their memory.
pub(super) fn remember(token: Credential, last_token: &mut Option<Credential>) -> Credential {
    last_token.take_if(|last| *last != token);
    last_token.get_or_insert(token).clone()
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
        replay: None,
        wants_node_facts: members.get("waxwing").unwrap_or(false),
        wants_short_diffs: members.get("short_diffs").unwrap_or(false),
        awaits_replication: false,
        changes: None,
    }
}

/// Clients may send a number of messages as a number.
fn since(members: &Members<'_>) -> Option<Box<str>> {
    let number = || members.get::<u32>("since").map(|messages| messages.to_string());
    members.text("since").or_else(number).map(String::into_boxed_str)
}

fn supabase(config: &Members<'_>) -> Result<JoinOptions, Refusal> {
    let changes = Bindings::parse(config.raw("postgres_changes").unwrap_or_default());
    let invalid =
        |what: String| Refusal { message: what.into(), ..Refusal::for_good("invalid_changes", "") };
    let changes = changes.map_err(invalid)?;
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
        replay: replay(&broadcast)?,
        wants_node_facts: false,
        wants_short_diffs: false,
        awaits_replication: broadcast.get("replication_ready").unwrap_or(false),
        changes,
    })
}

fn replay(broadcast: &Members<'_>) -> Result<Option<Since>, Refusal> {
    if broadcast.raw("replay").is_none_or(|replay| replay == "null") {
        return Ok(None);
    }
    let replay = broadcast.object("replay");
    let limit = replay.raw("limit").map_or(Some(None), |_| replay.get::<Option<i64>>("limit"));
    let (Some(from_ms), Some(limit)) = (replay.get("since"), limit) else {
        let message = "replay.since must be the milliseconds since 1970, and replay.limit a number \
                       of messages, both without a fraction";
        return Err(Refusal::for_good("invalid_replay", message));
    };
    let most = limit.and_then(|limit| u32::try_from(limit.max(1)).ok()).unwrap_or(REPLAY_MAX);
    Ok(Some(Since::Replay { from_ms, most: most.min(REPLAY_MAX) }))
}

#[cfg(test)]
mod tests {
    use super::{JoinOptions, Since, Watching};
    use crate::identity::Credential;
    use crate::phoenix::{ClientPayload, Dialect};

    fn parse(dialect: Dialect, payload: &'static str) -> JoinOptions {
        JoinOptions::parse(dialect, &ClientPayload::Json(payload.into()), &mut None).unwrap()
    }

    #[test]
    fn phoenix_clients_wish_in_the_payload() {
        let nothing = JoinOptions { ack: true, ..JoinOptions::default() };
        let invalid = r#"{"self":"x","watch":7,"presence":true,"key":"","since":null}"#;
        for payload in ["{}", "null", "[1]", invalid] {
            assert_eq!(parse(Dialect::Phoenix, payload), nothing, "{payload}");
        }
        let payload = r#"{"access_token":"t","self":true,"watch":"count","presence":{"n": 1},
            "key":"ann","since":"5m","waxwing":true,"short_diffs":true}"#;
        let expected = JoinOptions {
            token: Credential::new(b"t"),
            echo: true,
            ack: true,
            watch: Watching::Count,
            presence_key: Some("ann".into()),
            presence: Some("{\"n\": 1}".into()),
            since: Some("5m".into()),
            replay: None,
            wants_node_facts: true,
            wants_short_diffs: true,
            awaits_replication: false,
            changes: None,
        };
        assert_eq!(parse(Dialect::Phoenix, payload), expected);
        let binary =
            JoinOptions::parse(Dialect::Phoenix, &ClientPayload::Bytes("{}".into()), &mut None);
        assert_eq!(binary, Ok(nothing));
    }

    #[test]
    fn true_stands_for_the_last_token() {
        let mut last = None;
        for (value, expected) in [
            ("true", ""),
            (r#""a""#, "a"),
            ("null", ""),
            ("true", "a"),
            (r#""b""#, "b"),
            ("true", "b"),
        ] {
            let payload = ClientPayload::Json(format!(r#"{{"access_token":{value}}}"#).into());
            let options = JoinOptions::parse(Dialect::Phoenix, &payload, &mut last).unwrap();
            assert_eq!(options.token, Credential::new(expected.as_bytes()), "{value}");
        }
    }

    #[test]
    fn long_presence_key_is_refused() {
        for (len, code) in [(256, None), (257, Some("key_too_long"))] {
            let payload = format!(r#"{{"key":"{}"}}"#, "k".repeat(len));
            let parsed = JoinOptions::parse(
                Dialect::Phoenix,
                &ClientPayload::Json(payload.into()),
                &mut None,
            );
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
            ..JoinOptions::default()
        };
        assert_eq!(parse(Dialect::Realtime, payload), expected);
        assert_eq!(parse(Dialect::Realtime, r#"{"user_token":"t"}"#).token, expected.token);
    }

    #[test]
    fn replay_needs_time_and_has_limit() {
        let newest = |most| Ok(Some(Since::Replay { from_ms: 7, most }));
        for (replay, expected) in [
            ("null", Ok(None)),
            (r#"{"since":7}"#, newest(25)),
            (r#"{"since":7,"limit":null}"#, newest(25)),
            (r#"{"since":7,"limit":3}"#, newest(3)),
            (r#"{"since":7,"limit":-1}"#, newest(1)),
            (r#"{"since":7,"limit":26}"#, newest(25)),
            (r#"{"since":7,"limit":"3"}"#, Err("invalid_replay")),
            (r#"{"since":"5m"}"#, Err("invalid_replay")),
            ("true", Err("invalid_replay")),
        ] {
            let payload = format!(r#"{{"config":{{"broadcast":{{"replay":{replay}}}}}}}"#);
            let parsed = JoinOptions::parse(
                Dialect::Realtime,
                &ClientPayload::Json(payload.into()),
                &mut None,
            );
            assert_eq!(parsed.map(|it| it.replay).map_err(|it| it.code), expected, "{replay}");
        }
    }
}
