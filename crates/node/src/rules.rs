//! Keeps a node that requires keys closed while it may lack topic rules of the cluster.
//! `knowledge` decides, and the broker refuses the clients.
//!
//! A node that accepts tokens also refuses all users meanwhile, because it may lack their removal.
//! After a restart, it first catches up with the Raft group. `without_keys` closes a node that
//! requires no keys.
//!
//! Invariant: the node opens only after the broker has the rules of the state that opened it.

mod knowledge;
mod no_group;
pub(super) mod without_keys;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_control::model::ControlState;
use waxwing_rights::cluster::MissingRules;
use waxwing_runtime::log;

use super::Parts;
use knowledge::{ClosedReason, Knowledge, Observation, OwnCopy};
use no_group::NoGroupFile;

/// How often a node that is closed, or about to close, checks again.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(super) struct RulesGuard {
    parts: Arc<Parts>,
    knowledge: Mutex<Knowledge>,
    no_group: Mutex<NoGroupFile>,
    /// Whether the state on the disk may lack removals from the time when the node was down.
    is_behind: AtomicBool,
}

impl RulesGuard {
    /// Closes the node if necessary.
    pub(super) fn new(parts: Arc<Parts>) -> Self {
        let no_group = Mutex::new(NoGroupFile::open(parts.config.node.data_dir.as_deref()));
        let has_group = parts.control.report().group.is_some();
        let is_behind = AtomicBool::new(has_group && parts.broker.authenticator().accepts_tokens());
        let guard = Self { parts, knowledge: Mutex::default(), no_group, is_behind };
        guard.check();
        guard
    }

    /// Runs until the shutdown.
    pub(super) async fn run(self: Arc<Self>) {
        let shutdown = self.parts.supervisor.shutdown();
        tokio::select! {
            _ = async { tokio::join!(self.follow(), self.catch_up()) } => shutdown.cancelled().await,
            () = shutdown.cancelled() => {}
        }
    }

    /// A node without a leader opens, too. Its disk has all removals that it has confirmed.
    async fn catch_up(&self) {
        if !self.is_behind.load(Ordering::Relaxed) {
            return;
        }
        if !self.parts.control.catch_up().await {
            log::warn!(
                "no Raft leader answers: this node may lack removals of users until one does"
            );
        }
        self.is_behind.store(false, Ordering::Relaxed);
        self.check();
    }

    async fn follow(&self) {
        let (mut members, mut state) =
            (self.parts.membership.watch(), self.parts.control.changes());
        while !self.knowledge.lock().is_final() {
            self.check();
            let needs_time = self.knowledge.lock().needs_time();
            tokio::select! {
                () = tokio::time::sleep(CHECK_INTERVAL), if needs_time => {}
                _ = members.changed() => {}
                _ = state.changed() => {}
            }
        }
    }

    fn check(&self) {
        let Parts { broker, control, membership, .. } = &*self.parts;
        let copy = match control.has_copy() {
            false => OwnCopy::None,
            true if control.read(ControlState::is_written) => OwnCopy::Written,
            true => OwnCopy::Empty,
        };
        self.parts.access.catch_up();
        let seen = Observation {
            copy,
            rules: membership.me().rules,
            // Read before the members, so that they include the expected ones.
            sees_expected: membership.sees_expected(),
            has_tried_to_connect: broker.is_ready(),
            expects_others: self.parts.expected_nodes() > 1 || membership.has_other_seeds(),
            had_no_group: self.no_group.lock().exists(),
            members: membership.members(),
        };
        if let Some(has_no_group) = seen.has_no_group() {
            self.no_group.lock().set(has_no_group);
        }
        let reason = self.knowledge.lock().update(&seen, self.parts.clock.now());
        let is_behind = self.is_behind.load(Ordering::Relaxed);
        let reason = reason.or(is_behind.then_some(ClosedReason::Starting));
        let refuses_users = broker.authenticator().accepts_tokens();
        let is_ignored = injected_bugs::is(InjectedBug::OpenWithoutRules) && broker.is_ready();
        let authenticator = broker.authenticator();
        let has_own_rules = authenticator.policy().is_some_and(|it| it.lists_namespaces_by_name());
        let missing = reason.filter(|_| !is_ignored).map(|reason| {
            let (why, hint) = describe(reason);
            let allows_readiness = has_own_rules && !refuses_users && !seen.has_other_rules();
            MissingRules { why, hint, allows_readiness, refuses_users }
        });
        let before = authenticator.missing_rules();
        if missing == before {
            return;
        }
        broker.set_missing_rules(missing);
        match missing {
            None => log::info!("this node knows the topic rules, and accepts all namespaces"),
            Some(_) if reason == Some(ClosedReason::Starting) => {}
            Some(MissingRules { why, .. }) => log::info!("{why}; it refuses clients meanwhile"),
        }
    }
}

/// The reason, and what an operator can do.
const fn describe(reason: ClosedReason) -> (&'static str, &'static str) {
    match reason {
        ClosedReason::Starting => (
            "this node is starting, and does not know the topic rules of the cluster yet",
            "wait; this takes a minute at most",
        ),
        ClosedReason::Alone => (
            "this node has found no other member, so it can't know the topic rules of the cluster",
            "start the other nodes; for a new cluster with only this node, run: waxwing control init",
        ),
        ClosedReason::NoCopy => (
            "this node waits for its copy of the Raft state, which has the topic rules of the cluster",
            "start the missing voters, because the copy needs a Raft quorum; if they are lost for good, see \"A node without the rules\" in docs/operations.md",
        ),
    }
}
