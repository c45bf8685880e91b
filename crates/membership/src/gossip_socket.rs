//! Sends and opens sealed messages on the gossip socket. It checks the age, number, pieces and size
//! of everything that it opens. While UDP fails between two members, their links carry the same
//! datagrams.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{Incarnation, NodeName, Time};
use waxwing_runtime::log;
use waxwing_runtime::net::Datagrams;
use waxwing_runtime::supervise::Clock;

use super::GossipCarrier;
use super::bucket::Buckets;
use super::envelope::{self, Control, Envelope, Kind, Piece, SKEW_MAX_MS, Sender};
use super::fragment::Reassembly;
use super::peers::Peers;
use super::rejected::{Rejected, Rejections};
use super::replay::Replay;
use super::seal::{Keyring, NONCE_LEN};
use super::seeds::OwnAddresses;
use super::view::OVERDUE;

/// A wrong clock or key remains a problem for this long after the last datagram that showed it.
const SHOWN_FOR: Duration = Duration::from_secs(60);
/// After a pause, the node has read the datagrams in its socket and its links within this time.
const BUFFERS_READ_WITHIN: Duration = Duration::from_secs(5);
const SKEWED_MAX: usize = 64;

pub(super) struct GossipSocket {
    socket: Datagrams,
    clock: Clock,
    name: NodeName,
    own: RwLock<OwnAddresses>,
    boot: u64,
    incarnation: AtomicU64,
    sequence: AtomicU64,
    messages: AtomicU32,
    /// Number of accepted datagrams. Each has a time that agrees with this node's clock.
    pub(super) accepted: AtomicU64,
    message_max: usize,
    keyring: RwLock<Arc<Keyring>>,
    dial: BTreeMap<NodeName, SocketAddr>,
    /// Override by advertised address, for the members in `dial`.
    routes: Mutex<HashMap<SocketAddr, SocketAddr>>,
    pub(super) carrier: OnceLock<Box<dyn GossipCarrier>>,
    /// The members by their advertised addresses.
    names: Mutex<HashMap<SocketAddr, NodeName>>,
    intake: Mutex<Intake>,
    peers: Mutex<Peers>,
    rejections: Rejections,
}

/// The transport that carries a datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    Udp,
    Link,
}

/// State that only the receiver changes.
#[derive(Debug, Default)]
struct Intake {
    buckets: Buckets,
    replay: Replay,
    reassembly: Reassembly,
    skewed: HashMap<SocketAddr, Skew>,
    unknown_key: Option<(SocketAddr, Time)>,
    /// When the last genuine datagram arrived, by the wall clock, which runs while a host sleeps.
    arrived_ms: Option<u64>,
    /// When the first one arrived after a long silence.
    resumed: Option<Time>,
}

/// An authenticated sender whose clock differs too much from this node's.
#[derive(Debug, Clone)]
pub(super) struct Skew {
    pub(super) name: NodeName,
    pub(super) ahead_ms: i64,
    at: Time,
}

/// A complete message.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) sender: Sender,
    pub(super) kind: Kind,
    pub(super) body: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct GossipSocketConfig {
    pub(super) name: NodeName,
    pub(super) own: OwnAddresses,
    pub(super) boot: u64,
    pub(super) message_max: usize,
    pub(super) peers_max: usize,
    pub(super) dial: BTreeMap<NodeName, SocketAddr>,
}

impl GossipSocket {
    pub(super) fn new(
        socket: Datagrams,
        clock: Clock,
        keyring: Keyring,
        config: GossipSocketConfig,
    ) -> Self {
        Self {
            socket,
            clock,
            name: config.name,
            own: RwLock::new(config.own),
            boot: config.boot,
            incarnation: AtomicU64::new(0),
            sequence: AtomicU64::new(1),
            messages: AtomicU32::new(0),
            accepted: AtomicU64::new(0),
            message_max: config.message_max,
            keyring: RwLock::new(Arc::new(keyring)),
            dial: config.dial,
            routes: Mutex::default(),
            carrier: OnceLock::new(),
            names: Mutex::default(),
            intake: Mutex::default(),
            peers: Mutex::new(Peers::new(config.peers_max)),
            rejections: Rejections::default(),
        }
    }

    pub(super) fn own(&self) -> OwnAddresses {
        *self.own.read()
    }

    /// The advertised address of this node.
    pub(super) fn address(&self) -> SocketAddr {
        self.own().advertised
    }

    pub(super) fn set_address(&self, advertised: SocketAddr) {
        self.own.write().advertised = advertised;
    }

    /// The number of this process run.
    pub(super) const fn boot(&self) -> u64 {
        self.boot
    }

    pub(super) fn set_incarnation(&self, incarnation: Incarnation) {
        self.incarnation.store(incarnation.0, Ordering::Release);
    }

    pub(super) fn set_keyring(&self, keyring: Keyring) {
        *self.keyring.write() = Arc::new(keyring);
    }

    pub(super) const fn peers(&self) -> &Mutex<Peers> {
        &self.peers
    }

    pub(super) const fn rejections(&self) -> &Rejections {
        &self.rejections
    }

    /// Applies `dial` to the members that are known at these addresses.
    pub(super) fn set_routes<'a>(&self, members: impl Iterator<Item = (&'a NodeName, SocketAddr)>) {
        if self.dial.is_empty() {
            return;
        }
        let routes = members.filter_map(|(name, at)| Some((at, *self.dial.get(name)?))).collect();
        *self.routes.lock() = routes;
    }

    pub(super) fn set_names<'a>(&self, members: impl Iterator<Item = (&'a NodeName, SocketAddr)>) {
        *self.names.lock() = members.map(|(name, address)| (address, name.clone())).collect();
    }

    fn route(&self, to: SocketAddr) -> SocketAddr {
        self.routes.lock().get(&to).copied().unwrap_or(to)
    }

    pub(super) async fn send_control(&self, to: SocketAddr, control: &Control) {
        match control.encode() {
            Ok(body) => self.send(to, Kind::Control, &body).await,
            Err(error) => log::warn!(%error, "cannot encode a control message"),
        }
    }

    /// Sends a message without reporting the result, as UDP does. `to` is an advertised address or
    /// a seed's. Nothing is sent to this node's own address, which seeds and entries of earlier
    /// runs can name.
    pub(super) async fn send(&self, to: SocketAddr, kind: Kind, body: &[u8]) {
        self.send_as(self.incarnation(), to, kind, body).await;
    }

    /// Sends a query without an incarnation, so that the receiver does not start to gossip.
    pub(super) async fn send_query(&self, to: SocketAddr, nonce: u64) {
        if let Ok(body) = (Control::Query { nonce }).encode() {
            self.send_as(Incarnation(0), to, Kind::Control, &body).await;
        }
    }

    fn incarnation(&self) -> Incarnation {
        Incarnation(self.incarnation.load(Ordering::Acquire))
    }

    async fn send_as(&self, incarnation: Incarnation, to: SocketAddr, kind: Kind, body: &[u8]) {
        if self.own().is(to) {
            return;
        }
        self.send_over(self.route(to), self.datagrams(incarnation, to, kind, body)).await;
        if !self.peers.lock().lacks_udp(to, OVERDUE, self.clock.now())
            || injected_bugs::is(InjectedBug::GossipNeedsUdp)
        {
            return;
        }
        let name = self.names.lock().get(&to).cloned();
        if let Some((carrier, name)) = self.carrier.get().zip(name) {
            // These datagrams have their own numbers, so that those over UDP count when it works.
            self.datagrams(incarnation, to, kind, body)
                .into_iter()
                .for_each(|it| carrier.send(&name, it));
        }
    }

    /// Replies to a probe at the packet's source. Each probe causes one reply that is hardly
    /// longer, so a forged source gains nothing.
    pub(super) async fn reply_to_probe(&self, prober: &Sender, source: SocketAddr) {
        let reply = Control::ProbeReply { boot: prober.boot, source };
        if let Ok(body) = reply.encode() {
            let datagrams =
                self.datagrams(self.incarnation(), prober.address, Kind::Control, &body);
            self.send_over(source, datagrams).await;
        }
    }

    async fn send_over(&self, route: SocketAddr, datagrams: Vec<Vec<u8>>) {
        for datagram in datagrams {
            if let Err(error) = self.socket.send_to(&datagram, route).await {
                log::debug!(%error, %route, "cannot send a gossip datagram");
            }
        }
    }

    /// Seals a message for the node with the advertised address `to`.
    fn datagrams(
        &self,
        incarnation: Incarnation,
        to: SocketAddr,
        kind: Kind,
        body: &[u8],
    ) -> Vec<Vec<u8>> {
        let pieces = envelope::split(body).filter(|_| body.len() <= self.message_max);
        let Some(pieces) = pieces else {
            log::warn!(bytes = body.len(), "dropped a gossip message that exceeds the size limit");
            return Vec::new();
        };
        let heard_ms = self.peers.lock().heard_ms(to, self.clock.now());
        let (message, address) = (self.messages.fetch_add(1, Ordering::Relaxed), self.address());
        let count = u8::try_from(pieces.len()).unwrap_or(u8::MAX);
        let seal = |(index, body)| {
            let envelope = Envelope {
                sender: Sender { name: self.name.clone(), incarnation, boot: self.boot, address },
                unix_ms: self.clock.unix_ms(),
                sequence: self.sequence.fetch_add(1, Ordering::Relaxed),
                heard_ms,
                piece: Piece { message, index, count },
                kind,
            };
            self.seal(&envelope, body)
        };
        (0..count).zip(pieces).map_while(seal).collect()
    }

    fn seal(&self, envelope: &Envelope, body: &[u8]) -> Option<Vec<u8>> {
        let mut nonce = [0; NONCE_LEN];
        getrandom::fill(&mut nonce).ok()?;
        let keyring = self.keyring.read().clone();
        keyring.seal(nonce, &envelope.encode(body)?)
    }

    /// Returns the length and the source of the next datagram.
    pub(super) async fn receive(&self, buffer: &mut [u8]) -> std::io::Result<(usize, SocketAddr)> {
        self.socket.recv_from(buffer).await
    }

    /// Returns the message that this datagram completes.
    pub(super) fn open(
        &self,
        datagram: &[u8],
        source: SocketAddr,
        transport: Transport,
    ) -> Option<Opened> {
        match self.try_open(datagram, source, transport) {
            Ok(opened) => opened,
            Err(why) => {
                self.reject(why, source);
                None
            }
        }
    }

    /// Counts a rejection, and logs some of them.
    pub(super) fn reject(&self, why: Rejected, source: SocketAddr) {
        if self.rejections.count(why) {
            let (reason, count) = (why.as_str(), self.rejections.get(why));
            if why.is_harmless() {
                log::debug!(reason, %source, count, "dropped gossip");
            } else {
                log::warn!(reason, %source, count, "rejected gossip");
            }
        }
    }

    fn try_open(
        &self,
        datagram: &[u8],
        source: SocketAddr,
        transport: Transport,
    ) -> Result<Option<Opened>, Rejected> {
        let now = self.clock.now();
        let keyring = self.keyring.read().clone();
        let mut intake = self.intake.lock();
        let sealed = keyring.inspect(datagram).inspect_err(|why| {
            if *why == Rejected::Key {
                intake.note_unknown_key(source, now);
            }
        })?;
        if transport == Transport::Udp && !intake.buckets.take(source, now) {
            return Err(Rejected::Rate);
        }
        // A cluster with the same secret and another name has the same key id, but its seal is
        // invalid here.
        let plain = keyring.open(&sealed).inspect_err(|_| intake.note_unknown_key(source, now))?;
        let (envelope, body) = Envelope::decode(&plain)?;
        let Envelope { sender, sequence, .. } = &envelope;
        self.check_own_datagram(sender)?;
        if intake.replay.seen(sender.boot, *sequence) {
            // A link that has stalled delivers old datagrams.
            return if transport == Transport::Link { Ok(None) } else { Err(Rejected::Replay) };
        }
        let unix_ms = self.clock.unix_ms();
        let is_after_pause = intake.note_arrival(unix_ms, now);
        if let Err(ahead_ms) = envelope.skew(unix_ms) {
            if is_after_pause && ahead_ms < 0 {
                return Err(Rejected::Late);
            }
            intake.skewed(sender, ahead_ms, now);
            return Err(Rejected::Clock);
        }
        intake.replay.admit(sender.boot, *sequence, now);
        self.accepted.fetch_add(1, Ordering::Relaxed);
        // Only after the replay check, because a captured datagram can be sent again from any
        // address.
        intake.buckets.note_proven(source, now);
        intake.skewed.remove(&sender.address);
        intake.unknown_key.take_if(|(of, _)| *of == source);
        match transport {
            Transport::Udp => self.peers.lock().opened(sender, envelope.heard_ms, now),
            Transport::Link => self.peers.lock().reported(sender, envelope.heard_ms),
        }
        if let Some(over) = self.dial.get(&sender.name) {
            self.routes.lock().insert(sender.address, *over);
        }
        let size_max = self.message_max;
        let added = intake.reassembly.add(now, sender.boot, envelope.piece, body, size_max)?;
        drop(intake);
        (0..added.dropped).for_each(|_| self.reject(Rejected::Fragment, source));
        Ok(added.message.map(|body| Opened { sender: envelope.sender, kind: envelope.kind, body }))
    }

    /// A starting node with this name and address replaces this node, and needs an answer. It has
    /// no incarnation yet.
    fn check_own_datagram(&self, sender: &Sender) -> Result<(), Rejected> {
        let incarnation = self.incarnation.load(Ordering::Acquire);
        let here = sender.name == self.name && sender.address == self.address();
        if here && (1..incarnation).contains(&sender.incarnation.0) {
            return Err(Rejected::EarlierSelf);
        }
        if sender.boot == self.boot { Err(Rejected::Reflected) } else { Ok(()) }
    }

    /// Senders whose clocks recently differed too much.
    pub(super) fn skewed(&self) -> Vec<Skew> {
        let now = self.clock.now();
        let mut intake = self.intake.lock();
        intake.skewed.retain(|_, skew| now.since(skew.at) < SHOWN_FOR);
        intake.skewed.values().cloned().collect()
    }

    /// Recent source of a datagram that no key opens.
    pub(super) fn unknown_key(&self) -> Option<SocketAddr> {
        let now = self.clock.now();
        let (source, at) = self.intake.lock().unknown_key?;
        (now.since(at) < SHOWN_FOR).then_some(source)
    }
}

impl Intake {
    /// Returns whether the datagram may have waited during a long pause of this node.
    fn note_arrival(&mut self, unix_ms: u64, now: Time) -> bool {
        if self.arrived_ms.replace(unix_ms).is_some_and(|last| unix_ms > last + SKEW_MAX_MS / 2) {
            self.resumed = Some(now);
        }
        self.resumed.is_some_and(|at| now.since(at) < BUFFERS_READ_WITHIN)
    }

    /// Keeps one source while its datagrams continue, so that the text of the problem does not
    /// change.
    fn note_unknown_key(&mut self, source: SocketAddr, now: Time) {
        let other = |(of, at): &(SocketAddr, Time)| *of != source && now.since(*at) < SHOWN_FOR;
        if !self.unknown_key.as_ref().is_some_and(other) {
            self.unknown_key = Some((source, now));
        }
    }

    fn skewed(&mut self, sender: &Sender, ahead_ms: i64, at: Time) {
        if self.skewed.len() < SKEWED_MAX || self.skewed.contains_key(&sender.address) {
            let skew = Skew { name: sender.name.clone(), ahead_ms, at };
            self.skewed.insert(sender.address, skew);
        }
    }
}

impl std::fmt::Debug for GossipSocket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GossipSocket").field("address", &self.address()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_datagrams_are_late_only_after_pause() {
        let mut intake = Intake::default();
        for (second, is_after_pause) in
            [(0, false), (1, false), (61, true), (62, true), (66, false)]
        {
            let ms = second * 1_000;
            assert_eq!(intake.note_arrival(ms, Time::from_millis(ms)), is_after_pause, "{second}");
        }
    }
}
