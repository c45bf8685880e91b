//! Reads batches without decoding unused fields.
//!
//! Most frames contain only batches. The scanner validates a batch in one pass, and reads its
//! messages later from the receive buffer. prost decodes everything else: other events, repeated
//! fields and groups. Both decoders accept the same input and return the same values.

use std::ops::Range;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use waxwing_base::protobuf::{Fields, Unusual, Value};

/// Calls `each` with the payload of each message, if the event at `at` is a batch. Returns false
/// for other events. Does not validate the other fields, so that load generators stay cheap.
pub(crate) fn payloads(
    buffer: &[u8],
    at: Range<usize>,
    mut each: impl FnMut(&[u8]),
) -> Result<bool, Unusual> {
    let mut event = Fields::new(buffer, at);
    let Some((3, Value::Bytes(batch))) = event.next_field()? else { return Ok(false) };
    let mut batch = Fields::new(buffer, batch);
    while let Some(field) = batch.next_field()? {
        let (3, Value::Bytes(message)) = field else { continue };
        let mut message = Fields::new(buffer, message);
        let mut payload = 0..0;
        while let Some(field) = message.next_field()? {
            if let (6, Value::Bytes(at)) = field {
                payload = at;
            }
        }
        each(&buffer[payload]);
    }
    Ok(true)
}

/// Consecutive messages of one topic from one publisher. Clones are cheap and share the receive
/// buffer.
#[derive(Debug, Clone)]
pub struct Batch {
    bytes: Bytes,
    topic: Range<usize>,
    origin: Range<usize>,
    messages: usize,
    /// Number of skipped messages at the start, because they were already delivered.
    hidden: usize,
}

impl Batch {
    /// Validates an encoded batch like prost does. The caller must use prost after `Unusual`.
    pub(crate) fn scan(bytes: Bytes) -> Result<Self, Unusual> {
        let mut fields = Fields::new(&bytes, 0..bytes.len());
        let (mut topic, mut origin, mut messages) = (0..0, 0..0, 0);
        while let Some(field) = fields.next_field()? {
            match field {
                (1, Value::Bytes(at)) => topic = text(&bytes, at)?,
                (2, Value::Bytes(at)) => origin = text(&bytes, at)?,
                (3, Value::Bytes(at)) => {
                    check_message(&bytes, at)?;
                    messages += 1;
                }
                (1..=3, _) => return Err(Unusual),
                _ => {}
            }
        }
        Ok(Self { bytes, topic, origin, messages, hidden: 0 })
    }

    pub fn topic(&self) -> &str {
        str_at(&self.bytes, &self.topic)
    }

    /// The node that the messages were published on.
    pub fn origin(&self) -> &str {
        str_at(&self.bytes, &self.origin)
    }

    pub fn len(&self) -> usize {
        self.messages - self.hidden
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Encoded size in bytes.
    pub fn encoded_len(&self) -> usize {
        self.bytes.len()
    }

    pub fn messages(&self) -> Messages<'_> {
        let all = Messages {
            batch: self,
            fields: Fields::new(&self.bytes, 0..self.bytes.len()),
            left: self.messages,
        };
        all.after(self.hidden)
    }

    /// The place of each message, for `message_at`.
    pub(crate) fn places(&self) -> impl Iterator<Item = Range<usize>> {
        let mut messages = self.messages();
        std::iter::from_fn(move || messages.next_range())
    }

    pub(crate) fn message_at(&self, place: Range<usize>) -> Message<'_> {
        Message::read(self, place)
    }

    /// Hides all messages with an id up to `last`. Ids rise within a batch, so these messages are
    /// at the start.
    pub(crate) fn hide_through(&mut self, last: &str) {
        let old = self.messages().take_while(|message| message.id() <= last).count();
        self.hidden += old;
    }

    /// Ids of the first and the last visible message.
    pub(crate) fn id_span(&self) -> Option<(&str, &str)> {
        let mut messages = self.messages();
        let first = messages.next()?;
        let last = messages.last().unwrap_or(first);
        Some((first.id(), last.id()))
    }

    /// Id of the last visible message.
    pub(crate) fn last_id(&self) -> Option<&str> {
        let earlier = self.len().checked_sub(1)?;
        self.messages().after(earlier).next().map(|message| message.id())
    }
}

/// An iterator over the messages of a batch.
#[derive(Debug, Clone)]
pub struct Messages<'a> {
    batch: &'a Batch,
    fields: Fields<'a>,
    left: usize,
}

impl Messages<'_> {
    fn after(mut self, skipped: usize) -> Self {
        for _ in 0..skipped {
            self.next_range();
        }
        self
    }

    fn next_range(&mut self) -> Option<Range<usize>> {
        // The batch was already validated, so errors can't occur.
        let at = self.fields.next_bytes(3)?;
        self.left -= 1;
        Some(at)
    }
}

impl<'a> Iterator for Messages<'a> {
    type Item = Message<'a>;

    fn next(&mut self) -> Option<Message<'a>> {
        let at = self.next_range()?;
        Some(Message::read(self.batch, at))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Messages<'_> {}

/// A message of a batch.
#[derive(Debug, Clone, Copy)]
pub struct Message<'a> {
    batch: &'a Batch,
    at: (usize, usize),
    id: (usize, usize),
    event: (usize, usize),
    payload: (usize, usize),
    seq: u64,
    seconds: i64,
    nanos: i32,
}

impl<'a> Message<'a> {
    fn read(batch: &'a Batch, at: Range<usize>) -> Self {
        let none = (0, 0);
        let mut message = Self {
            batch,
            at: (at.start, at.end),
            id: none,
            event: none,
            payload: none,
            seq: 0,
            seconds: 0,
            nanos: 0,
        };
        let mut fields = Fields::new(&batch.bytes, at);
        while let Ok(Some(field)) = fields.next_field() {
            match field {
                (1, Value::Bytes(at)) => message.id = (at.start, at.end),
                (2, Value::Varint(seq)) => message.seq = seq,
                (3, Value::Bytes(at)) => {
                    let (seconds, nanos) = timestamp(&batch.bytes, at).unwrap_or_default();
                    (message.seconds, message.nanos) = (seconds, nanos);
                }
                (4, Value::Bytes(at)) => message.event = (at.start, at.end),
                (6, Value::Bytes(at)) => message.payload = (at.start, at.end),
                _ => {}
            }
        }
        message
    }

    pub fn topic(&self) -> &'a str {
        self.batch.topic()
    }

    /// A unique id of 26 characters. Ids from one start of a node rise in string order.
    pub fn id(&self) -> &'a str {
        str_at(&self.batch.bytes, &(self.id.0..self.id.1))
    }

    /// A number that rises with the id. It has gaps within a topic.
    pub fn seq(&self) -> u64 {
        self.seq
    }

    /// When the origin received the message, by its clock. `None`: `SystemTime` can't represent the
    /// time.
    pub fn time(&self) -> Option<SystemTime> {
        let nanos = u32::try_from(self.nanos).ok().filter(|nanos| *nanos < 1_000_000_000)?;
        match u64::try_from(self.seconds) {
            Ok(seconds) => UNIX_EPOCH.checked_add(Duration::new(seconds, nanos)),
            Err(_) => UNIX_EPOCH
                .checked_sub(Duration::from_secs(self.seconds.unsigned_abs()))?
                .checked_add(Duration::from_nanos(nanos.into())),
        }
    }

    /// Seconds and nanoseconds since 1970, as encoded.
    #[cfg(test)]
    pub(crate) fn raw_time(&self) -> (i64, i32) {
        (self.seconds, self.nanos)
    }

    pub fn event(&self) -> &'a str {
        str_at(&self.batch.bytes, &(self.event.0..self.event.1))
    }

    /// Headers in their encoded order. If a name is repeated, the last value counts.
    pub fn headers(&self) -> Headers<'a> {
        let buffer = &self.batch.bytes;
        Headers { buffer, fields: Fields::new(buffer, self.at.0..self.at.1) }
    }

    pub fn payload(&self) -> &'a [u8] {
        &self.batch.bytes[self.payload.0..self.payload.1]
    }

    /// The payload without a copy. It keeps the complete receive buffer in memory.
    pub fn payload_bytes(&self) -> Bytes {
        self.batch.bytes.slice(self.payload.0..self.payload.1)
    }
}

#[derive(Debug, Clone)]
pub struct Headers<'a> {
    buffer: &'a Bytes,
    fields: Fields<'a>,
}

impl<'a> Iterator for Headers<'a> {
    type Item = (&'a str, &'a str);

    fn next(&mut self) -> Option<Self::Item> {
        let at = self.fields.next_bytes(5)?;
        let (name, value) = header(self.buffer, at).unwrap_or_default();
        Some((str_at(self.buffer, &name), str_at(self.buffer, &value)))
    }
}

fn check_message(bytes: &[u8], at: Range<usize>) -> Result<(), Unusual> {
    let mut fields = Fields::new(bytes, at);
    let mut timed = false;
    while let Some(field) = fields.next_field()? {
        match field {
            (1 | 4, Value::Bytes(at)) => {
                text(bytes, at)?;
            }
            (3, Value::Bytes(at)) => {
                // prost merges repeated timestamps.
                if std::mem::replace(&mut timed, true) {
                    return Err(Unusual);
                }
                timestamp(bytes, at)?;
            }
            (5, Value::Bytes(at)) => {
                header(bytes, at)?;
            }
            (2, Value::Varint(_)) | (6, Value::Bytes(_)) => {}
            (1..=6, _) => return Err(Unusual),
            _ => {}
        }
    }
    Ok(())
}

fn timestamp(bytes: &[u8], at: Range<usize>) -> Result<(i64, i32), Unusual> {
    let mut fields = Fields::new(bytes, at);
    let (mut seconds, mut nanos) = (0, 0);
    while let Some(field) = fields.next_field()? {
        match field {
            // Protobuf encodes int64 and int32 as 64-bit two's complement.
            (1, Value::Varint(value)) => seconds = value.cast_signed(),
            (2, Value::Varint(value)) => nanos = value as i32,
            (1 | 2, _) => return Err(Unusual),
            _ => {}
        }
    }
    Ok((seconds, nanos))
}

fn header(bytes: &[u8], at: Range<usize>) -> Result<(Range<usize>, Range<usize>), Unusual> {
    let mut fields = Fields::new(bytes, at);
    let (mut name, mut value) = (0..0, 0..0);
    while let Some(field) = fields.next_field()? {
        match field {
            (1, Value::Bytes(at)) => name = text(bytes, at)?,
            (2, Value::Bytes(at)) => value = text(bytes, at)?,
            (1 | 2, _) => return Err(Unusual),
            _ => {}
        }
    }
    Ok((name, value))
}

fn text(bytes: &[u8], at: Range<usize>) -> Result<Range<usize>, Unusual> {
    match std::str::from_utf8(&bytes[at.clone()]) {
        Ok(_) => Ok(at),
        Err(_) => Err(Unusual),
    }
}

/// The text at `at`, which `text` has validated.
fn str_at<'a>(bytes: &'a [u8], at: &Range<usize>) -> &'a str {
    std::str::from_utf8(&bytes[at.clone()]).unwrap_or_default()
}

#[cfg(test)]
mod tests;
