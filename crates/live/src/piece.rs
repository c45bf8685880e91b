//! Pieces: the streamed output and the rows that a backend publishes for parts.
//!
//! Invariant: a piece is a JSON object that is signed for its topic with a secret of the handler.
//! So the right to publish is not enough to put HTML into a page.

use std::sync::Arc;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use subtle::ConstantTimeEq as _;
use waxwing_pubsub::pieces::{PieceKind, TOPIC_PREFIX};
use waxwing_rights::Handler;

use super::PartError;

const LEN_MAX: usize = 128 << 10;

#[derive(Debug, Clone)]
pub(crate) struct Piece {
    pub(crate) kind: PieceKind,
    pub(crate) json: Arc<str>,
}

#[derive(Deserialize)]
struct Signed {
    piece: String,
    mac: String,
}

/// The request of a page for earlier output.
#[derive(Debug, Deserialize)]
pub struct Replay {
    pub(crate) topic: String,
    /// A position, or empty for the oldest message.
    #[serde(default)]
    pub(crate) since: String,
}

impl Replay {
    /// Reads the payload of the message `replay`.
    pub fn parse(payload: &[u8]) -> Result<Self, PartError> {
        serde_json::from_slice(payload)
            .map_err(|_| PartError::InvalidEvent("a replay must have the texts topic and since"))
    }
}

impl Piece {
    /// Checks the payload of a message. The error is for operators.
    pub(crate) fn open(
        kind: PieceKind,
        payload: &[u8],
        topic: &str,
        handler: &Handler,
    ) -> Result<Self, &'static str> {
        let Signed { piece, mac } = serde_json::from_slice(payload)
            .map_err(|_| "the payload lacks the texts piece and mac; publish both as JSON")?;
        if piece.len() > LEN_MAX {
            return Err("the piece is longer than 128 KiB; split it");
        }
        let mac = from_hex(&mac).unwrap_or_default();
        if !handler.sign_piece(topic, &piece).any(|valid| valid.as_ref().ct_eq(&mac).into()) {
            return Err("the piece has a wrong mac; sign it with the secret of the handler");
        }
        if !piece.trim_start().starts_with('{')
            || serde_json::from_str::<IgnoredAny>(&piece).is_err()
        {
            return Err("the piece is no JSON object; encode one as its text");
        }
        Ok(Self { kind, json: piece.into() })
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    (0..text.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok())
        .collect()
}

/// The pieces as a JSON list.
pub(crate) fn list(pieces: &[Piece]) -> String {
    format!("[{}]", Vec::from_iter(pieces.iter().map(|piece| &*piece.json)).join(","))
}

/// The diff that passes pieces to the script. LiveView keeps it in order with the part's HTML.
pub(crate) fn diff(channel: &str, topic: &str, pieces: &[Piece]) -> String {
    let part = json!(channel.strip_prefix(TOPIC_PREFIX).unwrap_or(channel));
    let (topic, pieces) = (json!(topic), list(pieces));
    format!(r#"{{"e":[["waxwing:pieces",{{"part":{part},"topic":{topic},"pieces":{pieces}}}]]}}"#)
}
