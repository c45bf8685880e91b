//! Handles the presence frames that links receive. The links' own tasks call this module.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::{NodeName, Time};
use waxwing_link::{LinkInfo, Pace, StateHandler, StateSource};
use waxwing_presence::{
    Delta, DeltaRequest, HandoverEntry, Kind, MergeError, SHARDS, VersionEntry, shard_of,
};
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;

use super::codec::{self, CodecError, Frame};
use super::peer::{Log, PeerInner, PeerState};
use super::pings::Ping;
use super::source::Source;
use super::{DeltaInFlight, Replicator};

/// A requested delta is not requested again in this time, from any peer.
pub(super) const REQUEST_AGAIN: Duration = Duration::from_secs(2);
/// Limit for the requests that wait for one peer.
const REQUESTS_MAX: usize = 8_192;
/// Entries that are adopted under one lock.
const ADOPT_BATCH: usize = 500;

impl StateHandler for Replicator {
    fn up(&self, link: &LinkInfo) -> Arc<dyn StateSource> {
        // This must come before the peer's first frame, because frames about unknown replicas are
        // rejected.
        self.follow_members();
        let peer = self.peer(&link.peer);
        if peer.up(link) {
            self.handovers.gone(&link.peer);
            self.drop_transfer(&link.peer);
        }
        self.note_unlinked();
        let link = (link.direction, link.epoch);
        Arc::new(Source { replicator: self.me(), peer, link })
    }

    fn down(&self, link: &LinkInfo) {
        let peer = self.peer(&link.peer);
        if peer.down(link) {
            self.handovers.gone(&link.peer);
            self.drop_transfer(&link.peer);
        }
        if !peer.state.lock().is_up() {
            self.deltas_in_flight.lock().retain(|_, delta| delta.peer != link.peer);
        }
        self.note_unlinked();
    }

    fn state(&self, link: &LinkInfo, payload: Bytes) -> Result<Pace, String> {
        let frame = match codec::decode(payload, &self.hasher) {
            Ok(frame) => frame,
            Err(CodecError::Bad(what)) => {
                rejected("malformed");
                log::debug!(peer = %link.peer, what, "rejected presence data of a peer");
                return Ok(Pace::ReadOn);
            }
            Err(error @ CodecError::Protobuf(_)) => return Err(format!("state frame: {error}")),
        };
        let peer = self.peer(&link.peer);
        match frame {
            Frame::Versions { versions, down, last } => {
                // This must come first, so that presences whose time is over are never shown.
                self.report_down(&down);
                let first = self.joining.is_on().then(|| versions.clone());
                self.compare(&peer, versions, last);
                if let Some(versions) = first {
                    self.joining.heard(&link.peer, &versions, last);
                }
            }
            Frame::VersionsRequest => {
                let mut state = peer.state.lock();
                state.versions_due = true;
                peer.wake(state);
            }
            Frame::Delta { shard, delta } => self.merge(&peer, shard, delta),
            Frame::DeltaRequest { shard, request } => self.on_delta_request(&peer, shard, request),
            Frame::Adopt { ticket, entries, last } => self.adopt(&peer, ticket, entries, last),
            Frame::Adopted { ticket, entries } => {
                self.handovers.answered(ticket, &link.peer, entries);
            }
            Frame::Mark { ticket, after_adoptions } => {
                let mut state = peer.state.lock();
                if after_adoptions {
                    state.adoptions.on_mark(ticket);
                    self.owes_answers.store(true, Ordering::Relaxed);
                } else {
                    state.applied_due = Some(ticket);
                }
                peer.wake(state);
            }
            Frame::Applied { ticket, .. } => {
                let mut state = peer.state.lock();
                state.adoptions.on_answer(ticket);
                if let Some((_, since)) = state.mark.take_if(|(sent, _)| *sent == ticket) {
                    let took = self.now().since(since);
                    metrics::histogram!(names::PRESENCE_PROPAGATION).record(took);
                }
            }
        }
        Ok(Pace::ReadOn)
    }

    fn ping(&self, link: &LinkInfo, payload: Bytes) -> Result<(), String> {
        self.on_ping(link, Ping::decode(&payload).map_err(|error| error.to_string())?);
        Ok(())
    }
}

impl Replicator {
    /// Compares the peer's version vector with this node's, and requests what is missing here. Also
    /// applies the peer's position in this node's own log.
    fn compare(&self, peer: &Arc<PeerState>, versions: Vec<(usize, VersionEntry)>, last: bool) {
        let now = self.now();
        let me = self.shards.me();
        let mut of_shards: [Vec<VersionEntry>; SHARDS] = std::array::from_fn(|_| Vec::new());
        for (shard, row) in versions {
            of_shards[shard].push(row);
        }
        let mut state = peer.state.lock();
        for (shard, versions) in of_shards.iter().enumerate() {
            if let Some(row) = versions.iter().find(|row| row.replica == me) {
                state.peer_has(shard, row.counter, self.shards.own_counter(shard));
            }
        }
        if last {
            state.versions_complete();
        }
        if state.should_compare(last, now) {
            for (shard, versions) in
                of_shards.iter().enumerate().filter(|(_, versions)| !versions.is_empty())
            {
                let requests =
                    self.shards.lock(shard).tracker.delta_requests(versions, &peer.name, now);
                for request in requests {
                    self.request_delta(
                        &peer.name,
                        &mut state,
                        (request.replica.clone(), shard),
                        request,
                        now,
                    );
                }
            }
        }
        peer.wake(state);
    }

    fn request_delta(
        &self,
        peer: &NodeName,
        state: &mut PeerInner,
        log: Log,
        request: DeltaRequest,
        now: Time,
    ) {
        let mut in_flight = self.deltas_in_flight.lock();
        let recently = in_flight
            .get(&log)
            .is_some_and(|delta| now.since(delta.at) < REQUEST_AGAIN + self.part_margin());
        if recently || state.requests.len() >= REQUESTS_MAX {
            return;
        }
        in_flight.insert(log.clone(), DeltaInFlight { peer: peer.clone(), at: now });
        state.requests.insert(log, request);
    }

    fn merge(&self, peer: &Arc<PeerState>, shard: usize, delta: Delta) {
        let log = (delta.replica.clone(), shard);
        let (kind, relayed) = (delta.kind, delta.replica.name != peer.name);
        if !self.has_room_for(&peer.name, &log, &delta) {
            return;
        }
        let merged = self.change(shard, |tracker, diff, now| {
            tracker.set_part_margin(self.part_margin());
            tracker.merge(&peer.name, delta, now, diff)
        });
        match merged {
            Ok(merged) => {
                if merged.more {
                    self.shards.has_work.notify_one();
                }
                self.answered(&log, kind, relayed);
            }
            Err(error) => {
                rejected(error.reason());
                log::debug!(peer = %peer.name, replica = %log.0, shard, %error, "rejected presence data of a peer");
                if let MergeError::Gap { have, .. } = error {
                    let request =
                        DeltaRequest { replica: log.0.clone(), from: have, is_full: false };
                    let mut state = peer.state.lock();
                    self.request_delta(&peer.name, &mut state, log, request, self.now());
                    peer.wake(state);
                }
            }
        }
    }

    /// Whether there is room for this part of a full state.
    fn has_room_for(&self, peer: &NodeName, log: &Log, delta: &Delta) -> bool {
        let most = self.config.transfer_max;
        let check = self.partial_transfers.lock().part(peer, log, delta, most, self.now());
        if let Some(before) = check.replaced {
            self.drop_partial_transfer(peer, &before);
        }
        if !check.has_room {
            rejected("transfer_too_large");
            log::warn!(%peer, replica = %log.0, shard = log.1, limit = most, "rejected a full presence state: incomplete transfers have reached their limit");
            self.drop_partial_transfer(peer, log);
        }
        check.has_room
    }

    /// Drops the full state that the peer was sending.
    fn drop_transfer(&self, peer: &NodeName) {
        let held = self.partial_transfers.lock().remove(peer);
        if let Some(log) = held {
            self.drop_partial_transfer(peer, &log);
        }
    }

    fn drop_partial_transfer(&self, peer: &NodeName, (replica, shard): &Log) {
        self.change(*shard, |tracker, _, _| tracker.abandon(replica, peer));
    }

    /// Extra time for the distance, for one part. With 2% loss, TCP needs about eight round
    /// trips for its 64 KiB, and as many for the content before it.
    pub(super) fn part_margin(&self) -> Duration {
        self.directory.margin() * 4
    }

    /// Drops transfers of full states that have stopped.
    pub(super) fn expire_partial_transfers(&self) {
        let stale = self.partial_transfers.lock().sweep(self.part_margin(), self.now());
        for (peer, log) in stale {
            self.drop_partial_transfer(&peer, &log);
        }
    }

    /// Records that requested data has arrived, in part or completely.
    fn answered(&self, log: &Log, kind: Kind, relayed: bool) {
        let mut in_flight = self.deltas_in_flight.lock();
        let was_requested = in_flight.contains_key(log);
        match kind {
            Kind::FullState { last: false, .. } => {
                if let Some(delta) = in_flight.get_mut(log) {
                    delta.at = self.clock.now();
                }
            }
            Kind::FullState { last: true, .. } => {
                in_flight.remove(log);
                repaired("whole");
            }
            Kind::Interval => {
                in_flight.remove(log);
                if was_requested || relayed {
                    repaired("interval");
                }
            }
        }
    }

    fn on_delta_request(&self, peer: &Arc<PeerState>, shard: usize, request: DeltaRequest) {
        // Otherwise, a peer could make this node store requests for unknown replicas.
        if self.shards.lock(shard).tracker.counter_of(&request.replica).is_none() {
            rejected("unknown_want");
            return;
        }
        let log = (request.replica.clone(), shard);
        let mut state = peer.state.lock();
        state.answer(log, request, &self.shards.me());
        peer.wake(state);
    }

    /// Adopts the entries of a departing node, which belong to this node from here on.
    fn adopt(&self, peer: &Arc<PeerState>, ticket: u64, entries: Vec<HandoverEntry>, last: bool) {
        let count = entries.len() as u64;
        let mut of_shards: [Vec<HandoverEntry>; SHARDS] = std::array::from_fn(|_| Vec::new());
        for handed in entries {
            of_shards[shard_of(&handed.topic)].push(handed);
        }
        for (shard, mut entries) in of_shards.into_iter().enumerate() {
            while !entries.is_empty() {
                let rest = entries.split_off(entries.len().min(ADOPT_BATCH));
                let some = std::mem::replace(&mut entries, rest);
                self.change(shard, |tracker, diff, now| tracker.adopt(some, now, diff));
            }
        }
        let mut state = peer.state.lock();
        let total = state.count_adopted(ticket, count);
        if last {
            state.adopted_due = Some((ticket, total));
            peer.wake(state);
            log::info!(peer = %peer.name, entries = total, "adopted the presences of a departing node");
        }
    }
}

fn rejected(reason: &'static str) {
    metrics::counter!(names::PRESENCE_REFUSED, "reason" => reason).increment(1);
}

fn repaired(kind: &'static str) {
    metrics::counter!(names::PRESENCE_REPAIRS, "kind" => kind).increment(1);
}
