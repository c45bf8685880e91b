//! Lets a linger end only when no node is adopting its presences.
//!
//! Shortly before a linger ends, this node sends each linked peer a mark, after its own claims. The
//! peer answers when it has made and sent the adoptions that it has begun. A peer without a link
//! delays nothing, so the presences still end if their new node dies.

use std::sync::atomic::Ordering;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_presence::SHARDS;

use super::Replicator;
use super::codec::Frame;
use super::shard::Shards;

/// A node sends its mark this long before a linger ends, so that the answer usually arrives in
/// time. The answer covers all lingers that end within this time after the mark.
pub(super) const LEAD: Duration = Duration::from_millis(300);
/// The peer loses its answer to a mark if the link that it has dialed breaks.
const REPEAT_AFTER: Duration = Duration::from_secs(1);

/// The marks about adoptions between this node and one peer.
#[derive(Debug, Default)]
pub(super) struct AdoptionMarks {
    /// This node has the adoptions that the peer had begun before this time.
    known_until: Time,
    open: Option<OpenMark>,
    /// The ticket of the peer's last mark, and what precedes the answer.
    owed: Option<(u64, Backlog)>,
}

/// A mark of this node without an answer.
#[derive(Debug)]
struct OpenMark {
    ticket: u64,
    since: Time,
    sent: Option<Time>,
    backlog: Backlog,
}

/// For each shard, the counter of the last operation that this node must send before a mark or an
/// answer. `None` until the shard has finished its adoptions.
#[derive(Debug, Default)]
struct Backlog([Option<u64>; SHARDS]);

/// The last operation in each shard that this node has sent to the peer, if that is known.
pub(super) type Sent = [Option<u64>; SHARDS];

impl Backlog {
    fn is_sent(&mut self, shards: &Shards, sent: &Sent) -> bool {
        for (shard, last) in self.0.iter_mut().enumerate().filter(|(_, last)| last.is_none()) {
            let tracker = &shards.lock(shard).tracker;
            *last = (!tracker.is_adopting()).then(|| tracker.own_counter());
        }
        self.0.iter().zip(sent).all(|(last, sent)| last.is_some() && last <= sent)
    }
}

impl AdoptionMarks {
    /// Returns whether the link has a mark to send.
    fn request(&mut self, new_ticket: impl FnOnce() -> u64, now: Time) -> bool {
        let open = self.open.get_or_insert_with(|| OpenMark {
            ticket: new_ticket(),
            since: now,
            sent: None,
            backlog: Backlog::default(),
        });
        open.sent = open.sent.filter(|sent| now.since(*sent) < REPEAT_AFTER);
        open.sent.is_none()
    }

    pub(super) fn on_mark(&mut self, ticket: u64) {
        if self.owed.as_ref().is_none_or(|(owed, _)| *owed != ticket) {
            self.owed = Some((ticket, Backlog::default()));
        }
    }

    /// Whether a mark or an answer waits to be sent.
    pub(super) fn has_frames(&self) -> bool {
        self.owed.is_some() || self.open.as_ref().is_some_and(|open| open.sent.is_none())
    }

    /// The mark and the answer, each if its backlog is sent.
    pub(super) fn take_frames(&mut self, shards: &Shards, sent: &Sent, now: Time) -> Vec<Frame> {
        let mut frames = Vec::new();
        if let Some(open) = self.open.as_mut().filter(|open| open.sent.is_none())
            && open.backlog.is_sent(shards, sent)
        {
            open.sent = Some(now);
            frames.push(Frame::Mark { ticket: open.ticket, after_adoptions: true });
        }
        if let Some((ticket, _)) = self.owed.take_if(|(_, backlog)| backlog.is_sent(shards, sent)) {
            frames.push(Frame::Applied { ticket, after_adoptions: true });
        }
        frames
    }

    pub(super) fn on_answer(&mut self, ticket: u64) {
        if let Some(open) = self.open.take_if(|open| open.ticket == ticket) {
            self.known_until = open.since;
        }
    }
}

impl Replicator {
    /// The time up to which this node has all adoptions of its linked peers. Sends a mark to each
    /// peer that has not reached `wanted`.
    pub(super) fn adoptions_known_until(&self, wanted: Time, now: Time) -> Time {
        let mut until = now;
        for peer in self.peers().iter() {
            let mut guard = peer.state.lock();
            if !guard.is_up() {
                continue;
            }
            let state = &mut *guard;
            until = until.min(state.adoptions.known_until);
            let new_ticket = || {
                state.marks += 1;
                state.marks
            };
            if state.adoptions.known_until < wanted && state.adoptions.request(new_ticket, now) {
                peer.wake(guard);
            }
        }
        until
    }

    /// Lets lingers end as far as the peers have answered. Call it if one is due within `LEAD`.
    pub(super) fn allow_lingers_to_end(&self, first: Time, now: Time) {
        let wanted = Time::from_micros(first.as_micros().saturating_sub(LEAD.as_micros() as u64));
        let until = self.adoptions_known_until(wanted, now) + LEAD;
        for shard in 0..SHARDS {
            let tracker = &mut self.shards.lock(shard).tracker;
            if tracker.waiting_linger().is_some() && !tracker.is_adopting() {
                tracker.end_lingers_until(until);
            }
        }
    }

    /// Wakes the links to the peers that wait for this node's adoptions.
    pub(super) fn continue_answers(&self) {
        if !self.owes_answers.swap(false, Ordering::Relaxed) {
            return;
        }
        for peer in self.peers().iter() {
            let state = peer.state.lock();
            if state.adoptions.owed.is_some() {
                self.owes_answers.store(true, Ordering::Relaxed);
                peer.wake(state);
            }
        }
    }
}
