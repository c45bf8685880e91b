//! Forwards pieces to the parts that have their topic, without a render.
//!
//! Invariants:
//!
//! - HTML undoes no row. Rows that arrived during its call follow it, or the part renders again.
//! - No piece waits for a page that does not read. Its part later renders for the rows, and
//!   receives the newest output, so that the script requests the rest.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use tokio::sync::watch;
use waxwing_broker::{Refusal, RequestKind, Requester};
use waxwing_pubsub::Batch;
use waxwing_pubsub::pieces::{self, PieceKind};

use super::{Site, share_turn};
use crate::piece::{self, Piece};
use crate::schedule::PartId;
use crate::view::View;

/// A frame takes no further piece above this size.
const FRAME_BYTES: usize = 64 << 10;
/// The rows that a site keeps for its open calls.
const ROWS_MAX: usize = 1_024;
const ROW_BYTES_MAX: usize = 1 << 20;

/// Counts the rows of a site, from 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowNumber(u64);

/// A subscribed topic that can have pieces.
#[derive(Default)]
pub(super) struct PieceTopic {
    pub(super) is_confirmed: watch::Sender<bool>,
    last_output: Option<Piece>,
    /// The topic's newest row that `RecentRows` has dropped.
    dropped: RowNumber,
}

#[derive(Default)]
pub(super) struct RecentRows {
    pub(super) last: RowNumber,
    /// With their topics, the oldest first.
    rows: VecDeque<(RowNumber, Arc<str>, Piece)>,
    bytes: usize,
}

impl Site {
    /// Returns whether the topic's parts must render.
    pub(super) async fn receive_pieces(
        &mut self,
        topic: &Arc<str>,
        batches: &[Arc<Batch>],
    ) -> bool {
        let ids = self.schedule.piece_receivers(topic);
        let Some(part) = ids.iter().find_map(|id| self.parts.get(id)) else { return true };
        let (auth, session) = (part.auth.clone(), Some(part.page.mailbox.session()));
        let Some(handler) = auth.live_handler(topic) else { return true };
        let incidents = self.shared.deps.broker.authenticator().incidents().clone();
        let refuse = |why: &str| {
            let (request, code) = (RequestKind::Publish, "invalid_piece");
            // A message does not name its publisher, so the entry names a page that misses it.
            let requester = Requester { auth: &auth, session, front: "web", address: "" };
            incidents.refuse(&requester, &Refusal { request, topic, code, message: &why });
        };
        let (mut valid, mut must_render) = (Vec::new(), false);
        for batch in batches {
            pieces::visit(batch, |kind, payload| {
                match kind.map(|kind| Piece::open(kind, payload, topic, &handler)) {
                    Some(Ok(piece)) => valid.push(piece),
                    Some(Err(why)) => refuse(why),
                    None => must_render = true,
                }
            });
            share_turn().await;
        }
        valid.iter().for_each(|piece| self.remember(topic, piece));
        self.send_pieces(&ids, topic, &valid).await;
        let has_old_script = |id| self.parts.get(id).is_some_and(|part| !part.page.wants_pieces);
        must_render || !valid.is_empty() && ids.iter().any(has_old_script)
    }

    fn remember(&mut self, topic: &Arc<str>, piece: &Piece) {
        if piece.kind == PieceKind::Output {
            self.piece_topics.modify(topic, |it| it.last_output = Some(piece.clone()));
            return;
        }
        let RecentRows { last, rows, bytes } = &mut self.recent_rows;
        last.0 += 1;
        *bytes += piece.json.len();
        rows.push_back((*last, topic.clone(), piece.clone()));
        while (self.running.is_empty() || rows.len() > ROWS_MAX || *bytes > ROW_BYTES_MAX)
            && let Some((number, topic, row)) = rows.pop_front()
        {
            *bytes -= row.json.len();
            self.piece_topics.modify(&topic, |it| it.dropped = number);
        }
    }

    /// The parts have this view, and have received HTML from a call that began after row `known`.
    pub(super) async fn repeat_rows(&mut self, ids: &[PartId], view: &View, known: RowNumber) {
        for topic in &view.topics {
            let Some(PieceTopic { dropped, .. }) = self.piece_topics.get(topic) else { continue };
            if *dropped > known {
                self.schedule.changed(topic, self.shared.deps.clock.now());
            }
            let rows = &self.recent_rows.rows;
            let later = rows.range(rows.partition_point(|(number, ..)| *number <= known)..);
            let own = Vec::from_iter(later.filter(|it| it.1 == *topic).map(|it| it.2.clone()));
            self.send_pieces(ids, topic, &own).await;
        }
    }

    /// Sends the newest output of each topic to a part that has skipped some.
    pub(super) fn repeat_output(&mut self, id: PartId) {
        let (Some(part), Some(view)) = (self.parts.get_mut(&id), self.schedule.view(id)) else {
            return;
        };
        if !std::mem::take(&mut part.lacks_output) {
            return;
        }
        let mut has_room = true;
        for topic in &view.topics {
            if let Some(last) = self.piece_topics.get(topic).and_then(|it| it.last_output.clone()) {
                let diff = piece::diff(&view.channel, topic, &[last]);
                has_room = part.page.mailbox.push_render(part.page.broadcast(
                    &view.channel,
                    "diff",
                    &diff,
                ));
            }
        }
        if !has_room {
            self.pause(id);
        }
    }

    async fn send_pieces(&mut self, ids: &[PartId], topic: &str, mut pieces: &[Piece]) {
        while !pieces.is_empty() {
            let mut bytes = 0;
            let last = pieces.iter().position(|piece| {
                bytes += piece.json.len();
                bytes > FRAME_BYTES
            });
            let (first, rest) = pieces.split_at(last.map_or(pieces.len(), |at| at + 1));
            self.send_frame(ids, topic, first).await;
            pieces = rest;
        }
    }

    async fn send_frame(&mut self, ids: &[PartId], topic: &str, pieces: &[Piece]) {
        let [has_output, has_rows] =
            [PieceKind::Output, PieceKind::Row].map(|kind| pieces.iter().any(|it| it.kind == kind));
        let mut frames = HashMap::new();
        for &id in ids {
            let part =
                self.parts.get_mut(&id).filter(|it| it.page.wants_pieces && it.join.is_none());
            let (Some(part), Some(view)) = (part, self.schedule.view(id)) else { continue };
            if self.schedule.is_paused(id) {
                part.lacks_output |= has_output;
                if has_rows {
                    self.schedule.render_after_pause(id);
                }
                continue;
            }
            part.has_rows |= has_rows;
            let frame = frames.entry((view.channel.clone(), part.page.form)).or_insert_with(|| {
                part.page.broadcast(
                    &view.channel,
                    "diff",
                    &piece::diff(&view.channel, topic, pieces),
                )
            });
            if !self.send(id, frame.clone()) {
                self.pause(id);
            }
            share_turn().await;
        }
    }
}
