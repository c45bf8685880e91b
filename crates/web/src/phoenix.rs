//! The wire protocol of Phoenix Channels, versions 1 and 2, and its extension by Supabase.
//!
//! - `decode` reads what clients send. `pubsub::web` writes what they receive.
//! - `reply` has the messages of the protocol itself.
//!
//! Invariant: any bytes decode to a message or to an error, and never to a panic.

mod decode;
mod reply;

use bytes::Bytes;
use waxwing_pubsub::WebForm;

pub(super) use decode::{decode_binary, decode_text};
pub(super) use reply::{ChannelName, Status, close, error, error_with, gap, put_ok, reply};

/// The topic of heartbeats. No channel has this name.
pub(super) const CONTROL_TOPIC: &str = "phoenix";

/// Version of the protocol that a client speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    V1,
    V2,
}

/// Who wrote the client's library. The client's first join shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Phoenix,
    /// All its topics begin with `realtime:`.
    Realtime,
}

impl Version {
    /// The version in the parameter `vsn`. `None` if the node must refuse the client.
    pub(super) fn parse(vsn: Option<&str>) -> Option<Self> {
        let major = vsn.map(|vsn| vsn.rsplit_once('.').map_or(vsn, |(major, _)| major));
        match major {
            None | Some("1.0") => Some(Self::V1),
            Some("2.0") => Some(Self::V2),
            Some(_) => None,
        }
    }
}

impl Dialect {
    pub(super) fn of(topic: &str) -> Self {
        if topic.starts_with(waxwing_pubsub::web::REALTIME_PREFIX) {
            Self::Realtime
        } else {
            Self::Phoenix
        }
    }

    /// The form in which a WebSocket client of this dialect receives messages.
    pub(super) const fn form(self, version: Version) -> WebForm {
        match (self, version) {
            (Self::Phoenix, Version::V1) => WebForm::PhoenixV1,
            (Self::Phoenix, Version::V2) => WebForm::Phoenix,
            (Self::Realtime, Version::V1) => WebForm::RealtimeV1,
            (Self::Realtime, Version::V2) => WebForm::Realtime,
        }
    }
}

/// A message from a client. Its references are JSON. They can have any type, and replies repeat
/// them as they came.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ClientMessage {
    /// `None` in version 1, where a client may omit it.
    pub(super) join_ref: Option<Box<str>>,
    pub(super) reference: Option<Box<str>>,
    /// As the client wrote it, with its prefix.
    pub(super) topic: Box<str>,
    pub(super) event: Box<str>,
    pub(super) payload: ClientPayload,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ClientPayload {
    /// JSON, byte for byte as the client wrote it.
    Json(Bytes),
    Bytes(Bytes),
    /// A broadcast of a Supabase client in a binary frame. The message's event is that of the
    /// application.
    Broadcast {
        data: Bytes,
        is_json: bool,
    },
}

#[cfg(test)]
mod tests {
    use waxwing_pubsub::WebForm;

    use super::{Dialect, Version};

    #[test]
    fn missing_version_is_one_and_unknown_refused() {
        for (vsn, expected) in [
            (None, Some(Version::V1)),
            (Some("1.0.0"), Some(Version::V1)),
            (Some("2.0.0"), Some(Version::V2)),
            (Some("2.0.7"), Some(Version::V2)),
            (Some("2.1.0"), None),
            (Some("3.0.0"), None),
            (Some("2"), None),
            (Some(""), None),
        ] {
            assert_eq!(Version::parse(vsn), expected, "{vsn:?}");
        }
        assert_eq!(Dialect::of("realtime:room:1").form(Version::V2), WebForm::Realtime);
    }
}
