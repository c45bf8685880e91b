//! The session table. It decides which attachments of a session are open, and when a session ends.
//!
//! Each attachment of a session has a higher epoch than those before it, anywhere in the cluster.
//! Invariants on each node:
//!
//! - At most one attachment of a session is *current*: the one with the highest epoch known here.
//!   At most one older attachment continues to receive beside it, for `OVERLAP` at most.
//! - Only this table ends a session: after a bye, a kill, the end of its linger, or a report that
//!   it has ended or moved.
//!
//! If the client brings its own token, the node requests the session's epoch from the peers before
//! the welcome. The attachment is current from the start, so that reports from peers apply to it.
//! If two nodes welcome a session at the same time, their requests lead to different epochs, and
//! the lower one ends.

mod lingers;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_pubsub::split_map::SplitMap;
use waxwing_router::{SessionKnown, SessionMoved};

use lingers::Lingers;

/// How long an older attachment continues to receive beside its successor.
pub(crate) const OVERLAP: Duration = Duration::from_secs(10);

/// How many times the node requests the epoch from its peers before it welcomes the client anyway.
const ROUNDS_MAX: u8 = 4;

/// Number of sessions that one tick ends. Each can end 1,000 presences in the same step.
const ENDS_PER_TICK: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_id: SplitMap<SessionId, Stored>,
    lingers: Lingers,
    /// When each older attachment ends.
    overlaps: BTreeSet<(Time, SessionId)>,
}

/// What the table knows about a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SessionView {
    pub(crate) epoch: u64,
    pub(crate) attachment: Option<AttachmentId>,
    pub(crate) older: Option<AttachmentId>,
    pub(crate) lingering: bool,
}

impl SessionView {
    pub(crate) const fn known(&self) -> SessionKnown {
        SessionKnown { known: self.attachment.is_some() || self.lingering, epoch: self.epoch }
    }

    fn has(&self, attachment: AttachmentId) -> bool {
        self.attachment == Some(attachment) || self.older == Some(attachment)
    }
}

impl Sessions {
    #[cfg(test)]
    pub(crate) fn attached(&self) -> usize {
        let count = |id: &SessionId| {
            let view = self.view(*id).expect("it is in the table");
            usize::from(view.attachment.is_some()) + usize::from(view.older.is_some())
        };
        self.by_id.iter().map(|(id, _)| count(id)).sum()
    }

    pub(crate) fn lingering(&self) -> usize {
        self.lingers.len()
    }

    /// Whether a later `Input::Tick` has something to end.
    pub(crate) fn has_deadlines(&self) -> bool {
        self.lingering() > 0 || !self.overlaps.is_empty()
    }

    /// Whether a tick has left something to end.
    pub(crate) fn has_due(&self, lingering_max: usize, now: Time) -> bool {
        self.overlaps.first().is_some_and(|(until, _)| *until <= now)
            || self.lingers.first_expired(now).is_some()
            || self.lingering() > lingering_max
    }

    /// Sessions without a current attachment, and when they end.
    pub(crate) fn lingers(&self) -> impl Iterator<Item = (SessionId, Time)> {
        self.lingers.iter().map(|(until, session)| (session, until))
    }

    /// Sessions with an older attachment that still receives.
    pub(crate) fn overlapping(&self) -> impl Iterator<Item = SessionId> {
        self.overlaps.iter().map(|(_, session)| *session)
    }

    /// When the session ends, if it lingers.
    pub(crate) fn linger_end(&self, session: SessionId) -> Option<Time> {
        match self.by_id.get(&session)? {
            Stored::Single(_) => None,
            Stored::Other(entry) => entry.expires,
        }
    }

    pub(crate) fn view(&self, session: SessionId) -> Option<SessionView> {
        Some(match self.by_id.get(&session)? {
            Stored::Single(attachment) => SessionView {
                epoch: 1,
                attachment: Some(*attachment),
                older: None,
                lingering: false,
            },
            Stored::Other(entry) => SessionView {
                epoch: entry.epoch,
                attachment: entry.current.map(|current| current.attachment),
                older: entry.older.map(|older| older.attachment),
                lingering: entry.expires.is_some(),
            },
        })
    }

    /// The session that the input is about. `None` if the input can affect any session, or is about
    /// an attachment that the table has closed.
    pub(crate) fn session_of(&self, input: &Input) -> Option<SessionId> {
        match input {
            Input::Answered { session, attachment, .. }
            | Input::Lost { session, attachment }
            | Input::Bye { session, attachment, .. } => {
                self.view(*session).is_some_and(|view| view.has(*attachment)).then_some(*session)
            }
            other => other.session(),
        }
    }

    #[must_use]
    pub(crate) fn handle(&mut self, input: Input, now: Time) -> Vec<Output> {
        let mut out = Vec::new();
        match input {
            Input::Hello(hello) => self.hello(hello, now, &mut out),
            Input::Answered { session, attachment, known, random } => {
                self.answered(session, attachment, known, random, &mut out);
            }
            Input::Lost { session, attachment } => self.lost(session, attachment, now, &mut out),
            Input::Bye { session, attachment, keep_session } => {
                self.bye(session, attachment, keep_session, now, &mut out);
            }
            Input::Moved(moved) => self.moved(moved, now, &mut out),
            Input::Kill { session } => {
                if let Some(epoch) = self.end(session, CloseReason::Killed, true, &mut out) {
                    out.push(Output::Announce(ended(session, epoch)));
                }
            }
            Input::Tick { lingering_max } => self.tick(lingering_max, now, &mut out),
        }
        out
    }

    fn hello(&mut self, hello: Hello, now: Time, out: &mut Vec<Output>) {
        let Hello { session, namespace, attachment, linger, overlap, fresh, .. } = hello;
        let before = self.take(session);
        let known = before.as_ref().is_some_and(Entry::is_here);
        let mut epoch = hello.epoch;
        let mut older = None;
        let mut beside = false;
        if let Some(entry) = before {
            epoch = epoch.max(entry.epoch);
            beside = overlap && entry.current.is_some();
            older = entry.step_back(overlap, now, out);
        }
        let epoch = epoch.saturating_add(1);
        let current = Current { attachment, known, overlap, beside, rounds: 0, welcomed: fresh };
        let linger = (!linger.is_zero()).then_some(Linger { namespace, lasts: linger });
        let entry = Entry { epoch, linger, current: Some(current), older, expires: None };
        out.push(if fresh {
            Output::Welcome { attachment, epoch, resumed: known, overlapping: beside }
        } else {
            let moved = SessionMoved { session, epoch, overlap, ended: false };
            Output::QueryPeers { attachment, moved }
        });
        self.put(session, entry);
    }

    fn answered(
        &mut self,
        session: SessionId,
        attachment: AttachmentId,
        peers: SessionKnown,
        random: u64,
        out: &mut Vec<Output>,
    ) {
        // A newer attachment may have replaced this one while the peers replied.
        let Some(Stored::Other(entry)) = self.by_id.get_mut(&session) else { return };
        let Some(current) = entry.current.as_mut() else { return };
        if current.attachment != attachment || current.welcomed {
            return;
        }
        current.known |= peers.known;
        let overlap = current.overlap;
        if peers.epoch >= entry.epoch {
            // In the first round, the client may have forgotten its epoch. In later rounds, another
            // node queries at the same time, so the step is random.
            let apart = if current.rounds == 0 { 0 } else { random % 1024 };
            entry.epoch = peers.epoch.saturating_add(1).saturating_add(apart);
            current.rounds += 1;
            let moved = SessionMoved { session, epoch: entry.epoch, overlap, ended: false };
            if current.rounds < ROUNDS_MAX {
                out.push(Output::QueryPeers { attachment, moved });
                return;
            }
            out.push(Output::Announce(moved));
        }
        current.welcomed = true;
        // Peers do not say whether they have an attachment or only a lingering session. But a
        // client requests an overlap only while it has an older attachment.
        let overlapping = current.beside || (overlap && peers.known);
        let resumed = current.known;
        out.push(Output::Welcome { attachment, epoch: entry.epoch, resumed, overlapping });
    }

    fn lost(
        &mut self,
        session: SessionId,
        attachment: AttachmentId,
        now: Time,
        out: &mut Vec<Output>,
    ) {
        let Some(view) = self.view(session).filter(|view| view.has(attachment)) else { return };
        let Some(mut entry) = self.take(session) else { return };
        if view.older == Some(attachment) {
            entry.older = None;
        } else {
            entry.current = None;
            let Some(linger) = &entry.linger else {
                return entry.end(session, CloseReason::SessionEnded, false, out);
            };
            entry.expires = Some(now + linger.lasts);
        }
        self.put_if_here(session, entry, out);
    }

    fn bye(
        &mut self,
        session: SessionId,
        attachment: AttachmentId,
        keep: bool,
        now: Time,
        out: &mut Vec<Output>,
    ) {
        let is_current = self.view(session).is_some_and(|it| it.attachment == Some(attachment));
        if keep || !is_current {
            // The bye of an older attachment ends only that attachment.
            return self.lost(session, attachment, now, out);
        }
        let Some(mut entry) = self.take(session) else { return };
        entry.current = None;
        entry.end(session, CloseReason::SessionEnded, true, out);
        out.push(Output::Announce(ended(session, entry.epoch)));
    }

    fn moved(&mut self, moved: SessionMoved, now: Time, out: &mut Vec<Output>) {
        let session = moved.session;
        let Some(view) = self.view(session) else {
            // Presences of the session may still be here: from a drained node, or from before the
            // session moved away.
            out.push(if moved.ended {
                Output::Ended { session, epoch: moved.epoch, requested: true }
            } else {
                Output::Elsewhere { session, epoch: moved.epoch }
            });
            out.push(Output::Known(SessionKnown::default()));
            return;
        };
        let known = view.known();
        if moved.ended {
            if moved.epoch >= view.epoch {
                self.end(session, CloseReason::SessionEnded, true, out);
            }
        } else if moved.epoch > view.epoch
            && let Some(entry) = self.take(session)
        {
            let older = entry.step_back(moved.overlap, now, out);
            out.push(Output::Elsewhere { session, epoch: moved.epoch });
            let entry = Entry { epoch: moved.epoch, older, current: None, expires: None, ..entry };
            self.put_if_here(session, entry, out);
        }
        out.push(Output::Known(known));
    }

    fn tick(&mut self, lingering_max: usize, now: Time, out: &mut Vec<Output>) {
        while out.len() < SLICE
            && let Some(&(until, session)) = self.overlaps.first()
            && until <= now
        {
            let Some(mut entry) = self.take(session) else {
                self.overlaps.remove(&(until, session));
                continue;
            };
            if let Some(older) = entry.older.take() {
                out.push(older.close(CloseReason::OverlapExpired));
            }
            self.put_if_here(session, entry, out);
        }
        for _ in 0..ENDS_PER_TICK {
            let Some(session) = self.lingers.first_expired(now) else { break };
            self.end(session, CloseReason::SessionEnded, false, out);
        }
        if self.lingers.first_expired(now).is_some() {
            return;
        }
        let staying = lingering_max.max(self.lingering().saturating_sub(ENDS_PER_TICK));
        for session in self.lingers.excess(staying) {
            self.end(session, CloseReason::SessionEnded, false, out);
        }
    }

    /// Ends the session and returns its epoch, or `None` if the table does not have it.
    fn end(
        &mut self,
        session: SessionId,
        why: CloseReason,
        requested: bool,
        out: &mut Vec<Output>,
    ) -> Option<u64> {
        let entry = self.take(session)?;
        entry.end(session, why, requested, out);
        Some(entry.epoch)
    }

    /// Removes the entry from the map and from both indexes. `put` adds it again.
    fn take(&mut self, session: SessionId) -> Option<Entry> {
        let entry = Entry::from(self.by_id.remove(&session)?);
        if let (Some(linger), Some(expires)) = (&entry.linger, entry.expires) {
            self.lingers.remove(&linger.namespace, expires, session);
        }
        if let Some(older) = entry.older {
            self.overlaps.remove(&(older.until, session));
        }
        Some(entry)
    }

    fn put(&mut self, session: SessionId, entry: Entry) {
        if let (Some(linger), Some(expires)) = (&entry.linger, entry.expires) {
            self.lingers.insert(&linger.namespace, expires, session);
        }
        if let Some(older) = entry.older {
            self.overlaps.insert((older.until, session));
        }
        self.by_id.insert(session, entry.into());
    }

    /// Keeps the entry, unless the session is on another node and has no attachment here.
    fn put_if_here(&mut self, session: SessionId, entry: Entry, out: &mut Vec<Output>) {
        if entry.is_here() || entry.older.is_some() {
            self.put(session, entry);
        } else {
            out.push(Output::Gone(session));
        }
    }
}

const fn ended(session: SessionId, epoch: u64) -> SessionMoved {
    SessionMoved { session, epoch, overlap: false, ended: true }
}

/// A session in the table. Sessions of Redis clients are normally `Single`, which needs less
/// memory.
#[derive(Debug)]
enum Stored {
    /// A new session that ends with this attachment, as `Entry::new_single` describes it.
    Single(AttachmentId),
    Other(Box<Entry>),
}

/// A session with a current attachment or `expires` is on this node. Otherwise it is on another
/// node, and only an older attachment is still here.
#[derive(Debug, PartialEq, Eq)]
struct Entry {
    epoch: u64,
    /// `None` if the session ends with its current attachment.
    linger: Option<Linger>,
    current: Option<Current>,
    older: Option<Older>,
    /// Set while the session is on this node without a current attachment.
    expires: Option<Time>,
}

#[derive(Debug, PartialEq, Eq)]
struct Linger {
    namespace: Namespace,
    lasts: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Current {
    attachment: AttachmentId,
    /// Whether this node or a peer knew the session before the hello.
    known: bool,
    overlap: bool,
    /// Whether the previous attachment continues to receive beside this one.
    beside: bool,
    rounds: u8,
    welcomed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Older {
    attachment: AttachmentId,
    until: Time,
}

impl Entry {
    fn new_single(attachment: AttachmentId) -> Self {
        let (known, overlap, beside, rounds, welcomed) = (false, false, false, 0, true);
        let current = Current { attachment, known, overlap, beside, rounds, welcomed };
        Self { epoch: 1, linger: None, current: Some(current), older: None, expires: None }
    }

    fn is_here(&self) -> bool {
        self.current.is_some() || self.expires.is_some()
    }

    /// Makes room for a newer attachment. Returns the attachment that continues to receive.
    fn step_back(&self, overlap: bool, now: Time, out: &mut Vec<Output>) -> Option<Older> {
        if !overlap {
            self.close_all(CloseReason::Superseded, out);
            return None;
        }
        let Some(current) = self.current else { return self.older };
        if let Some(older) = self.older {
            out.push(older.close(CloseReason::Superseded));
        }
        out.push(Output::ReceiveOnly(current.attachment));
        Some(Older { attachment: current.attachment, until: now + OVERLAP })
    }

    /// Ends a session that is not in the table any more.
    fn end(&self, session: SessionId, why: CloseReason, requested: bool, out: &mut Vec<Output>) {
        self.close_all(why, out);
        out.push(Output::Gone(session));
        out.push(Output::Ended { session, epoch: self.epoch, requested });
    }

    fn close_all(&self, why: CloseReason, out: &mut Vec<Output>) {
        let current = self.current.map(|current| current.attachment);
        let older = self.older.map(|older| older.attachment);
        let all = current.into_iter().chain(older);
        out.extend(all.map(|attachment| Output::Close { attachment, why }));
    }
}

impl Older {
    const fn close(self, why: CloseReason) -> Output {
        Output::Close { attachment: self.attachment, why }
    }
}

impl From<Entry> for Stored {
    fn from(entry: Entry) -> Self {
        match entry.current {
            Some(Current { attachment, .. }) if entry == Entry::new_single(attachment) => {
                Self::Single(attachment)
            }
            _ => Self::Other(Box::new(entry)),
        }
    }
}

impl From<Stored> for Entry {
    fn from(stored: Stored) -> Self {
        match stored {
            Stored::Single(attachment) => Self::new_single(attachment),
            Stored::Other(entry) => *entry,
        }
    }
}

/// The number of an attachment of this node. Never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct AttachmentId(pub(crate) u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Input {
    Hello(Hello),
    /// What the peers know, in reply to `Output::QueryPeers`. `random` keeps two nodes that query
    /// at the same time from always choosing the same epoch.
    Answered {
        session: SessionId,
        attachment: AttachmentId,
        known: SessionKnown,
        random: u64,
    },
    /// The connection ended without a bye.
    Lost {
        session: SessionId,
        attachment: AttachmentId,
    },
    Bye {
        session: SessionId,
        attachment: AttachmentId,
        keep_session: bool,
    },
    /// A peer reports where the session is.
    Moved(SessionMoved),
    Kill {
        session: SessionId,
    },
    /// Time has passed. If more than `lingering_max` sessions linger, some end: those of the
    /// namespace that has the most, in the order in which they would end anyway. Repeat it while
    /// `Sessions::has_due`.
    Tick {
        lingering_max: usize,
    },
}

impl Input {
    pub(crate) const fn session(&self) -> Option<SessionId> {
        match self {
            Self::Hello(Hello { session, .. })
            | Self::Answered { session, .. }
            | Self::Lost { session, .. }
            | Self::Bye { session, .. }
            | Self::Moved(SessionMoved { session, .. })
            | Self::Kill { session } => Some(*session),
            Self::Tick { .. } => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Hello {
    pub(crate) session: SessionId,
    pub(crate) namespace: Namespace,
    pub(crate) attachment: AttachmentId,
    /// The epoch of the client's last welcome.
    pub(crate) epoch: u64,
    pub(crate) linger: Duration,
    pub(crate) overlap: bool,
    /// This node has just created the token, so no other node knows the session.
    pub(crate) fresh: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Output {
    /// Send this to the peers, wait for what they know, and return it in `Input::Answered`.
    QueryPeers {
        attachment: AttachmentId,
        moved: SessionMoved,
    },
    /// Send this to the peers.
    Announce(SessionMoved),
    Welcome {
        attachment: AttachmentId,
        epoch: u64,
        resumed: bool,
        overlapping: bool,
    },
    /// The attachment continues to receive. The only request that it may send is a bye.
    ReceiveOnly(AttachmentId),
    Close {
        attachment: AttachmentId,
        why: CloseReason,
    },
    /// Nothing of the session is left on this node.
    Gone(SessionId),
    /// The session has ended on all nodes. Its presences and leases have no owner anymore.
    Ended {
        session: SessionId,
        /// The highest epoch known here.
        epoch: u64,
        /// Whether the client or an operator ended it. If not, the client did not return in time.
        requested: bool,
    },
    /// The session is attached to another node, which takes over its presences.
    Elsewhere {
        session: SessionId,
        epoch: u64,
    },
    /// The reply to `Input::Moved`.
    Known(SessionKnown),
}

/// Why the table ends an attachment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CloseReason {
    /// The session has a newer attachment, here or on another node.
    Superseded,
    /// The overlap with a newer attachment is over.
    OverlapExpired,
    /// Another attachment ended the session with a bye.
    SessionEnded,
    Killed,
}
