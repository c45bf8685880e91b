//! Batches: consecutive messages of one publisher to one topic. Batches are immutable and shared by
//! all queues.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use waxwing_base::protobuf::Fields;
use waxwing_base::types::{Incarnation, NodeName, SessionId, Topic};

use super::history::{Position, Stamp, Start};
use super::once::{Durability, KeyUse, OnceKey};
use super::resp::{self, Forms, Resp};
use super::web::{self, WebForm, WebForms};
use super::{Messages, encode};

/// Memory that a batch needs besides its bytes. Queues count it.
const BATCH_OVERHEAD: usize = 320;

/// How far a stamp can be ahead of the time of its message, in milliseconds. Nodes whose clocks
/// differ by half of this refuse each other.
const STAMP_LEAD_MAX_MS: u64 = 60_000;

pub(super) const BASE32: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

pub const ID_LEN: usize = 26;

/// Node and incarnation that publish messages, with the generator of message ids.
#[derive(Debug)]
pub struct Origin {
    pub name: Arc<str>,
    pub incarnation: Incarnation,
    prefix: [u8; 13],
    /// Added to each number in an id.
    offset: u64,
}

impl Origin {
    pub fn new(name: &NodeName, incarnation: Incarnation) -> Self {
        let prefix = base32(incarnation.0);
        Self { name: name.as_str().into(), incarnation, prefix, offset: 0 }
    }

    /// Adds a random offset to the numbers in ids. Ids then differ even if two nodes, or two starts
    /// of one node, took their incarnation from the same millisecond. The offset leaves the low 40
    /// bits to the numbers.
    #[must_use]
    pub fn apart(self, random: u64) -> Self {
        Self { offset: random >> 1 >> 40 << 40, ..self }
    }

    /// The start that the first 18 characters of this origin's ids name.
    pub fn start(&self) -> Start {
        Start::new(self.incarnation.0, self.offset)
    }

    /// Id of a message. As strings, ids of one origin sort by number. Ids of a later incarnation
    /// sort after those of an earlier one.
    pub fn id(&self, number: u64) -> [u8; ID_LEN] {
        let mut id = [0; ID_LEN];
        id[..13].copy_from_slice(&self.prefix);
        id[13..].copy_from_slice(&base32(self.offset.wrapping_add(number)));
        id
    }

    pub fn id_string(&self, number: u64) -> String {
        self.id(number).iter().map(|&digit| char::from(digit)).collect()
    }
}

/// 13 digits in Crockford's base 32, which sort in the order of the numbers.
pub(super) fn base32(number: u64) -> [u8; 13] {
    std::array::from_fn(|i| BASE32[(number >> (60 - 5 * i)) as usize & 31])
}

/// Metadata of a batch.
#[derive(Debug, Clone)]
pub struct Head {
    pub topic: Topic,
    /// Number of the first message.
    pub first: u64,
    pub count: u32,
    /// Wall-clock time when the origin received the messages, in milliseconds since 1970.
    pub time_ms: u64,
    /// Session whose subscriptions don't receive the batch.
    pub exclude: Option<SessionId>,
    /// Id of the publisher's request for receiver counts. If it is not 0, other nodes report how
    /// many subscriptions received the batch.
    pub ticket: u64,
}

/// Messages with their metadata. Each wire format is encoded once, when a reader first needs it.
pub struct Batch {
    head: Head,
    origin: Arc<str>,
    source: Source,
    grpc: OnceLock<Bytes>,
    link: OnceLock<Bytes>,
    resp: Forms,
    /// Boxed, because most batches reach no web client.
    web: OnceLock<Box<WebForms>>,
    /// Only if the topic has history.
    kept: Option<Box<BatchHistory>>,
    /// Only if the publisher has sent a key.
    keyed: Option<Box<BatchKey>>,
    cost: usize,
}

#[derive(Debug)]
struct BatchKey {
    key: OnceKey,
    /// Of the batch's start, at the time of the publish.
    durability: Option<Durability>,
    is_repeat: AtomicBool,
    /// See `Batch::grpc_for_subscriber`.
    with_mark: OnceLock<Bytes>,
}

impl BatchKey {
    fn new(key: OnceKey, durability: Option<Durability>) -> Box<Self> {
        Box::new(Self { key, durability, is_repeat: false.into(), with_mark: OnceLock::new() })
    }
}

/// The part of a batch that only topics with history need.
#[derive(Debug)]
pub struct BatchHistory {
    start: Start,
    /// Of the last message. `None` if a node of an older version has published or copied the batch.
    stamp: Option<Stamp>,
    /// The position of this node's subscribers after the batch.
    position: OnceLock<Position>,
    /// Read from a log for a client that has missed it, or has requested earlier messages.
    is_from_log: bool,
    /// Read from a log for `Since::Replay`.
    is_replayed: bool,
}

#[derive(Debug, Clone)]
enum Source {
    /// Published on this node.
    Local(Messages, Arc<Origin>),
    /// Received from a peer in gRPC form.
    Ready,
    /// Received from a peer. The topic is not text, so the batch has no gRPC form.
    Payloads(Messages),
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "Batch({:?} from {} {}+{})",
            self.head.topic, self.origin, self.head.first, self.head.count
        )
    }
}

impl Batch {
    /// Batch that was published on this node. The caller takes `head.first` under the topic's lock.
    pub fn local(head: Head, messages: Messages, origin: Arc<Origin>) -> Self {
        let sender = messages.sender().map_or(0, str::len);
        let names = head.topic.name().len() + origin.name.len() + sender;
        let encoded = messages.payload_bytes() + messages.len() * encode::MESSAGE_OVERHEAD;
        // The RESP2 form repeats the topic for each message.
        let resp_form = messages.resp_form().map_or(0, Bytes::len);
        let cost = encoded.max(resp_form) + names + BATCH_OVERHEAD;
        let (name, keyed) =
            (origin.name.clone(), messages.once.map(|key| BatchKey::new(key, None)));
        Self::new(head, name, Source::Local(messages, origin), OnceLock::new(), keyed, cost)
    }

    /// Batch from a peer in gRPC form. `grpc` is one complete gRPC message.
    pub fn ready_made(head: Head, origin: Arc<str>, grpc: Bytes) -> Self {
        let cost = grpc.len() + BATCH_OVERHEAD;
        Self::new(head, origin, Source::Ready, OnceLock::from(grpc), None, cost)
    }

    /// Batch from a peer whose topic is not text. Its messages have payloads only.
    pub fn payloads(head: Head, origin: Arc<str>, messages: Messages) -> Self {
        let cost = messages.buffer().len() + head.topic.name().len() + BATCH_OVERHEAD;
        Self::new(head, origin, Source::Payloads(messages), OnceLock::new(), None, cost)
    }

    fn new(
        head: Head,
        origin: Arc<str>,
        source: Source,
        grpc: OnceLock<Bytes>,
        keyed: Option<Box<BatchKey>>,
        cost: usize,
    ) -> Self {
        let (link, resp, web) = (OnceLock::new(), Forms::default(), OnceLock::new());
        Self { head, origin, source, grpc, link, resp, web, kept: None, keyed, cost }
    }

    #[inline]
    pub fn set_key(&mut self, key: Option<OnceKey>, durability: Option<Durability>) {
        if let Some(key) = key {
            self.keyed = Some(BatchKey::new(key, durability));
        }
    }

    pub fn once(&self) -> Option<OnceKey> {
        self.keyed.as_ref().map(|keyed| keyed.key)
    }

    pub fn durability(&self) -> Option<Durability> {
        self.keyed.as_ref()?.durability
    }

    pub fn key_use(&self) -> Option<KeyUse> {
        let (key, Head { first, time_ms, .. }) = (self.once()?, &self.head);
        let start = match &self.source {
            Source::Local(_, origin) => origin.start(),
            Source::Ready | Source::Payloads(_) => Start::default(),
        };
        Some(KeyUse { key, start: self.start().unwrap_or(start), first: *first, time_ms: *time_ms })
    }

    /// Whether this node has delivered an earlier batch with the same key.
    pub(super) fn is_repeat(&self) -> bool {
        self.keyed.as_ref().is_some_and(|keyed| keyed.is_repeat.load(Ordering::Relaxed))
    }

    pub(super) fn set_repeat(&self) {
        self.keyed.iter().for_each(|keyed| keyed.is_repeat.store(true, Ordering::Relaxed));
    }

    /// The batch is part of its topic's history. `start` is the start of the node that published
    /// it.
    #[must_use]
    pub fn with_history(self, start: Start) -> Self {
        self.with_stamped_history(start, None)
    }

    /// Like `with_history`, with the stamp of the last message.
    #[must_use]
    pub fn with_stamped_history(self, start: Start, stamp: Option<Stamp>) -> Self {
        let position = OnceLock::new();
        let kept = BatchHistory { start, stamp, position, is_from_log: false, is_replayed: false };
        Self { kept: Some(Box::new(kept)), ..self }
    }

    /// Marks a batch that was read from a log for a client. `is_replayed`: for `Since::Replay`.
    #[must_use]
    pub(super) fn read_from_log(mut self, is_replayed: bool) -> Self {
        if let Some(kept) = &mut self.kept {
            (kept.is_from_log, kept.is_replayed) = (true, is_replayed);
        }
        self
    }

    pub(super) fn is_from_log(&self) -> bool {
        self.kept.as_ref().is_some_and(|kept| kept.is_from_log)
    }

    pub(super) fn is_replayed(&self) -> bool {
        self.kept.as_ref().is_some_and(|kept| kept.is_replayed)
    }

    /// Gives a part of a batch the history of the complete batch.
    fn with_history_of(self, complete: &Self) -> Self {
        let Some(kept) = &complete.kept else { return self };
        let later = complete.last().saturating_sub(self.last());
        let stamp = kept.stamp.map(|stamp| Stamp(stamp.0.saturating_sub(later)));
        self.with_stamped_history(kept.start, stamp)
    }

    /// A batch without messages. It sends subscribers their position in a quiet topic.
    pub fn mark(topic: Topic, origin: Arc<Origin>, position: Position) -> Self {
        let start = origin.start();
        let head = Head { topic, first: 0, count: 0, time_ms: 0, exclude: None, ticket: 0 };
        let mark = Self::local(head, Messages::default(), origin).with_history(start);
        mark.set_position(position);
        mark
    }

    /// The start of the node that published the batch. `None` if the topic has no history.
    pub fn start(&self) -> Option<Start> {
        self.kept.as_ref().map(|kept| kept.start)
    }

    /// The stamp that the last message received when it was published, if it is known.
    pub fn own_stamp(&self) -> Option<Stamp> {
        self.kept.as_ref()?.stamp
    }

    /// The stamp of the last message. Its time replaces an unknown one.
    pub fn stamp(&self) -> Stamp {
        self.own_stamp().unwrap_or(Stamp::at(self.head.time_ms))
    }

    /// Whether all messages are certainly earlier than the one with this stamp. If their own stamp
    /// is unknown, it may be the stamp of one of them.
    pub fn precedes(&self, stamp: Stamp) -> bool {
        let at_most = || Stamp::at(self.head.time_ms.saturating_add(STAMP_LEAD_MAX_MS));
        self.own_stamp().unwrap_or_else(at_most) < stamp
    }

    /// The position of a subscriber that has this batch and all earlier messages.
    pub fn position(&self) -> Option<&Position> {
        self.kept.as_ref()?.position.get()
    }

    /// The registry calls this under the topic's lock, before subscribers get the batch.
    pub(super) fn set_position(&self, position: Position) {
        if let Some(kept) = &self.kept {
            let _ = kept.position.set(position);
        }
    }

    /// The position of a subscriber that has all earlier messages, but not this batch.
    pub fn position_before(&self) -> Position {
        self.excluded_from(self.position().cloned().unwrap_or_default())
    }

    /// Lowers the position of a subscriber that has everything but this batch.
    pub(super) fn excluded_from(&self, mut position: Position) -> Position {
        if let Some(start) = self.start() {
            position.set(start, self.head.first.saturating_sub(1));
        }
        position.receipts.remove(self.once());
        position
    }

    /// The position of a subscriber after each of the messages. A client that loses its connection
    /// within the batch then gets the others, and no message twice. Empty without history.
    pub fn positions(&self) -> impl Iterator<Item = Position> {
        let kept = self.start().zip(self.position());
        (self.head.first..).map_while(move |number| {
            let (start, position) = kept?;
            let mut position = position.clone();
            position.set(start, number);
            if number < self.last() {
                position.receipts.remove(self.once());
            }
            Some(position)
        })
    }

    /// Number of the last message.
    pub fn last(&self) -> u64 {
        self.head.first + u64::from(self.head.count).saturating_sub(1)
    }

    /// The same messages without encoded forms. Otherwise these would stay in memory as long as the
    /// log has the batch.
    #[must_use]
    pub fn without_forms(&self) -> Self {
        let grpc = match &self.source {
            Source::Ready => self.grpc.clone(),
            Source::Local(..) | Source::Payloads(_) => OnceLock::new(),
        };
        let head = Head { ticket: 0, ..self.head.clone() };
        let keyed = self.once().map(|key| BatchKey::new(key, None));
        let batch =
            Self::new(head, self.origin.clone(), self.source.clone(), grpc, keyed, self.cost);
        batch.with_history_of(self)
    }

    /// The messages with these numbers, without encoded forms. The batch must have at least one of
    /// them. `position` is that of a subscriber who then has them.
    #[must_use]
    pub fn part(&self, numbers: Range<u64>, position: Option<Position>) -> Self {
        let Head { first, count, .. } = self.head;
        let end = first + u64::from(count);
        let numbers = numbers.start.max(first)..numbers.end.min(end);
        let part = if numbers == (first..end) { self.without_forms() } else { self.cut(&numbers) };
        if let Some(position) = position {
            part.set_position(position);
        }
        part
    }

    /// Copies the messages with these numbers, so that the others can leave the memory.
    fn cut(&self, numbers: &Range<u64>) -> Self {
        let index = |number: u64| (number - self.head.first) as usize;
        let at = index(numbers.start)..index(numbers.end.max(numbers.start));
        let head =
            Head { first: numbers.start, count: at.len() as u32, ticket: 0, ..self.head.clone() };
        let origin = self.origin.clone();
        let mut part = match &self.source {
            Source::Local(messages, origin) => Self::local(head, messages.part(at), origin.clone()),
            Source::Payloads(messages) => Self::payloads(head, origin, messages.part(at)),
            Source::Ready => Self::ready_made(head, origin, encode::part(self.grpc(), &at)),
        };
        part.set_key(self.once(), None);
        part.with_history_of(self)
    }

    pub fn head(&self) -> &Head {
        &self.head
    }

    pub fn topic(&self) -> &Topic {
        &self.head.topic
    }

    /// Name of the node that published the batch.
    pub fn origin(&self) -> &Arc<str> {
        &self.origin
    }

    pub fn count(&self) -> u32 {
        self.head.count
    }

    /// See `Messages::payload_bytes`.
    pub(super) fn payload_bytes(&self) -> usize {
        match &self.source {
            Source::Local(messages, _) | Source::Payloads(messages) => messages.payload_bytes(),
            Source::Ready => encode::payload_bytes(self.grpc()).unwrap_or(0),
        }
    }

    /// The user who has sent the messages.
    pub fn sender(&self) -> Option<&str> {
        match &self.source {
            Source::Local(messages, _) | Source::Payloads(messages) => messages.sender(),
            Source::Ready => web::sender_of_grpc(self.grpc()),
        }
    }

    /// The id of the message with this number. `fields` are those from `visit_messages`.
    pub(super) fn id(&self, number: u64, fields: &[u8]) -> Option<[u8; ID_LEN]> {
        match &self.source {
            Source::Local(_, origin) => Some(origin.id(number)),
            Source::Ready => {
                fields[Fields::new(fields, 0..fields.len()).next_bytes(1)?].try_into().ok()
            }
            Source::Payloads(_) => None,
        }
    }

    /// Whether this node has published the batch.
    pub(super) fn is_local(&self) -> bool {
        matches!(self.source, Source::Local(..))
    }

    /// Approximate memory that the batch pins, in bytes.
    pub fn cost(&self) -> usize {
        self.cost
    }

    /// One complete gRPC message: the prefix and a `ServerFrame` whose only event is this batch or
    /// mark. Valid only if the topic is text.
    pub fn grpc(&self) -> &Bytes {
        self.grpc.get_or_init(|| match &self.source {
            Source::Local(..) if self.head.count == 0 => {
                encode::mark(&self.head.topic, self.position())
            }
            Source::Local(messages, origin) => encode::batch(&self.head, origin, messages),
            Source::Ready | Source::Payloads(_) => Bytes::new(),
        })
    }

    /// Like `grpc`. Its clients calculate their positions from ids, so a mark brings the receipts.
    pub(super) fn grpc_for_subscriber(&self) -> &Bytes {
        match &self.keyed {
            Some(keyed) if self.position().is_some_and(|it| !it.receipts.is_empty()) => {
                let mark = || encode::mark(self.topic(), self.position());
                keyed.with_mark.get_or_init(|| [self.grpc().clone(), mark()].concat().into())
            }
            _ => self.grpc(),
        }
    }

    /// The messages. Events and headers are missing if a peer encoded the batch in gRPC form.
    pub fn messages(&self) -> Cow<'_, Messages> {
        match &self.source {
            Source::Local(messages, _) | Source::Payloads(messages) => Cow::Borrowed(messages),
            Source::Ready => Cow::Owned(resp::payloads_of_grpc(self.grpc())),
        }
    }

    /// RESP form: one `message` push for each message.
    pub fn resp(&self, resp: Resp) -> &Bytes {
        if let (Source::Local(messages, _), Resp::Two) = (&self.source, resp)
            && let Some(form) = messages.resp_form()
        {
            return form;
        }
        self.resp.get(resp, || resp::messages(self, resp))
    }

    /// Form for web clients, encoded once for all of them.
    pub fn web(&self, form: WebForm) -> &Bytes {
        self.web.get_or_init(Box::default).get(form, self)
    }

    /// Like `web`, with the id, the time and the sender of each message.
    pub fn web_with_details(&self, form: WebForm) -> &Bytes {
        self.web.get_or_init(Box::default).with_details(form, self)
    }

    /// A form that the caller encodes, once for all clients that use it.
    pub fn custom_form(&self, id: web::FormId, encode: impl Fn() -> Bytes) -> Cow<'_, Bytes> {
        self.web.get_or_init(Box::default).custom.get(id, encode)
    }

    /// Calls `visit` for each message. The event is empty if the message has none.
    pub fn visit_messages(&self, visit: web::Visit<'_>) {
        match &self.source {
            Source::Local(messages, _) | Source::Payloads(messages) => {
                for (payload, fields) in messages.iter() {
                    visit(web::event_of(fields), payload, fields);
                }
            }
            Source::Ready => web::visit_grpc(self.grpc(), visit),
        }
    }

    /// Form that links send. `encode` runs at most once for each batch.
    pub fn link(&self, encode: impl FnOnce(&Self) -> Bytes) -> &Bytes {
        self.link.get_or_init(|| encode(self))
    }
}

#[cfg(test)]
mod tests;
