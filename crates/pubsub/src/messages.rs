//! Messages that one publisher sends to one topic together, before they have numbers.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::OnceKey;

/// Consecutive messages, stored as ranges of one shared buffer.
#[derive(Debug, Clone, Default)]
pub struct Messages {
    buffer: Bytes,
    spans: Vec<Span>,
    payload_bytes: usize,
    /// Whether the buffer is the RESP2 form of the messages.
    is_resp_form: bool,
    sender: Option<Arc<str>>,
    /// Makes the publish of all these messages safe to repeat.
    pub once: Option<OnceKey>,
}

/// Position of one message in the buffer of its `Messages`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Span {
    pub payload: Range<u32>,
    /// Encoded protobuf fields 4 (event) and 5 (headers), each entry with its tag. `PublishRequest`
    /// and `Message` encode them in the same way. Empty if the message has neither.
    pub fields: Range<u32>,
}

impl Messages {
    /// `spans` must lie within `buffer`, which must be smaller than 4 GiB.
    pub fn new(buffer: Bytes, spans: Vec<Span>) -> Self {
        let payload_bytes = spans.iter().map(|span| span.payload.len() + span.fields.len()).sum();
        debug_assert!(
            spans.iter().all(|s| s.payload.end.max(s.fields.end) as usize <= buffer.len())
        );
        Self { buffer, spans, payload_bytes, is_resp_form: false, sender: None, once: None }
    }

    /// `form` is the RESP2 form of the messages, and `spans` lie within it.
    pub(super) fn in_resp_form(form: Bytes, spans: Vec<Span>) -> Self {
        Self { is_resp_form: true, ..Self::new(form, spans) }
    }

    /// One message without event and headers.
    pub fn single(payload: Bytes) -> Self {
        let end = u32::try_from(payload.len()).expect("payloads are far smaller than 4 GiB");
        Self::new(payload, vec![Span { payload: 0..end, fields: 0..0 }])
    }

    /// Messages with one event and without headers.
    pub fn of_event<'a>(
        event: &str,
        payloads: impl IntoIterator<Item = &'a [u8], IntoIter: Clone>,
    ) -> Self {
        Self::with_header(event, None, payloads)
    }

    /// Like `of_event`. Each message also has this header, as a name and a value.
    pub fn with_header<'a>(
        event: &str,
        header: Option<(&str, &str)>,
        payloads: impl IntoIterator<Item = &'a [u8], IntoIter: Clone>,
    ) -> Self {
        /// Size of an event's tag and length, at most.
        const EVENT_HEAD: usize = 4;
        let payloads = payloads.into_iter();
        let bytes = payloads.clone().map(|payload| EVENT_HEAD + event.len() + payload.len()).sum();
        let spans = Vec::with_capacity(payloads.size_hint().0);
        let mut builder = MessagesBuilder { buffer: Vec::with_capacity(bytes), spans };
        payloads.for_each(|payload| builder.push(payload, event, header));
        builder.finish()
    }

    /// Names the user who has sent the messages. Those of backends and handlers have no sender.
    pub fn set_sender(&mut self, sender: Option<&str>) {
        self.sender = sender.map(Arc::from);
    }

    pub fn sender(&self) -> Option<&str> {
        self.sender.as_deref()
    }

    pub fn len(&self) -> usize {
        self.spans.len()
    }

    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// Size of all payloads, events and headers, in bytes.
    pub fn payload_bytes(&self) -> usize {
        self.payload_bytes
    }

    /// Copies the messages to a new buffer, so that they don't pin the old one.
    pub fn copied(&self) -> Self {
        self.part(0..self.len())
    }

    /// Copies some of the messages. `at` counts them from 0.
    pub(super) fn part(&self, at: Range<usize>) -> Self {
        let messages = || self.iter().skip(at.start).take(at.len());
        let bytes = messages().map(|(payload, fields)| payload.len() + fields.len()).sum();
        let spans = Vec::with_capacity(messages().len());
        let mut builder = MessagesBuilder { buffer: Vec::with_capacity(bytes), spans };
        for (payload, fields) in messages() {
            builder.push_raw(payload, fields);
        }
        Self { sender: self.sender.clone(), once: self.once, ..builder.finish() }
    }

    /// Consecutive parts with these numbers of messages. They share the buffer.
    pub fn split(&self, lengths: &[usize]) -> Vec<Self> {
        let mut spans = self.spans.iter().cloned();
        let part = |len: &usize| {
            let part = Self::new(self.buffer.clone(), spans.by_ref().take(*len).collect());
            Self { sender: self.sender.clone(), ..part }
        };
        lengths.iter().map(part).collect()
    }

    pub fn buffer(&self) -> &Bytes {
        &self.buffer
    }

    /// The RESP2 form, if the messages were built in it.
    pub fn resp_form(&self) -> Option<&Bytes> {
        self.is_resp_form.then_some(&self.buffer)
    }

    /// Payload and encoded fields of each message.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&[u8], &[u8])> {
        self.spans.iter().map(|span| (self.slice(&span.payload), self.slice(&span.fields)))
    }

    fn slice(&self, range: &Range<u32>) -> &[u8] {
        &self.buffer[range.start as usize..range.end as usize]
    }
}

/// Builds `Messages` from payloads in separate buffers.
#[derive(Debug, Default)]
pub struct MessagesBuilder {
    buffer: Vec<u8>,
    spans: Vec<Span>,
}

impl MessagesBuilder {
    pub fn push<'a>(
        &mut self,
        payload: &[u8],
        event: &str,
        headers: impl IntoIterator<Item = (&'a str, &'a str), IntoIter: Clone>,
    ) {
        let (start, headers) = (self.offset(), headers.into_iter());
        let entry_len =
            |(name, value): (&str, &str)| field_len(name.len()) + field_len(value.len());
        let event_len = if event.is_empty() { 0 } else { field_len(event.len()) };
        let headers_len: usize = headers.clone().map(|it| field_len(entry_len(it))).sum();
        self.buffer.reserve(event_len + headers_len + payload.len());
        if !event.is_empty() {
            put_bytes(&mut self.buffer, 4, event.as_bytes());
        }
        for (name, value) in headers {
            put_head(&mut self.buffer, 5, entry_len((name, value)));
            put_bytes(&mut self.buffer, 1, name.as_bytes());
            put_bytes(&mut self.buffer, 2, value.as_bytes());
        }
        let fields = start..self.offset();
        self.buffer.extend_from_slice(payload);
        self.spans.push(Span { payload: fields.end..self.offset(), fields });
    }

    /// `fields` has the format of `Span::fields`.
    pub fn push_raw(&mut self, payload: &[u8], fields: &[u8]) {
        let start = self.offset();
        self.buffer.extend_from_slice(fields);
        let fields = start..self.offset();
        self.buffer.extend_from_slice(payload);
        self.spans.push(Span { payload: fields.end..self.offset(), fields });
    }

    pub fn finish(self) -> Messages {
        Messages::new(self.buffer.into(), self.spans)
    }

    fn offset(&self) -> u32 {
        u32::try_from(self.buffer.len()).expect("one publish is far smaller than 4 GiB")
    }
}

/// Appends a length-delimited protobuf field.
pub(crate) fn put_bytes(out: &mut Vec<u8>, field: u32, bytes: &[u8]) {
    put_head(out, field, bytes.len());
    out.extend_from_slice(bytes);
}

fn put_head(out: &mut Vec<u8>, field: u32, len: usize) {
    prost::encoding::encode_key(field, prost::encoding::WireType::LengthDelimited, out);
    prost::encoding::encode_varint(len as u64, out);
}

/// The size of a length-delimited field whose number is below 16.
fn field_len(len: usize) -> usize {
    1 + prost::encoding::encoded_len_varint(len as u64) + len
}
