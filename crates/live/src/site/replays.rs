//! Sends a page the earlier output of a topic, from the history.
//!
//! Invariants:
//!
//! - The part has the topic before and after the read.
//! - The read begins after the subscription is confirmed, so no piece falls between the two.

use std::sync::Arc;

use tokio::sync::{oneshot, watch};
use waxwing_broker::AuthContext;
use waxwing_handlers::HandlerError;
use waxwing_pubsub::pieces::{self, PieceKind};

use super::{Done, Site};
use crate::piece::{self, Piece};
use crate::schedule::PartId;
use crate::{PartError, Replay, Shared};

/// Largest number of messages that one replay reads.
const MESSAGES_MAX: u32 = 200;

#[derive(Debug)]
pub(crate) struct WaitingReplay {
    pub(crate) id: PartId,
    pub(crate) replay: Replay,
    pub(crate) reference: Option<Box<str>>,
    pub(crate) done: oneshot::Sender<Result<(), PartError>>,
}

impl Site {
    pub(super) fn begin_replay(&mut self, waiting: Box<WaitingReplay>) {
        let confirmed = match self.check_replay(&waiting) {
            Ok(confirmed) => confirmed,
            Err(error) => {
                let _ = waiting.done.send(Err(error));
                return;
            }
        };
        let Some(part) = self.parts.get_mut(&waiting.id) else { return };
        part.has_replay = true;
        let (shared, auth) = (Arc::clone(&self.shared), part.auth.clone());
        self.running.push(Box::pin(async move {
            let response = read(&shared, &auth, &waiting.replay, confirmed).await;
            Done::Replay(waiting, response)
        }));
    }

    pub(super) fn finish_replay(
        &mut self,
        waiting: WaitingReplay,
        response: Result<String, PartError>,
    ) {
        self.parts.modify(&waiting.id, |part| part.has_replay = false);
        let response = self.check_replay(&waiting).and(response);
        let WaitingReplay { id, reference, done, .. } = waiting;
        let _ = done.send(response.map(|it| self.send_reply(id, reference.as_deref(), &it)));
    }

    /// Returns the signal for the confirmation of the topic's subscription.
    fn check_replay(&self, waiting: &WaitingReplay) -> Result<watch::Receiver<bool>, PartError> {
        let (id, name) = (waiting.id, &*waiting.replay.topic);
        let (part, view) =
            self.parts.get(&id).zip(self.schedule.view(id)).ok_or(PartError::Lost)?;
        // The first render can still refuse the user, or name other topics than the token.
        if part.join.is_some() || part.has_replay || self.schedule.is_paused(id) {
            return Err(HandlerError::Busy.into());
        }
        let topic =
            self.piece_topics.get(name).filter(|_| view.topics.iter().any(|it| **it == *name));
        Ok(topic.ok_or(PartError::UnknownTopic)?.is_confirmed.subscribe())
    }
}

async fn read(
    shared: &Shared,
    auth: &AuthContext,
    Replay { topic, since }: &Replay,
    mut confirmed: watch::Receiver<bool>,
) -> Result<String, PartError> {
    let handler = auth.live_handler(topic).ok_or(PartError::UnknownTopic)?;
    confirmed.wait_for(|it| *it).await.map_err(|_| PartError::UnknownTopic)?;
    let page = shared.deps.broker.read_history_for_part(auth, topic, since, MESSAGES_MAX).await?;
    let mut output = Vec::new();
    for batch in &page.batches {
        pieces::visit(batch, |kind, payload| {
            let kind = kind.filter(|kind| *kind == PieceKind::Output);
            output.extend(kind.and_then(|kind| Piece::open(kind, payload, topic, &handler).ok()));
        });
    }
    let (pieces, position, more) = (piece::list(&output), page.position, page.more);
    Ok(format!(r#"{{"pieces":{pieces},"position":"{position}","more":{more}}}"#))
}
