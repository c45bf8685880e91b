//! Connects the table of groups with this node's interest and its peers: members join, announce
//! their loads, pass backlogs on, and leave.
//!
//! Lock order: the interest, the table, a mailbox.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{Namespace, Pattern, Time, Topic};
use waxwing_config::limits::LimitsHandle;
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::groups::{Load, exact_pattern};
use waxwing_pubsub::interest::Subject;

use super::table::{Announce, GroupReport, Groups};
use super::{Candidates, Gone, GroupEffects, GroupRouter, Rank, Share};
use crate::{Router, RouterHandle};

const BALANCE_EVERY: Duration = Duration::from_millis(100);
/// A group moves at most this part of a mailbox at a time. A member that is not full has that room.
const MAILBOX_PARTS: usize = 8;

impl GroupEffects for Router {
    fn interest_changed(&self, version: u64) {
        self.announce(version);
    }

    fn relay_loss(&self, namespace: &Namespace, group: &Arc<str>) {
        self.history.relay_group_loss(namespace, group);
    }
}

impl GroupRouter {
    /// Changes the table, and announces the interest. Also returns the version of the interest.
    pub(super) fn change_table<T>(
        &self,
        change: impl FnOnce(&mut Groups, Announce<'_>, Time) -> T,
    ) -> (T, u64) {
        let (mut interest, mut table) = (self.deps.interest.lock(), self.table.write());
        let before = interest.version();
        let mut announce = |pattern, adds| match adds {
            true => interest.add_now(Subject::Pattern(pattern)),
            false => _ = interest.remove_now(Subject::Pattern(pattern)),
        };
        let result = change(&mut table, &mut announce, self.deps.clock.now());
        self.has_members.store(!table.is_empty(), Ordering::Release);
        let version = interest.version();
        drop((table, interest));
        if version != before
            && let Some(effects) = self.deps.effects.upgrade()
        {
            effects.interest_changed(version);
        }
        (result, version)
    }

    /// Adds or removes subscriptions of a member. Returns the version of the interest after that.
    pub(crate) fn change_member(
        &self,
        mailbox: &Mailbox,
        topics: &[Topic],
        patterns: &[Pattern],
        adds: bool,
    ) -> u64 {
        let topics = topics.iter().map(|topic| (exact_pattern(topic), true));
        let all = topics.chain(patterns.iter().map(|pattern| (pattern.clone(), false)));
        self.change_table(|it, announce, now| it.change(mailbox.id(), all, adds, announce, now)).1
    }

    /// Announces the loads, and moves backlogs to peers with ready members. Never returns.
    pub(crate) async fn balance(&self, limits: &LimitsHandle) {
        loop {
            while !self.has_members.load(Ordering::Acquire) {
                self.joined.notified().await;
            }
            tokio::time::sleep(BALANCE_EVERY).await;
            let (slices, mut budgets) = (self.table.read().member_slices(), HashMap::new());
            for slice in 0..slices {
                if slice > 0 {
                    tokio::task::yield_now().await;
                }
                let (backlogs, _) = self.change_table(Groups::tick);
                let part = limits.get().mailbox / MAILBOX_PARTS;
                for key in backlogs {
                    let peers = self.peers_with(&key, Load::Ready);
                    if !peers.is_empty() {
                        let group = (key.1.namespace().clone(), key.0.clone());
                        let bytes = budgets.entry(group).or_insert(part);
                        let shares =
                            self.table.write().take_backlog(&key, bytes, self.deps.clock.now());
                        self.pass_on(&shares, &peers);
                    }
                }
            }
        }
    }

    /// The peers that have members with at most this load.
    fn peers_with(&self, (group, topic): &(Arc<str>, Topic), load: Load) -> Candidates {
        let mut all = self.candidates(topic, Some(group));
        all.retain(|it| !it.is_here() && it.rank <= Rank::Member(load));
        all
    }

    fn pass_on(&self, shares: &[Share], peers: &Candidates) {
        let now = self.deps.clock.now();
        for share in shares {
            if let Err(Gone) = self.push_in_turn(share, peers, true, now) {
                self.move_share(share, now);
            }
        }
    }

    /// Gives the unclaimed shares of a leaving member to peers, in parts. Between two parts, a peer
    /// can announce that it is full.
    async fn pass_unclaimed(&self, mailbox: &Mailbox) {
        let (id, table) = (mailbox.id(), &self.table);
        loop {
            let (mut bytes, keys) =
                (mailbox.report().limit / MAILBOX_PARTS, table.read().unclaimed_queues(id));
            for key in keys {
                let peers = self.peers_with(&key, Load::Busy);
                if !peers.is_empty() {
                    let shares =
                        table.write().take_unclaimed(id, &key, &mut bytes, self.deps.clock.now());
                    self.pass_on(&shares, &peers);
                }
            }
            if bytes > 0 {
                return;
            }
            tokio::time::sleep(BALANCE_EVERY).await;
        }
    }

    /// Without a bye, the member's client may have handled only a part of what it has taken.
    pub(crate) fn remove_member(&self, mailbox: &Mailbox, has_said_bye: bool) {
        let ((unclaimed, loss), _) =
            self.change_table(|table, announce, now| table.remove(mailbox.id(), announce, now));
        self.pass_on(&unclaimed, &Candidates::new());
        let is_lost = !has_said_bye && !injected_bugs::is(InjectedBug::LostMemberWithoutGap);
        loss.iter().filter(|_| is_lost).for_each(|loss| self.report_loss(loss));
    }

    /// The topics that this node's members have subscribed to by name.
    pub(crate) fn topics_of_members(&self, namespace: &Namespace) -> Vec<Topic> {
        let mailboxes = self.table.read().mailboxes(namespace);
        let topics =
            |it: &Arc<Mailbox>| Vec::from_iter(it.subscriptions.lock().topics.iter().cloned());
        mailboxes.iter().flat_map(topics).collect()
    }
}

impl RouterHandle {
    /// Makes a mailbox without subscriptions a member. See `Request.prefetch` in frames.proto.
    pub fn join_group(
        &self,
        mailbox: &Arc<Mailbox>,
        namespace: &Namespace,
        group: &str,
        prefetch: u32,
    ) {
        self.0.groups.change_table(|table, _, _| table.join(mailbox, namespace, group, prefetch));
        self.0.groups.joined.notify_one();
    }

    pub fn add_member_credit(&self, mailbox: &Mailbox, messages: u32) {
        self.0.groups.table.write().add_credit(mailbox.id(), messages, self.0.clock.now());
    }

    /// The first step of a drain. Waits for the shares that are on their way to the member. Other
    /// members get its backlog as far as they have room, and it receives the rest without credit.
    pub async fn stop_member(&self, mailbox: &Mailbox) {
        let (groups, id) = (&self.0.groups, mailbox.id());
        let (was_taking, version) =
            groups.change_table(|table, announce, _| table.begin_leaving(id, announce));
        if !was_taking {
            return;
        }
        if !self.confirmed(version).await.missing.is_empty() {
            // Shares for this member may wait behind a broken link.
            let loss = groups.table.read().loss_of(id);
            loss.iter().for_each(|loss| groups.report_loss(loss));
        }
        self.sync().await;
        if injected_bugs::is(InjectedBug::LeavingMemberDropsBacklog) {
            groups.change_table(|table, announce, now| table.remove(id, announce, now));
        }
        groups.pass_unclaimed(mailbox).await;
        if injected_bugs::is(InjectedBug::DrainWithoutGap) {
            groups.table.write().stop(id, self.0.clock.now());
            groups.remove_member(mailbox, true);
        }
        // Otherwise the client has disconnected meanwhile.
        if !mailbox.is_closed() {
            groups.table.write().stop(id, self.0.clock.now());
        }
    }

    /// The second step of a drain: the member has said bye. Includes the first step.
    pub async fn leave_group(&self, mailbox: &Mailbox) {
        self.stop_member(mailbox).await;
        if !mailbox.is_closed() {
            self.0.groups.remove_member(mailbox, true);
        }
    }

    /// This node's groups, by namespace and name.
    pub fn groups(&self) -> BTreeMap<(Namespace, Arc<str>), GroupReport> {
        self.0.groups.table.read().reports(None, self.0.clock.now())
    }
}
