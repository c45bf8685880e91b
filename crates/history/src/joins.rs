//! New subscriptions to topics with history: where they begin, and the missed messages of clients
//! that return. This file waits and reads, and `decisions` has the rules.

mod decisions;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{NodeName, Time, Topic};
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::history::{Loss, Position, Since};
use waxwing_pubsub::mailbox::Fill;

pub(super) use self::decisions::Deadlines;
use self::decisions::answer;
use super::fill::{OpenHole, Page};
use super::reads::{lost, with_doubt};
use super::{HistoryService, Round};

/// How long a client that returns waits for its answer. Phoenix clients give up after 10 s.
pub(super) const JOIN_MAX: Duration = Duration::from_secs(8);

/// A new subscription to a topic with history.
#[derive(Debug, Clone)]
pub struct Join {
    pub topic: Topic,
    /// Which messages come first. `None` for a client that begins with the next message.
    pub since: Option<Result<Since, Loss>>,
    /// The client itself has sent `since`. If not, `since` is from the topic's rule.
    pub is_return: bool,
    /// The topic's position just before the subscription. The router sets it. Empty if `since` is
    /// set, or if this node does not know all starts yet.
    pub position: Position,
    /// From `Mailbox::begin_join`, if the position is empty. The router sets it. The client may
    /// unsubscribe and join again before this join is over.
    pub number: Option<u64>,
    /// Set if the join reads history, and this node has peers.
    pub round: Option<Round>,
}

impl Join {
    pub fn new(topic: Topic, since: Option<Result<Since, Loss>>, is_return: bool) -> Self {
        Self { topic, since, is_return, position: Position::default(), number: None, round: None }
    }

    pub const fn reads(&self) -> bool {
        matches!(self.since, Some(Ok(_)))
    }

    /// The client's position. Empty if it has sent none.
    pub fn has(&self) -> Position {
        match &self.since {
            Some(Ok(Since::Position(position))) => position.clone(),
            _ => Position::default(),
        }
    }
}

/// Where the messages of a new subscription begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicStart {
    pub topic: Topic,
    pub position: Position,
    /// Only if the client has sent `since`. `Ok`: the mailbox has every message after that.
    pub recovered: Option<Result<(), Loss>>,
}

impl HistoryService {
    /// Finishes the joins of a subscribe, before its answer. For clients that have sent `since`,
    /// the missed messages are read and put into the mailbox. If they are many, the others follow
    /// like those of a slow subscriber. `began` is when the client has sent its request. The live
    /// members in `missing` and the down ones in `absent` have not confirmed the subscribe.
    pub fn finish_joins<'a>(
        &'a self,
        mailbox: &'a Arc<Mailbox>,
        joins: Vec<Join>,
        [missing, absent]: [&'a [NodeName]; 2],
        began: Time,
    ) -> BoxFuture<'a, Vec<TopicStart>> {
        Box::pin(async move {
            self.until_restored().await;
            let deadlines =
                Deadlines { began, ready: self.clock.now(), confirm: self.confirm_limit() };
            self.until_learned().await;
            let is_settled = match deadlines.of_settling(&joins) {
                Some(until) => {
                    (missing.is_empty() && self.settled_by_rounds(&joins, until).await)
                        || self.settled(until).await
                }
                None => missing.is_empty() && absent.is_empty(),
            };
            // These members may publish messages before they know of the subscription.
            let late = missing.iter().chain(absent).filter(|_| !is_settled);
            let late: Vec<_> = late.map(|name| name.as_str().into()).collect();
            self.registry
                .history()
                .progress
                .lock()
                .miss(&joins.iter().map(|join| &join.topic), &late);
            if !late.is_empty() {
                self.note_doubt();
            }
            let (reading, new): (Vec<_>, Vec<_>) =
                joins.into_iter().partition(|join| join.since.is_some());
            let mut starts: Vec<_> =
                new.into_iter().map(|join| self.begin(mailbox, join)).collect();
            if !reading.is_empty() {
                starts.extend(self.recover(mailbox, reading, is_settled, deadlines).await);
            }
            starts
        })
    }

    /// Whether each message of the topic makes the earlier ones outdated.
    pub fn keeps_only_latest(&self, topic: &Topic) -> bool {
        self.registry.history().keeps_only_latest(topic)
    }

    /// Like `settled`, without another request.
    async fn settled_by_rounds(&self, joins: &[Join], until: Time) -> bool {
        let rounds = async {
            for join in joins.iter().filter(|join| join.reads()) {
                join.round.clone()?.await?;
            }
            Some(())
        };
        injected_bugs::is(InjectedBug::AnswerBeforeInterest)
            || tokio::time::timeout(until - self.clock.now(), rounds).await == Ok(Some(()))
    }

    /// Reports a gap to all subscribers, because a node that was never linked has published. With
    /// `has_stored`, this node has the messages of the stored topics.
    pub fn report_unlinked(&self, has_stored: bool) {
        let all = &self.subscribers;
        let number = if has_stored { &all.unrelayed_number } else { &all.unlinked_number };
        // A client that returns meanwhile may miss the gap, so no position is complete yet.
        number.store(u64::MAX, Ordering::SeqCst);
        self.links().report_unlinked(has_stored);
        number.store(self.registry.take_number(), Ordering::SeqCst);
    }

    /// The loss of a client whose position is from before `report_unlinked`.
    fn unlinked_loss(&self, topic: &Topic, position: &Position) -> Option<Loss> {
        let history = self.registry.history();
        let has = position.get(history.start())?;
        let is_unrelayed = has < self.subscribers.unrelayed_number.load(Ordering::SeqCst)
            && history.keep(topic).is_none_or(|keep| !keep.store);
        let is_lost = is_unrelayed || has < self.subscribers.unlinked_number.load(Ordering::SeqCst);
        is_lost.then_some(Loss::UnknownStart)
    }

    /// Where a client begins that gets new messages only.
    fn begin(&self, mailbox: &Arc<Mailbox>, join: Join) -> TopicStart {
        let Join { topic, mut position, number, .. } = join;
        if number.is_some()
            && let Some(hole) = OpenHole::begin(self, mailbox, &topic, number)
        {
            position = hole.hole.upto.clone();
            hole.fill(Fill::default());
        }
        TopicStart { topic, position, recovered: None }
    }

    /// Reads what clients have missed. The first page is in the mailbox when this returns.
    pub(super) async fn recover(
        &self,
        mailbox: &Arc<Mailbox>,
        joins: Vec<Join>,
        is_settled: bool,
        deadlines: Deadlines,
    ) -> Vec<TopicStart> {
        let mut page = Page::new(mailbox);
        let (room, unwitnessed) = (page.room, self.unwitnessed_loss());
        let reads = joins.into_iter().map(|join| async move {
            let hole = OpenHole::begin(self, mailbox, &join.topic, join.number);
            let missed = match (&hole, &join.since) {
                (Some(hole), Some(Ok(since))) => {
                    let (wanted, is_cut_off) =
                        (hole.wanted(since.clone()), self.cut_off_since().is_some());
                    let until = deadlines.of_read(&join, is_cut_off, self.clock.now());
                    let summaries = join.round.as_ref().and_then(|round| round.peek()?.clone());
                    self.read_until(until, &join.topic, &wanted, room, summaries).await
                }
                (_, Some(Err(loss))) => lost(*loss),
                // The client has unsubscribed.
                _ => lost(Loss::NoAnswer),
            };
            (join, hole, missed)
        });
        let mut starts = Vec::new();
        for (join, hole, missed) in join_all(reads).await {
            let unsure = (!is_settled).then_some(Loss::NoAnswer);
            // Only a client that returns learns of these doubts. A mailbox reads again for others.
            let doubt = unsure.or_else(|| self.unlinked_loss(&join.topic, &join.has()));
            let loss = with_doubt(missed.loss, unwitnessed).or(doubt.filter(|_| join.is_return));
            let (start, fill) =
                answer(join, hole.as_ref().map(|it| &it.hole), &missed, loss, &mut page);
            if let Some((hole, fill)) = hole.zip(fill) {
                hole.fill(fill);
            }
            if let Some(recovered) = start.recovered {
                self.outcomes.returned(recovered);
            }
            starts.push(start);
        }
        starts
    }
}
