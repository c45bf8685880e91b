//! Splits the frames of a publisher into runs of publishes. It needs no decoder, allocation or copy
//! for each message.
//!
//! `recognise` finds publishes in the form that all encoders produce. Their payload and fields stay
//! in the receive buffer. prost decodes everything else, so the fast path never decides that a
//! request is malformed.
//!
//! Invariant: messages keep the order of the frames, and only neighbours with the same topic and
//! options share a run.

#[cfg(test)]
mod tests;

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use prost::encoding::{DecodeContext, decode_key, decode_varint, skip_field};
use waxwing_base::protobuf::Fields;
use waxwing_base::types::{Namespace, Topic, TopicHasher};
use waxwing_broker::{BrokerError, check_event, check_sizes};
use waxwing_config::Limits;
use waxwing_proto::frames::{PREFIX_LEN, put_prefix};
use waxwing_pubsub::once::OnceKey;
use waxwing_pubsub::web::event_of;
use waxwing_pubsub::{Messages, Span};
use waxwing_router::Confirm;

use super::codec;
use super::codec::{Decoded, Malformed, PublishFlags, PublishRequest, SessionRequest};

/// Subscribers receive a run as one gRPC message. It must stay far below the 4 MiB that gRPC
/// libraries accept.
const RUN_BYTES_MAX: usize = 256 << 10;
const RUN_MESSAGES_MAX: usize = 4_096;

/// The next part of the frames of one read.
#[derive(Debug)]
pub(super) enum Part {
    Run(Run),
    Request { id: u64, request: SessionRequest },
    Refused { id: u64, error: BrokerError },
}

/// Consecutive publishes to one topic with the same options.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) topic: Topic,
    pub(super) flags: PublishFlags,
    pub(super) messages: Messages,
    /// The request id of each message. Empty if no request has an id.
    pub(super) ids: Vec<u64>,
}

impl Run {
    /// A run for each of these consecutive parts of the messages.
    pub(super) fn split(self, parts: Vec<Messages>) -> Vec<Self> {
        let mut ids = self.ids.into_iter();
        let run = |messages: Messages| {
            let ids = ids.by_ref().take(messages.len()).collect();
            Self { topic: self.topic.clone(), flags: self.flags.clone(), messages, ids }
        };
        parts.into_iter().map(run).collect()
    }
}

/// The state that stays from read to read.
#[derive(Debug)]
pub(super) struct Decoder {
    namespace: Namespace,
    hasher: TopicHasher,
    /// The topic of the last publish. The next one usually has the same topic, which then needs no
    /// new hash and allocation.
    last: Option<Topic>,
}

impl Decoder {
    pub(super) fn new(namespace: Namespace, hasher: TopicHasher) -> Self {
        Self { namespace, hasher, last: None }
    }

    /// `frames` holds complete gRPC messages with their prefixes, and less than 4 GiB.
    pub(super) fn requests<'a>(&'a mut self, frames: Bytes, limits: &'a Limits) -> Requests<'a> {
        Requests { decoder: self, limits, frames, at: 0, frame_end: 0, run: None, after: None }
    }

    /// Returns `None` if the name is not UTF-8.
    fn topic(&mut self, name: &[u8], limits: &Limits) -> Option<Result<Topic, BrokerError>> {
        if let Some(last) = &self.last
            && last.name() == name
        {
            return Some(Ok(last.clone()));
        }
        let text = std::str::from_utf8(name).ok()?;
        Some(match self.hasher.topic(&self.namespace, text, limits.topic) {
            Ok(topic) => {
                self.last = Some(topic.clone());
                Ok(topic)
            }
            Err(bad) => Err(bad.into()),
        })
    }
}

/// The requests of one read, in order.
#[derive(Debug)]
pub(super) struct Requests<'a> {
    decoder: &'a mut Decoder,
    limits: &'a Limits,
    frames: Bytes,
    at: usize,
    frame_end: usize,
    run: Option<RunBuilder>,
    after: Option<Part>,
}

/// The effect of a request on the current run.
enum Classified {
    /// The request belongs to the run.
    Joined,
    /// The request ends the run and starts a new one.
    Starts(RunBuilder),
    /// The request ends the run.
    Part(Part),
}

#[derive(Debug)]
struct RunBuilder {
    topic: Topic,
    flags: PublishFlags,
    spans: Vec<Span>,
    ids: Vec<u64>,
    bytes: usize,
}

impl Requests<'_> {
    /// Returns the next part. An error makes the rest of the stream unusable, but all earlier parts
    /// have been returned.
    pub(super) fn next(&mut self) -> Result<Option<Part>, Malformed> {
        if let Some(part) = self.after.take() {
            return Ok(Some(part));
        }
        // A handle of its own, because the bytes are read while `self` changes.
        let frames = self.frames.clone();
        while let Some(request) = self.next_request()? {
            match self.classify(&frames, request)? {
                Classified::Joined => {}
                Classified::Starts(run) => {
                    let before = self.finish_run();
                    self.run = Some(run);
                    if before.is_some() {
                        return Ok(before);
                    }
                }
                Classified::Part(part) => {
                    let Some(before) = self.finish_run() else { return Ok(Some(part)) };
                    self.after = Some(part);
                    return Ok(Some(before));
                }
            }
        }
        Ok(self.finish_run())
    }

    /// The keys of the remaining publishes. Call this only if the last part had a key.
    pub(super) fn remaining_keys(&mut self) -> impl Iterator<Item = (Topic, OnceKey)> {
        let frames = self.frames.clone();
        let mut rest = Requests { decoder: self.decoder, frames, run: None, after: None, ..*self };
        std::iter::from_fn(move || rest.next().ok()?).filter_map(|part| match part {
            Part::Run(run) => Some((run.topic, run.messages.once?)),
            Part::Request { .. } | Part::Refused { .. } => None,
        })
    }

    /// Returns the remaining requests as frames. Call this only if the last part was not a run.
    pub(super) fn rest(self) -> Option<Bytes> {
        if self.at == self.frame_end {
            return Some(self.frames.slice(self.at..)).filter(|rest| !rest.is_empty());
        }
        let mut rest = BytesMut::with_capacity(PREFIX_LEN + self.frames.len() - self.at);
        put_prefix(&mut rest, self.frame_end - self.at);
        rest.extend_from_slice(&self.frames[self.at..]);
        Some(rest.freeze())
    }

    /// Finds the next request. Skips prefixes, and fields of unknown versions.
    fn next_request(&mut self) -> Result<Option<Range<usize>>, Malformed> {
        loop {
            while self.at == self.frame_end {
                let Some(prefix) = self.frames.get(self.at..self.at + PREFIX_LEN) else {
                    return Ok(None);
                };
                let len = u32::from_be_bytes([prefix[1], prefix[2], prefix[3], prefix[4]]);
                self.at += PREFIX_LEN;
                self.frame_end = self.at + len as usize;
            }
            let Some(mut left) = self.frames.get(self.at..self.frame_end) else {
                return Err(Malformed("it is shorter than its length prefix".to_owned()));
            };
            let (field, wire_type) = decode_key(&mut left)?;
            if field != 1 {
                skip_field(wire_type, field, &mut left, DecodeContext::default())?;
                self.at = self.frame_end - left.len();
                continue;
            }
            prost::encoding::check_wire_type(
                prost::encoding::WireType::LengthDelimited,
                wire_type,
            )?;
            let len = decode_varint(&mut left)?;
            if len > left.len() as u64 {
                return Err(Malformed("a request is longer than its frame".to_owned()));
            }
            let start = self.frame_end - left.len();
            self.at = start + len as usize;
            return Ok(Some(start..self.at));
        }
    }

    fn classify(&mut self, frames: &Bytes, request: Range<usize>) -> Result<Classified, Malformed> {
        let Some((id, publish)) = recognise(frames, request.clone()) else {
            return self.decode_slowly(frames.slice(request)).map(Classified::Part);
        };
        let (payload, fields) = (&publish.payload, &publish.fields);
        let bytes = payload.len() + fields.len();
        let span = Span { payload: narrow(payload), fields: narrow(fields) };
        let sizes = check_sizes(payload.len(), fields.len(), self.limits);
        if let Some(run) = self.run.as_mut().filter(|_| sizes.is_ok())
            && run.accepts(&publish, id, bytes)
        {
            run.push(id, span, bytes);
            return Ok(Classified::Joined);
        }
        let Some(topic) = self.decoder.topic(publish.topic, self.limits) else {
            return self.decode_slowly(frames.slice(request)).map(Classified::Part);
        };
        let topic = match topic.and_then(|topic| sizes.map(|()| topic)) {
            Ok(topic) => topic,
            Err(error) => return Ok(Classified::Part(Part::Refused { id, error })),
        };
        let flags = PublishFlags {
            confirm: wanted(publish.confirm, id),
            exclude_self: publish.exclude_self,
            only_node: publish.only_node.to_owned(),
            trace: publish.trace,
        };
        let mut run = RunBuilder { topic, flags, spans: Vec::new(), ids: Vec::new(), bytes: 0 };
        run.push(id, span, bytes);
        Ok(Classified::Starts(run))
    }

    fn decode_slowly(&mut self, request: Bytes) -> Result<Part, Malformed> {
        let (id, decoded) = codec::request(request)?;
        let part = match decoded {
            Ok(Decoded::Publish(publish)) => self.single(id, *publish).map(Part::Run),
            Ok(Decoded::Request(request)) => Ok(Part::Request { id, request }),
            Err(error) => Err(error),
        };
        Ok(part.unwrap_or_else(|error| Part::Refused { id, error }))
    }

    fn single(&mut self, id: u64, publish: PublishRequest) -> Result<Run, BrokerError> {
        let PublishRequest { topic, messages, mut flags } = publish;
        let Some(topic) = self.decoder.topic(topic.as_bytes(), self.limits) else {
            return Err(BrokerError::Invalid("the topic is not UTF-8".to_owned()));
        };
        let topic = topic?;
        for (payload, fields) in messages.iter() {
            check_sizes(payload.len(), fields.len(), self.limits)?;
            check_event(event_of(fields))?;
        }
        flags.confirm = wanted(flags.confirm, id);
        let ids = if id == 0 { Vec::new() } else { vec![id] };
        Ok(Run { topic, flags, messages, ids })
    }

    fn finish_run(&mut self) -> Option<Part> {
        self.run.take().map(|run| {
            let RunBuilder { topic, flags, spans, ids, .. } = run;
            let messages = Messages::new(self.frames.clone(), spans);
            Part::Run(Run { topic, flags, messages, ids })
        })
    }
}

impl RunBuilder {
    fn accepts(&self, publish: &Publish<'_>, id: u64, bytes: usize) -> bool {
        // Usually both are empty. With AVX-512, `memcmp` needs about 150 ns for two empty strings,
        // because their pointers are not mapped.
        let (own_node, node) = (&self.flags.only_node, publish.only_node);
        let has_same_node = if node.is_empty() { own_node.is_empty() } else { own_node == node };
        self.topic.name() == publish.topic
            && self.flags.confirm == wanted(publish.confirm, id)
            && self.flags.exclude_self == publish.exclude_self
            && self.flags.trace == publish.trace
            && has_same_node
            && self.spans.len() < RUN_MESSAGES_MAX
            && self.bytes + bytes <= RUN_BYTES_MAX
    }

    fn push(&mut self, id: u64, span: Span, bytes: usize) {
        if id != 0 || !self.ids.is_empty() {
            self.ids.resize(self.spans.len(), 0);
            self.ids.push(id);
        }
        self.spans.push(span);
        self.bytes += bytes;
    }
}

/// A request without an id receives no reply, so its publish needs no confirmation.
const fn wanted(confirm: Confirm, id: u64) -> Confirm {
    if id == 0 { Confirm::None } else { confirm }
}

fn narrow(range: &Range<usize>) -> Range<u32> {
    // `Decoder::requests` requires less than 4 GiB.
    range.start as u32..range.end as u32
}

/// A publish within the frames.
#[derive(Debug, Default, PartialEq, Eq)]
struct Publish<'a> {
    topic: &'a [u8],
    payload: Range<usize>,
    fields: Range<usize>,
    confirm: Confirm,
    exclude_self: bool,
    only_node: &'a str,
    trace: bool,
}

/// Recognizes a request with one publish, at most one id, and nothing else.
fn recognise(frames: &[u8], request: Range<usize>) -> Option<(u64, Publish<'_>)> {
    let mut fields = Fields::new(frames, request);
    let (mut id, mut publish) = (None, None);
    while !fields.is_at_end() {
        match fields.varint()? {
            ID if id.is_none() => id = Some(fields.varint()?),
            PUBLISH if publish.is_none() => publish = Some(fields.bytes()?),
            _ => return None,
        }
    }
    Some((id.unwrap_or(0), recognise_publish(frames, publish?)?))
}

const ID: u64 = 1 << 3;
const PUBLISH: u64 = 5 << 3 | 2;

fn recognise_publish(frames: &[u8], publish: Range<usize>) -> Option<Publish<'_>> {
    const TOPIC: u64 = 1 << 3 | 2;
    const PAYLOAD: u64 = 2 << 3 | 2;
    const TEXT: u64 = 3 << 3 | 2;
    const EVENT: u64 = 4 << 3 | 2;
    const HEADERS: u64 = 5 << 3 | 2;
    const CONFIRM: u64 = 6 << 3;
    const EXCLUDE_SELF: u64 = 7 << 3;
    const ONLY_NODE: u64 = 8 << 3 | 2;
    const TRACE: u64 = 9 << 3;

    let mut fields = Fields::new(frames, publish);
    let mut found = Publish::default();
    let mut seen = 0_u32;
    while !fields.is_at_end() {
        let start = fields.position();
        let key = fields.varint()?;
        let field = u32::try_from(key >> 3).ok().filter(|field| *field < 32)?;
        // A second topic or payload would replace the first one. No encoder writes that, so prost
        // decodes it.
        if key != HEADERS && seen & (1 << field) != 0 {
            return None;
        }
        match key {
            TOPIC => found.topic = &frames[fields.bytes()?],
            PAYLOAD | TEXT => {
                let both = (1 << (PAYLOAD >> 3)) | (1 << (TEXT >> 3));
                if seen & both != 0 {
                    return None;
                }
                found.payload = fields.bytes()?;
                if key == TEXT {
                    std::str::from_utf8(&frames[found.payload.clone()]).ok()?;
                }
            }
            EVENT | HEADERS => {
                if key == EVENT {
                    check_event(std::str::from_utf8(&frames[fields.bytes()?]).ok()?).ok()?;
                } else {
                    let entry = fields.bytes()?;
                    recognise_header(frames, entry)?;
                }
                // Subscribers receive these bytes unchanged, so they must be contiguous.
                if found.fields.is_empty() {
                    found.fields = start..fields.position();
                } else if found.fields.end == start {
                    found.fields.end = fields.position();
                } else {
                    return None;
                }
            }
            CONFIRM => {
                found.confirm = match fields.varint()? {
                    0 => Confirm::None,
                    1 => Confirm::Node,
                    2 => Confirm::Cluster,
                    _ => return None,
                }
            }
            EXCLUDE_SELF => found.exclude_self = fields.varint()? != 0,
            ONLY_NODE => found.only_node = std::str::from_utf8(&frames[fields.bytes()?]).ok()?,
            TRACE => found.trace = fields.varint()? != 0,
            _ => return None,
        }
        seen |= 1 << field;
    }
    Some(found)
}

/// Accepts a name and a value, each at most once and in UTF-8. Subscribers receive the header
/// unchanged. If their decoder rejected it, they would lose the connection.
fn recognise_header(frames: &[u8], entry: Range<usize>) -> Option<()> {
    const NAME: u64 = 1 << 3 | 2;
    const VALUE: u64 = 2 << 3 | 2;
    let mut fields = Fields::new(frames, entry);
    let (mut name, mut value) = (false, false);
    while !fields.is_at_end() {
        match fields.varint()? {
            NAME if !name => name = true,
            VALUE if !value => value = true,
            _ => return None,
        }
        std::str::from_utf8(&frames[fields.bytes()?]).ok()?;
    }
    Some(())
}
