//! Reads topics from all live nodes that are not slow, unless their `summaries` answer for them.
//!
//! All requests that arrive while a read is on its way go into the next one together. `sharing`
//! decides what they have in common. So 10,000 clients of one room that return at the same time
//! cause one read, and share its result with the encoded forms.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use futures_util::future::{BoxFuture, join_all};
use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use waxwing_base::history_rules::Keep;
use waxwing_base::types::{NodeName, Time, Topic};
use waxwing_membership::Member;
use waxwing_pubsub::Batch;
use waxwing_pubsub::history::copies::OMITTED_AFTER;
use waxwing_pubsub::history::{
    Answers, LogPart, Loss, MissedMessages, Position, ReadRange, Receipts, Since, Start, StartInfo,
    merge,
};
use waxwing_runtime::supervise::YieldBudget;

use super::COPY_MAX;
use super::catch_up::RETRY;
use super::codec::{Call, Read, Reply, ago, millis};
use super::joins::JOIN_MAX;
use super::sharing::{Group, Request, Steps, group};
use super::summaries::Summaries;
use crate::HistoryService;

/// Calls for unlisted keys that run at the same time. All other reads wait for them.
const KEY_CALLS_AT_ONCE: usize = 128;
/// Topics of one call. Answers end earlier if they become too large.
const TOPICS_MAX: usize = 1_000;
/// Size of an answer. It must fit into a frame of a link.
const ANSWER_BYTES: usize = 4 << 20;

/// Requests for the next read.
#[derive(Debug, Default)]
pub(super) struct ReadQueue {
    waiting: Mutex<Vec<Request>>,
    added: Notify,
}

impl ReadQueue {
    fn add(&self, request: Request) {
        self.waiting.lock().push(request);
        self.added.notify_one();
    }

    /// Only one task may call this.
    async fn next(&self) -> Vec<Request> {
        loop {
            let waiting = std::mem::take(&mut *self.waiting.lock());
            if !waiting.is_empty() {
                return waiting;
            }
            self.added.notified().await;
        }
    }
}

/// Messages of a topic, for a client that reads them without a subscription.
#[derive(Debug, Clone, Default)]
pub struct HistoryPage {
    /// The oldest first.
    pub batches: Vec<Arc<Batch>>,
    /// The position after the last message.
    pub position: Position,
    /// Further messages follow.
    pub more: bool,
    pub loss: Option<Loss>,
}

/// What all nodes have answered to one call.
#[derive(Debug, Default)]
struct LogAnswers {
    /// The first topics of the call. The others need another one.
    topics: Vec<Vec<LogPart>>,
    heard: HashMap<Start, StartInfo>,
    is_incomplete: bool,
}

/// The result of a read without messages.
pub(super) fn lost(loss: Loss) -> Arc<MissedMessages> {
    Arc::new(MissedMessages { loss: Some(loss), ..MissedMessages::default() })
}

/// Adds the result of `unwitnessed_loss`. A log that seems gone may be on a node that is missing.
pub(super) fn with_doubt(loss: Option<Loss>, doubt: Option<Loss>) -> Option<Loss> {
    loss.filter(|loss| *loss != Loss::UnknownStart).or(doubt).or(loss)
}

impl HistoryService {
    /// Reads what a client wants of a topic. The result can have more bytes than the client has
    /// room for, because others share it. Doesn't fail: without an answer, the result has
    /// `Loss::NoAnswer`.
    pub(super) async fn read(
        &self,
        topic: Topic,
        wanted: ReadRange,
        room: usize,
    ) -> Arc<MissedMessages> {
        self.read_with(topic, wanted, room, None).await
    }

    async fn read_with(
        &self,
        topic: Topic,
        wanted: ReadRange,
        room: usize,
        summaries: Option<Arc<Summaries>>,
    ) -> Arc<MissedMessages> {
        let (answer, answered) = oneshot::channel();
        let room = room as u64;
        self.reads.add(Request { topic, wanted, room, is_alone: false, summaries, answer });
        answered.await.unwrap_or_else(|_| lost(Loss::NoAnswer))
    }

    /// Like `read`, but tries again if a node does not answer. It may have just died, and then the
    /// copy of its log answers. It does not try again for a slow peer, or long after a cut.
    pub(super) async fn read_until(
        &self,
        until: Time,
        topic: &Topic,
        wanted: &ReadRange,
        room: usize,
        summaries: Option<Arc<Summaries>>,
    ) -> Arc<MissedMessages> {
        let mut missed = lost(Loss::NoAnswer);
        let reading = async {
            let is_hopeless = || self.has_slow_peer() || self.awaits_others() == Some(false);
            let had_summaries = summaries.is_some();
            missed = self.read_with(topic.clone(), wanted.clone(), room, summaries).await;
            // A copy may have moved to another node during the read, or since the summaries.
            if missed.loss == Some(Loss::UnknownStart)
                || had_summaries && missed.loss == Some(Loss::NoAnswer)
            {
                missed = self.read(topic.clone(), wanted.clone(), room).await;
            }
            while missed.loss == Some(Loss::NoAnswer) && !is_hopeless() {
                tokio::time::sleep(RETRY).await;
                missed = self.read(topic.clone(), wanted.clone(), room).await;
            }
            // A late answer may have the stamp of a value that an early one lacks.
            if missed.value_stamp.is_some() && missed.batches.is_empty() && missed.loss.is_none() {
                let again = self.read(topic.clone(), wanted.clone(), room).await;
                if again.loss.is_none() {
                    missed = again;
                }
            }
        };
        let _ = tokio::time::timeout(until - self.clock.now(), reading).await;
        missed
    }

    /// Serves the requests, one read after the other. Never returns.
    pub(super) async fn serve_reads(self: Arc<Self>) {
        let mut budget = YieldBudget::new(self.clock);
        loop {
            let mut groups = VecDeque::from(group(self.reads.next().await));
            while !groups.is_empty() {
                let next: Vec<&Group> = groups.iter().take(TOPICS_MAX).collect();
                let (recent, now_ms) = (Arc::new(self.recent_starts()), self.now_ms());
                let [unread, late] = {
                    let progress = self.registry.history().progress.lock();
                    [progress.unread(), progress.late()].map(Arc::new)
                };
                // The read leaves out the nodes that return during it.
                let was_cut_off = self.cut_off_since().is_some();
                let LogAnswers { topics, heard, is_incomplete } = self.read_topics(&next).await;
                // Mailboxes with ceilings must fall behind before `grant_receipts` adds receipts
                // above them.
                self.note_returns();
                let is_cut_off = was_cut_off || self.cut_off_since().is_some();
                let heard = Arc::new(heard);
                for mut parts in topics {
                    let Some(group) = groups.pop_front() else { break };
                    self.list_repeated(&group.topic, &mut parts);
                    let (heard, recent, unread) = (heard.clone(), recent.clone(), unread.clone());
                    let keep = self.registry.history().keep(&group.topic);
                    let age = keep.unwrap_or(Keep::MAX).age;
                    let omitted_ms = now_ms.saturating_sub(millis(age + OMITTED_AFTER));
                    let answers = Answers {
                        parts,
                        heard,
                        recent,
                        unread,
                        late: late.clone(),
                        unused: self.registry.history().progress.lock().unused(&group.topic),
                        age,
                        has_latest: keep.is_some_and(|keep| keep.latest),
                        omitted_ms,
                        now_ms,
                        is_incomplete,
                        is_cut_off,
                    };
                    budget.next(async { self.answer_group(group, &answers) }).await;
                }
            }
        }
    }

    /// Reads from all live nodes, and from this one. The result has at least one topic.
    async fn read_topics(&self, groups: &[&Group]) -> LogAnswers {
        let mut answers =
            LogAnswers { topics: vec![Vec::new(); groups.len()], ..LogAnswers::default() };
        let ended = self.starts_read_from_copies();
        let summaries: Vec<_> = groups.iter().map(|group| group.summaries(&ended)).collect();
        let mut rounds: Vec<_> = summaries.iter().flatten().collect();
        rounds.dedup_by(|one, other| Arc::ptr_eq(one, other));
        for heard in rounds.into_iter().flat_map(|round| &round.heard) {
            heard.clone().add_to(&mut answers.heard);
        }
        // `places` are indexes of `groups`.
        let read = |places: &[usize]| {
            let groups = || places.iter().map(|place| groups[*place]);
            Call::Read(Read {
                topics: groups().map(|it| (it.topic.clone(), it.since.clone())).collect(),
                ended: ended.clone(),
                bytes_max: groups().map(|it| it.room).sum::<u64>().min(ANSWER_BYTES as u64),
            })
        };
        let (members, mut calls) = (self.membership.members(), Vec::new());
        // Each node's parts for a group.
        let mut found: Vec<(&NodeName, usize, Vec<LogPart>)> = Vec::new();
        for Member { name, .. } in members.live_peers() {
            let mut places = Vec::new();
            for (place, (group, summaries)) in groups.iter().zip(&summaries).enumerate() {
                let reads = group.requests.iter().map(|request| &request.wanted);
                match summaries.and_then(|it| it.answer(name, &group.topic, reads)) {
                    Some(parts) => found.push((name, place, parts.collect())),
                    None => places.push(place),
                }
            }
            if !places.is_empty() {
                let call = read(&places);
                calls.push(async move { (name, places, self.call_if_healthy(name, &call).await) });
            }
        }
        let mut replies = join_all(calls).await;
        let all: Vec<usize> = (0..groups.len()).collect();
        let own = self.answer_call(&self.name, read(&all));
        replies.push((&self.name, all, Ok(own)));
        for (name, places, reply) in replies {
            match reply {
                Ok(Reply::Read { topics, heard }) if !topics.is_empty() => {
                    if let Some(unanswered) = places.get(topics.len()) {
                        answers.topics.truncate(*unanswered);
                    }
                    found.extend(places.into_iter().zip(topics).map(|(at, it)| (name, at, it)));
                    heard.into_iter().for_each(|heard| heard.add_to(&mut answers.heard));
                }
                _ => answers.is_incomplete = true,
            }
        }
        let mut learning = Vec::new();
        for (name, place, parts) in found {
            let Some(all) = answers.topics.get_mut(place) else { continue };
            let Group { topic, since, .. } = groups[place];
            let has_unlisted = parts.iter().any(|part| part.items.unlisted_upto > 0);
            if has_unlisted && matches!(since, Since::Position(_)) {
                learning.push(async move {
                    (self.learn_unlisted(name, topic, &parts).await, place, parts)
                });
            } else {
                all.extend(parts);
            }
        }
        let mut learning = stream::iter(learning).buffered(KEY_CALLS_AT_ONCE);
        while let Some((is_learned, place, parts)) = learning.next().await {
            if is_learned {
                answers.topics[place].extend(parts);
            } else {
                answers.is_incomplete = true;
            }
        }
        answers
    }

    fn answer_group(&self, group: Group, answers: &Answers) {
        let (steps, receipts) = (Steps::new(answers), self.grant_receipts(&group, answers));
        let mut results: HashMap<ReadRange, Arc<MissedMessages>> = HashMap::new();
        for request in group.requests {
            let mut wanted = steps.raise(&request.wanted);
            wanted.upto.iter_mut().for_each(|upto| upto.receipts.add_all(&receipts));
            let missed = results.entry(wanted).or_insert_with_key(|wanted| {
                let mut missed = merge(answers.clone(), wanted);
                let progress = &self.registry.history().progress;
                missed.replaced = missed.value_stamp.map(|it| progress.lock().replaced_by(it));
                self.registry.learn_keys(&group.topic, &missed.keys, self.now_ms());
                Arc::new(missed)
            });
            let next = || Since::Position(missed.position.clone());
            let has_only_repeats = missed.batches.is_empty()
                && missed.more
                && missed.loss.is_none()
                && !missed.keys.is_empty();
            if missed.batches.is_empty() && missed.more && !request.is_alone {
                // Older messages for others have filled the answer.
                self.reads.add(Request { is_alone: true, ..request });
            } else if has_only_repeats && request.wanted.since != next() {
                let wanted = ReadRange { since: next(), ..request.wanted };
                self.reads.add(Request { wanted, ..request });
            } else {
                let _ = request.answer.send(missed.clone());
            }
        }
    }

    /// The receipts for messages that a kill can still lose. That includes the receipts which the
    /// clients bring from other nodes, because a read removes those that this node lacks.
    fn grant_receipts(&self, Group { topic, requests, .. }: &Group, answers: &Answers) -> Receipts {
        let positions = requests.iter().filter_map(|request| request.wanted.position());
        let brought: HashSet<_> = positions.flat_map(|it| it.receipts.keys()).collect();
        let mut uses = Vec::new();
        for part in answers.parts.iter().filter(|part| part.generation.is_none()) {
            uses.extend(part.items.keys.iter().copied().filter(|it| brought.contains(&it.key)));
            uses.extend(part.items.batches.iter().filter_map(|batch| batch.key_use()));
        }
        if uses.is_empty() {
            Receipts::default()
        } else {
            self.registry.grant_receipts(topic, &uses)
        }
    }

    /// Starts that have sent something within `COPY_MAX`.
    pub(super) fn recent_starts(&self) -> BTreeSet<Start> {
        let since = ago(self.clock.now(), COPY_MAX);
        self.registry.history().progress.lock().heard_since(since)
    }

    /// Starts of other nodes that publish nothing now, as far as this node knows, and those of slow
    /// peers. Nodes that take one of them for live then answer from their copies too.
    pub(super) fn starts_read_from_copies(&self) -> Vec<Start> {
        let members = self.membership.members();
        let (live, links) = (members.live_peers().filter(|it| !it.network.is_slow), self.links());
        let live: BTreeSet<Start> = live.filter_map(|member| links.start_of(member)).collect();
        let progress = self.registry.history().progress.lock();
        progress.starts().filter(|start| !live.contains(start)).collect()
    }

    /// Reads a page of a topic's history, with everything that was confirmed before the call.
    pub fn read_page(&self, topic: Topic, since: Since, most: u32) -> BoxFuture<'_, HistoryPage> {
        Box::pin(async move {
            self.until_restored().await;
            self.until_learned().await;
            let wanted = ReadRange { since, upto: None, most };
            let until = self.clock.now() + JOIN_MAX;
            let doubt = self.unwitnessed_loss();
            let missed = self.read_until(until, &topic, &wanted, ANSWER_BYTES, None).await;
            let MissedMessages { batches, position, more, loss, .. } = (*missed).clone();
            HistoryPage { batches, position, more, loss: with_doubt(loss, doubt) }
        })
    }
}
