//! Encodes requests and decodes events of the session stream. See `publish_encoding` for publishes.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use prost::Message as _;
use waxwing_base::protobuf::{Fields, Unusual, Value};
use waxwing_base::types::TokenBytes;
use waxwing_proto::frames::put_message;
use waxwing_proto::v1;

use super::message::{Gap, GapReason, MemberTrace, Published, ServerError, TopicResult};
use super::presence::{PresenceCount, PresenceEntry, PresenceEvent, Track, Untrack};
use super::scan::Batch;
use super::session::{GoAway, Reply, Request, TopicStart, Welcome};

/// An event from the node.
#[derive(Debug, Clone)]
pub(crate) enum ServerEvent {
    Batch(Batch),
    Gap(Gap),
    Welcome(Welcome),
    Reply(Reply),
    GoAway(GoAway),
    /// The addresses of the ready nodes.
    Endpoints(Vec<String>),
    Presence(PresenceEvent),
    /// The position of a quiet topic with history.
    Mark {
        topic: String,
        position: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Malformed {
    #[error("invalid event: {0}")]
    Decode(#[from] prost::DecodeError),
    #[error("invalid batch")]
    Batch,
}

/// Decodes one `ServerFrame` and appends its events. Skips unknown kinds of events.
pub(crate) fn events(frame: &Bytes, out: &mut Vec<ServerEvent>) -> Result<(), Malformed> {
    let start = out.len();
    match plain_events(frame, out) {
        Ok(()) => Ok(()),
        Err(Unread::Malformed(malformed)) => Err(malformed),
        Err(Unread::Unusual) => {
            out.truncate(start);
            for event in v1::ServerFrame::decode(frame.clone())?.events {
                out.extend(converted(event)?);
            }
            Ok(())
        }
    }
}

enum Unread {
    Unusual,
    Malformed(Malformed),
}

impl From<Unusual> for Unread {
    fn from(Unusual: Unusual) -> Self {
        Self::Unusual
    }
}

fn plain_events(frame: &Bytes, out: &mut Vec<ServerEvent>) -> Result<(), Unread> {
    let mut fields = Fields::new(frame, 0..frame.len());
    while let Some(field) = fields.next_field()? {
        let (1, value) = field else { continue };
        let Value::Bytes(at) = value else { return Err(Unread::Unusual) };
        if let Some(batch) = plain_batch(frame, at.clone()) {
            out.push(ServerEvent::Batch(batch));
            continue;
        }
        event(frame.slice(at), out).map_err(Unread::Malformed)?;
    }
    Ok(())
}

/// Decodes one event and appends it.
pub(crate) fn event(event: Bytes, out: &mut Vec<ServerEvent>) -> Result<(), Malformed> {
    out.extend(converted(v1::Event::decode(event)?)?);
    Ok(())
}

/// The batch at `at`, if the event has no other fields.
fn plain_batch(frame: &Bytes, at: std::ops::Range<usize>) -> Option<Batch> {
    let end = at.end;
    match Fields::new(frame, at).next_field() {
        Ok(Some((3, Value::Bytes(batch)))) if batch.end == end => {
            Batch::scan(frame.slice(batch)).ok()
        }
        _ => None,
    }
}

/// The scanner can read every batch that prost has encoded.
pub(crate) fn scanned(batch: &v1::Batch) -> Result<Batch, Malformed> {
    Batch::scan(batch.encode_to_vec().into()).map_err(|Unusual| Malformed::Batch)
}

fn converted(event: v1::Event) -> Result<Option<ServerEvent>, Malformed> {
    use v1::event::Kind;
    Ok(Some(match event.kind {
        None => return Ok(None),
        Some(Kind::Batch(batch)) => ServerEvent::Batch(scanned(&batch)?),
        Some(Kind::Gap(gap)) => ServerEvent::Gap(gap.into()),
        Some(Kind::Welcome(welcome)) => ServerEvent::Welcome(Welcome {
            token: TokenBytes(welcome.resume_token),
            resumed: welcome.resumed,
            epoch: welcome.epoch,
            node: welcome.node,
            session_id: welcome.session_id,
            endpoints: welcome.endpoints,
        }),
        Some(Kind::Reply(reply)) => ServerEvent::Reply(Reply {
            id: reply.id,
            error: reply.error.map(Into::into),
            starts: starts(&reply.topics),
            topics: reply.topics.into_iter().map(Into::into).collect(),
            publish: reply.publish.map(Into::into),
            reference: reply.r#ref,
            payload: reply.payload,
        }),
        Some(Kind::Presence(event)) => ServerEvent::Presence(event.into()),
        Some(Kind::GoAway(go_away)) => {
            ServerEvent::GoAway(GoAway { reason: go_away.reason, endpoints: go_away.endpoints })
        }
        Some(Kind::Endpoints(endpoints)) => ServerEvent::Endpoints(endpoints.addresses),
        Some(Kind::Mark(v1::Mark { topic, position })) => ServerEvent::Mark { topic, position },
    }))
}

fn starts(topics: &[v1::TopicResult]) -> Vec<TopicStart> {
    if topics.iter().all(|topic| topic.position.is_empty()) {
        return Vec::new();
    }
    let start = |topic: &v1::TopicResult| TopicStart {
        position: topic.position.clone(),
        is_recovered: topic.recovered == Some(true),
    };
    topics.iter().map(start).collect()
}

impl From<v1::Error> for ServerError {
    fn from(error: v1::Error) -> Self {
        Self { code: error.code, message: error.message, hint: error.hint }
    }
}

impl From<v1::TopicResult> for TopicResult {
    fn from(result: v1::TopicResult) -> Self {
        Self {
            topic: result.topic,
            confirmed: result.confirmed,
            members: result.members,
            error: result.error.map(Into::into),
            lacks_latest: result.latest && result.position.is_empty(),
        }
    }
}

impl From<v1::PublishResponse> for Published {
    fn from(published: v1::PublishResponse) -> Self {
        let trace = |member: v1::MemberTrace| MemberTrace {
            node: member.node,
            subscriptions: member.subscriptions,
            took: member.took.and_then(|took| took.try_into().ok()),
            interested: member.interested,
        };
        Self {
            id: published.id,
            members: published.members,
            subscriptions: published.subscriptions,
            unknown: published.unknown,
            copies: published.copies,
            stored: published.stored,
            repeated: published.repeated,
            trace: published.trace.into_iter().map(trace).collect(),
        }
    }
}

impl From<v1::Gap> for Gap {
    fn from(gap: v1::Gap) -> Self {
        let reason = match gap.reason() {
            v1::gap::Reason::Unspecified => GapReason::Unspecified,
            v1::gap::Reason::SlowSubscriber => GapReason::SlowSubscriber,
            v1::gap::Reason::Link => GapReason::Link,
            v1::gap::Reason::MemberLost => GapReason::MemberLost,
            v1::gap::Reason::Reconnected => GapReason::Reconnected,
        };
        Self {
            topics: gap.topics,
            origin: Some(gap.origin).filter(|origin| !origin.is_empty()),
            missing: gap.missing,
            reason,
            certain: gap.certain,
        }
    }
}

impl From<v1::PresenceEvent> for PresenceEvent {
    fn from(event: v1::PresenceEvent) -> Self {
        let entries =
            |entries: Vec<v1::PresenceEntry>| entries.into_iter().map(Into::into).collect();
        let count = event.count.unwrap_or_default();
        Self {
            topic: event.topic,
            snapshot: event.snapshot,
            more: event.more,
            reset: event.reset,
            joins: entries(event.joins),
            updates: entries(event.updates),
            leaves: entries(event.leaves),
            count: PresenceCount { presences: count.presences, keys: count.keys },
            version: event.version,
        }
    }
}

impl From<v1::PresenceEntry> for PresenceEntry {
    fn from(entry: v1::PresenceEntry) -> Self {
        let since = entry.since.unwrap_or_default();
        let since_ms = since.seconds.saturating_mul(1_000) + i64::from(since.nanos) / 1_000_000;
        Self {
            key: entry.key,
            id: entry.id,
            reference: entry.r#ref,
            reference_before: entry.prev_ref,
            // A slice would keep the complete frame in memory.
            meta: Bytes::copy_from_slice(&entry.meta),
            node: entry.node,
            since_ms: u64::try_from(since_ms).unwrap_or(0),
            first_of_key: entry.first_of_key,
            last_of_key: entry.last_of_key,
            orphaned: entry.orphaned,
            leaves_in: entry.leaves_in.and_then(|left| left.try_into().ok()),
        }
    }
}

/// Converts the duration. One that is too long for protobuf becomes the longest.
pub(crate) fn proto_duration(duration: Duration) -> prost_types::Duration {
    let longest = prost_types::Duration { seconds: i64::MAX, nanos: 999_999_999 };
    duration.try_into().unwrap_or(longest)
}

/// Appends the request as a separate gRPC message.
pub(crate) fn put_request(out: &mut BytesMut, request: Request) {
    use v1::request::Kind;
    let (id, kind) = match request {
        Request::Hello { id, token, client, name, can_move, linger, epoch, overlap } => {
            let linger = linger.map(proto_duration);
            let resume_token = token.0;
            let hello = v1::Hello { resume_token, client, linger, epoch, overlap, name, can_move };
            (id, Kind::Hello(hello))
        }
        Request::Subscribe { id, topics, patterns, since } => {
            let since = topics.iter().zip(since).filter(|(_, since)| !since.is_empty());
            let since = since.map(|(topic, since)| (topic.clone(), since)).collect();
            (id, Kind::Subscribe(v1::SubscribeRequest { topics, patterns, since }))
        }
        Request::Unsubscribe { id, topics, patterns } => {
            (id, Kind::Unsubscribe(v1::SubscribeRequest { topics, patterns, ..Default::default() }))
        }
        Request::Track { id, update, restores, track, revision } => {
            let Track { topic, key, id: which, meta } = (*track).clone();
            let track = v1::TrackRequest { topic, key, id: which, meta, revision, restores };
            (id, if update { Kind::Update(track) } else { Kind::Track(track) })
        }
        Request::Untrack { id, untrack } => {
            let Untrack { topic, key, id: which, linger } = untrack;
            let linger = linger.map(proto_duration);
            (id, Kind::Untrack(v1::UntrackRequest { topic, key, id: which, linger }))
        }
        Request::Watch { id, topic, counts_only } => {
            (id, Kind::Watch(v1::WatchRequest { topic, counts_only }))
        }
        Request::Unwatch { id, topic } => {
            (id, Kind::Unwatch(v1::WatchRequest { topic, counts_only: false }))
        }
        Request::Bye { keep_session } => (0, Kind::Bye(v1::Bye { keep_session })),
    };
    let requests = vec![v1::Request { id, kind: Some(kind), prefetch: 0 }];
    put_message(out, &v1::ClientFrame { requests });
}

/// The refusal of a frame with one request, which is larger than `max`. The code names the largest
/// part of the request.
pub(crate) fn too_large(frame: Bytes, max: usize) -> Reply {
    use v1::request::Kind;
    let size = frame.len();
    let request = v1::ClientFrame::decode(frame).ok().and_then(|mut frame| frame.requests.pop());
    let v1::Request { id, kind, .. } = request.unwrap_or_default();
    let (code, hint) = match kind {
        Some(Kind::Track(track) | Kind::Update(track)) if track.meta.len() > size / 2 => {
            ("metadata_too_large", "every watcher receives the metadata: keep it small")
        }
        _ => ("frame_too_large", "use shorter names, or fewer topics at once"),
    };
    let message = format!("a request of {size} bytes is larger than limits.frame, {max}");
    let error = ServerError { code: code.to_owned(), message, hint: hint.to_owned() };
    Reply { id, error: Some(error), ..Reply::default() }
}

#[cfg(test)]
mod tests {
    use waxwing_proto::frames::PREFIX_LEN;

    use super::*;

    #[test]
    fn long_linger_is_sent_as_largest_duration() {
        let linger = Some(Duration::MAX);
        let untrack = Untrack { linger, ..Untrack::new("room", "alice") };
        let mut frame = BytesMut::new();
        put_request(&mut frame, Request::Untrack { id: 2, untrack });
        let mut frame = v1::ClientFrame::decode(&frame[PREFIX_LEN..]).unwrap();
        let Some(v1::request::Kind::Untrack(untrack)) = frame.requests.remove(0).kind else {
            panic!("the request is no untrack")
        };
        assert_eq!(untrack.linger.map(|linger| linger.seconds), Some(i64::MAX));
    }

    #[test]
    fn subscribe_has_positions_only_of_topics_with_history() {
        let topics = vec!["kept".to_owned(), "plain".to_owned()];
        let since = vec!["5m".to_owned(), String::new()];
        let mut frame = BytesMut::new();
        put_request(&mut frame, Request::Subscribe { id: 2, topics, patterns: Vec::new(), since });
        let mut frame = v1::ClientFrame::decode(&frame[PREFIX_LEN..]).unwrap();
        let Some(v1::request::Kind::Subscribe(subscribe)) = frame.requests.remove(0).kind else {
            panic!("the request is no subscribe")
        };
        assert_eq!(subscribe.topics, ["kept", "plain"]);
        let since: Vec<_> =
            subscribe.since.iter().map(|(topic, since)| (&**topic, &**since)).collect();
        assert_eq!(since, [("kept", "5m")]);
    }

    #[test]
    fn reply_shows_where_topics_begin() {
        let result = |position: &str, recovered| v1::TopicResult {
            position: position.to_owned(),
            recovered,
            ..v1::TopicResult::default()
        };
        let start = |position: &str, is_recovered| TopicStart {
            position: position.to_owned(),
            is_recovered,
        };
        let topics = [result("1", Some(true)), result("2", Some(false)), result("", None)];
        assert_eq!(starts(&topics), [start("1", true), start("2", false), start("", false)]);
        assert!(starts(&topics[2..]).is_empty());
    }
}
