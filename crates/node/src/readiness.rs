//! Makes a joining node ready. It must be connected to all members that it sees, have the presences
//! that they had, and know the keys of token issuers. Time limits keep a partition or a dead seed
//! from blocking clients for long.
//!
//! The broker holds publishes back until the node is connected. Otherwise a publish could miss
//! subscribers that the node does not know yet.
//!
//! The wait for the topic rules has no time limit. `rules` decides when it ends.

use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::{NodeName, Time};
use waxwing_membership::{MemberState, Members};
use waxwing_replicator::MissingState;
use waxwing_runtime::log;

use super::Parts;
use super::drain::DrainRun;

/// How long a node tries to connect to all members before it serves clients anyway.
const TRYING_TIME_MAX: Duration = Duration::from_secs(5);
/// The same for a node that finds none of the expected members while DNS may be outdated. The DNS
/// of Kubernetes caches for up to 30 seconds.
const OUTDATED_DNS_TIME_MAX: Duration = Duration::from_secs(35);
/// How long an isolated node stays in the state of a joining one. DNS may know a new host late.
const ISOLATED_TIME_MAX: Duration = Duration::from_secs(120);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The node stops waiting if no presences arrive for this long.
const PRESENCES_STALL_MAX: Duration = Duration::from_secs(5);
/// The node waits no longer than this, even if presences still arrive.
const PRESENCES_TIME_MAX: Duration = Duration::from_secs(120);
/// How long the node waits for the keys of token issuers. Without them, it refuses their tokens.
const KEYS_TIME_MAX: Duration = Duration::from_secs(5);
/// How long a node waits for the removed users in the database, if it can do without them.
const REMOVALS_TIME_MAX: Duration = Duration::from_secs(10);

/// The progress of a joining node.
#[derive(Debug, Clone, Copy)]
struct JoinProgress {
    /// The configuration names other nodes, or this node remembers some.
    has_seeds: bool,
    /// The configured number of nodes, or 0.
    expect: usize,
    /// Live members, including this node.
    live: usize,
    /// Interest is applied in both directions with all members.
    connected: bool,
    /// The only seed is a name that does not list this node.
    is_missing_in_dns: bool,
    tried: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Ready,
    /// Ready without all members. The node logs a warning.
    TimedOut,
    NotYet,
}

impl JoinProgress {
    const fn time_max(self) -> Duration {
        if self.is_missing_in_dns && self.live == 1 && self.expect > 1 {
            OUTDATED_DNS_TIME_MAX
        } else {
            TRYING_TIME_MAX
        }
    }

    const fn verdict(self) -> Verdict {
        let at_least = if self.has_seeds { 2 } else { 1 };
        if self.connected && self.live >= at_least && self.live >= self.expect {
            Verdict::Ready
        } else if self.tried.as_micros() >= self.time_max().as_micros() {
            Verdict::TimedOut
        } else {
            Verdict::NotYet
        }
    }
}

/// Decides how long to wait for presences.
#[derive(Debug)]
struct PresenceWait {
    since: Time,
    changed: Time,
    /// Extra time for each part, for the distance.
    margin: Duration,
    lacking: MissingState,
}

impl PresenceWait {
    fn new(now: Time) -> Self {
        Self { since: now, changed: now, margin: Duration::ZERO, lacking: MissingState::default() }
    }

    fn is_over(&mut self, lacking: &MissingState, now: Time) -> bool {
        if *lacking != self.lacking {
            self.lacking = lacking.clone();
            self.changed = now;
        }
        now - self.changed >= PRESENCES_STALL_MAX + self.margin
            || now - self.since >= PRESENCES_TIME_MAX
    }
}

/// Makes the node ready, then waits for its end.
pub(super) async fn run(parts: Arc<Parts>, drain_run: Arc<DrainRun>) {
    tokio::select! {
        _ = async { tokio::join!(join(&parts, &drain_run), begin_storing(&parts)) } => {}
        () = until_drain(&drain_run) => {}
        () = parts.supervisor.shutdown().cancelled() => return,
    }
    // If the node drains before it is ready, watchers receive the presences that it has.
    parts.replicator.joined();
    parts.supervisor.shutdown().cancelled().await;
}

async fn begin_storing(parts: &Parts) {
    parts.broker.until_ready().await;
    while parts.broker.authenticator().missing_rules().is_some() {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    if parts.config.security.access.is_some() {
        parts.router.history().note_rules_file();
    }
    parts.router.history().begin_storing();
}

async fn until_drain(drain_run: &DrainRun) {
    while !drain_run.has_begun() {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn join(parts: &Parts, drain_run: &DrainRun) {
    let began = parts.clock.now();
    let mut seen = until_connected(parts, began).await;
    parts.router.history().finish_restore().await;
    // The node accepts publishes from here on, because they need no presences.
    drain_run.unless_begun(|| parts.broker.set_ready());
    if parts.membership.isolated().is_some() {
        until_reachable(parts).await;
        seen = until_connected(parts, parts.clock.now()).await;
    }
    let lacking = until_presences(parts, seen.connected).await;
    let _ = tokio::time::timeout(KEYS_TIME_MAX, until_keys_tried(parts)).await;
    // Called first. Clients that connect because the node is ready then need not wait for lists.
    parts.replicator.joined();
    until_removals_read(parts).await;
    until_rules_known(parts).await;
    if parts.broker.authenticator().missing_rules().is_none() {
        // A ready node receives copies, so it must know the deletions that they may lack.
        parts.router.history().until_met().await;
        // A position is valid after a restart only if the store knows its start.
        parts.router.history().flush().await;
    }
    parts.router.history().until_relayed().await;
    if seen.verdict() == Verdict::TimedOut {
        // Members may have appeared meanwhile. The time limit is over, so this does not wait.
        seen = until_connected(parts, began).await;
    }
    drain_run.unless_begun(|| parts.membership.set_state(MemberState::Ready));

    let is_connected = seen.verdict() == Verdict::Ready;
    if !is_connected && seen.has_seeds && seen.live == 1 {
        log::warn!(
            expected = seen.expect,
            "ready alone: no other member was found within {:?}; the node continues to search",
            seen.time_max()
        );
    } else if !is_connected {
        log::warn!(
            members = seen.live,
            expected = seen.expect,
            not_linked = missing(parts, &parts.membership.members()),
            "ready without a connection to every member after {TRYING_TIME_MAX:?}; the node continues to connect"
        );
    }
    if !lacking.is_empty() {
        log::warn!(
            peers = names(lacking.iter()),
            "ready without all presences of its peers: they did not arrive in time; this node continues to request them"
        );
    } else if is_connected {
        let took_ms = (parts.clock.now() - began).as_millis();
        log::info!(members = seen.live, took_ms, "ready");
    }
}

/// Waits until the node is connected, or until its time is over.
async fn until_connected(parts: &Parts, mut began: Time) -> JoinProgress {
    let mut has_awaited_dns = false;
    let mut view = parts.membership.watch();
    loop {
        // A clone, because the router reads the members too. If a change waited while both hold a
        // borrow, it would block both.
        let members = view.borrow_and_update().clone();
        let (seeds, expect) = (&parts.config.cluster.seeds, parts.expected_nodes());
        let is_only_node = expect == 1 && !parts.membership.knows_of_others();
        let is_missing_in_dns = parts.membership.is_missing_in_dns();
        if has_awaited_dns && !is_missing_in_dns {
            // The other nodes get the usual time to answer.
            began = parts.clock.now();
        }
        let seen = JoinProgress {
            has_seeds: !is_only_node && (!seeds.is_empty() || !parts.membership.lost().is_empty()),
            expect,
            live: 1 + members.live_peers().count(),
            connected: parts.router.connected_to_all(),
            is_missing_in_dns,
            // Gossip, both links and their interest take about twelve round trips.
            tried: (parts.clock.now() - began).saturating_sub(parts.membership.margin() * 3),
        };
        if seen.verdict() != Verdict::NotYet {
            return seen;
        }
        has_awaited_dns = seen.time_max() == OUTDATED_DNS_TIME_MAX;
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Waits until the other nodes can reach this node, for `ISOLATED_TIME_MAX` at most.
async fn until_reachable(parts: &Parts) {
    let began = parts.clock.now();
    while parts.membership.isolated().is_some() && parts.clock.now() - began < ISOLATED_TIME_MAX {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Returns the peers whose presences did not arrive in time. If the node is `connected` to all
/// peers, it waits for all of them. Otherwise it waits only for peers that have reported their
/// version vector.
async fn until_presences(parts: &Parts, connected: bool) -> Vec<NodeName> {
    let mut patience = PresenceWait::new(parts.clock.now());
    loop {
        let lacking = parts.replicator.lacking();
        patience.margin = parts.membership.margin() * 4;
        let mut awaited = lacking.of.clone();
        if connected {
            awaited.extend(lacking.silent.iter().cloned());
        }
        if awaited.is_empty() || patience.is_over(&lacking, parts.clock.now()) {
            return awaited;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn until_rules_known(parts: &Parts) {
    let authenticator = parts.broker.authenticator();
    while authenticator.missing_rules().is_some_and(|missing| !missing.allows_readiness) {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// A node that accepts tokens waits without a limit if only the database can have the removals.
async fn until_removals_read(parts: &Parts) {
    let Parts { broker, clock, config, control, .. } = parts;
    let began = clock.now();
    while broker.authenticator().awaits_removals() {
        let has_disk = control.is_durable() && !config.node.platform;
        let is_optional = has_disk || !broker.authenticator().accepts_tokens();
        let has_failed = parts.dispatcher.as_ref().is_some_and(|it| it.report().error.is_some());
        if is_optional && (has_failed || clock.now() - began >= REMOVALS_TIME_MAX) {
            log::warn!("this node may lack removals of users until it can read the database");
            broker.authenticator().set_awaits_removals(false);
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn until_keys_tried(parts: &Parts) {
    while !parts.access.has_tried_keys() {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn missing(parts: &Parts, members: &Members) -> String {
    let unlinked = members
        .live_peers()
        .filter(|member| !parts.links.connected(&member.name, member.incarnation));
    names(unlinked.map(|member| &member.name))
}

fn names<'a>(names: impl Iterator<Item = &'a NodeName>) -> String {
    names.map(NodeName::as_str).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::Time;
    use waxwing_replicator::MissingState;

    use super::{JoinProgress, PresenceWait, Verdict};

    fn check(has_seeds: bool, expect: usize, live: usize, connected: bool, ms: u64) -> Verdict {
        let tried = Duration::from_millis(ms);
        JoinProgress { has_seeds, expect, live, connected, is_missing_in_dns: false, tried }
            .verdict()
    }

    #[test]
    fn lone_node_waits_longer_for_outdated_dns() {
        for (expect, live, seconds, expected) in [
            (3, 1, 34, Verdict::NotYet),
            (3, 1, 35, Verdict::TimedOut),
            (3, 2, 5, Verdict::TimedOut),
            (0, 1, 5, Verdict::TimedOut),
        ] {
            let (tried, is_missing_in_dns) = (Duration::from_secs(seconds), true);
            let seen = JoinProgress {
                has_seeds: true,
                expect,
                live,
                connected: true,
                is_missing_in_dns,
                tried,
            };
            assert_eq!(seen.verdict(), expected, "{seen:?}");
        }
    }

    #[test]
    fn node_without_seeds_is_ready_at_once() {
        assert_eq!(check(false, 0, 1, true, 0), Verdict::Ready);
        assert_eq!(check(false, 1, 1, true, 0), Verdict::Ready);
    }

    #[test]
    fn node_with_seeds_awaits_connected_member() {
        assert_eq!(check(true, 0, 1, true, 0), Verdict::NotYet);
        assert_eq!(check(true, 0, 2, false, 0), Verdict::NotYet);
        assert_eq!(check(true, 0, 2, true, 0), Verdict::Ready);
    }

    #[test]
    fn node_awaits_expected_members() {
        assert_eq!(check(true, 3, 2, true, 4_999), Verdict::NotYet);
        assert_eq!(check(false, 3, 1, true, 4_999), Verdict::NotYet);
        assert_eq!(check(true, 3, 3, true, 10), Verdict::Ready);
    }

    #[test]
    fn presences_are_awaited_while_they_arrive() {
        let at = Time::from_millis;
        let lacking = |operations| MissingState { operations, ..MissingState::default() };
        let mut patience = PresenceWait::new(at(0));
        assert!(!patience.is_over(&lacking(9), at(10)));
        assert!(!patience.is_over(&lacking(9), at(5_009)));
        assert!(!patience.is_over(&lacking(8), at(5_010)));
        assert!(!patience.is_over(&lacking(8), at(10_009)));
        assert!(patience.is_over(&lacking(8), at(10_010)));

        let mut patience = PresenceWait::new(at(0));
        let is_over = (0..).find(|s| patience.is_over(&lacking(1_000 - s), at(s * 1_000)));
        assert_eq!(is_over, Some(120));
    }

    #[test]
    fn node_is_ready_after_five_seconds() {
        assert_eq!(check(true, 0, 1, true, 5_000), Verdict::TimedOut);
        assert_eq!(check(true, 5, 2, false, 5_000), Verdict::TimedOut);
        assert_eq!(check(true, 0, 2, true, 9_000), Verdict::Ready);
    }
}
