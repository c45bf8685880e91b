//! Decides whether this node may name a master. It may not while silent peers could form a cluster
//! without it, because its clients would then miss the clients of that cluster.
//!
//! A peer that has left, or whose address refuses connections, belongs to no such cluster.
//!
//! Invariant: an absent peer is silent unless the latest probe of its address was refused.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::net::{TcpStream, ToSocketAddrs};
use waxwing_base::types::Incarnation;
use waxwing_membership::{Member, MemberState};

use crate::RespDeps;

/// Limit for one probe. It gets the margin for the distance.
const PROBE_TIME_MAX: Duration = Duration::from_millis(500);

/// A peer's address and its incarnation.
type Peer = (String, Incarnation);

/// The nodes of the cluster at one moment.
#[derive(Debug, Default)]
struct Census {
    /// The incarnations of this node, and of the peers that answer.
    present: Vec<Incarnation>,
    /// The members that don't answer.
    absent: Vec<Peer>,
    /// The former members that have not left.
    lost: Vec<Peer>,
    expect: usize,
    seeds: BTreeSet<String>,
}

/// What this node has learned from earlier counts and probes.
#[derive(Debug, Default)]
struct PeerHistory {
    refusing: BTreeSet<String>,
    /// The nodes at the latest count that missed none.
    complete: Vec<Incarnation>,
    /// Lost members that don't matter for the majority, because other nodes have replaced them.
    replaced: BTreeSet<Peer>,
    /// Whether the node has met enough peers to know all members.
    knows_members: bool,
}

impl PeerHistory {
    fn learn(&mut self, census: &Census) {
        let present = census.present.len();
        self.knows_members |= present * 2 > census.expected();
        self.replaced.retain(|peer| census.lost.contains(peer));
        let has_new_node = census.present.iter().any(|it| !self.complete.contains(it));
        let is_refilled = has_new_node && (2..=present).contains(&census.expect);
        if is_refilled || present > self.missing(census).count().max(2) {
            self.replaced.extend(census.lost.iter().cloned());
        }
        if self.missing(census).next().is_none() {
            self.complete.clone_from(&census.present);
        }
    }

    fn missing<'a>(&self, census: &'a Census) -> impl Iterator<Item = &'a Peer> {
        census.absent.iter().chain(census.lost.iter().filter(|it| !self.replaced.contains(it)))
    }

    /// The number of nodes that the settings suggest, and that this node has never met.
    fn unknown(&self, census: &Census, refusing: &BTreeSet<String>) -> usize {
        let Census { present, absent, lost, seeds, .. } = census;
        if self.knows_members || !seeds.is_empty() && seeds.is_subset(refusing) {
            return 0;
        }
        let named: BTreeSet<_> = absent.iter().chain(lost).map(|(address, _)| address).collect();
        let dead = seeds.intersection(refusing).filter(|seed| !named.contains(seed)).count();
        census.expected().saturating_sub(present.len() + absent.len() + lost.len() + dead)
    }

    fn lacks_majority(&self, census: &Census, refusing: &BTreeSet<String>) -> bool {
        let silent = || self.missing(census).filter(|(address, _)| !refusing.contains(address));
        let (present, unknown) = (census.present.len(), self.unknown(census, refusing));
        let others = silent().count() + unknown;
        // Of two equal halves, the one with the master continues. Two single nodes both continue.
        let has_master = |(_, other): &Peer| census.present.iter().all(|own| other < own);
        others > present
            || others == present && present > 1 && (unknown > 0 || silent().any(has_master))
    }
}

impl Census {
    fn take(deps: &RespDeps) -> Self {
        let RespDeps { membership, router, .. } = deps;
        let members = membership.members();
        let counted = || members.iter().filter(|it| it.me || it.state != MemberState::Leaving);
        let is_reached = |member: &Member| match member.state {
            _ if member.me => true,
            MemberState::Down => false,
            MemberState::Joining => true,
            _ => router.is_linked(&member.name),
        };
        let are_all_reached = counted().all(is_reached);
        let (present, absent): (Vec<_>, Vec<_>) = counted().partition(|it| {
            are_all_reached || it.me || is_reached(it) && membership.is_heard(&it.name)
        });
        let lost = membership.lost().into_iter();
        Self {
            present: present.iter().map(|it| it.incarnation).collect(),
            absent: absent.iter().map(|it| (it.addresses.peer.clone(), it.incarnation)).collect(),
            lost: lost.map(|(_, it)| (it.address, it.incarnation)).collect(),
            expect: deps.expect.load(Ordering::Relaxed),
            seeds: membership.other_seeds(),
        }
    }

    /// The size of the cluster by the settings. Seeds can be outdated, so they decide only while
    /// the node is alone.
    fn expected(&self) -> usize {
        match (self.expect, self.present.len()) {
            (0, 1) => self.seeds.len() + 1,
            (expect, _) => expect,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Majority(Mutex<PeerHistory>);

impl Majority {
    pub(super) fn is_lacking(&self, deps: &RespDeps) -> bool {
        let census = Census::take(deps);
        let mut history = self.0.lock();
        history.learn(&census);
        history.lacks_majority(&census, &history.refusing)
    }

    /// Probes the absent peers if the majority depends on them, and returns whether it does.
    pub(super) async fn probe(&self, deps: &RespDeps) -> bool {
        let census = Census::take(deps);
        let (depends, addresses) = {
            let mut history = self.0.lock();
            history.learn(&census);
            let depends = history.lacks_majority(&census, &BTreeSet::new());
            let seeds = census.seeds.iter().filter(|_| !history.knows_members);
            let all = history.missing(&census).map(|(address, _)| address).chain(seeds);
            (depends, BTreeSet::from_iter(all.filter(|_| depends).cloned()))
        };
        let probe = async |address: String| refuses(&address, deps).await.then_some(address);
        let refusing = join_all(addresses.into_iter().map(probe)).await;
        self.0.lock().refusing = refusing.into_iter().flatten().collect();
        depends
    }
}

/// Whether the host answers, and no process listens on the port.
pub(super) async fn refuses(address: impl ToSocketAddrs, deps: &RespDeps) -> bool {
    let limit = PROBE_TIME_MAX + deps.membership.margin();
    let connected = tokio::time::timeout(limit, TcpStream::connect(address)).await;
    matches!(connected, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a node, and `a` has run longest. The groups are separated by `/`: present,
    /// absent, lost, seeds, and refusing. The number at the end is `cluster.expect`.
    fn lacks_majority(history: &mut PeerHistory, text: &str) -> bool {
        let groups: Vec<_> = text.split('/').collect();
        let peers =
            |at: usize| groups[at].chars().map(|name| (name.to_string(), Incarnation(name.into())));
        let addresses = |at| peers(at).map(|(address, _)| address).collect();
        let census = Census {
            present: peers(0).map(|(_, incarnation)| incarnation).collect(),
            absent: peers(1).collect(),
            lost: peers(2).collect(),
            seeds: addresses(3),
            expect: groups[5].parse().unwrap(),
        };
        history.learn(&census);
        history.lacks_majority(&census, &addresses(4))
    }

    #[test]
    fn only_silent_peers_take_the_majority() {
        for (what, steps, expected) in [
            ("alone", "a/////0", false),
            ("one of three is silent", "bc/a////3", false),
            ("cut off", "abc/////3 c/ab////3", true),
            ("cut off for minutes", "abc/////0 c//ab///0", true),
            ("two of five are cut off", "abcde/////3 de//abc///3", true),
            ("three of seven are cut off", "abcdefg/////3 efg//abcd///3", true),
            ("a half has restarted", "cd///ab//4", true),
            ("restarted with a disk", "c//ab///0", true),
            ("restarted with seeds", "c///ab//0", true),
            ("restarted with one seed", "c///a//3", true),
            ("restarted beside a peer", "de///abcd//5", true),
            ("two members", "ab/////2 b/a////2", false),
            ("two members, restarted", "b///a//0", false),
            ("the peers have drained", "abc///ab//3 c///ab//3", false),
            ("the peers refuse", "abc/////3 c/a/b//ab/3", false),
            ("the seeds refuse", "c///a/a/3", false),
            ("most seeds refuse", "de///abcd/abc/5", false),
            ("the half with the master", "ab/cd////4", false),
            ("the other half", "cd/ab////4", true),
            ("crashed nodes were replaced", "xyz//abcd///3 yz/x/abcd///3", false),
            ("a lost node is not replaced", "ab//c///0 a/b/c///0", true),
        ] {
            let mut history = PeerHistory::default();
            let results = steps.split(' ').map(|step| lacks_majority(&mut history, step));
            assert_eq!(results.collect::<Vec<_>>().pop(), Some(expected), "{what}");
        }
    }
}
