//! Rooms with many small publishers: the pages in a room, or backends.
//!
//! Each payload names its sender and has a number. A missing, repeated, reordered or changed
//! message, and any unexpected frame, fail the run.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use memchr::memmem;
use rustls::ClientConfig;

use crate::backends::Backend;
use crate::browsers;
use crate::load::{Figures, Run, TIMEOUT, WARM_UP, add_open_costs, common_figures};
use crate::protocol::{Dialect, PAYLOAD_LEN};
use crate::sockets::{Framing, Socket, Sockets};
use crate::systems::pause;
use crate::usage::resident_bytes;

/// A payload is this head, the sender and the number in 8 characters each, and a tail.
pub(crate) const PAYLOAD_HEAD: &[u8] = br#"{"n":""#;
const TAIL_AT: usize = PAYLOAD_HEAD.len() + 16;
const PAYLOAD_TAIL: [u8; PAYLOAD_LEN - TAIL_AT] = {
    let mut tail = [b'.'; PAYLOAD_LEN - TAIL_AT];
    (tail[tail.len() - 2], tail[tail.len() - 1]) = (b'"', b'}');
    tail
};
/// Maximum number of a room's messages on their way. They fit into `limits.web_waiting`.
const ON_THE_WAY_MAX: u64 = 512;
/// Maximum number of connections that wait for their first reply.
pub(crate) const OPENING_MAX: usize = 100;
pub(crate) const READ_TIMEOUT: Duration = Duration::from_millis(10);
/// Time in which a server returns the memory that it needed only for the joins.
const SETTLE_TIME: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Rooms {
    pub(crate) count: usize,
    pub(crate) members: usize,
    pub(crate) senders: Senders,
    pub(crate) variant: Variant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Senders {
    /// The load measures only the connections and their joins.
    None,
    /// The first member keeps this many events on their way.
    First(u64),
    /// Each member sends its next event after the reply.
    Members,
    /// Each room has five backends. Each publishes its next message after the reply.
    Backends(Backend),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Variant {
    Plain,
    /// The frames of supabase-js, with `ack`.
    Supabase,
    Tls,
    /// The members of a room use three nodes.
    Cluster,
    History,
    /// A handler answers each event with a `publish` effect.
    Handler,
    /// The members are streams of Server-Sent Events.
    Sse,
}

/// What clients need to reach the rooms.
#[derive(Debug, Default)]
pub(crate) struct Entrance {
    pub(crate) key: String,
    pub(crate) tls: Option<Arc<ClientConfig>>,
    /// The port of the backends' protocol.
    pub(crate) backends: Option<SocketAddr>,
}

impl Rooms {
    const fn senders_of_room(&self) -> usize {
        match self.senders {
            Senders::None => 0,
            Senders::First(_) => 1,
            Senders::Members => self.members,
            Senders::Backends(_) => 5,
        }
    }

    pub(crate) const fn backend(&self) -> Option<Backend> {
        if let Senders::Backends(backend) = self.senders { Some(backend) } else { None }
    }

    /// Whether a page misses its own events.
    fn skips_sender(&self) -> bool {
        self.backend().is_none() && self.variant != Variant::Handler
    }

    /// The clients of a room are its members, and then its backends.
    fn clients_of_room(&self) -> usize {
        self.members + self.backend().map_or(0, |_| self.senders_of_room())
    }
}

#[derive(Debug)]
struct Room {
    topic: String,
    /// The senders have consecutive numbers among all clients.
    first_sender: usize,
    sent: u64,
    delivered: u64,
    /// Senders that have the reply to their last message.
    waiting: VecDeque<usize>,
}

#[derive(Debug, Default)]
struct Client {
    /// The protocol of a backend. `None` for a member.
    backend: Option<Backend>,
    is_open: bool,
    sent: u64,
    /// How many messages of each sender of the room have arrived.
    received: Vec<u64>,
}

#[derive(Debug)]
struct Traffic<'a> {
    shape: Rooms,
    entrance: &'a Entrance,
    sockets: Sockets,
    rooms: Vec<Room>,
    clients: Vec<Client>,
    open: usize,
    is_sending: bool,
    out: Vec<u8>,
}

pub(crate) fn measure(run: &Run<'_>, shape: Rooms) -> anyhow::Result<Figures> {
    let mut traffic = Traffic::new(shape, run.entrance)?;
    let (rss, opening) = (resident_bytes(run.servers), run.read());
    traffic.open(run)?;
    let mut figures = Figures::new();
    add_open_costs(&mut figures, &run.read().since(&opening), traffic.open);
    if shape.senders == Senders::None {
        pause(SETTLE_TIME);
        let rss = resident_bytes(run.servers) - rss;
        figures.insert("rss_bytes_per_connection", rss / traffic.open as f64);
        return Ok(figures);
    }

    traffic.is_sending = true;
    (0..shape.count).try_for_each(|room| traffic.send(room))?;
    let mut run_for = |time: Duration| {
        let end = run.clock.now() + time;
        while run.clock.now() < end {
            traffic.step()?;
        }
        anyhow::Ok((run.read(), traffic.rooms.iter().map(|room| room.delivered).sum::<u64>()))
    };
    let ((begin, before), (end, after)) = (run_for(WARM_UP)?, run_for(run.duration)?);
    traffic.finish(run)?;
    ensure!(after > before, "no message arrived");
    let cost = end.since(&begin);
    figures.extend(common_figures(&cost, after - before));
    figures.insert("deliveries_per_s", (after - before) as f64 / cost.cpu.wall.as_secs_f64());
    Ok(figures)
}

impl<'a> Traffic<'a> {
    fn new(shape: Rooms, entrance: &'a Entrance) -> anyhow::Result<Self> {
        let prefix = if shape.variant == Variant::Supabase { "realtime:" } else { "" };
        let room = |i| Room {
            topic: format!("{prefix}room:{i}"),
            first_sender: i * shape.clients_of_room()
                + shape.backend().map_or(0, |_| shape.members),
            sent: 0,
            delivered: 0,
            waiting: VecDeque::new(),
        };
        Ok(Self {
            shape,
            entrance,
            sockets: Sockets::new()?,
            rooms: (0..shape.count).map(room).collect(),
            clients: Vec::new(),
            open: 0,
            is_sending: false,
            out: Vec::new(),
        })
    }

    fn open(&mut self, run: &Run<'_>) -> anyhow::Result<()> {
        let (count, start) = (self.shape.count * self.shape.clients_of_room(), run.clock.now());
        while self.open < count {
            let open = self.open;
            ensure!(run.clock.now() - start < TIMEOUT, "only {open} of {count} clients are open");
            for i in self.clients.len()..count.min(open + OPENING_MAX) {
                self.connect(i, run.browsers[i % run.browsers.len()])?;
            }
            self.step()?;
        }
        Ok(())
    }

    fn connect(&mut self, i: usize, web: SocketAddr) -> anyhow::Result<()> {
        let Entrance { key, tls, backends } = self.entrance;
        let size = self.shape.clients_of_room();
        let topic = &self.rooms[i / size].topic;
        if let Some((backend, address)) = self.shape.backend().zip(*backends)
            && i % size >= self.shape.members
        {
            self.clients.push(Client { backend: Some(backend), ..Client::default() });
            return self.sockets.put(i, Socket::open(address, None, None, backend.greeting(key))?);
        }
        let request = match self.shape.variant {
            Variant::Sse => {
                let uri = format!("/v1/events?topic={topic}&access_token={key}");
                (format!("GET {uri} HTTP/1.1\r\nHost: localhost\r\n\r\n").into(), Framing::Lines)
            }
            Variant::Supabase => {
                let config = r#""config":{"broadcast":{"ack":true},"presence":{"enabled":false}}"#;
                browsers::page(
                    "/realtime/v1/websocket?vsn=2.0.0",
                    browsers::join(topic, key, config),
                )
            }
            _ => browsers::page(browsers::PATH, browsers::join(topic, key, r#""watch":"none""#)),
        };
        let received = vec![0; self.shape.senders_of_room()];
        self.clients.push(Client { received, ..Client::default() });
        self.sockets.put(i, Socket::open(web, None, tls.as_ref(), request)?)
    }

    /// Reads the sockets that have input. A client that has its reply sends at once.
    fn step(&mut self) -> anyhow::Result<()> {
        for i in self.sockets.ready(READ_TIMEOUT)? {
            let (variant, at) = (self.shape.variant, i / self.shape.clients_of_room());
            let (client, room) = (&mut self.clients[i], &mut self.rooms[at]);
            let mut has_reply = false;
            let each = |frame: &[u8]| {
                has_reply |= client.take(frame, variant, room)?;
                Ok(())
            };
            self.sockets.read(i, each).with_context(|| format!("client {i}"))?;
            if has_reply {
                self.open += usize::from(!client.is_open);
                client.is_open = true;
                if client.backend.is_some() || self.shape.senders == Senders::Members {
                    room.waiting.push_back(i);
                }
            }
            if self.is_sending {
                self.send(at)?;
            }
        }
        Ok(())
    }

    fn receivers(&self) -> u64 {
        self.shape.members as u64 - u64::from(self.shape.skips_sender())
    }

    /// Sends the messages that are due in a room.
    fn send(&mut self, at: usize) -> anyhow::Result<()> {
        loop {
            let arrived = self.rooms[at].delivered / self.receivers();
            let room = &mut self.rooms[at];
            let on_the_way = room.sent.saturating_sub(arrived);
            let due = match self.shape.senders {
                Senders::First(window) if on_the_way > window / 2 => None,
                Senders::First(window) => Some((room.first_sender, window - on_the_way)),
                _ if on_the_way >= ON_THE_WAY_MAX => None,
                _ => room.waiting.pop_front().map(|sender| (sender, 1)),
            };
            let Some((i, count)) = due else { return Ok(()) };
            let (client, out, topic) = (&mut self.clients[i], &mut self.out, &room.topic);
            out.clear();
            for number in client.sent..client.sent + count {
                let payload = payload(i, number);
                match client.backend {
                    Some(to) => to.publish(&self.entrance.key, topic, number, &payload, out),
                    None if self.shape.variant == Variant::Supabase => {
                        browsers::put_broadcast(topic, &payload, out);
                    }
                    None => browsers::put_push(topic, "m", &payload, out),
                }
            }
            client.sent += count;
            room.sent += count;
            self.sockets.send(i, out)?;
        }
    }

    /// Waits for the last messages, and checks that each member has all of each other sender.
    fn finish(&mut self, run: &Run<'_>) -> anyhow::Result<()> {
        self.is_sending = false;
        let (receivers, start) = (self.receivers(), run.clock.now());
        while self.rooms.iter().any(|room| room.delivered < room.sent * receivers)
            && run.clock.now() - start < TIMEOUT
        {
            self.step()?;
        }
        for (i, client) in self.clients.iter().enumerate() {
            let room = &self.rooms[i / self.shape.clients_of_room()];
            for (sender, got) in (room.first_sender..).zip(&client.received) {
                let is_skipped = sender == i && self.shape.skips_sender();
                let due = if is_skipped { 0 } else { self.clients[sender].sent };
                ensure!(*got == due, "client {i} has {got} of {due} messages of client {sender}");
            }
        }
        Ok(())
    }
}

impl Client {
    /// Checks a frame, and returns whether it is a reply.
    fn take(&mut self, frame: &[u8], variant: Variant, room: &mut Room) -> anyhow::Result<bool> {
        if let Some(backend) = self.backend {
            return backend.is_reply(frame);
        }
        // Brackets follow the payload.
        let after = match variant {
            Variant::Sse => 0,
            Variant::Supabase => 2,
            _ => 1,
        };
        let payload = frame[..frame.len().saturating_sub(after)].last_chunk::<PAYLOAD_LEN>();
        if let Some(payload) = payload.filter(|payload| payload.starts_with(PAYLOAD_HEAD)) {
            ensure!(payload[TAIL_AT..] == PAYLOAD_TAIL, unexpected(frame));
            let field = |at| Dialect::Phoenix.decode(std::array::from_fn(|i| payload[at + i]));
            let (sender, got) = (field(TAIL_AT - 16) as usize, field(TAIL_AT - 8));
            let due = self.received.get_mut(sender.wrapping_sub(room.first_sender));
            let due = due.context("received a message of another room")?;
            ensure!(got == *due, "received message {got} of client {sender} instead of {due}");
            *due += 1;
            room.delivered += 1;
            return Ok(false);
        }
        if variant == Variant::Sse {
            // Most lines are empty, headers or the lengths of chunks.
            ensure!(!frame.starts_with(b"data:"), unexpected(frame));
            return Backend::Http.is_reply(frame);
        }
        let is_reply = browsers::reply(frame) == Some(true);
        ensure!(is_reply || memmem::find(frame, br#""mark""#).is_some(), unexpected(frame));
        Ok(is_reply)
    }
}

pub(crate) fn payload(sender: usize, number: u64) -> Vec<u8> {
    let [sender, number] = [sender as u64, number].map(|field| Dialect::Phoenix.encode(field));
    [PAYLOAD_HEAD, &sender, &number, &PAYLOAD_TAIL].concat()
}

pub(crate) fn unexpected(frame: &[u8]) -> String {
    format!("unexpected frame: {}", String::from_utf8_lossy(&frame[..frame.len().min(300)]))
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::{Client, Room, Variant, payload};

    #[test]
    fn only_complete_ordered_messages_are_accepted() {
        let event = |sender, number| {
            [br#"[null,null,"room:0","m","#, payload(sender, number).as_slice(), b"]"].concat()
        };
        let mut changed = event(4, 0);
        changed[100] = b'x';
        for (frames, is_accepted) in [
            (vec![event(4, 0), event(5, 0), event(4, 1)], true),
            (vec![event(4, 0), event(4, 2)], false),
            (vec![event(4, 0), event(4, 0)], false),
            (vec![event(3, 0)], false),
            (vec![changed], false),
            (vec![br#"[null,null,"room:0","gap",{"missing":1}]"#.to_vec()], false),
            (vec![br#"["1","2","room:0","phx_reply",{"status":"error"}]"#.to_vec()], false),
        ] {
            let (topic, waiting) = (String::new(), VecDeque::new());
            let mut room = Room { topic, first_sender: 4, sent: 0, delivered: 0, waiting };
            let mut client = Client { received: vec![0; 2], ..Client::default() };
            let take = |frame: &Vec<u8>| client.take(frame, Variant::Plain, &mut room).is_ok();
            assert_eq!(frames.iter().all(take), is_accepted, "{frames:?}");
        }
    }
}
