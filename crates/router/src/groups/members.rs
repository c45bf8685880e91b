//! The members of groups on this node: how they join, how busy they are, and how they leave.
//!
//! Invariant: this node's interest has each pattern of a member once, with the member's load, until
//! the member leaves. Lock order: the table, a member's state, the interest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{Namespace, Pattern, Topic};
use waxwing_pubsub::groups::{Load, announced, exact_pattern};
use waxwing_pubsub::interest::Subject;
use waxwing_pubsub::pattern::PatternMap;
use waxwing_pubsub::{Gap, Mailbox};

use super::{Candidate, Candidates, Rank, Share, Target};
use crate::{Router, RouterHandle};

const BALANCE_EVERY: Duration = Duration::from_millis(100);
/// A member passes on this part of a mailbox at a time, for which a ready member has room.
const MAILBOX_PARTS: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Members {
    table: RwLock<Table>,
    has_any: AtomicBool,
    joined: Notify,
}

#[derive(Debug, Default)]
struct Table {
    by_mailbox: BTreeMap<u64, Arc<Member>>,
    by_pattern: PatternMap<Vec<Arc<Member>>>,
}

#[derive(Debug)]
pub(super) struct Member {
    pub(super) mailbox: Arc<Mailbox>,
    namespace: Namespace,
    group: Arc<str>,
    state: Mutex<MemberState>,
}

#[derive(Debug)]
struct MemberState {
    rank: Rank,
    /// The `bool` is true for a topic, because a client can have a pattern with the same text.
    patterns: BTreeSet<(Pattern, bool)>,
}

impl Member {
    fn subject(&self, pattern: &Pattern, rank: Rank) -> Option<Subject> {
        let Rank::Member(load) = rank else { return None };
        Some(Subject::Pattern(announced(pattern, &self.group, load)))
    }
}

impl Members {
    #[inline]
    pub(super) fn has_any(&self) -> bool {
        self.has_any.load(Ordering::Acquire)
    }

    pub(super) fn candidates(&self, topic: &Topic) -> Candidates {
        let candidate = |member: &Arc<Member>| Candidate {
            group: member.group.clone(),
            rank: member.state.lock().rank,
            members: 1,
            target: Target::Here(member.clone()),
        };
        self.table
            .read()
            .by_pattern
            .matching(topic)
            .flat_map(|(_, all)| all)
            .map(candidate)
            .collect()
    }

    fn get(&self, mailbox: &Mailbox) -> Option<Arc<Member>> {
        self.table.read().by_mailbox.get(&mailbox.id()).cloned()
    }
}

impl Table {
    fn remove_pattern(&mut self, member: &Arc<Member>, pattern: &Pattern) {
        let Some(all) = self.by_pattern.get_mut(pattern) else { return };
        if let Some(at) = all.iter().position(|other| Arc::ptr_eq(other, member)) {
            all.swap_remove(at);
        }
        if all.is_empty() {
            self.by_pattern.remove(pattern);
        }
    }
}

impl Router {
    /// Adds or removes subscriptions of a member. Returns the version of the interest after that.
    pub(crate) fn change_member(
        &self,
        mailbox: &Mailbox,
        topics: &[Topic],
        patterns: &[Pattern],
        adds: bool,
    ) -> u64 {
        let mut table = self.groups.members.table.write();
        let Some(member) = table.by_mailbox.get(&mailbox.id()).cloned() else { return 0 };
        let (mut state, mut interest) = (member.state.lock(), self.interest.lock());
        let topics = topics.iter().map(|topic| (exact_pattern(topic), true));
        for entry in topics.chain(patterns.iter().map(|pattern| (pattern.clone(), false))) {
            let (pattern, subject) = (&entry.0, member.subject(&entry.0, state.rank));
            if adds && state.patterns.insert(entry.clone()) {
                let mut all = table.by_pattern.remove(pattern).unwrap_or_default();
                all.push(member.clone());
                table.by_pattern.insert(pattern, all);
                subject.into_iter().for_each(|subject| interest.add_now(subject));
            } else if !adds && state.patterns.remove(&entry) {
                table.remove_pattern(&member, pattern);
                subject.map(|subject| interest.remove_now(subject));
            }
        }
        let version = interest.version();
        drop((interest, state, table));
        self.announce(version);
        version
    }

    /// A member that leaves keeps its rank.
    pub(super) fn set_rank(&self, member: &Member, rank: Rank) {
        let mut state = member.state.lock();
        if state.rank == rank || state.rank == Rank::Leaving {
            return;
        }
        let (before, mut interest) =
            (std::mem::replace(&mut state.rank, rank), self.interest.lock());
        for (pattern, _) in &state.patterns {
            // In this order, so that peers never see the group without the member.
            member.subject(pattern, rank).into_iter().for_each(|subject| interest.add_now(subject));
            member.subject(pattern, before).map(|subject| interest.remove_now(subject));
        }
        let version = interest.version();
        drop((interest, state));
        self.announce(version);
    }

    /// Announces the loads, and moves the backlog of busy members to ready ones. Never returns.
    pub(crate) async fn balance_groups(&self) {
        let members = &self.groups.members;
        loop {
            while !members.has_any() {
                members.joined.notified().await;
            }
            tokio::time::sleep(BALANCE_EVERY).await;
            let all: Vec<_> = members.table.read().by_mailbox.values().cloned().collect();
            for member in all {
                let Rank::Member(before) = member.state.lock().rank else { continue };
                let load = member.mailbox.load(before, self.clock.now());
                self.set_rank(&member, Rank::Member(load));
                if load > Load::Ready {
                    self.pass_backlog(
                        &member,
                        Load::Ready,
                        member.mailbox.report().limit / MAILBOX_PARTS,
                    );
                }
            }
        }
    }

    /// Does nothing unless another member has at most this load.
    fn pass_backlog(&self, member: &Member, load: Load, bytes_max: usize) {
        let has_taker = member.mailbox.first_batch().is_some_and(|batch| {
            let all = self.candidates(batch.topic(), Some(&member.group));
            all.first().is_some_and(|best| best.rank <= Rank::Member(load))
        });
        if has_taker {
            let now = self.clock.now();
            for batch in member.mailbox.take_batches(bytes_max) {
                self.move_share(&Share { group: member.group.clone(), batch, hops: 0 }, now);
            }
        }
    }

    /// Returns `None` if the member was removed before.
    fn remove_member(&self, mailbox: &Mailbox) -> Option<Arc<Member>> {
        let members = &self.groups.members;
        let mut table = members.table.write();
        let member = table.by_mailbox.remove(&mailbox.id())?;
        for (pattern, _) in &member.state.lock().patterns {
            table.remove_pattern(&member, pattern);
        }
        members.has_any.store(!table.by_mailbox.is_empty(), Ordering::Release);
        Some(member)
    }

    /// Removes a member that has not left in order. Its client may have handled only a part of what
    /// it has taken.
    pub(crate) fn lose_member(&self, mailbox: &Mailbox) {
        let Some(member) = self.remove_member(mailbox) else { return };
        self.set_rank(&member, Rank::Leaving);
        self.pass_backlog(&member, Load::Full, usize::MAX);
        let could_receive =
            !member.state.lock().patterns.is_empty() || mailbox.report().delivered > 0;
        if could_receive && !injected_bugs::is(InjectedBug::LostMemberWithoutGap) {
            self.report_group_loss(&member.namespace, &member.group);
        }
    }

    /// A gap with a number goes to one member, so that the numbers add up. Others go to all.
    pub(crate) fn report_gap_to_members(&self, namespace: &Namespace, group: &str, gap: &Gap) {
        let table = self.groups.members.table.read();
        let members = table
            .by_mailbox
            .values()
            .filter(|member| *member.group == *group && namespace.is_of(&member.namespace));
        let mailboxes: Vec<_> = members
            .map(|member| member.mailbox.clone())
            .take(if gap.certain { 1 } else { usize::MAX })
            .collect();
        drop(table);
        mailboxes.iter().for_each(|mailbox| mailbox.push_gap(gap.clone()));
        if mailboxes.is_empty() && gap.certain && !group.is_empty() {
            self.report_group_loss(namespace, group);
        }
    }
}

impl RouterHandle {
    /// Makes a mailbox without subscriptions a member.
    pub fn join_group(&self, mailbox: &Arc<Mailbox>, namespace: &Namespace, group: &str) {
        mailbox.set_member();
        let state = MemberState { rank: Rank::Member(Load::Ready), patterns: BTreeSet::new() };
        let member = Member {
            mailbox: mailbox.clone(),
            namespace: namespace.clone(),
            group: group.into(),
            state: state.into(),
        };
        let members = &self.0.groups.members;
        let mut table = members.table.write();
        table.by_mailbox.insert(mailbox.id(), Arc::new(member));
        members.has_any.store(true, Ordering::Release);
        members.joined.notify_one();
    }

    /// Waits for the shares that are on their way to the member. Other members get its backlog if
    /// they can take it. Its client then receives the rest, without credit.
    pub async fn leave_group(&self, mailbox: &Mailbox) {
        let Some(member) = self.0.groups.members.get(mailbox) else { return };
        self.0.set_rank(&member, Rank::Leaving);
        let version = self.0.interest.lock().version();
        if !self.confirmed(version).await.missing.is_empty() {
            // Shares for this member may wait behind a broken link.
            self.0.report_group_loss(&member.namespace, &member.group);
        }
        self.sync().await;
        if injected_bugs::is(InjectedBug::LeavingMemberDropsBacklog) {
            mailbox.take_batches(usize::MAX);
        }
        // Otherwise the client has disconnected meanwhile.
        if !mailbox.is_closed() {
            self.0.pass_backlog(&member, Load::Busy, mailbox.report().limit / MAILBOX_PARTS);
            self.0.remove_member(mailbox);
            mailbox.add_credit(u32::MAX);
        }
    }
}
