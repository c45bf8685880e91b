//! Recognizes pieces: the messages that carry streamed output and rows to the parts of live pages.
//!
//! Invariant: no pattern receives a batch with a piece, because a piece can be meant for one user.

use crate::Batch;

/// Only topics with this prefix have pieces.
pub const TOPIC_PREFIX: &str = "lv:";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PieceKind {
    Output,
    Row,
}

/// Calls `visit` with the payload of each message. The kind is `None` if the message is no piece.
/// The batch's topic must have the prefix.
pub fn visit(batch: &Batch, mut visit: impl FnMut(Option<PieceKind>, &[u8])) {
    batch.visit_messages(&mut |event, payload, _| match event {
        "waxwing:output" => visit(Some(PieceKind::Output), payload),
        "waxwing:rows" => visit(Some(PieceKind::Row), payload),
        _ => visit(None, payload),
    });
}

pub(crate) fn has_piece(batch: &Batch) -> bool {
    let mut found = false;
    if batch.topic().name().starts_with(TOPIC_PREFIX.as_bytes()) {
        visit(batch, |kind, _| found |= kind.is_some());
    }
    found
}
