//! RESP forms of a batch: `message` or `pmessage` pushes, encoded once for all subscribers.
//!
//! RESP has no events and headers, so a push contains the payload only.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use smallvec::SmallVec;
use waxwing_base::grpc::PREFIX_LEN;
use waxwing_base::protobuf::Fields;
use waxwing_base::types::{Pattern, Topic};

use super::{Batch, Messages, Span};

/// RESP version of a connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Resp {
    #[default]
    Two,
    Three,
}

/// A batch in the form that clients with certain matching subscriptions receive.
#[derive(Debug)]
pub struct PatternRun {
    batch: Arc<Batch>,
    /// Whether the clients subscribe to the topic itself too.
    by_name: bool,
    /// The matching patterns, in the order of their subscriptions.
    patterns: SmallVec<Pattern, 1>,
    cost: usize,
    forms: Forms,
}

/// Encoded bytes for each RESP version, created on first use.
#[derive(Debug, Default)]
pub(super) struct Forms {
    two: OnceLock<Bytes>,
    three: OnceLock<Bytes>,
}

impl Forms {
    pub(super) fn get(&self, resp: Resp, encode: impl FnOnce() -> Bytes) -> &Bytes {
        match resp {
            Resp::Two => self.two.get_or_init(encode),
            Resp::Three => self.three.get_or_init(encode),
        }
    }
}

impl PatternRun {
    pub fn new(
        batch: Arc<Batch>,
        by_name: bool,
        patterns: impl IntoIterator<Item = Pattern>,
    ) -> Self {
        let patterns: SmallVec<Pattern, 1> = patterns.into_iter().collect();
        let globs: usize = patterns.iter().map(|pattern| pattern.glob.len()).sum();
        let copies = patterns.len() + usize::from(by_name);
        let cost = copies * batch.cost() + globs * batch.count() as usize;
        Self { batch, by_name, patterns, cost, forms: Forms::default() }
    }

    pub fn batch(&self) -> &Arc<Batch> {
        &self.batch
    }

    /// Number of copies of each message: one for each subscription.
    pub(super) fn copies(&self) -> u64 {
        self.patterns.len() as u64 + u64::from(self.by_name)
    }

    /// Approximate memory that the run pins, in bytes.
    pub fn cost(&self) -> usize {
        self.cost
    }

    /// All copies of a message come before the next message.
    pub fn resp(&self, resp: Resp) -> &Bytes {
        self.forms.get(resp, || {
            let topic = self.batch.topic();
            let by_name = self.by_name.then(|| Prefix::of_messages(topic, resp));
            let by_pattern = self
                .patterns
                .iter()
                .map(|pattern| Prefix::new(resp, &[b"pmessage", &pattern.glob, topic.name()]));
            let mut prefixes: SmallVec<Prefix, 1> = by_name.into_iter().chain(by_pattern).collect();
            run(&mut prefixes, &self.batch.messages())
        })
    }
}

/// Encodes `message` pushes, or `smessage` pushes if the topic is a sharded channel.
pub(super) fn messages(batch: &Batch, resp: Resp) -> Bytes {
    let messages = batch.messages();
    let prefix = || Prefix::of_messages(batch.topic(), resp);
    match messages.resp_form() {
        Some(form) if resp == Resp::Two => {
            debug_assert!(form.starts_with(&prefix().bytes), "messages of another channel");
            form.clone()
        }
        _ => run(&mut [prefix()], &messages),
    }
}

/// The bytes before the payload of a push. The length of the payload is missing until
/// `set_payload_len`.
struct Prefix {
    bytes: Vec<u8>,
    /// Size of the bytes before the length of the payload.
    head_len: usize,
}

impl Prefix {
    /// `names` are the elements before the payload.
    fn new(resp: Resp, names: &[&[u8]]) -> Self {
        let head_len = head_len(names);
        let mut bytes = Vec::with_capacity(head_len + LENGTH_LINE_MAX);
        put_head(&mut bytes, resp, names);
        Self { bytes, head_len }
    }

    fn of_messages(topic: &Topic, resp: Resp) -> Self {
        Self::new(resp, &[message_kind(topic.namespace().is_sharded()), topic.name()])
    }

    fn set_payload_len(&mut self, len: usize) {
        self.bytes.truncate(self.head_len);
        put_length(&mut self.bytes, len);
    }
}

fn message_kind(sharded: bool) -> &'static [u8] {
    if sharded { b"smessage" } else { b"message" }
}

/// Encodes each message once for each prefix. All copies of a message come before the next message.
fn run(prefixes: &mut [Prefix], messages: &Messages) -> Bytes {
    let heads: usize = prefixes.iter().map(|prefix| prefix.head_len).sum();
    let copies = prefixes.len();
    let size: usize =
        messages.iter().map(|(payload, _)| heads + copies * content_len(payload)).sum();
    // Many runs wait in mailboxes, so they must not have free capacity.
    let mut out = Vec::with_capacity(size);
    let mut payload_len = None;
    for (payload, _) in messages.iter() {
        // Payloads often have the length of the previous one.
        if payload_len != Some(payload.len()) {
            payload_len = Some(payload.len());
            prefixes.iter_mut().for_each(|prefix| prefix.set_payload_len(payload.len()));
        }
        for prefix in &*prefixes {
            out.extend_from_slice(&prefix.bytes);
            out.extend_from_slice(payload);
            out.extend_from_slice(b"\r\n");
        }
    }
    debug_assert_eq!(out.len(), size, "computed and written sizes differ");
    out.into()
}

/// Appends a push up to the length of its payload. `names` are the elements before the payload.
fn put_head(out: &mut Vec<u8>, resp: Resp, names: &[&[u8]]) {
    out.push(match resp {
        Resp::Two => b'*',
        Resp::Three => b'>',
    });
    put_length(out, names.len() + 1);
    for name in names {
        out.push(b'$');
        put_length(out, name.len());
        out.extend_from_slice(name);
        out.extend_from_slice(b"\r\n");
    }
    out.push(b'$');
}

/// Size of what `put_head` appends. The push must have fewer than 10 elements.
fn head_len(names: &[&[u8]]) -> usize {
    let names: usize = names.iter().map(|name| b"$".len() + content_len(name)).sum();
    b"*3\r\n".len() + names + b"$".len()
}

/// Size of a bulk string without its type.
fn content_len(bytes: &[u8]) -> usize {
    let digits = 1 + bytes.len().checked_ilog10().unwrap_or(0) as usize;
    digits + 2 + bytes.len() + 2
}

/// Largest size of what `put_length` appends.
const LENGTH_LINE_MAX: usize = 20 + 2;

fn put_length(out: &mut Vec<u8>, len: usize) {
    put_decimal(out, len as u64);
    out.extend_from_slice(b"\r\n");
}

/// Appends a number in decimal digits. This runs for each message and is faster than `format!`.
#[inline]
pub fn put_decimal(out: &mut Vec<u8>, mut number: u64) {
    if number < 10 {
        return out.push(b'0' + number as u8);
    }
    let mut digits = [0; 20];
    let mut at = digits.len();
    loop {
        at -= 1;
        digits[at] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            break;
        }
    }
    out.extend_from_slice(&digits[at..]);
}

/// Payloads in the gRPC form of a batch: a prefix and a `waxwing.v1.ServerFrame`. Invalid bytes
/// have no payloads.
pub(super) fn payloads_of_grpc(grpc: &Bytes) -> Messages {
    let fields = |at, number| {
        let mut fields = Fields::new(grpc, at);
        std::iter::from_fn(move || fields.next_bytes(number))
    };
    let narrow = |at: usize| u32::try_from(at).unwrap_or(u32::MAX);
    let mut spans = Vec::new();
    for event in fields(PREFIX_LEN.min(grpc.len())..grpc.len(), 1) {
        for batch in fields(event, 3) {
            for message in fields(batch, 3) {
                let payload = fields(message, 6).last().unwrap_or_default();
                spans.push(Span {
                    payload: narrow(payload.start)..narrow(payload.end),
                    fields: 0..0,
                });
            }
        }
    }
    Messages::new(grpc.clone(), spans)
}

/// Builds `Messages` whose buffer is their RESP2 form. Subscribers then receive this buffer, so
/// each payload is copied only once.
#[derive(Debug)]
pub struct RespMessagesBuilder {
    form: Vec<u8>,
    /// Size of a push up to the length of its payload.
    head_len: usize,
    /// Never empty.
    spans: Vec<Span>,
}

impl RespMessagesBuilder {
    /// Starts with the first message. All messages must be published to this channel.
    pub fn new(sharded: bool, channel: &[u8], payload: &[u8]) -> Self {
        let names = [message_kind(sharded), channel];
        let head_len = head_len(&names);
        let mut form = Vec::with_capacity(head_len + content_len(payload));
        put_head(&mut form, Resp::Two, &names);
        put_length(&mut form, payload.len());
        let mut builder = Self { form, head_len, spans: Vec::new() };
        builder.put_payload(payload);
        builder
    }

    /// Adds a message. If there is no room for it, makes room for `bytes_after` more bytes as well.
    #[inline]
    pub fn push(&mut self, payload: &[u8], bytes_after: usize) {
        let len_min = self.head_len + payload.len();
        if self.form.capacity() - self.form.len() < len_min {
            self.form.reserve(len_min + LENGTH_LINE_MAX + b"\r\n".len() + bytes_after);
        }
        let first = &self.spans[0].payload;
        if payload.len() == first.len() {
            self.form.extend_from_within(..first.start as usize);
        } else {
            self.form.extend_from_within(..self.head_len);
            put_length(&mut self.form, payload.len());
        }
        self.put_payload(payload);
    }

    #[inline]
    fn put_payload(&mut self, payload: &[u8]) {
        let at = |at: usize| u32::try_from(at).unwrap_or(u32::MAX);
        let start = at(self.form.len());
        self.form.extend_from_slice(payload);
        self.spans.push(Span { payload: start..at(self.form.len()), fields: 0..0 });
        self.form.extend_from_slice(b"\r\n");
    }

    pub fn finish(mut self) -> Messages {
        // The messages may wait in queues, so free the capacity that is not needed.
        if self.form.capacity() > self.form.len() + self.form.len() / 2 + 512 {
            self.form.shrink_to_fit();
        }
        Messages::in_resp_form(self.form.into(), self.spans)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, TopicHasher};

    use super::*;
    use crate::batch::Head;
    use crate::{MessagesBuilder, Origin};

    fn topic(namespace: &Namespace, name: &[u8]) -> Topic {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        hasher.binary_topic(namespace, name, 1 << 10).unwrap()
    }

    fn batch(namespace: &Namespace, name: &[u8], payloads: &[Vec<u8>]) -> Batch {
        let mut messages = MessagesBuilder::default();
        for payload in payloads {
            messages.push(payload, "greeting", [("a", "b")]);
        }
        batch_of(namespace, name, messages.finish())
    }

    fn batch_of(namespace: &Namespace, name: &[u8], messages: Messages) -> Batch {
        let (topic, count) = (topic(namespace, name), messages.len() as u32);
        let head = Head { topic, first: 7, count, time_ms: 1, exclude: None, ticket: 0 };
        let origin = Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1));
        Batch::local(head, messages, Arc::new(origin))
    }

    #[test]
    fn resp_forms_match_redis() {
        let payloads = [b"one".to_vec(), Vec::new()];
        let batch = Arc::new(batch(&Namespace::default(), b"c\xff", &payloads));
        let two = b"*3\r\n$7\r\nmessage\r\n$2\r\nc\xff\r\n$3\r\none\r\n*3\r\n$7\r\nmessage\r\n$2\r\nc\xff\r\n$0\r\n\r\n";
        assert_eq!(batch.resp(Resp::Two), &two[..]);
        assert_eq!(batch.resp(Resp::Three)[..4], b">3\r\n"[..]);
        let pattern = Pattern::binary(&Namespace::default(), b"c*", 10).unwrap();
        let run = PatternRun::new(batch, false, [pattern]);
        let first = b">4\r\n$8\r\npmessage\r\n$2\r\nc*\r\n$2\r\nc\xff\r\n$3\r\none\r\n";
        assert!(run.resp(Resp::Three).starts_with(first));
        assert!(run.resp(Resp::Two).starts_with(b"*4\r\n$8\r\npmessage\r\n"));
    }

    #[test]
    fn copies_of_message_come_before_next_message() {
        let batch = Arc::new(batch(&Namespace::default(), b"a1", &[b"1".to_vec(), b"2".to_vec()]));
        let patterns =
            ["a*", "*"].map(|glob| Pattern::parse(&Namespace::default(), glob, 10).unwrap());
        let copies = ["1", "2"].map(|payload| {
            format!(
                "*3 $7 message $2 a1 $1 {payload} *4 $8 pmessage $2 a* $2 a1 $1 {payload} *4 $8 pmessage $1 * $2 a1 $1 {payload} "
            )
        });
        let run = PatternRun::new(batch, true, patterns);
        assert_eq!(run.copies(), 3);
        assert_eq!(run.resp(Resp::Two), copies.concat().replace(' ', "\r\n").as_bytes());
    }

    #[test]
    fn sharded_channel_uses_smessage() {
        let batch = batch(&Namespace::default().sharded(), b"c", &[b"x".to_vec()]);
        assert_eq!(batch.resp(Resp::Two), &b"*3\r\n$8\r\nsmessage\r\n$1\r\nc\r\n$1\r\nx\r\n"[..]);
    }

    proptest! {
        #[test]
        fn batch_from_peer_has_same_resp_form(payloads in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..200), 1..20)) {
            let local = batch(&Namespace::default(), b"room:1", &payloads);
            let received = Batch::ready_made(local.head().clone(), "a".into(), local.grpc().clone());
            prop_assert_eq!(received.resp(Resp::Two), local.resp(Resp::Two));
            prop_assert_eq!(received.resp(Resp::Three), local.resp(Resp::Three));
        }

        #[test]
        fn each_push_has_length_of_its_payload(payloads in prop::collection::vec(prop::collection::vec(any::<u8>(), 8..12), 1..20)) {
            let pushes: Vec<Vec<u8>> = payloads
                .iter()
                .map(|payload| {
                    let head = format!("*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n${}\r\n", payload.len());
                    [head.as_bytes(), payload.as_slice(), b"\r\n"].concat()
                })
                .collect();
            let batch = batch(&Namespace::default(), b"c", &payloads);
            prop_assert_eq!(&batch.resp(Resp::Two)[..], &pushes.concat()[..]);
        }

        #[test]
        fn messages_built_in_resp_form_are_not_copied(
            payloads in prop::collection::vec(prop::collection::vec(any::<u8>(), 8..12), 1..20),
            sharded in any::<bool>(),
            bytes_after in 0usize..200,
        ) {
            let channel = b"c\xff";
            let mut builder = RespMessagesBuilder::new(sharded, channel, &payloads[0]);
            payloads[1..].iter().for_each(|payload| builder.push(payload, bytes_after));
            let messages = builder.finish();
            let buffer = messages.buffer().clone();
            let default = Namespace::default();
            let namespace = if sharded { default.sharded() } else { default };
            let (built, expected) =
                (batch_of(&namespace, channel, messages), batch(&namespace, channel, &payloads));
            prop_assert_eq!(built.resp(Resp::Two), expected.resp(Resp::Two));
            prop_assert_eq!(built.resp(Resp::Three), expected.resp(Resp::Three));
            prop_assert_eq!(built.resp(Resp::Two).as_ptr(), buffer.as_ptr());
        }

        #[test]
        fn invalid_grpc_form_does_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let _ = payloads_of_grpc(&bytes.into()).iter().count();
        }

        #[test]
        fn put_decimal_agrees_with_to_string(number in any::<u64>()) {
            let mut out = Vec::new();
            put_decimal(&mut out, number);
            prop_assert_eq!(out, number.to_string().into_bytes());
        }
    }
}
