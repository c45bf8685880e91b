//! What this node keeps for one peer: which of this node's operations the peer has, and the
//! requests in both directions.
//!
//! Unsent changes are not stored as bytes. When a link can write, the next frames are built from
//! the logs of the shards. So bursts are combined, and a slow peer costs only a few numbers. The
//! exception is one full state at a time, whose entries are shared.

use std::collections::{BTreeMap, VecDeque};
use std::task::Waker;
use std::time::Duration;

use bytes::Bytes;
use futures_util::task::AtomicWaker;
use parking_lot::{Mutex, MutexGuard};
use waxwing_base::slices::drop_table;
use waxwing_base::types::{LinkEpoch, NodeName, Replica, Time};
use waxwing_link::{Direction, LinkInfo};
use waxwing_presence::{Answer, DeltaRequest, HandoverEntry, SHARDS, VersionEntry};

use super::adoptions::AdoptionMarks;
use super::codec::{self, Frame};
use super::shard::{EncodedDelta, Shards};
use super::transfer::{Transfer, TransferStep};

/// Limit for the entries of one interval, and also for its removals.
const INTERVAL_ENTRIES_MAX: usize = 500;
const VERSIONS_A_FRAME: usize = 4_096;
const HANDOVER_ENTRIES_MAX: usize = 500;
const MARK_EVERY: Duration = Duration::from_secs(5);
const COMPARE_EVERY: Duration = Duration::from_millis(300);

/// A set of shards, with one bit for each.
pub(super) type ShardSet = u16;
pub(super) const ALL_SHARDS: ShardSet = ShardSet::MAX;
const _: () = assert!(SHARDS == ShardSet::BITS as usize);

/// The log of one replica in one shard.
pub(super) type Log = (Replica, usize);

#[derive(Debug)]
pub(super) struct PeerState {
    pub(super) name: NodeName,
    pub(super) state: Mutex<PeerInner>,
    out: AtomicWaker,
    inward: AtomicWaker,
}

#[derive(Debug, Default)]
pub(super) struct PeerInner {
    /// The links that are up: to the peer, and from the peer.
    out: Option<LinkEpoch>,
    inward: Option<LinkEpoch>,
    /// The shards whose operations the link sends when it can write. The others wait (`sending`).
    pub(super) due: ShardSet,
    /// Some operations have waited since the last tick of `send_postponed`.
    pub(super) has_waited: bool,
    /// Up to which operation this node has sent its own log of each shard. `None` until the peer
    /// reports its position.
    cursors: [Option<u64>; SHARDS],
    /// The position that the peer last reported.
    pub(super) has: [u64; SHARDS],
    pub(super) versions_due: bool,
    pub(super) versions_request_due: bool,
    pub(super) versions_sent: Option<Time>,
    pub(super) versions_requested: Option<Time>,
    /// Requests to send to the peer.
    pub(super) requests: BTreeMap<Log, DeltaRequest>,
    /// When the peer's version vector was last compared with this node's. `comparing` is set until
    /// its last part.
    compared: Option<Time>,
    comparing: bool,
    /// Requests of the peer that are not completely answered. `cursors` does not advance for a log
    /// of this node that is listed here.
    answers: BTreeMap<Log, DeltaRequest>,
    transfer: Option<Transfer>,
    /// The ticket of the peer's last mark, until it is acknowledged. The peer ignores the
    /// acknowledgement of an earlier one.
    pub(super) applied_due: Option<u64>,
    /// The ticket and the entries of the peer's last handover, until they are acknowledged.
    pub(super) adopted_due: Option<(u64, u64)>,
    handover: Option<Handover>,
    /// Entries that this node has adopted from the peer, with the ticket of the last handover.
    adopted: (u64, u64),
    /// A mark that the peer has not acknowledged, and since when the operations before it had
    /// waited.
    pub(super) mark: Option<(u64, Time)>,
    pub(super) marks: u64,
    pub(super) adoptions: AdoptionMarks,
    last_mark: Option<Time>,
    /// The shard to continue with.
    next_shard: usize,
}

/// Entries on their way to a peer that adopts them.
#[derive(Debug)]
struct Handover {
    ticket: u64,
    entries: VecDeque<HandoverEntry>,
}

impl PeerState {
    pub(super) fn new(name: &NodeName) -> Self {
        Self {
            name: name.clone(),
            state: Mutex::default(),
            out: AtomicWaker::new(),
            inward: AtomicWaker::new(),
        }
    }

    fn waker(&self, direction: Direction) -> &AtomicWaker {
        match direction {
            Direction::Out => &self.out,
            Direction::In => &self.inward,
        }
    }

    pub(super) fn register(&self, direction: Direction, waker: &Waker) {
        self.waker(direction).register(waker);
    }

    /// Unlocks the state, and wakes the link that carries it, because there is something to send.
    pub(super) fn wake(&self, state: MutexGuard<'_, PeerInner>) {
        let active = state.active();
        drop(state);
        if let Some((direction, _)) = active {
            self.waker(direction).wake();
        }
    }

    /// Records a new link. Returns `false` if state continues over the link that carried it before.
    pub(super) fn up(&self, link: &LinkInfo) -> bool {
        self.relink(link, None, Some(link.epoch))
    }

    /// Records the end of a link. Returns the same as `up`.
    pub(super) fn down(&self, link: &LinkInfo) -> bool {
        self.relink(link, Some(link.epoch), None)
    }

    fn relink(&self, link: &LinkInfo, from: Option<LinkEpoch>, to: Option<LinkEpoch>) -> bool {
        let mut state = self.state.lock();
        if from.is_some() && *state.link_mut(link.direction) != from {
            return false;
        }
        let before = state.active();
        *state.link_mut(link.direction) = to;
        let restarts = state.active() != before;
        if restarts {
            state.start_over();
        }
        self.wake(state);
        restarts
    }
}

impl PeerInner {
    fn link_mut(&mut self, direction: Direction) -> &mut Option<LinkEpoch> {
        match direction {
            Direction::Out => &mut self.out,
            Direction::In => &mut self.inward,
        }
    }

    /// State uses one link only, so that it arrives in order. This is the link that this node
    /// dialed, else the other one.
    pub(super) fn active(&self) -> Option<(Direction, LinkEpoch)> {
        let out = self.out.map(|epoch| (Direction::Out, epoch));
        out.or(self.inward.map(|epoch| (Direction::In, epoch)))
    }

    pub(super) fn is_up(&self) -> bool {
        self.active().is_some()
    }

    /// Whether this node learns which topics the peer watches. Interest arrives only over the link
    /// that this node dialed.
    pub(super) fn announces_watches(&self) -> bool {
        self.out.is_some()
    }

    /// Whether this node has sent its log of a shard up to this counter, including a full state.
    pub(super) fn has_sent(&self, shard: usize, counter: u64) -> bool {
        self.sent_upto(shard) == Some(counter)
    }

    fn sent_upto(&self, shard: usize) -> Option<u64> {
        self.cursors[shard].filter(|_| self.transfer.as_ref().is_none_or(|it| it.log.1 != shard))
    }

    /// The shards in which this node has sent all its operations.
    pub(super) fn sent_shards(&self, shards: &Shards) -> ShardSet {
        let sent = (0..SHARDS).filter(|shard| self.has_sent(*shard, shards.own_counter(*shard)));
        sent.fold(0, |set, shard| set | 1 << shard)
    }

    /// Frames in flight may be lost or outdated, so both ends report their positions again.
    pub(super) fn start_over(&mut self) {
        let Self { out, inward, marks, .. } = *self;
        let up = self.is_up();
        if let Some(Handover { entries, .. }) = self.handover.take() {
            drop_table(entries.len(), entries);
        }
        *self = Self {
            out,
            inward,
            marks,
            due: ALL_SHARDS,
            versions_due: up,
            versions_request_due: up,
            ..Self::default()
        };
    }

    /// Applies the peer's position in this node's own log.
    pub(super) fn peer_has(&mut self, shard: usize, counter: u64, own: u64) {
        let counter = counter.min(own);
        self.has[shard] = self.has[shard].max(counter);
        self.cursors[shard].get_or_insert(counter);
    }

    /// The peer's version vector is complete. The peer has nothing of the logs that it did not
    /// name.
    pub(super) fn versions_complete(&mut self) {
        for cursor in &mut self.cursors {
            cursor.get_or_insert(0);
        }
    }

    /// Whether to compare this part of the peer's version vector. Missing data may still be on its
    /// way, so it is requested only if the next comparison lacks it too. Comparisons therefore need
    /// a minimum distance.
    pub(super) fn should_compare(&mut self, last: bool, now: Time) -> bool {
        let compares =
            self.comparing || self.compared.is_none_or(|at| now.since(at) >= COMPARE_EVERY);
        if compares {
            self.compared = Some(now);
        }
        self.comparing = compares && !last;
        compares
    }

    /// Requests the peer's version vector, and compares it however recent the last comparison is.
    pub(super) fn request_comparison(&mut self) {
        self.versions_request_due = true;
        self.compared = None;
    }

    /// Stores a request of the peer. A request for this node's own log only moves the cursor back.
    pub(super) fn answer(&mut self, log: Log, request: DeltaRequest, me: &Replica) {
        if log.0 == *me && !request.is_full {
            let cursor = &mut self.cursors[log.1];
            *cursor = Some(cursor.map_or(request.from, |cursor| cursor.min(request.from)));
            self.due |= 1 << log.1;
        } else {
            self.answers.insert(log, request);
        }
    }

    pub(super) fn start_handover(&mut self, ticket: u64, entries: Vec<HandoverEntry>) {
        self.handover = Some(Handover { ticket, entries: entries.into() });
    }

    /// Adds to the entries adopted in one handover, and returns their number.
    pub(super) fn count_adopted(&mut self, ticket: u64, count: u64) -> u64 {
        if self.adopted.0 != ticket {
            self.adopted = (ticket, 0);
        }
        self.adopted.1 += count;
        self.adopted.1
    }

    /// Appends the next frames, up to about `bytes_max`, if `link` carries the state. Returns
    /// `true` if it should be called again soon, even if it appended nothing.
    pub(super) fn fill(
        &mut self,
        link: (Direction, LinkEpoch),
        shards: &Shards,
        now: Time,
        bytes_max: usize,
        out: &mut Vec<Bytes>,
    ) -> bool {
        if self.active() != Some(link) {
            return false;
        }
        let mut put = FrameBuffer { out, bytes: 0, bytes_max };
        if let Some(ticket) = self.applied_due.take() {
            put.frame(Frame::Applied { ticket, after_adoptions: false });
        }
        if let Some((ticket, entries)) = self.adopted_due.take() {
            put.frame(Frame::Adopted { ticket, entries });
        }
        if std::mem::take(&mut self.versions_request_due) {
            put.frame(Frame::VersionsRequest);
        }
        if std::mem::take(&mut self.versions_due) {
            self.versions_sent = Some(now);
            put_versions(shards, now, &mut put);
        }
        while let Some(((_, shard), request)) = self.requests.pop_first() {
            put.frame(Frame::DeltaRequest { shard, request });
        }
        let has_marks = self.adoptions.has_frames();
        if has_marks {
            self.due = ALL_SHARDS;
        }
        self.put_own(shards, now, &mut put);
        self.put_handover(&mut put);
        let has_more = self.put_answers(shards, now, &mut put);
        if has_marks {
            let sent = std::array::from_fn(|shard| self.sent_upto(shard));
            self.adoptions.take_frames(shards, &sent, now).into_iter().for_each(|it| put.frame(it));
        }
        has_more
    }

    /// Appends this node's own operations in the shards that are due.
    fn put_own(&mut self, shards: &Shards, now: Time, put: &mut FrameBuffer<'_>) {
        if self.due == 0 {
            return;
        }
        let me = shards.me();
        let first = self.next_shard;
        let mut oldest: Option<Time> = None;
        for step in 0..SHARDS {
            let shard = (first + step) % SHARDS;
            if self.due & (1 << shard) == 0 {
                continue;
            }
            while let Some(cursor) = self.cursors[shard]
                && cursor < shards.own_counter(shard)
                && !self.is_answering(&me, shard)
            {
                if put.is_full() {
                    self.next_shard = shard;
                    return;
                }
                let (sent, since) = match next_own(shards, &me, shard, cursor, now) {
                    NextDelta::Interval(sent, since) => (sent, since),
                    NextDelta::FullState => {
                        let request = DeltaRequest { replica: me.clone(), from: 0, is_full: true };
                        self.answers.insert((me.clone(), shard), request);
                        break;
                    }
                    NextDelta::Nothing => break,
                };
                self.cursors[shard] = Some(sent.to);
                oldest = [oldest, since].into_iter().flatten().min();
                put.bytes(sent.bytes);
            }
        }
        self.due &= !self.sent_shards(shards);
        self.put_mark(oldest, now, put);
    }

    /// Appends a mark from time to time, to measure how long operations take to reach the peer.
    fn put_mark(&mut self, oldest: Option<Time>, now: Time, put: &mut FrameBuffer<'_>) {
        let due = self.last_mark.is_none_or(|at| now.since(at) >= MARK_EVERY);
        if let (Some(since), true) = (oldest, due) {
            self.marks += 1;
            self.mark = Some((self.marks, since));
            self.last_mark = Some(now);
            put.frame(Frame::Mark { ticket: self.marks, after_adoptions: false });
        }
    }

    fn is_answering(&self, replica: &Replica, shard: usize) -> bool {
        let is_it = |log: &Log| log.1 == shard && log.0 == *replica;
        self.transfer.as_ref().is_some_and(|transfer| is_it(&transfer.log))
            || self.answers.keys().any(is_it)
    }

    fn put_handover(&mut self, put: &mut FrameBuffer<'_>) {
        while let Some(handover) = &mut self.handover {
            if put.is_full() {
                return;
            }
            let count = handover.entries.len().min(HANDOVER_ENTRIES_MAX);
            let entries = handover.entries.drain(..count).collect();
            let (ticket, last) = (handover.ticket, handover.entries.is_empty());
            if last {
                self.handover = None;
            }
            put.frame(Frame::Adopt { ticket, entries, last });
        }
    }

    /// Appends answers to the peer's requests. At least one part of a full state is sent, so that
    /// intervals cannot delay it forever. Returns `true` if more of a full state must be read
    /// first.
    fn put_answers(&mut self, shards: &Shards, now: Time, put: &mut FrameBuffer<'_>) -> bool {
        if self.transfer.is_some() && self.continue_transfer(shards, now, put) {
            return true;
        }
        while !put.is_full() {
            if self.transfer.is_some() {
                if self.continue_transfer(shards, now, put) {
                    return true;
                }
                continue;
            }
            let Some((log, request)) = self.answers.pop_first() else { return false };
            let (replica, shard) = log;
            let answer = {
                let guard = shards.lock(shard);
                let full_state = request.is_full || !guard.tracker.reaches(&replica, request.from);
                let most = INTERVAL_ENTRIES_MAX;
                (!full_state).then(|| guard.tracker.interval(&replica, request.from, most, now))
            };
            match answer {
                None | Some(Answer::FullState(_)) => {
                    self.transfer = Some(Transfer::new((replica, shard)));
                }
                Some(Answer::UpToDate | Answer::Unknown) => {}
                Some(Answer::Interval(delta)) => {
                    // Answering the rest shows whether there is more.
                    if delta.to > request.from {
                        let rest = DeltaRequest { from: delta.to, ..request };
                        self.answers.insert((replica, shard), rest);
                    }
                    put.frame(Frame::Delta { shard, delta });
                }
            }
        }
        false
    }

    /// Reads a piece of the full state, or sends a part of it. Returns `true` if there is more to
    /// read.
    fn continue_transfer(&mut self, shards: &Shards, now: Time, put: &mut FrameBuffer<'_>) -> bool {
        let Some(transfer) = &mut self.transfer else { return false };
        let step = transfer.advance(shards, now);
        let (replica, shard) = &transfer.log;
        match step {
            TransferStep::Reading => return true,
            TransferStep::Complete { to } => {
                if *replica == shards.me() {
                    self.cursors[*shard] = Some(to);
                }
            }
            TransferStep::Part { delta, is_last } => {
                put.frame(Frame::Delta { shard: *shard, delta });
                if is_last {
                    self.transfer = None;
                }
            }
            TransferStep::Nothing => self.transfer = None,
        }
        false
    }
}

enum NextDelta {
    /// A delta, and since when its oldest operation has waited.
    Interval(EncodedDelta, Option<Time>),
    FullState,
    Nothing,
}

fn next_own(shards: &Shards, me: &Replica, shard: usize, cursor: u64, now: Time) -> NextDelta {
    let (delta, since) = {
        let guard = shards.lock(shard);
        if !guard.tracker.reaches(me, cursor) {
            return NextDelta::FullState;
        }
        let since = guard.waiting_since(cursor);
        if let Some(sent) = guard.sent.as_ref().filter(|sent| sent.from == cursor) {
            return NextDelta::Interval(sent.clone(), since);
        }
        match guard.tracker.interval(me, cursor, INTERVAL_ENTRIES_MAX, now) {
            Answer::Interval(delta) => (delta, since),
            Answer::FullState(_) => return NextDelta::FullState,
            Answer::UpToDate | Answer::Unknown => return NextDelta::Nothing,
        }
    };
    let to = delta.to;
    // Encoded without the shard's lock.
    let bytes = codec::encode_own(shard, &delta, &mut shards.encoded_claims[shard].lock());
    let sent = EncodedDelta { from: cursor, to, bytes };
    let mut guard = shards.lock(shard);
    if guard.tracker.me() == me {
        guard.sent = Some(sent.clone());
    }
    NextDelta::Interval(sent, since)
}

fn put_versions(shards: &Shards, now: Time, put: &mut FrameBuffer<'_>) {
    let mut versions: Vec<(usize, VersionEntry)> = Vec::new();
    let mut down: BTreeMap<Replica, Duration> = BTreeMap::new();
    for shard in 0..SHARDS {
        let (of_shard, of_down) = {
            let guard = shards.lock(shard);
            (guard.tracker.version_vector(), guard.tracker.down(now))
        };
        down.extend(of_down);
        versions.extend(of_shard.into_iter().map(|version| (shard, version)));
    }
    let down: Vec<_> = down.into_iter().collect();
    loop {
        let rest = versions.split_off(versions.len().min(VERSIONS_A_FRAME));
        let last = rest.is_empty();
        put.frame(Frame::Versions { versions, down: down.clone(), last });
        if last {
            return;
        }
        versions = rest;
    }
}

struct FrameBuffer<'a> {
    out: &'a mut Vec<Bytes>,
    bytes: usize,
    bytes_max: usize,
}

impl FrameBuffer<'_> {
    fn bytes(&mut self, frame: Bytes) {
        self.bytes += frame.len();
        self.out.push(frame);
    }

    fn frame(&mut self, frame: Frame) {
        self.bytes(codec::encode(frame));
    }

    fn is_full(&self) -> bool {
        self.bytes >= self.bytes_max
    }
}
