//! Calls between members about logs. This node answers from its own log, and from its copies.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use waxwing_base::types::{Incarnation, NodeName, Topic};
use waxwing_link::{CallError, CallHandler, HistoryCaller};
use waxwing_membership::Member;
use waxwing_pubsub::history::copies::{AppendError, Copies, End, Part, Sender, Tail};
use waxwing_pubsub::history::{Log, LogPart, Since, Start};

use super::codec::{self, Call, HeardStart, Read, Reply};
use super::ends::TOPICS_MAX;
use crate::HistoryService;
use crate::peers::{is_healthy, is_live};

/// Approximate size of a `LogPart` without batches.
const PART_OVERHEAD: usize = 100;

/// Limit for a call that may be large. It is for a member that hangs: the connection ends a call
/// much sooner if no bytes move.
const TRANSFER_MAX: Duration = Duration::from_secs(120);
/// Limit for a call without messages. Other members wait for the next round meanwhile.
const ANSWER_MAX: Duration = Duration::from_secs(2);

pub(super) fn too_late() -> CallError {
    CallError::NoAnswer("no answer in time".to_owned())
}

/// The connections to other members. Tests replace them.
#[async_trait]
pub(super) trait PeerCalls: Send + Sync + std::fmt::Debug {
    async fn call(&self, peer: &NodeName, payload: Bytes) -> Result<Bytes, CallError>;
}

#[async_trait]
impl PeerCalls for HistoryCaller {
    async fn call(&self, peer: &NodeName, payload: Bytes) -> Result<Bytes, CallError> {
        HistoryCaller::call(self, peer, payload).await
    }
}

/// Whether an answer waits until this node's store has its copies and its roster.
#[derive(Debug, Clone, Copy)]
enum StoreWait {
    None,
    /// For a moment.
    Wanted,
    /// The call is refused if the write takes too long.
    Required,
}

/// Answers calls of other members. The reference is weak, because the links keep the handler.
#[derive(Debug)]
pub(super) struct HistoryCallHandler(pub(super) Weak<HistoryService>);

impl CallHandler for HistoryCallHandler {
    fn answer(&self, from: NodeName, _: Incarnation, payload: Bytes) -> BoxFuture<'_, Bytes> {
        Box::pin(async move {
            let refused = |why: String| codec::reply(&Reply::Refused(why));
            let Some((_links, service)) =
                self.0.upgrade().and_then(|it| Some((it.links.upgrade()?, it)))
            else {
                return refused("this node has stopped".into());
            };
            let call = match codec::parse_call(payload, &service.hasher, service.clock.now()) {
                Ok(call) => call,
                Err(error) => return refused(error.to_string()),
            };
            let is_deletion = matches!(call, Call::Delete(..));
            let is_prepared = !is_deletion || service.before_deletion().await;
            let wait = service.store_wait(&from, &call);
            let reply = match call {
                Call::Delete(deletion, stamp) => service.delete_here(deletion, stamp).await,
                call => service.answer_call(&from, call),
            };
            match wait {
                StoreWait::None => {}
                StoreWait::Wanted => service.until_copies_stored().await,
                StoreWait::Required if service.storing.flush().await => {}
                StoreWait::Required => return refused("the keeper has not stored its copy".into()),
            }
            if is_deletion && !(service.deletions_are_durable().await && is_prepared) {
                return refused(
                    "the store or the copy of this node's log still has the messages".into(),
                );
            }
            codec::reply(&reply)
        })
    }
}

impl HistoryService {
    fn store_wait(&self, from: &NodeName, call: &Call) -> StoreWait {
        let copies = || self.registry.history().copies.lock();
        match call {
            Call::Counts { start, counting }
                if copies().generation(*start) < counting.generation =>
            {
                StoreWait::Wanted
            }
            // See `until_keeper_has_stored`.
            Call::Counts { counting, .. } if *counting.keeper == *self.node => StoreWait::Required,
            // The caller may have started again. It then leaves its log to this node.
            Call::Notes if copies().held().any(|copy| *copy.node == *from.as_str()) => {
                StoreWait::Wanted
            }
            _ => StoreWait::None,
        }
    }

    /// Calls a member. A refusal is an error too. The caller limits the time.
    pub(super) async fn call_peer(&self, peer: &NodeName, call: &Call) -> Result<Reply, CallError> {
        self.call_encoded(peer, codec::call(call, self.clock.now())).await
    }

    /// Like `call_peer`. The call ends when the member is down.
    pub(super) async fn call_while_live(
        &self,
        peer: &NodeName,
        call: &Call,
    ) -> Result<Reply, CallError> {
        let call = tokio::time::timeout(TRANSFER_MAX, self.call_peer(peer, call));
        let reply = self.while_member(peer, is_live, call).await;
        reply.and_then(Result::ok).unwrap_or_else(|| Err(too_late()))
    }

    /// Like `call_while_live`, for a client's request. A slow peer has no answer, and gets no call.
    pub(super) async fn call_if_healthy(
        &self,
        peer: &NodeName,
        call: &Call,
    ) -> Result<Reply, CallError> {
        let call = tokio::time::timeout(TRANSFER_MAX, self.call_peer(peer, call));
        let reply = self.while_member(peer, is_healthy, call).await;
        reply.and_then(Result::ok).unwrap_or_else(|| Err(too_late()))
    }

    /// The time for a call without messages. It may need a new connection, and list many topics.
    pub(super) fn answer_limit(&self) -> Duration {
        ANSWER_MAX + self.membership.margin() * 4
    }

    /// Like `call_while_live`, within `answer_limit`.
    pub(super) async fn call_in_time(
        &self,
        peer: &NodeName,
        call: &Call,
    ) -> Result<Reply, CallError> {
        let reply =
            tokio::time::timeout(self.answer_limit(), self.call_while_live(peer, call)).await;
        reply.unwrap_or_else(|_| Err(too_late()))
    }

    async fn call_encoded(&self, peer: &NodeName, payload: Bytes) -> Result<Reply, CallError> {
        let no_answer = |why: String| CallError::NoAnswer(why);
        let peers = self.peers.get();
        let peers = peers.ok_or_else(|| CallError::NotSent("this node is starting".to_owned()))?;
        let reply = peers.call(peer, payload).await?;
        match codec::parse_reply(reply, &self.hasher) {
            Ok(Reply::Refused(why)) => Err(no_answer(why)),
            Ok(reply) => Ok(reply),
            Err(error) => Err(no_answer(error.to_string())),
        }
    }

    /// Calls all live peers at the same time, and waits for their answers for `wait` at most.
    pub(super) async fn call_all(
        &self,
        call: &Call,
        wait: Duration,
    ) -> Vec<(NodeName, Result<Reply, CallError>)> {
        self.call_awaited(call, wait, is_live).await
    }

    pub(super) async fn call_awaited(
        &self,
        call: &Call,
        wait: Duration,
        is_awaited: fn(&Member) -> bool,
    ) -> Vec<(NodeName, Result<Reply, CallError>)> {
        let payload = codec::call(call, self.clock.now());
        let members = self.membership.members();
        let calls = members.live_peers().map(|member| {
            let call = tokio::time::timeout(wait, self.call_encoded(&member.name, payload.clone()));
            async move {
                let reply = self.while_member(&member.name, is_awaited, call).await;
                (member.name.clone(), reply.and_then(Result::ok).unwrap_or_else(|| Err(too_late())))
            }
        });
        join_all(calls).await
    }

    /// Never waits, and holds each lock for a short time: reads of many topics lock the log for
    /// each topic. An answer with about `Read::bytes_max` bytes ends before the last topic, but has
    /// at least one. This node also reads its own logs with it, with its own name as `from`.
    pub(super) fn answer_call(&self, from: &NodeName, call: Call) -> Reply {
        self.clear_if_forgotten();
        let history = self.registry.history();
        match call {
            Call::Read(_) if *from != self.name && self.lacks_deletions() => Reply::Refused(
                "this node has yet to apply the deletions that it has missed".to_owned(),
            ),
            Call::Append { start, node, after: None, offer, .. } => {
                let upto = match self.sender(from, start, &node) {
                    Sender::Origin => history.copies.lock().upto_for_origin(start),
                    Sender::Holder => history.copies.lock().upto(start),
                };
                let is_full = |offer| !self.with_budget(|mut budget| budget.has_room(offer));
                if upto.is_none() && offer.is_some_and(is_full) {
                    Reply::Full
                } else {
                    Reply::Append(upto)
                }
            }
            Call::Append {
                start,
                node,
                after: Some(after),
                items,
                generation,
                ended_at,
                offer,
            } => {
                // The rules of this node may come later.
                history.turn_on();
                let sender = self.sender(from, start, &node);
                let rules = history.rules.read().now().clone();
                let (part, members) =
                    (Part { after, items, generation, ended_at }, self.membership.members());
                let notes = (sender == Sender::Holder).then(|| self.storing.notes.lock());
                let mut copies = history.copies.lock();
                let ends =
                    |all: &Copies| (all.counting_end(start), all.log(start).map(|it| it.0.upto()));
                let former @ (former_end, _) = ends(&copies);
                let appended = copies.append(start, &node, sender, part, &rules);
                if let Some(notes) = notes {
                    // The holder may have been stopped during a deletion.
                    if ends(&copies) != former
                        && let Some(log) = copies.log_mut(start)
                    {
                        notes.apply_to_copy(log);
                    }
                    // Of two first copies, the one on the member with the lower name stays the
                    // first. But that member may not have heard that a later copy replaces its own.
                    let is_first_there = former_end
                        .is_none_or(|(_, own)| *from < self.name && generation >= Some(own));
                    let is_spare = is_first_there && offer.is_some_and(|it| it.is_spare);
                    let holder = members.get(from).filter(|_| is_spare).map(Member::replica);
                    if holder.is_some() || offer.is_none_or(|it| !it.is_spare) {
                        copies.set_first_holder(start, holder);
                    }
                }
                appended.map_or_else(refuse, |upto| Reply::Append(Some(upto)))
            }
            Call::Counts { start, counting } => {
                history.turn_on();
                let is_here = *counting.keeper == *self.name.as_str();
                history.progress.lock().hear_of(start, &counting.node, self.clock.now());
                self.note_doubt();
                let (notes, mut copies) = (self.storing.notes.lock(), history.copies.lock());
                let is_new = copies.generation(start) < counting.generation;
                if !copies.set_counting(start, &counting, is_here) {
                    return Reply::Refused("this node does not have the copy".to_owned());
                }
                // The node of the start may have been cut off during a deletion.
                copies
                    .log_mut(start)
                    .filter(|_| is_new)
                    .into_iter()
                    .for_each(|it| notes.apply_to_copy(it));
                Reply::Counts
            }
            Call::Tail { start, after } if start == history.start() => {
                let log = history.own.lock();
                let mut topics = log.topics_after(after, TOPICS_MAX);
                if !topics.more {
                    topics.upto = topics.upto.max(self.last_number());
                }
                Reply::Tail(Tail { topics, ..Tail::default() })
            }
            Call::Tail { start, after } => {
                Reply::Tail(history.copies.lock().tail(start, after, TOPICS_MAX))
            }
            Call::Read(read) => self.read_here(&read),
            Call::Delete(..) => Reply::Refused("a deletion needs `delete_here`".to_owned()),
            Call::Keys(keys) => Reply::Keys(self.keys_here(&keys)),
            Call::TopicKeys { topic, start, after, from_ms } => {
                let keys =
                    |log: &Log| Reply::TopicKeys(start, log.keys_after(&topic, after, from_ms));
                if start == history.start() {
                    return keys(&history.own.lock());
                }
                let answer = history.copies.lock().log(start).map(|(log, _)| keys(log));
                answer.unwrap_or_else(|| Reply::Refused("this node has no such log".to_owned()))
            }
            Call::Notes => Reply::Notes(self.store_notes()),
            Call::Restored { start, node, upto, ended_at, generation } => {
                self.on_restored(start, &node, upto, ended_at, generation);
                Reply::Counts
            }
            Call::Latest(topics) => {
                topics.iter().for_each(|(topic, stamp)| history.supersede(topic, *stamp));
                Reply::Latest
            }
        }
    }

    /// A node that has started again can have copies of its earlier logs, and send them to others.
    fn sender(&self, from: &NodeName, start: Start, node: &Arc<str>) -> Sender {
        let is_over = || {
            let progress = self.registry.history().progress.lock();
            progress.is_over(start, node, &BTreeSet::from([node.clone()]))
        };
        if *from.as_str() == **node && !is_over() { Sender::Origin } else { Sender::Holder }
    }

    /// The number of this node's last message. With the lock of its log, the log has everything up
    /// to this number.
    pub(super) fn last_number(&self) -> u64 {
        self.registry.next_number().saturating_sub(1)
    }

    /// The starts of other nodes that have ended, as far as this node knows.
    pub(super) fn starts_over(&self) -> BTreeSet<Start> {
        let (history, live) = (self.registry.history(), self.live_origins());
        let copies = history.copies.lock();
        let known =
            copies.heard().map(|(start, node, _)| (start, node.clone(), copies.is_missing(start)));
        let known: Vec<(Start, Arc<str>, bool)> = known.collect();
        drop(copies);
        let progress = history.progress.lock();
        // The node of a missing log is live before this node knows its new start.
        let is_over = |(start, node, is_missing): &(Start, Arc<str>, bool)| {
            *start != history.start()
                && (progress.is_over(*start, node, &live)
                    || progress.has_ended(*start).unwrap_or(*is_missing))
        };
        known.into_iter().filter(is_over).map(|(start, ..)| start).collect()
    }

    fn read_here(&self, read: &Read) -> Reply {
        let mut ended = self.starts_over();
        ended.extend(&read.ended);
        let mut left = usize::try_from(read.bytes_max).unwrap_or(usize::MAX);
        let mut topics: Vec<Vec<LogPart>> = Vec::new();
        for (topic, since) in &read.topics {
            let parts = self.read_topic_here(topic, since, left, &ended);
            if !topics.is_empty() && size(&parts) > left {
                break;
            }
            left = left.saturating_sub(size(&parts));
            topics.push(parts);
        }
        Reply::Read { topics, heard: self.heard_starts() }
    }

    /// Reads from this node's log, and from its copies of the `ended` starts.
    pub(super) fn read_topic_here(
        &self,
        topic: &Topic,
        since: &Since,
        bytes_max: usize,
        ended: &BTreeSet<Start>,
    ) -> Vec<LogPart> {
        let history = self.registry.history();
        let (mut own, mut copies) = (history.own.lock(), history.copies.lock());
        copies.logs().chain([&mut *own]).for_each(|log| log.finish_topic(topic));
        let readable = copies
            .readable(ended)
            .map(|(log, generation, is_old)| (log, log.upto(), Some(generation), is_old));
        let all: Vec<_> =
            [(&*own, self.last_number(), None, false)].into_iter().chain(readable).collect();
        let logs: Vec<&Log> = all.iter().map(|(log, ..)| *log).collect();
        let part = |((log, upto, generation, is_old), items): ((&Log, _, _, _), _)| LogPart {
            start: log.start(),
            generation,
            upto,
            items,
            is_newer: false,
            is_old,
        };
        let mut parts: Vec<_> =
            all.into_iter().zip(Log::read_all(&logs, topic, since, bytes_max)).map(part).collect();
        let forgotten = copies.forgotten().map_or(0, |end| self.forgotten_upto(end, since));
        drop((own, copies));
        self.raise_own_floor(&mut parts[0], topic, since, forgotten);
        parts
    }

    /// The generation of the start's copy that counts, as far as this node knows. 0 without one.
    pub(crate) fn listed_generation(&self, start: Start) -> u64 {
        self.registry.history().copies.lock().generation(start)
    }

    /// What this node knows of the starts of others.
    pub(super) fn heard_starts(&self) -> Vec<HeardStart> {
        let copies = self.registry.history().copies.lock();
        let own = self.registry.history().start();
        let heard = copies.heard().map(|(start, node, generation)| {
            let ended = copies.end_of(start).map(|end| (own, end.number));
            let ended_ago = copies.ended_at(start).map(|at| self.clock.now().since(at));
            HeardStart {
                start,
                generation,
                node: node.clone(),
                ended,
                ended_ago,
                is_missing: copies.is_missing(start),
            }
        });
        heard.collect()
    }

    /// Returns a number of this node's start. Clients with a lower one may have missed messages of
    /// starts that this node has forgotten. 0 if the client requests later messages only.
    fn forgotten_upto(&self, End { number, at }: End, since: &Since) -> u64 {
        let ago_ms = u64::try_from((self.clock.now() - at).as_millis()).unwrap_or(u64::MAX);
        match since {
            Since::Time(ms) if *ms > self.now_ms().saturating_sub(ago_ms) => 0,
            Since::Position(_)
            | Since::Time(_)
            | Since::Last(_)
            | Since::Replay { .. }
            | Since::Latest => number,
        }
    }

    /// `forgotten` is the result of `forgotten_upto`.
    fn raise_own_floor(&self, part: &mut LogPart, topic: &Topic, since: &Since, forgotten: u64) {
        let (history, LogPart { items, upto, is_newer, .. }) = (self.registry.history(), part);
        // Read after the log. Otherwise a change in between could hide messages that were not kept.
        let (began, rules) = {
            let rules = history.rules.read();
            (rules.began(topic), rules.now().clone())
        };
        let began = match began {
            // A new node takes numbers for deletions and ends before it has the rules.
            _ if !self.links().has_published() => 0,
            u64::MAX => *upto,
            _ if self.rules_age.covers(&rules, since) => 0,
            began => began.saturating_sub(1),
        };
        items.floor = items.floor.max(forgotten);
        *is_newer = began > items.floor;
        items.floor = items.floor.max(began);
    }
}

fn refuse(error: AppendError) -> Reply {
    Reply::Refused(error.to_string())
}

/// Approximate size in an answer.
fn size(parts: &[LogPart]) -> usize {
    let batches = parts.iter().flat_map(|part| &part.items.batches);
    let keys: usize = parts.iter().map(|part| size_of_val(&part.items.keys[..])).sum();
    parts.len() * PART_OVERHEAD + keys + batches.map(|batch| batch.cost()).sum::<usize>()
}
