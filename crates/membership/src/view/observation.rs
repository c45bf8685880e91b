//! What this node knows of one incarnation: signs of life and link reports.

use std::net::SocketAddr;
use std::time::Duration;

use waxwing_base::types::{Incarnation, Time};

use super::super::LinkEvidence;
use super::super::member::MemberState;
use super::super::record::NodeRecord;
use super::path::Path;
use super::{GossipEntry, Timing};

/// A member is dead after this silence if its link has ended and its address refuses connections.
pub(super) const DEAD_EARLY: Duration = Duration::from_millis(800);
const REFUSALS_APART: Duration = Duration::from_millis(200);

/// Time that this node was running with fast gossip. Only this time counts as silence of others.
pub(super) type Awake = Duration;

#[derive(Debug, Clone)]
pub(super) struct Observation {
    pub(super) record: Option<NodeRecord>,
    pub(super) since: Time,
    heartbeat: u64,
    /// chitchat still has an entry.
    pub(super) listed: bool,
    first: Awake,
    /// The last sign of life. `None` if the node is only known from others.
    progress: Option<Awake>,
    /// The node has announced that it stops.
    pub(super) departed: bool,
    link: Link,
    pub(super) path: Path,
    /// The last pong on a link.
    pong: Awake,
}

#[derive(Debug, Clone, Copy, Default)]
struct Link {
    ended: Option<Time>,
    first_refused: Option<Time>,
    last_refused: Option<Time>,
    other: Option<Incarnation>,
}

/// Why a member is down. Status reports show the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Down {
    Silent,
    NeverHeard,
    Refused,
    Replaced,
    Unreachable,
}

impl Down {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Silent => "silent",
            Self::NeverHeard => "silent since this node first learned of it",
            Self::Refused => "silent; connection refused",
            Self::Replaced => "silent; another incarnation answers at its address",
            Self::Unreachable => "TCP is blocked between it and all members",
        }
    }
}

impl Observation {
    pub(super) fn new(now: Time, awake: Awake) -> Self {
        Self {
            record: None,
            since: now,
            heartbeat: 0,
            listed: false,
            first: awake,
            progress: None,
            departed: false,
            link: Link::default(),
            path: Path::default(),
            pong: Awake::ZERO,
        }
    }

    /// Records an entry of chitchat. It takes two heartbeats until chitchat considers an entry
    /// live, so that is a sign of life too. Returns whether the record has news.
    pub(super) fn entry(&mut self, entry: &GossipEntry, awake: Awake) -> bool {
        let known = self.heartbeat > 0;
        if (known && entry.heartbeat > self.heartbeat) || (!known && entry.live) {
            self.progress = Some(awake);
        }
        self.heartbeat = self.heartbeat.max(entry.heartbeat);
        self.listed = true;
        let Some(record) = entry.record.as_ref().filter(|_| entry.record != self.record) else {
            return false;
        };
        self.record.replace(record.clone()).is_none_or(|earlier| record.has_news_since(&earlier))
    }

    /// Records a datagram that the node sent itself.
    pub(super) fn opened(&mut self, awake: Awake) {
        self.progress = Some(awake);
    }

    pub(super) fn evidence(&mut self, evidence: LinkEvidence, awake: Awake, now: Time) {
        self.path.evidence(evidence, now);
        let link = &mut self.link;
        match evidence {
            LinkEvidence::Up => *link = Link::default(),
            LinkEvidence::Pong { .. } => self.pong = awake,
            LinkEvidence::Answered { .. } | LinkEvidence::Unanswered => {}
            LinkEvidence::Ended => {
                link.ended.get_or_insert(now);
            }
            LinkEvidence::Refused => {
                link.first_refused.get_or_insert(now);
                link.last_refused = Some(now);
            }
            LinkEvidence::OtherIncarnation(other) => link.other = Some(other),
        }
    }

    pub(super) const fn has_been_heard(&self) -> bool {
        self.progress.is_some()
    }

    pub(super) fn silent(&self, awake: Awake) -> Duration {
        awake.saturating_sub(self.progress.unwrap_or(self.first))
    }

    /// Whether the node showed a recent sign of life.
    pub(super) fn fresh(&self, awake: Awake, timing: &Timing) -> bool {
        self.has_been_heard() && self.silent(awake) < timing.silence
    }

    pub(super) fn state(&self) -> Option<MemberState> {
        self.record.as_ref().map(|record| record.state)
    }

    /// Returns why the link proves that the silent node is dead, if it does.
    pub(super) fn proven_death(&self, awake: Awake) -> Option<Down> {
        self.link.ended.filter(|_| self.silent(awake) >= DEAD_EARLY)?;
        if self.link.other.is_some() {
            return Some(Down::Replaced);
        }
        let (first, last) = (self.link.first_refused?, self.link.last_refused?);
        (last.since(first) >= REFUSALS_APART).then_some(Down::Refused)
    }

    pub(super) fn down(&self, awake: Awake, timing: &Timing) -> Option<Down> {
        // A draining member may have left. Gossip needs time to report that.
        let is_draining = self.state() == Some(MemberState::Draining);
        if let Some(early) = self.proven_death(awake).filter(|_| !is_draining) {
            return Some(early);
        }
        let (silent, limit) = (self.silent(awake), timing.down_after + self.path.margin());
        // Pongs count only until gossip can use the links. A link outlives the secret that opened
        // it, and a member without a current secret has to go down.
        let has_pongs = awake.saturating_sub(self.pong) < limit && silent < limit * 2;
        if silent < limit || has_pongs {
            return (self.path.is_unreachable || self.path.reaches_none)
                .then_some(Down::Unreachable);
        }
        Some(if self.has_been_heard() { Down::Silent } else { Down::NeverHeard })
    }

    /// Since when every attempt to link has failed.
    pub(super) fn failing_since(&self) -> Option<Time> {
        match (self.link.ended, self.link.first_refused) {
            (Some(ended), Some(refused)) => Some(ended.min(refused)),
            (ended, refused) => ended.or(refused),
        }
    }
}

/// One incarnation at one address. The address distinguishes two nodes with the same name.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) incarnation: Incarnation,
    pub(super) address: SocketAddr,
}
