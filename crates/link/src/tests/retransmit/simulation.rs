//! A minimal model of the send queue, the window, the links and the peer's reader.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use waxwing_base::types::Time;

use super::{Bug, Op};
use crate::ContentItem;
use crate::frame::Accepted;
use crate::sequence::Received;
use crate::window::{Resumed, Window};

const AGE: Duration = Duration::from_secs(30);
/// Limit for queued and unacknowledged items together.
const ROOM: usize = 24;

/// The content of an item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Item {
    Batch { topic: u8, first: u64, count: u64 },
    Gap { topic: u8, count: u64 },
    Possible,
}

impl Item {
    fn bytes(self) -> Bytes {
        let mut out = Vec::new();
        let (kind, topic, first, count) = match self {
            Self::Batch { topic, first, count } => (0, topic, first, count),
            Self::Gap { topic, count } => (1, topic, 0, count),
            Self::Possible => (2, 0, 0, 0),
        };
        out.put_u8(kind);
        out.put_u8(topic);
        out.put_u64(first);
        out.put_u64(count);
        out.into()
    }

    fn read(mut bytes: &[u8]) -> Self {
        let (kind, topic) = (bytes.get_u8(), bytes.get_u8());
        let (first, count) = (bytes.get_u64(), bytes.get_u64());
        match kind {
            0 => Self::Batch { topic, first, count },
            1 => Self::Gap { topic, count },
            _ => Self::Possible,
        }
    }
}

/// An entry of a subscriber's stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Delivered {
    Message {
        topic: u8,
        number: u64,
    },
    Gap {
        topic: u8,
        count: u64,
    },
    /// A declaration of loss. No message follows that was published before the sender learned of
    /// it.
    Declared,
    Possible,
}

/// Bounded queue of unwritten items. Dropped messages are counted by topic.
#[derive(Debug, Default)]
struct SendQueue {
    queue: VecDeque<Item>,
    dropping: Option<BTreeMap<u8, u64>>,
    unsettled: usize,
}

impl SendQueue {
    fn publish(&mut self, topic: u8, first: u64, count: u64) {
        if self.dropping.is_some() || self.queue.len() + self.unsettled >= ROOM {
            *self.dropping.get_or_insert_default().entry(topic).or_default() += count;
        } else {
            self.queue.push_back(Item::Batch { topic, first, count });
        }
    }

    fn add_dropped_gaps(&mut self) {
        if self.queue.len() + self.unsettled <= ROOM / 2 {
            let dropped = self.dropping.take().unwrap_or_default();
            self.queue.extend(dropped.into_iter().map(|(topic, count)| Item::Gap { topic, count }));
        }
    }
}

pub(super) struct Simulation {
    bug: Bug,
    now: Time,
    published: u64,
    by_topic: BTreeMap<u8, Vec<u64>>,
    send_queue: SendQueue,
    /// The queue was dropped, and stays empty until the next hello.
    given_up: bool,
    window: Window,
    /// Since when the sender has had no link.
    down: Option<Time>,
    silent: bool,
    /// Frames in flight: the number of the first item, and the items.
    in_flight: VecDeque<(u64, Vec<Bytes>)>,
    acks: VecDeque<u64>,
    /// Position of the current reader, and of the one after it.
    received: Received,
    lost: u64,
    declared: bool,
    had_epoch: bool,
    gone: Option<Time>,
    stream: Vec<Delivered>,
    /// The sender has not received a declaration of loss yet.
    unsent_declaration: bool,
    /// The last declaration covers the messages below this number. They were published before the
    /// sender learned of it.
    covered: u64,
    has_sequence_gap: bool,
}

impl Simulation {
    pub(super) fn new(bug: Bug) -> Self {
        Self {
            bug,
            now: Time::from_millis(1_000),
            published: 0,
            by_topic: BTreeMap::new(),
            send_queue: SendQueue::default(),
            given_up: false,
            window: Window::default(),
            down: Some(Time::from_millis(1_000)),
            silent: false,
            in_flight: VecDeque::new(),
            acks: VecDeque::new(),
            received: Received::default(),
            lost: 0,
            declared: false,
            had_epoch: false,
            gone: None,
            stream: Vec::new(),
            unsent_declaration: false,
            covered: 0,
            has_sequence_gap: false,
        }
    }

    pub(super) fn act(&mut self, op: &Op) -> Result<(), String> {
        match *op {
            Op::Publish { topic, count } => self.publish(topic, count.into()),
            Op::Write { bytes } => self.write(bytes),
            Op::Read(frames) => self.read(frames)?,
            Op::Acknowledge if self.down.is_none() && !self.silent => {
                self.acks.push_back(self.received.expected());
            }
            Op::AckArrives if self.down.is_none() => {
                if let Some(upto) = self.acks.pop_front() {
                    let bad = |bad| format!("a valid acknowledgement is refused: {bad:?}");
                    self.window.acknowledge(upto).map_err(bad)?;
                    self.settle();
                }
            }
            Op::Cut { noticed } => self.cut(noticed),
            Op::Silence { noticed } if self.down.is_none() && !self.silent => self.silence(noticed),
            Op::Acknowledge | Op::AckArrives | Op::Silence { .. } => {}
            Op::Hello => self.hello(true)?,
            Op::UnansweredHello => self.hello(false)?,
            Op::Pass { ms } => self.pass(ms),
        }
        Ok(())
    }

    fn publish(&mut self, topic: u8, count: u64) {
        // Before the first link, the peer's interest is unknown.
        if !self.had_epoch {
            return;
        }
        let first = self.published;
        self.published += count;
        self.by_topic.entry(topic).or_default().extend(first..first + count);
        if !self.given_up {
            self.send_queue.publish(topic, first, count);
        }
    }

    fn write(&mut self, bytes_max: usize) {
        if self.down.is_some() {
            return;
        }
        if let Some((first, items)) = self.window.again(bytes_max) {
            if !self.silent {
                self.in_flight.push_back((first, items.cloned().collect()));
            }
            return;
        }
        let items = self.send_queue.queue.len().min(1 + bytes_max / 40);
        let items: Vec<_> = self.send_queue.queue.drain(..items).map(Item::bytes).collect();
        self.send_queue.unsettled += items.len();
        self.send_queue.add_dropped_gaps();
        if !items.is_empty() {
            let content = items.iter().map(|bytes| ContentItem { bytes: bytes.clone(), cost: 1 });
            let first = self.window.next();
            self.window.push(content, self.now);
            if !self.silent {
                self.in_flight.push_back((first, items));
            }
        }
    }

    fn read(&mut self, frames: usize) -> Result<(), String> {
        if self.gone.is_some_and(|since| self.now >= since) {
            self.in_flight.clear();
        }
        for (first, items) in
            self.in_flight.drain(..frames.min(self.in_flight.len())).collect::<Vec<_>>()
        {
            let taken = self.received.take(first, items).ok_or("numbers overflow")?;
            self.has_sequence_gap |= taken.has_sequence_gap;
            for item in taken.items {
                match Item::read(&item) {
                    Item::Batch { topic, first, count } => self.stream.extend(
                        (first..first + count).map(|number| Delivered::Message { topic, number }),
                    ),
                    Item::Gap { topic, count } => self.stream.push(Delivered::Gap { topic, count }),
                    Item::Possible => self.stream.push(Delivered::Possible),
                }
            }
        }
        Ok(())
    }

    /// Cuts the link. Frames that reached the receiver can be read until it notices the cut, or
    /// until the next hello.
    fn cut(&mut self, noticed: u64) {
        if self.down.is_some() {
            return;
        }
        if !self.silent {
            self.silence(noticed);
        }
        self.silent = false;
        self.down = Some(self.now);
        if self.bug == Bug::WindowDroppedAtDown {
            let nothing = Accepted { position: 0, had_epoch: false, lost: self.lost };
            let _ = self.window.resume(nothing);
            self.settle();
        }
    }

    fn silence(&mut self, noticed: u64) {
        self.silent = true;
        self.gone = Some(self.now + Duration::from_millis(noticed));
        self.acks.clear();
        self.in_flight.truncate(self.in_flight.len() / 2);
    }

    fn hello(&mut self, answered: bool) -> Result<(), String> {
        if self.down.is_none() {
            return Ok(());
        }
        let early = self.received;
        if self.bug == Bug::HelloBeforeTheReaderEnded {
            self.read(1)?;
        }
        self.in_flight.clear();
        if std::mem::take(&mut self.declared) {
            self.received.declare_lost();
            if self.bug != Bug::DeliveryAfterItsGap {
                self.lost += 1;
            }
        }
        if self.bug == Bug::HelloBeforeTheReaderEnded {
            self.received = early;
        }
        let received = self.received;
        let position = match self.bug {
            Bug::AcknowledgedIsWrittenAgain => received.expected().saturating_sub(1),
            _ => received.expected(),
        };
        let accepted = Accepted { position, had_epoch: self.had_epoch, lost: self.lost };
        self.had_epoch = true;
        if !answered {
            // The receiver took the link to be up for a moment.
            self.gone = Some(self.now);
            return Ok(());
        }
        if std::mem::take(&mut self.unsent_declaration) {
            self.covered = self.published;
        }
        let resumed =
            self.window.resume(accepted).map_err(|bad| format!("{accepted:?}: {bad:?}"))?;
        self.settle();
        match resumed {
            Resumed::Clean | Resumed::Again(_) => {
                if std::mem::take(&mut self.given_up) {
                    self.send_queue.queue.push_front(Item::Possible);
                }
            }
            Resumed::Declared(_) | Resumed::Unknown(_) => {
                self.send_queue = SendQueue::default();
                self.given_up = false;
                // This adds no entry to the stream, because `covered` shows how far the last
                // declaration reaches.
                if matches!(resumed, Resumed::Unknown(_)) && self.published > 0 {
                    self.stream.push(Delivered::Possible);
                }
            }
        }
        (self.down, self.gone) = (None, None);
        Ok(())
    }

    fn settle(&mut self) {
        self.send_queue.unsettled -= self.window.take_freed().min(self.send_queue.unsettled);
        self.send_queue.add_dropped_gaps();
    }

    fn pass(&mut self, ms: u64) {
        self.now = self.now + Duration::from_millis(ms);
        let off = u64::from(self.bug == Bug::GapOffByOne);
        self.window.expire(self.now, AGE, |item| match Item::read(item) {
            Item::Batch { topic, count, .. } => Item::Gap { topic, count: count - off }.bytes(),
            Item::Gap { .. } | Item::Possible => item.clone(),
        });
        if self.down.is_some_and(|since| self.now.since(since) >= AGE) && self.had_epoch {
            self.send_queue = SendQueue::default();
            self.given_up = true;
        }
        if self.gone.is_some_and(|since| self.now >= since && self.now.since(since) >= AGE)
            && !self.declared
        {
            self.declared = true;
            self.unsent_declaration = true;
            self.stream.push(Delivered::Declared);
        }
    }

    /// Reconnects, and delivers everything that is left.
    pub(super) fn finish(&mut self) -> Result<(), String> {
        self.cut(0);
        self.hello(true)?;
        for _ in 0..2_000 {
            self.act(&Op::Write { bytes: 100 })?;
            self.act(&Op::Read(usize::MAX))?;
            self.act(&Op::Acknowledge)?;
            self.act(&Op::AckArrives)?;
        }
        let quiet = self.send_queue.queue.is_empty() && self.send_queue.dropping.is_none();
        if !quiet || self.window.cost() != 0 || self.send_queue.unsettled != 0 {
            return Err("some content is never delivered".to_owned());
        }
        Ok(())
    }

    pub(super) fn validate(&self) -> Result<(), String> {
        if self.has_sequence_gap {
            return Err("numbers were skipped".to_owned());
        }
        let mut last = None;
        for seen in &self.stream {
            if let Delivered::Message { number, .. } = seen {
                if last.is_some_and(|last| last >= *number) {
                    return Err(format!("{number} came after {last:?}"));
                }
                last = Some(*number);
            }
        }
        // No message that the declaration covers may follow it.
        let declared = self.stream.iter().rposition(|seen| *seen == Delivered::Declared);
        let after = declared.map_or(&[][..], |at| &self.stream[at..]);
        for seen in after {
            match seen {
                Delivered::Message { number, .. } if *number < self.covered => {
                    return Err(format!("{number} follows the gap that covers it"));
                }
                Delivered::Message { .. }
                | Delivered::Gap { .. }
                | Delivered::Declared
                | Delivered::Possible => {}
            }
        }
        for (topic, numbers) in &self.by_topic {
            self.validate_topic(*topic, numbers)?;
        }
        Ok(())
    }

    /// Between two delivered messages, certain gaps count exactly what is missing. They may count
    /// less beside a possible gap.
    fn validate_topic(&self, topic: u8, numbers: &[u64]) -> Result<(), String> {
        let (mut next, mut counted, mut possible) = (0, 0, false);
        let mut settle = |upto: usize, counted: &mut u64, possible: &mut bool| {
            let missing = (upto - next) as u64;
            if *counted > missing || (!*possible && *counted != missing) {
                return Err(format!("topic {topic}: {missing} missing, {counted} counted"));
            }
            (next, *counted, *possible) = (upto + 1, 0, false);
            Ok(())
        };
        for seen in &self.stream {
            match *seen {
                Delivered::Message { topic: of, number } if of == topic => {
                    let at = numbers.binary_search(&number).map_err(|_| "never published")?;
                    settle(at, &mut counted, &mut possible)?;
                }
                Delivered::Gap { topic: of, count } if of == topic => counted += count,
                Delivered::Declared | Delivered::Possible => possible = true,
                Delivered::Message { .. } | Delivered::Gap { .. } => {}
            }
        }
        settle(numbers.len(), &mut counted, &mut possible)
    }
}
