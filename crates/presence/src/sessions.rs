//! Sessions that concern this shard: attached to this node, moved to another node, or held for some
//! time.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use foldhash::fast::RandomState;
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{SessionId, Time};

use super::ids::PresenceId;
use super::{Claim, Owner, RequestStamp};

/// Number of untracked presences that are remembered for a session.
const UNTRACKED_MAX: usize = 1_024;

/// Number of untracked presences that are remembered for unknown sessions. Such a session may
/// attach here later, and its untracked presences may arrive only then.
const UNKNOWN_MAX: usize = 1_024;

/// Time that an attached session without claims in this shard is remembered. Its presences may
/// still be on their way from other nodes.
pub(super) const IDLE_KEPT: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(test, derive(Hash))]
pub(super) enum SessionState {
    Attached {
        since: Time,
    },
    /// Attached to another node. The session's claims on this node end within their linger.
    Moved {
        since: Time,
    },
    /// Held after a drain, without an attachment.
    Held,
    /// Ended. The session's claims on this node are being removed.
    Ended,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Session {
    pub(super) epoch: u64,
    pub(super) linger: Duration,
    pub(super) state: SessionState,
    /// Number of this node's claims that the session owns.
    pub(super) holds: usize,
    pub(super) expires: Option<Time>,
    /// The attachment adopts nothing that was requested before this epoch.
    pub(super) adopts_from: u64,
    /// The claims that the session makes when other sessions end these presences. See `standby`.
    pub(super) standby: BTreeMap<PresenceId, Claim>,
    /// Hashes of untracked presences, and the stamp of each request. Later requests remain valid.
    untracked: VecDeque<(u64, RequestStamp)>,
}

#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Sessions {
    known: HashMap<SessionId, Session, RandomState>,
    /// Presences that unknown sessions have untracked, the latest last.
    unknown: VecDeque<(SessionId, u64, RequestStamp)>,
    /// See `Tracker::take_session_changes`.
    pub(super) changes: Option<Vec<(SessionId, bool)>>,
}

impl Session {
    /// Whether the session untracked the presence after the request `requested`.
    pub(super) fn has_untracked(&self, presence: u64, requested: RequestStamp) -> bool {
        self.untracked.iter().any(|(other, at)| *other == presence && requested <= *at)
    }

    #[cfg(test)]
    fn fingerprint(&self, hash: &mut impl std::hash::Hasher) {
        use std::hash::Hash;
        (self.epoch, self.linger, self.state, self.expires, self.holds, self.adopts_from)
            .hash(hash);
        self.untracked.hash(hash);
        self.standby.values().for_each(|claim| (claim.key(), claim.id(), claim.meta()).hash(hash));
    }

    fn remember_untracked(&mut self, presence: u64, at: RequestStamp) {
        let all = &mut self.untracked;
        match all.iter_mut().find(|(other, _)| *other == presence) {
            Some((_, before)) => *before = at.max(*before),
            None => all.push_back((presence, at)),
        }
        if all.len() > UNTRACKED_MAX {
            all.pop_front();
        }
    }

    /// Forgets that the session untracked the presence. Returns whether it had.
    pub(super) fn clear_untracked(&mut self, presence: u64) -> bool {
        let before = self.untracked.len();
        self.untracked.retain(|(other, _)| *other != presence);
        self.untracked.len() < before
    }
}

impl Sessions {
    pub(super) fn get(&self, session: SessionId) -> Option<&Session> {
        self.known.get(&session)
    }

    pub(super) fn get_mut(&mut self, session: SessionId) -> Option<&mut Session> {
        self.known.get_mut(&session)
    }

    pub(super) fn sorted(&self) -> BTreeMap<SessionId, &Session> {
        self.known.iter().map(|(id, session)| (*id, session)).collect()
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.known.len()
    }

    #[cfg(test)]
    pub(super) fn fingerprint(&self, hash: &mut impl std::hash::Hasher) {
        use std::hash::Hash;
        for (id, session) in self.sorted() {
            id.hash(hash);
            session.fingerprint(hash);
        }
        let mut unknown: BTreeMap<(SessionId, u64), RequestStamp> = BTreeMap::new();
        for (session, presence, at) in &self.unknown {
            let latest = unknown.entry((*session, *presence)).or_insert(*at);
            *latest = (*at).max(*latest);
        }
        unknown.hash(hash);
    }

    pub(super) fn remove(&mut self, session: SessionId) {
        let Some(known) = self.known.remove(&session) else { return };
        shrink_map(&mut self.known);
        self.changes.iter_mut().for_each(|changes| changes.push((session, false)));
        for (presence, at) in known.untracked {
            self.remember_unknown(session, presence, at);
        }
    }

    /// Remembers that the session has untracked the presence, on this node or another.
    pub(super) fn remember_untracked(
        &mut self,
        session: SessionId,
        presence: u64,
        at: RequestStamp,
    ) {
        match self.known.get_mut(&session) {
            Some(known) => known.remember_untracked(presence, at),
            None => self.remember_unknown(session, presence, at),
        }
    }

    fn remember_unknown(&mut self, session: SessionId, presence: u64, at: RequestStamp) {
        if self.unknown.len() == UNKNOWN_MAX {
            self.unknown.pop_front();
        }
        self.unknown.push_back((session, presence, at));
    }

    /// The session, added if it is unknown. A new session gets the record of what it untracked
    /// before.
    fn get_or_insert(&mut self, id: SessionId, new: impl FnOnce() -> Session) -> &mut Session {
        let Self { known, unknown, changes } = self;
        known.entry(id).or_insert_with(|| {
            changes.iter_mut().for_each(|changes| changes.push((id, true)));
            let mut session = new();
            unknown.retain(|(other, presence, at)| {
                if *other == id {
                    session.remember_untracked(*presence, *at);
                }
                *other != id
            });
            session
        })
    }

    /// Epoch of the session's attachment to this node.
    pub(super) fn attached(&self, session: SessionId) -> Option<u64> {
        let session = self.known.get(&session)?;
        matches!(session.state, SessionState::Attached { .. }).then_some(session.epoch)
    }

    /// Returns `None` if the session is known to have a newer attachment, on this node or another.
    pub(super) fn admit(&mut self, owner: &Owner, now: Time) -> Option<&mut Session> {
        let state = SessionState::Attached { since: now };
        let session = self.get_or_insert(owner.session, || Session {
            epoch: owner.epoch,
            linger: owner.linger,
            state,
            holds: 0,
            expires: None,
            adopts_from: 0,
            standby: BTreeMap::new(),
            untracked: VecDeque::new(),
        });
        if owner.epoch < session.epoch {
            return None;
        }
        let is_new = owner.epoch > session.epoch;
        match session.state {
            SessionState::Attached { .. } if !is_new => (),
            // The known attachment with this epoch is on another node.
            SessionState::Moved { .. } if !is_new => return None,
            _ => {
                session.state = state;
                session.epoch = owner.epoch;
                session.expires = None;
            }
        }
        session.linger = owner.linger;
        Some(session)
    }

    /// Holds a session whose presences were handed over, unless this node has newer information.
    pub(super) fn hold(&mut self, session: SessionId, epoch: u64, linger: Duration, until: Time) {
        let held = self.get_or_insert(session, || Session {
            epoch,
            linger,
            state: SessionState::Held,
            holds: 0,
            expires: None,
            adopts_from: 0,
            standby: BTreeMap::new(),
            untracked: VecDeque::new(),
        });
        let later = match held.state {
            // The presences were claimed under a later attachment than the known one.
            SessionState::Attached { .. } => epoch > held.epoch,
            SessionState::Moved { .. } => epoch >= held.epoch,
            SessionState::Held | SessionState::Ended => true,
        };
        if later {
            held.state = SessionState::Held;
            held.epoch = held.epoch.max(epoch);
            held.expires = Some(until.max(held.expires.unwrap_or_default()));
        }
    }
}
