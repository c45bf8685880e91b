//! Rooms in which web pages send events to each other, or receive those of a backend.
//!
//! Each payload names its sender and has a number. A missing, repeated, reordered or changed
//! message, and any unexpected frame, fail the run.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::{Context as _, ensure};

use crate::browsers;
use crate::protocol::PAYLOAD_LEN;
use crate::run::{Figures, Run, TIMEOUT, WARM_UP, pause};
use crate::sockets::Sockets;
use crate::wire::{Backend, Frame, Wire};

/// A payload is the head, the sender and the number in 8 characters each, dots, and the tail.
const HEAD: &[u8] = br#"{"n":""#;
const DOTS: &[u8] = &[b'.'; PAYLOAD_LEN - HEAD.len() - 16 - TAIL.len()];
const TAIL: &[u8] = br#""}"#;
/// Maximum number of a room's messages on their way. They fit into `limits.web_waiting`.
const ON_THE_WAY_MAX: u64 = 512;
/// Maximum number of connections that wait for their first reply.
pub(crate) const OPENING_MAX: usize = 100;
pub(crate) const READ_TIMEOUT: Duration = Duration::from_millis(10);
/// Time in which a server returns the memory that it needed only for the joins.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// Pages that send in rooms, and use the servers in turn. Prints the figures as JSON
#[derive(Debug, clap::Args)]
pub(crate) struct Rooms {
    /// Number of rooms
    #[arg(long, default_value_t = 1)]
    count: usize,
    /// Pages in each room
    #[arg(long)]
    members: usize,
    #[arg(long, default_value = "first")]
    senders: Senders,
    #[arg(long, default_value = "phoenix")]
    wire: Wire,
    /// Events on their way in a room, unless the senders are `all`
    #[arg(long, default_value_t = 1)]
    window: u64,
    #[arg(long, env = "WAXWING_KEY", hide_env_values = true, default_value = "")]
    key: String,
    #[command(flatten)]
    run: Run,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Senders {
    /// Measure only the connections and their joins
    None,
    /// The first member of each room sends
    First,
    /// Each member sends its next event after the reply
    All,
    /// The members send in turn, and get no replies
    Whispers,
    /// A backend publishes over HTTP, under the number of the first member
    Backend,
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
    is_open: bool,
    sent: u64,
    /// How many messages of each sender of the room have arrived.
    received: Vec<u64>,
}

#[derive(Debug)]
struct Traffic<'a> {
    shape: &'a Rooms,
    sockets: Sockets,
    backend: Option<Backend>,
    rooms: Vec<Room>,
    clients: Vec<Client>,
    open: usize,
    is_sending: bool,
    out: Vec<u8>,
}

impl Rooms {
    pub(crate) fn measure(&self) -> anyhow::Result<Figures> {
        ensure!(self.members > 1 && self.window > 0, "use at least 2 members and a window of 1");
        let has_replies = matches!(self.senders, Senders::First | Senders::All);
        ensure!(!has_replies || self.wire == Wire::Phoenix, "these senders need --wire phoenix");
        let (run, mut traffic) = (&self.run, Traffic::new(self)?);
        let (rss, opening) = (run.resident_bytes(), run.read());
        traffic.open(run)?;
        if self.senders == Senders::None {
            let opening = run.read().since(&opening);
            pause(SETTLE_TIME);
            return Ok(opening.of_connections(traffic.open, run.resident_bytes() - rss));
        }

        if self.senders == Senders::Backend {
            traffic.backend = Some(Backend::connect(run.servers[0])?);
        }
        traffic.is_sending = true;
        (0..self.count).try_for_each(|room| traffic.send(room))?;
        let mut run_for = |time: Duration| {
            let end = run.clock.now() + time;
            while run.clock.now() < end {
                traffic.step()?;
            }
            anyhow::Ok((run.read(), traffic.rooms.iter().map(|room| room.delivered).sum::<u64>()))
        };
        let ((begin, before), (end, after)) = (run_for(WARM_UP)?, run_for(run.duration())?);
        traffic.finish(run)?;
        ensure!(after > before, "no message arrived");
        let cost = end.since(&begin);
        let mut figures = cost.of_deliveries(after - before);
        figures.insert("deliveries_per_s", cost.per_second(after - before));
        Ok(figures)
    }

    const fn senders_of_room(&self) -> usize {
        match self.senders {
            Senders::None => 0,
            Senders::First | Senders::Backend => 1,
            Senders::All | Senders::Whispers => self.members,
        }
    }
}

impl<'a> Traffic<'a> {
    fn new(shape: &'a Rooms) -> anyhow::Result<Self> {
        let room = |i| Room {
            topic: shape.wire.topic(i),
            first_sender: i * shape.members,
            sent: 0,
            delivered: 0,
            waiting: VecDeque::new(),
        };
        Ok(Self {
            shape,
            sockets: Sockets::new()?,
            backend: None,
            rooms: (0..shape.count).map(room).collect(),
            clients: Vec::new(),
            open: 0,
            is_sending: false,
            out: Vec::new(),
        })
    }

    fn open(&mut self, run: &Run) -> anyhow::Result<()> {
        let (count, start) = (self.shape.count * self.shape.members, run.clock.now());
        while self.open < count {
            let open = self.open;
            ensure!(run.clock.now() - start < TIMEOUT, "only {open} of {count} clients are open");
            for i in self.clients.len()..count.min(open + OPENING_MAX) {
                let topic = &self.rooms[i / self.shape.members].topic;
                let server = run.servers[i % run.servers.len()];
                self.sockets.put(i, self.shape.wire.open(server, topic, &self.shape.key)?)?;
                let received = vec![0; self.shape.senders_of_room()];
                self.clients.push(Client { received, ..Client::default() });
            }
            self.step()?;
        }
        Ok(())
    }

    /// Reads the sockets that have input. A client that has its reply sends at once.
    fn step(&mut self) -> anyhow::Result<()> {
        for i in self.sockets.ready(READ_TIMEOUT)? {
            let at = i / self.shape.members;
            let (client, room) = (&mut self.clients[i], &mut self.rooms[at]);
            let (mut has_reply, mut join) = (false, None);
            let each = |frame: &[u8]| {
                match client.take(frame, room, self.shape.wire, &self.shape.key)? {
                    Frame::Welcome(answer) => join = Some(answer),
                    Frame::Reply => has_reply = true,
                    Frame::Other => {}
                }
                Ok(())
            };
            self.sockets.read(i, each).with_context(|| format!("client {i}"))?;
            if let Some(join) = join {
                self.sockets.send(i, &join)?;
            }
            if has_reply {
                self.open += usize::from(!client.is_open);
                client.is_open = true;
                if self.shape.senders == Senders::All {
                    room.waiting.push_back(i);
                }
            }
            if self.is_sending {
                self.send(at)?;
            }
        }
        Ok(())
    }

    /// A page does not receive its own events.
    fn receivers(&self) -> u64 {
        self.shape.members as u64 - u64::from(self.backend.is_none())
    }

    /// Sends the messages that are due in a room.
    fn send(&mut self, at: usize) -> anyhow::Result<()> {
        let Rooms { window, wire, members, senders, ref key, .. } = *self.shape;
        loop {
            let arrived = self.rooms[at].delivered / self.receivers();
            let room = &mut self.rooms[at];
            let on_the_way = room.sent.saturating_sub(arrived);
            let due = match senders {
                Senders::First if on_the_way > window / 2 => None,
                Senders::First => Some((room.first_sender, window - on_the_way)),
                Senders::Whispers | Senders::Backend if on_the_way >= window => None,
                Senders::Whispers => Some((room.first_sender + room.sent as usize % members, 1)),
                Senders::Backend => Some((room.first_sender, 1)),
                _ if on_the_way >= ON_THE_WAY_MAX => None,
                _ => room.waiting.pop_front().map(|sender| (sender, 1)),
            };
            let Some((i, count)) = due else { return Ok(()) };
            let (client, out, topic) = (&mut self.clients[i], &mut self.out, &room.topic);
            out.clear();
            for number in client.sent..client.sent + count {
                let payload = payload(i, number);
                if let Some(backend) = &mut self.backend {
                    backend.send(&wire.publish(topic, key, std::str::from_utf8(&payload)?)?)?;
                } else if senders == Senders::Whispers {
                    wire.put_whisper(topic, &payload, out)?;
                } else {
                    browsers::put_push(topic, "m", &payload, out);
                }
            }
            client.sent += count;
            room.sent += count;
            self.sockets.send(i, out)?;
        }
    }

    /// Waits for the last messages, and checks that each member has all of each other sender.
    fn finish(&mut self, run: &Run) -> anyhow::Result<()> {
        self.is_sending = false;
        let (receivers, start) = (self.receivers(), run.clock.now());
        while self.rooms.iter().any(|room| room.delivered < room.sent * receivers)
            && run.clock.now() - start < TIMEOUT
        {
            self.step()?;
        }
        for (i, client) in self.clients.iter().enumerate() {
            let room = &self.rooms[i / self.shape.members];
            for (sender, got) in (room.first_sender..).zip(&client.received) {
                let is_own = sender == i && self.backend.is_none();
                let due = if is_own { 0 } else { self.clients[sender].sent };
                ensure!(*got == due, "client {i} has {got} of {due} messages of client {sender}");
            }
        }
        Ok(())
    }
}

impl Client {
    /// Checks a frame, and counts it if it is a message.
    fn take(
        &mut self,
        frame: &[u8],
        room: &mut Room,
        wire: Wire,
        key: &str,
    ) -> anyhow::Result<Frame> {
        let Some((sender, got)) = find_payload(frame) else {
            return wire.read(frame, &room.topic, key);
        };
        let due = self.received.get_mut(sender.wrapping_sub(room.first_sender));
        let due = due.context("received a message of another room")?;
        ensure!(got == *due, "received message {got} of client {sender} instead of {due}");
        *due += 1;
        room.delivered += 1;
        Ok(Frame::Other)
    }
}

/// The sender and the number of an unchanged payload, which may be inside a JSON string.
fn find_payload(frame: &[u8]) -> Option<(usize, u64)> {
    let (before, after) = frame.split_at(memchr::memrchr(b'.', frame)? + 1);
    let (before, number) = before.strip_suffix(DOTS)?.split_last_chunk()?;
    let (before, sender) = before.split_last_chunk()?;
    let is_in = |head: &[u8], tail: &[u8]| before.ends_with(head) && after.starts_with(tail);
    (is_in(HEAD, TAIL) || is_in(br#""{\"n\":\""#, br#"\"}""#))
        .then(|| (decode(*sender) as usize, decode(*number)))
}

/// A number as text, in which 5 bits make a character.
fn encode(number: u64) -> [u8; 8] {
    std::array::from_fn(|i| b'`' | ((number >> (5 * i)) & 31) as u8)
}

fn decode(text: [u8; 8]) -> u64 {
    text.iter().enumerate().map(|(i, byte)| u64::from(byte & 31) << (5 * i)).sum()
}

pub(crate) fn payload(sender: usize, number: u64) -> Vec<u8> {
    let [sender, number] = [sender as u64, number].map(encode);
    [HEAD, &sender, &number, DOTS, TAIL].concat()
}

pub(crate) fn unexpected(frame: &[u8]) -> String {
    format!("unexpected frame: {}", String::from_utf8_lossy(&frame[..frame.len().min(300)]))
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::{Client, Room, Wire, payload};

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
            let take = |frame: &Vec<u8>| client.take(frame, &mut room, Wire::Phoenix, "").is_ok();
            assert_eq!(frames.iter().all(take), is_accepted, "{frames:?}");
        }
    }
}
