//! Converts the frames of a session. Requests become types of the broker, and replies and events
//! become protobuf.
//!
//! In this front, generated types appear only here, in `convert`, and in the requests of unary
//! calls.

use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use v1::event::Kind as EventKind;
use v1::request::Kind as RequestKind;
use waxwing_base::types::TokenBytes;
use waxwing_broker::{
    BrokerError, Call, EventEncoder, GoAway, KeepAlive, TrackRequest, TrackResult, UntrackRequest,
    Verb, Welcome,
};
use waxwing_proto::frames::{PREFIX_LEN, event_bytes, message_bytes};
use waxwing_proto::v1;
use waxwing_pubsub::{Messages, MessagesBuilder, OnceKey};
use waxwing_replicator::Update;
use waxwing_router::{Confirm, MemberTrace, Published};

use super::presence::codec as presence;
use super::subscriptions::codec::{self as subscriptions, Names};

/// A request, decoded by prost.
#[derive(Debug, Clone)]
pub(super) enum Decoded {
    Request(SessionRequest),
    Publish(Box<PublishRequest>),
}

/// A request other than a publish.
#[derive(Debug, Clone)]
pub(super) enum SessionRequest {
    Hello(Hello),
    Subscribe(Names),
    Unsubscribe(Names),
    Credit(u32),
    Bye {
        keep_session: bool,
    },
    Track(Verb, TrackRequest),
    Untrack(UntrackRequest),
    Watch {
        topic: String,
        counts_only: bool,
    },
    Unwatch {
        topic: String,
    },
    JoinGroup {
        group: String,
        prefetch: u32,
    },
    StopTaking,
    Call(Call),
    Respond(Response),
    /// A request of a later version.
    Unknown,
}

/// The reply of a service to a request.
#[derive(Debug, Clone)]
pub(super) struct Response {
    pub(super) reply_to: String,
    payload: Bytes,
    error: String,
}

impl Response {
    pub(super) fn bytes(&self) -> usize {
        self.payload.len() + self.error.len()
    }

    /// What the caller receives, as a complete gRPC message.
    pub(super) fn encode(&self, id: u64, refusal: Option<&BrokerError>) -> Bytes {
        let failed = || v1::Error {
            code: "request_failed".to_owned(),
            message: self.error.clone(),
            hint: String::new(),
        };
        let error = refusal.map(error_of).or_else(|| (!self.error.is_empty()).then(failed));
        let payload = if error.is_some() { Bytes::new() } else { self.payload.clone() };
        event_bytes(EventKind::Reply(v1::Reply { error, payload, ..reply(id) }))
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Hello {
    pub(super) token: TokenBytes,
    pub(super) client: String,
    pub(super) linger: Option<Duration>,
    pub(super) epoch: u64,
    pub(super) overlap: bool,
    pub(super) name: Box<str>,
    pub(super) can_move: bool,
}

#[derive(Debug, Clone)]
pub(super) struct PublishRequest {
    pub(super) topic: String,
    pub(super) messages: Messages,
    pub(super) flags: PublishFlags,
}

/// The options of a publish.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct PublishFlags {
    pub(super) confirm: Confirm,
    pub(super) exclude_self: bool,
    pub(super) only_node: String,
    pub(super) trace: bool,
}

/// The bytes are no valid request. Everything after them is unusable too.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("malformed frame: {0}")]
pub(super) struct Malformed(pub(super) String);

impl From<prost::DecodeError> for Malformed {
    fn from(error: prost::DecodeError) -> Self {
        Self(error.to_string())
    }
}

/// Decodes a request and its id. If the request is well-formed but invalid, only this request
/// fails.
pub(super) fn request(bytes: Bytes) -> Result<(u64, Result<Decoded, BrokerError>), Malformed> {
    let v1::Request { id, kind, prefetch } = v1::Request::decode(bytes)?;
    let request = match kind {
        Some(RequestKind::Publish(request)) => {
            return Ok((id, publish(request).map(|publish| Decoded::Publish(Box::new(publish)))));
        }
        Some(RequestKind::Hello(request)) => hello(request),
        Some(RequestKind::Subscribe(request)) => {
            Ok(SessionRequest::Subscribe(subscriptions::names(request)))
        }
        Some(RequestKind::Unsubscribe(request)) => {
            Ok(SessionRequest::Unsubscribe(subscriptions::names(request)))
        }
        Some(RequestKind::Track(request)) => {
            let verb = if request.restores { Verb::Restore } else { Verb::Track };
            Ok(SessionRequest::Track(verb, presence::track(request)))
        }
        Some(RequestKind::Update(request)) => {
            let verb = if request.restores { Verb::Restore } else { Verb::Update };
            Ok(SessionRequest::Track(verb, presence::track(request)))
        }
        Some(RequestKind::Untrack(request)) => {
            presence::untrack(request).map(SessionRequest::Untrack)
        }
        Some(RequestKind::Watch(v1::WatchRequest { topic, counts_only })) => {
            Ok(SessionRequest::Watch { topic, counts_only })
        }
        Some(RequestKind::Unwatch(request)) => Ok(SessionRequest::Unwatch { topic: request.topic }),
        Some(RequestKind::Credit(messages)) => Ok(SessionRequest::Credit(messages)),
        Some(RequestKind::Bye(bye)) => Ok(SessionRequest::Bye { keep_session: bye.keep_session }),
        Some(RequestKind::JoinGroup(group)) => Ok(SessionRequest::JoinGroup { group, prefetch }),
        Some(RequestKind::StopTaking(_)) => Ok(SessionRequest::StopTaking),
        Some(RequestKind::Call(v1::CallRequest { topic, payload, event, headers, timeout_ms })) => {
            Ok(SessionRequest::Call(Call {
                topic,
                payload,
                event,
                headers: headers.into_iter().collect(),
                timeout: (timeout_ms > 0).then(|| Duration::from_millis(timeout_ms.into())),
            }))
        }
        Some(RequestKind::Respond(v1::CallResponse { reply_to, payload, error })) => {
            Ok(SessionRequest::Respond(Response { reply_to, payload, error }))
        }
        None => Ok(SessionRequest::Unknown),
    };
    Ok((id, request.map(Decoded::Request)))
}

fn hello(request: v1::Hello) -> Result<SessionRequest, BrokerError> {
    let v1::Hello { resume_token, client, linger, epoch, overlap, name, can_move } = request;
    let linger = duration(linger)?;
    Ok(SessionRequest::Hello(Hello {
        token: TokenBytes(resume_token),
        client,
        linger,
        epoch,
        overlap,
        name: name.into(),
        can_move,
    }))
}

pub(super) fn publish(request: v1::PublishRequest) -> Result<PublishRequest, BrokerError> {
    let confirm = i32::from(v1::Confirm::None)..=i32::from(v1::Confirm::Cluster);
    if !confirm.contains(&request.confirm) {
        return Err(BrokerError::Invalid(format!(
            "confirm has the unknown value {}; use 0, 1 or 2",
            request.confirm
        )));
    }
    let flags = PublishFlags {
        confirm: confirm_of(request.confirm()),
        exclude_self: request.exclude_self,
        only_node: request.only_node,
        trace: request.trace,
    };
    if !request.payload.is_empty() && !request.text.is_empty() {
        let both = "both payload and text are set; set only one of them";
        return Err(BrokerError::Invalid(both.to_owned()));
    }
    let payload =
        if request.payload.is_empty() { Bytes::from(request.text) } else { request.payload };
    let mut messages = MessagesBuilder::default();
    let headers = request.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    messages.push(&payload, &request.event, headers);
    let mut messages = messages.finish();
    if !request.once.is_empty() {
        if !flags.only_node.is_empty() {
            let both = "both once and only_node are set; set only one of them";
            return Err(BrokerError::Invalid(both.to_owned()));
        }
        messages.once =
            Some(OnceKey::parse(request.once.as_bytes()).map_err(BrokerError::Invalid)?);
    }
    Ok(PublishRequest { topic: request.topic, messages, flags })
}

pub(super) const fn confirm_of(confirm: v1::Confirm) -> Confirm {
    match confirm {
        v1::Confirm::None => Confirm::None,
        v1::Confirm::Node => Confirm::Node,
        v1::Confirm::Cluster => Confirm::Cluster,
    }
}

pub fn duration(duration: Option<prost_types::Duration>) -> Result<Option<Duration>, BrokerError> {
    duration
        .map(|duration| {
            Duration::try_from(duration)
                .map_err(|_| BrokerError::Invalid("a duration must not be negative".to_owned()))
        })
        .transpose()
}

/// Room for a frame with one ordinary reply.
const SHORT_FRAME_BYTES: usize = 64;

/// Replies that go into the mailbox as one gRPC message.
#[derive(Debug, Default)]
pub(super) struct Events {
    frame: BytesMut,
}

impl Events {
    pub(super) fn len(&self) -> usize {
        self.frame.len()
    }

    /// Returns the collected replies as one complete gRPC message.
    pub(super) fn take(&mut self) -> Option<Bytes> {
        if self.frame.is_empty() {
            return None;
        }
        let len = u32::try_from(self.frame.len() - PREFIX_LEN).unwrap_or(u32::MAX);
        self.frame[1..PREFIX_LEN].copy_from_slice(&len.to_be_bytes());
        Some(std::mem::take(&mut self.frame).freeze())
    }

    pub(super) fn done(&mut self, id: u64) {
        self.put(reply(id));
    }

    /// A request without an id receives only an error.
    pub(super) fn result(&mut self, id: u64, result: Result<(), BrokerError>) {
        match result {
            Ok(()) if id == 0 => {}
            Ok(()) => self.done(id),
            Err(error) => self.refused(id, &error),
        }
    }

    pub(super) fn refused(&mut self, id: u64, error: &BrokerError) {
        self.put(v1::Reply { error: Some(error_of(error)), ..reply(id) });
    }

    /// Adds the reply to a track or an update.
    pub(super) fn tracked(&mut self, id: u64, answer: TrackResult) {
        let (reference, error) = match answer {
            Ok(reference) => (reference, None),
            Err(error) => {
                let details = Some(error_of(&error));
                match error {
                    BrokerError::OlderRevision { reference } => (reference, details),
                    _ => (String::new(), details),
                }
            }
        };
        self.put(v1::Reply { r#ref: reference, error, ..reply(id) });
    }

    /// Adds the reply to a publish. `message_id` is the id of its message.
    pub(super) fn published(
        &mut self,
        id: u64,
        message_id: String,
        published: &Published,
        trace: bool,
    ) {
        let publish = Some(publish_response(message_id, published, trace));
        self.put(v1::Reply { publish, ..reply(id) });
    }

    pub(super) fn unsubscribed(
        &mut self,
        id: u64,
        names: &Names,
        results: &[Result<bool, BrokerError>],
    ) {
        let topics = subscriptions::topic_results(names, results, &[], None);
        self.put(v1::Reply { topics, ..reply(id) });
    }

    fn put(&mut self, reply: v1::Reply) {
        if self.frame.is_empty() {
            self.frame = BytesMut::with_capacity(SHORT_FRAME_BYTES);
            self.frame.put_bytes(0, PREFIX_LEN);
        }
        let event = v1::Event { kind: Some(EventKind::Reply(reply)) };
        prost::encoding::message::encode(1, &event, &mut self.frame);
    }
}

pub(super) fn publish_response(
    id: String,
    published: &Published,
    trace: bool,
) -> v1::PublishResponse {
    let trace = if trace { published.trace.iter().map(member_trace).collect() } else { Vec::new() };
    v1::PublishResponse {
        id,
        members: published.members,
        subscriptions: published.subscriptions,
        unknown: published.unknown,
        trace,
        copies: published.copies,
        stored: published.is_stored,
        repeated: published.is_repeated,
    }
}

fn member_trace(trace: &MemberTrace) -> v1::MemberTrace {
    v1::MemberTrace {
        node: trace.node.to_string(),
        subscriptions: trace.subscriptions,
        took: trace.took.and_then(|took| took.try_into().ok()),
        interested: trace.interested,
    }
}

pub(super) fn error_of(error: &BrokerError) -> v1::Error {
    v1::Error {
        code: error.code().to_owned(),
        message: error.to_string(),
        hint: error.hint().to_owned(),
    }
}

pub(super) fn reply(id: u64) -> v1::Reply {
    v1::Reply { id, ..v1::Reply::default() }
}

/// For sessions. They receive a welcome first.
#[derive(Debug)]
pub(super) struct SessionEncoder;

/// For streams that only receive messages. They receive a reply first.
#[derive(Debug)]
pub(super) struct ListenerEncoder;

impl EventEncoder for SessionEncoder {
    fn welcome(&self, welcome: &Welcome) -> Option<Bytes> {
        Some(event_bytes(EventKind::Welcome(v1::Welcome {
            session_id: welcome.session.to_string(),
            resume_token: Bytes::copy_from_slice(welcome.token.as_bytes()),
            resumed: welcome.resumed,
            epoch: welcome.epoch,
            node: welcome.node.clone(),
            endpoints: welcome.endpoints.clone(),
        })))
    }

    fn go_away(&self, away: &GoAway) -> Option<Bytes> {
        Some(go_away(away))
    }

    fn endpoints(&self, addresses: &[String]) -> Option<Bytes> {
        Some(event_bytes(EventKind::Endpoints(v1::Endpoints { addresses: addresses.to_vec() })))
    }

    fn presence(&self, update: &Update) -> Option<Bytes> {
        Some(presence::frame(update))
    }

    fn keep_alive(&self) -> Option<KeepAlive> {
        Some(KeepAlive::Event(Bytes::from_static(EMPTY_FRAME)))
    }
}

impl EventEncoder for ListenerEncoder {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, away: &GoAway) -> Option<Bytes> {
        Some(go_away(away))
    }

    fn keep_alive(&self) -> Option<KeepAlive> {
        Some(KeepAlive::Event(Bytes::from_static(EMPTY_FRAME)))
    }
}

/// A `ServerFrame` without events, as a complete gRPC message.
pub(super) const EMPTY_FRAME: &[u8] = &[0; PREFIX_LEN];

fn go_away(away: &GoAway) -> Bytes {
    event_bytes(EventKind::GoAway(v1::GoAway {
        reason: away.reason.clone(),
        grace: away.grace.try_into().ok(),
        endpoints: away.endpoints.clone(),
    }))
}

/// A `ServerFrame` with these events, as a complete gRPC message.
pub(super) fn frame(events: Vec<EventKind>) -> Bytes {
    let events = events.into_iter().map(|kind| v1::Event { kind: Some(kind) }).collect();
    message_bytes(&v1::ServerFrame { events })
}
