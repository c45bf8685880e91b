//! The members of groups on this node, and the messages that wait for them.
//!
//! A share goes to the member with the fewest unfinished messages. If no member has credit, it
//! waits in the queue of its group and topic. Its bytes then count against the mailbox of one
//! member, its *payer*. So a group holds `limits.mailbox` for each member, whatever its topics.
//!
//! Invariants:
//!
//! - A share that is in a mailbox stays there.
//! - The interest has each subscription of a member once, with its load, until the member leaves.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use smallvec::SmallVec;
use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, Pattern, Time, Topic};
use waxwing_pubsub::groups::{Load, announced, may_overlap};
use waxwing_pubsub::mailbox::PushOutcome;
use waxwing_pubsub::pattern::PatternMap;
use waxwing_pubsub::{Gap, Mailbox};

use super::{Rank, Share};

/// A member is busy if it finishes none of its messages for this long.
const STALLED_AFTER: Duration = Duration::from_millis(500);

/// A pattern, and whether it stands for a topic. A client can have both with the same text.
pub(super) type Subscription = (Pattern, bool);
/// Adds a pattern to this node's interest, or removes it if the `bool` is false.
pub(super) type Announce<'a> = &'a mut dyn FnMut(Pattern, bool);
type MemberIds = SmallVec<u64, 8>;

#[derive(Debug, Default)]
pub(super) struct Groups {
    /// By the ids of their mailboxes.
    members: BTreeMap<u64, Member>,
    by_pattern: PatternMap<Vec<u64>>,
    /// No queue is empty.
    queues: BTreeMap<u64, Queue>,
    queue_ids: HashMap<(Arc<str>, Topic), u64>,
    /// Numbers the queues, and the turns of members.
    serial: u64,
    /// The last queue and the last member that `tick` has visited.
    ticked_queue: u64,
    ticked_member: u64,
    totals: GroupTotals,
}

#[derive(Debug)]
struct Member {
    mailbox: Arc<Mailbox>,
    namespace: Namespace,
    group: Arc<str>,
    subscriptions: BTreeSet<Subscription>,
    has_unsubscribed: bool,
    /// `None` once the member has stopped. It then only finishes its messages.
    rank: Option<Rank>,
    /// `None` for a client that sends no credit.
    credit: Option<i64>,
    /// The credit that the member has without unfinished messages. 0 if it does not report them.
    prefetch: u32,
    /// When the member last finished a message, or received its only unfinished one.
    progress: Time,
    turn: u64,
    /// The bytes of which the member is the payer.
    reserved: usize,
    /// The queues that the member takes from in turns, and the last one.
    queues: BTreeSet<u64>,
    last_queue: u64,
}

#[derive(Debug)]
struct Queue {
    group: Arc<str>,
    topic: Topic,
    takers: MemberIds,
    shares: VecDeque<Waiting>,
    messages: u64,
}

#[derive(Debug)]
struct Waiting {
    share: Share,
    payer: u64,
    since: Time,
}

/// The members of a group on one node, and the messages that wait for them there.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupReport {
    pub members: u64,
    pub waiting: u64,
    /// The age and the topic of the oldest waiting message.
    pub oldest: Option<(Duration, String)>,
}

/// Figures of all groups on this node.
#[derive(Debug, Clone, Copy, Default)]
pub struct GroupTotals {
    pub members: u64,
    pub topic_subscriptions: u64,
    pub pattern_subscriptions: u64,
    pub waiting: u64,
    pub oldest: Duration,
    /// Messages dropped because the group's backlog was full.
    pub dropped: u64,
}

/// The topics of which a group may have lost messages.
#[derive(Debug)]
pub(super) struct Loss {
    pub(super) namespace: Namespace,
    pub(super) group: Arc<str>,
    /// Empty for any topic.
    pub(super) patterns: Vec<Pattern>,
}

impl Member {
    const fn is_taking(&self) -> bool {
        matches!(self.rank, Some(Rank::Member(_)))
    }

    fn can_take(&self) -> bool {
        self.credit.is_none_or(|credit| credit > 0) && self.mailbox.has_room_beside(self.reserved)
    }

    fn unfinished(&self) -> i64 {
        let credit = self.credit.filter(|_| self.prefetch > 0);
        credit.map_or(0, |credit| (i64::from(self.prefetch) - credit).max(0))
    }

    /// A busy member stays busy until it can take a new message at once.
    fn load(&self, before: Load, now: Time) -> Load {
        let is_stalled = self.unfinished() > 0 && now.since(self.progress) >= STALLED_AFTER;
        if self.mailbox.is_almost_full() {
            Load::Full
        } else if is_stalled || !self.queues.is_empty() || before > Load::Ready && !self.can_take()
        {
            Load::Busy
        } else {
            Load::Ready
        }
    }

    fn announce(&self, pattern: &Pattern, rank: Option<Rank>, adds: bool, announce: Announce<'_>) {
        if let Some(Rank::Member(load)) = rank {
            announce(announced(pattern, &self.group, load), adds);
        }
    }

    fn set_rank(&mut self, rank: Rank, announce: Announce<'_>) {
        let before = self.rank.replace(rank);
        for (pattern, _) in self.subscriptions.iter().filter(|_| before != Some(rank)) {
            // In this order, so that peers never see the group without the member.
            self.announce(pattern, Some(rank), true, announce);
            self.announce(pattern, before, false, announce);
        }
    }

    fn note_taken(&mut self, share: &Share, turn: u64, now: Time) {
        if self.unfinished() == 0 {
            self.progress = now;
        }
        self.credit = self.credit.map(|credit| credit - i64::from(share.batch.count()));
        self.turn = turn;
    }

    fn release(&mut self, share: &Share) {
        self.reserved -= share.batch.cost();
        self.mailbox.unreserve(share.batch.cost());
    }
}

impl Groups {
    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn join(
        &mut self,
        mailbox: &Arc<Mailbox>,
        namespace: &Namespace,
        group: &str,
        prefetch: u32,
    ) {
        let member = Member {
            mailbox: mailbox.clone(),
            namespace: namespace.clone(),
            group: group.into(),
            subscriptions: BTreeSet::new(),
            has_unsubscribed: false,
            rank: Some(Rank::Member(Load::Ready)),
            credit: mailbox.set_member(),
            prefetch,
            progress: Time::ZERO,
            turn: 0,
            reserved: 0,
            queues: BTreeSet::new(),
            last_queue: 0,
        };
        self.members.insert(mailbox.id(), member);
    }

    /// Adds or removes subscriptions of a member that takes messages.
    pub(super) fn change(
        &mut self,
        id: u64,
        changed: impl Iterator<Item = Subscription>,
        adds: bool,
        announce: Announce<'_>,
        now: Time,
    ) {
        let Some(member) = self.members.get_mut(&id).filter(|it| it.is_taking()) else { return };
        for one in changed {
            let all = &mut member.subscriptions;
            if if adds { all.insert(one.clone()) } else { all.remove(&one) } {
                member.announce(&one.0, member.rank, adds, announce);
                member.has_unsubscribed |= !adds;
                index(&mut self.by_pattern, &mut self.totals, id, &one, adds);
            }
        }
        self.update_takers(id);
        if !adds {
            self.deliver_unclaimed(id, now);
        }
        self.serve_member(id, now);
    }

    pub(super) fn add_credit(&mut self, id: u64, messages: u32, now: Time) {
        let Some(member) = self.members.get_mut(&id) else { return };
        member.credit = Some(member.credit.unwrap_or(0).saturating_add(messages.into()));
        member.progress = now;
        self.serve_member(id, now);
    }

    /// The group and the rank of each subscription that matches the topic.
    pub(super) fn ranks<'a>(
        &'a self,
        topic: &'a Topic,
    ) -> impl Iterator<Item = (&'a Arc<str>, Rank)> {
        self.matching(topic).filter_map(|(_, member)| Some((&member.group, member.rank?)))
    }

    fn matching<'a>(&'a self, topic: &'a Topic) -> impl Iterator<Item = (u64, &'a Member)> {
        let ids = self.by_pattern.matching(topic).flat_map(|(_, ids)| ids);
        ids.map(|id| (*id, &self.members[id]))
    }

    /// The members that take messages, or else those that are leaving.
    fn members_for(&self, group: &str, topic: &Topic, is_taking: bool) -> MemberIds {
        let of_group = self.matching(topic).filter(|(_, it)| *it.group == *group);
        // `collect` would be slower, because the iterators are nested.
        let mut ids = MemberIds::new();
        of_group.filter(|(_, it)| it.is_taking() == is_taking).for_each(|(id, _)| ids.push(id));
        ids
    }

    /// Gives the share to a member, or lets it wait. Returns the mailbox that it counts against, or
    /// `None` if the group has no open one.
    pub(super) fn offer(
        &mut self,
        share: &Share,
        now: Time,
    ) -> Option<(PushOutcome, Arc<Mailbox>)> {
        let key = (share.group.clone(), share.batch.topic().clone());
        let queue = self.queue_ids.get(&key).copied();
        queue.into_iter().for_each(|queue| self.serve_queue(queue, now));
        let takers = self.members_for(&key.0, &key.1, true);
        let is_open = |id: &u64| !self.members[id].mailbox.is_closed();
        let payer = || {
            let open = takers.iter().copied().filter(is_open);
            open.min_by_key(|id| self.members[id].mailbox.fullness())
        };
        let leaving = || self.members_for(&key.0, &key.1, false).into_iter().find(is_open);
        let (id, waits) = match self.best(&takers) {
            Some(id) => (id, false),
            None => payer().map(|id| (id, true)).or_else(|| Some((leaving()?, false)))?,
        };
        self.serial += 1;
        let member = self.members.get_mut(&id)?;
        let (mailbox, batch) = (member.mailbox.clone(), &share.batch);
        let pushed = if waits { mailbox.reserve(batch, now) } else { mailbox.push(batch, now) };
        match pushed {
            PushOutcome::Closed => return self.offer(share, now),
            PushOutcome::Dropped => self.totals.dropped += u64::from(batch.count()),
            _ if waits => {
                member.reserved += batch.cost();
                self.enqueue(key, takers, Waiting { share: share.clone(), payer: id, since: now });
            }
            _ => member.note_taken(share, self.serial, now),
        }
        Some((pushed, mailbox))
    }

    fn best(&self, takers: &[u64]) -> Option<u64> {
        let able = takers.iter().map(|id| (*id, &self.members[id])).filter(|(_, it)| it.can_take());
        able.min_by_key(|(_, it)| (it.unfinished(), it.turn)).map(|(id, _)| id)
    }

    fn enqueue(&mut self, key: (Arc<str>, Topic), takers: MemberIds, waiting: Waiting) {
        let id = *self.queue_ids.entry(key.clone()).or_insert(self.serial);
        let queue = self.queues.entry(id).or_insert_with(|| {
            for taker in &takers {
                self.members.entry(*taker).and_modify(|it| _ = it.queues.insert(id));
            }
            Queue { group: key.0, topic: key.1, takers, shares: VecDeque::new(), messages: 0 }
        });
        queue.messages += u64::from(waiting.share.batch.count());
        self.totals.waiting += u64::from(waiting.share.batch.count());
        queue.shares.push_back(waiting);
    }

    /// Removes the oldest share of a queue. `None` if it has expired, or if the queue is gone.
    fn pop(&mut self, id: u64, now: Time) -> Option<Share> {
        let queue = self.queues.get_mut(&id)?;
        let Waiting { share, payer, .. } = queue.shares.pop_front()?;
        queue.messages -= u64::from(share.batch.count());
        self.totals.waiting -= u64::from(share.batch.count());
        self.members.entry(payer).and_modify(|payer| payer.release(&share));
        self.remove_if_empty(id);
        share.after_waiting(now)
    }

    fn remove_if_empty(&mut self, id: u64) {
        if self.queues[&id].shares.is_empty()
            && let Some(Queue { group, topic, takers, .. }) = self.queues.remove(&id)
        {
            self.queue_ids.remove(&(group, topic));
            for taker in takers {
                self.members.entry(taker).and_modify(|it| _ = it.queues.remove(&id));
            }
        }
    }

    /// A mailbox that has closed meanwhile loses the share. Its end causes a gap.
    fn deliver(&mut self, id: u64, share: &Share, now: Time) {
        self.serial += 1;
        if let Some(member) = self.members.get_mut(&id) {
            member.note_taken(share, self.serial, now);
            member.mailbox.push_reserved(&share.batch);
        }
    }

    fn serve_queue(&mut self, queue: u64, now: Time) {
        while let Some(member) = self.queues.get(&queue).and_then(|it| self.best(&it.takers)) {
            self.pop(queue, now).into_iter().for_each(|share| self.deliver(member, &share, now));
        }
    }

    fn serve_member(&mut self, id: u64, now: Time) {
        while let Some(member) = self.members.get_mut(&id) {
            let next = member.queues.range(member.last_queue + 1..).chain(&member.queues).next();
            let Some(&queue) = next.filter(|_| member.can_take()) else { return };
            member.last_queue = queue;
            self.pop(queue, now).into_iter().for_each(|share| self.deliver(id, &share, now));
        }
    }

    /// Call this when the member has changed its subscriptions, or leaves.
    fn update_takers(&mut self, id: u64) {
        let member = &self.members[&id];
        let of_group = self.queues.iter().filter(|(_, queue)| queue.group == member.group);
        let takes = |it: &Queue| {
            member.is_taking()
                && self.by_pattern.matching(&it.topic).any(|(_, ids)| ids.contains(&id))
        };
        let queues: Vec<_> = of_group.map(|(queue, it)| (*queue, takes(it))).collect();
        for (queue, takes) in &queues {
            self.queues.entry(*queue).and_modify(|queue| {
                queue.takers.retain(|taker| *taker != id);
                queue.takers.extend(takes.then_some(id));
            });
        }
        let taken = queues.into_iter().filter(|(_, takes)| *takes).map(|(queue, _)| queue);
        self.members.entry(id).and_modify(|member| member.queues = taken.collect());
    }

    /// Number of ticks that visit all members.
    pub(super) fn member_slices(&self) -> usize {
        self.members.len().div_ceil(SLICE)
    }

    /// Serves the next members if their mailboxes have room again, and announces their loads. Drops
    /// the expired requests of the next queues, and returns their groups and topics. Call this at
    /// intervals.
    pub(super) fn tick(&mut self, announce: Announce<'_>, now: Time) -> Vec<(Arc<str>, Topic)> {
        let members = next_slice(&self.members, &mut self.ticked_member);
        for &id in &members {
            self.serve_member(id, now);
        }
        let next = next_slice(&self.queues, &mut self.ticked_queue);
        for &id in &next {
            while self.queues.get(&id).is_some_and(|it| it.shares[0].share.has_expired(now)) {
                self.pop(id, now);
            }
        }
        for id in members {
            self.update_load(id, announce, now);
        }
        let waiting = next.iter().filter_map(|id| self.queues.get(id));
        waiting.map(|queue| (queue.group.clone(), queue.topic.clone())).collect()
    }

    pub(super) fn update_load(&mut self, id: u64, announce: Announce<'_>, now: Time) {
        let Some(member) = self.members.get_mut(&id) else { return };
        if let Some(Rank::Member(before)) = member.rank {
            member.set_rank(Rank::Member(member.load(before, now)), announce);
        }
    }

    /// Takes the oldest shares of a queue for another node, and subtracts their size from `bytes`.
    pub(super) fn take_backlog(
        &mut self,
        key: &(Arc<str>, Topic),
        bytes: &mut usize,
        now: Time,
    ) -> Vec<Share> {
        let mut taken = Vec::new();
        while let Some(&queue) = self.queue_ids.get(key).filter(|_| *bytes > 0) {
            let Some(share) = self.pop(queue, now) else { continue };
            *bytes = bytes.saturating_sub(share.batch.cost());
            taken.push(share);
        }
        taken
    }

    /// Starts a drain. The member then receives only shares that no other member can take. Returns
    /// false if it is already leaving.
    pub(super) fn begin_leaving(&mut self, id: u64, announce: Announce<'_>) -> bool {
        let Some(member) = self.members.get_mut(&id).filter(|it| it.is_taking()) else {
            return false;
        };
        member.set_rank(Rank::Leaving, announce);
        self.update_takers(id);
        true
    }

    /// The queues in which a member pays for shares that it no longer takes. These are *unclaimed*.
    pub(super) fn unclaimed_queues(&self, id: u64) -> Vec<(Arc<str>, Topic)> {
        let has_unclaimed = |queue: &&Queue| {
            !queue.takers.contains(&id) && queue.shares.iter().any(|it| it.payer == id)
        };
        let is_payer = self.members.get(&id).is_some_and(|member| member.reserved > 0);
        let queues = self.queues.values().filter(|queue| is_payer && has_unclaimed(queue));
        queues.map(|queue| (queue.group.clone(), queue.topic.clone())).collect()
    }

    /// Lets other members pay for the unclaimed shares in a queue, as far as they have room.
    /// Takes the rest as `take_backlog` does.
    pub(super) fn take_unclaimed(
        &mut self,
        id: u64,
        key: &(Arc<str>, Topic),
        bytes: &mut usize,
        now: Time,
    ) -> Vec<Share> {
        let (members, mut taken) = (&mut self.members, Vec::new());
        let Some(&queue_id) = self.queue_ids.get(key) else { return taken };
        let Some(Queue { takers, shares, messages, .. }) = self.queues.get_mut(&queue_id) else {
            return taken;
        };
        shares.retain_mut(|Waiting { share, payer, .. }| {
            if *payer != id {
                return true;
            }
            let cost = share.batch.cost();
            let next = takers.iter().copied().min_by_key(|taker| members[taker].mailbox.fullness());
            let next = next.filter(|taker| members[taker].mailbox.take_over(cost));
            if next.is_none() && *bytes == 0 {
                return true;
            }
            members.entry(id).and_modify(|member| member.release(share));
            if let Some(next) = next {
                members.entry(next).and_modify(|member| member.reserved += cost);
                *payer = next;
                return true;
            }
            *bytes = bytes.saturating_sub(cost);
            *messages -= u64::from(share.batch.count());
            self.totals.waiting -= u64::from(share.batch.count());
            taken.extend(share.clone().after_waiting(now));
            false
        });
        self.remove_if_empty(queue_id);
        taken
    }

    fn take_all_unclaimed(&mut self, id: u64, now: Time) -> Vec<Share> {
        let (keys, mut bytes) = (self.unclaimed_queues(id), usize::MAX);
        keys.iter().flat_map(|key| self.take_unclaimed(id, key, &mut bytes, now)).collect()
    }

    fn deliver_unclaimed(&mut self, id: u64, now: Time) {
        self.take_all_unclaimed(id, now).iter().for_each(|share| self.deliver(id, share, now));
    }

    /// A leaving member receives its unclaimed shares, and then nothing more.
    pub(super) fn stop(&mut self, id: u64, now: Time) {
        self.deliver_unclaimed(id, now);
        let Some(member) = self.members.get_mut(&id) else { return };
        member.mailbox.report_dropped();
        if member.rank.take().is_some() {
            for one in &member.subscriptions {
                index(&mut self.by_pattern, &mut self.totals, id, one, false);
            }
        }
    }

    /// Removes the member. Returns its unclaimed shares, and the topics in which it may have lost
    /// messages.
    pub(super) fn remove(
        &mut self,
        id: u64,
        announce: Announce<'_>,
        now: Time,
    ) -> (Vec<Share>, Option<Loss>) {
        self.begin_leaving(id, announce);
        let unclaimed = self.take_all_unclaimed(id, now);
        self.stop(id, now);
        let loss = self.loss_of(id);
        self.members.remove(&id);
        (unclaimed, loss)
    }

    /// `None` for a member that never had a subscription.
    pub(super) fn loss_of(&self, id: u64) -> Option<Loss> {
        let Member { namespace, group, subscriptions, has_unsubscribed, .. } =
            self.members.get(&id)?;
        let known = subscriptions.iter().filter(|_| !has_unsubscribed);
        let patterns = known.map(|(pattern, _)| pattern.clone()).collect();
        let could_receive = *has_unsubscribed || !subscriptions.is_empty();
        could_receive.then(|| Loss { namespace: namespace.clone(), group: group.clone(), patterns })
    }

    /// Sends a gap to the members that may take one of the lost patterns. A gap with a number goes
    /// to one member, so that the numbers add up. Returns whether a member has received it.
    pub(super) fn report_gap(&self, loss: &Loss, gap: &Gap) -> bool {
        let overlaps =
            |(own, _): &Subscription| loss.patterns.iter().any(|it| may_overlap(it, own));
        let concerned = self.members.values().filter(|it| {
            it.group == loss.group
                && it.namespace == loss.namespace
                && (it.is_taking() || !gap.certain)
                && (loss.patterns.is_empty() || it.subscriptions.iter().any(overlaps))
        });
        let concerned = concerned.take(if gap.certain { 1 } else { usize::MAX });
        concerned.map(|member| member.mailbox.push_gap(gap.clone())).count() > 0
    }

    /// Sends a gap to the members of all groups that take the topic.
    pub(super) fn report_gap_in(&self, topic: &Topic, gap: &Gap) {
        self.matching(topic).for_each(|(_, member)| member.mailbox.push_gap(gap.clone()));
    }

    pub(super) fn mailboxes(&self, namespace: &Namespace) -> Vec<Arc<Mailbox>> {
        let members = self.members.values().filter(|member| member.namespace == *namespace);
        members.map(|member| member.mailbox.clone()).collect()
    }

    /// By namespace and group. With a topic, only its members and messages count.
    pub(super) fn reports(
        &self,
        topic: Option<&Topic>,
        now: Time,
    ) -> BTreeMap<(Namespace, Arc<str>), GroupReport> {
        let members: Vec<&Member> = match topic {
            Some(topic) => self.matching(topic).map(|(_, member)| member).collect(),
            None => self.members.values().collect(),
        };
        let mut reports = BTreeMap::<_, GroupReport>::new();
        for member in members {
            let key = (member.namespace.clone(), member.group.clone());
            reports.entry(key).or_default().members += 1;
        }
        let queue_of = |(_, group): &(Namespace, Arc<str>)| {
            self.queues.get(self.queue_ids.get(&(group.clone(), topic?.clone()))?)
        };
        let queues: Vec<&Queue> = match topic {
            Some(_) => reports.keys().filter_map(queue_of).collect(),
            None => self.queues.values().collect(),
        };
        for queue in queues {
            let key = (queue.topic.namespace().clone(), queue.group.clone());
            let (report, age) = (reports.entry(key).or_default(), now.since(queue.shares[0].since));
            report.waiting += queue.messages;
            if report.oldest.as_ref().is_none_or(|(oldest, _)| *oldest < age) {
                report.oldest = Some((age, String::from_utf8_lossy(queue.topic.name()).into()));
            }
        }
        reports
    }

    /// Only the slice of queues that have existed longest gives the age.
    pub(super) fn totals(&self, now: Time) -> GroupTotals {
        let ages = self.queues.values().take(SLICE).map(|queue| now.since(queue.shares[0].since));
        let oldest = ages.max().unwrap_or_default();
        GroupTotals { members: self.members.len() as u64, oldest, ..self.totals }
    }
}

/// The slice of ids after `last`, which it advances. The first id follows the greatest.
fn next_slice<T>(table: &BTreeMap<u64, T>, last: &mut u64) -> Vec<u64> {
    let next = table.range(*last + 1..).chain(table.range(..=*last));
    let next: Vec<u64> = next.map(|(id, _)| *id).take(SLICE).collect();
    *last = next.last().copied().unwrap_or(*last);
    next
}

/// Adds a member's subscription to the index and its count, or removes it.
fn index(
    by_pattern: &mut PatternMap<Vec<u64>>,
    totals: &mut GroupTotals,
    id: u64,
    (pattern, is_topic): &Subscription,
    adds: bool,
) {
    let mut ids = by_pattern.remove(pattern).unwrap_or_default();
    let count =
        if *is_topic { &mut totals.topic_subscriptions } else { &mut totals.pattern_subscriptions };
    if adds {
        ids.push(id);
        *count += 1;
    } else if let Some(at) = ids.iter().position(|other| *other == id) {
        ids.swap_remove(at);
        *count -= 1;
    }
    if !ids.is_empty() {
        by_pattern.insert(pattern, ids);
    }
}
