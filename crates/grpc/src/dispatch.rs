//! Processes the requests of an open session, in the order in which they arrive.
//!
//! Publishes keep that order too. Only the confirmations of publishes and subscribes are awaited in
//! the background. Processing ends with the attachment.

use std::iter::once;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use tonic::Status;
use waxwing_base::types::Time;
use waxwing_broker::{BrokerError, DisconnectReason, PublishOptions, RateDecision};
use waxwing_router::Confirm;
use waxwing_runtime::supervise::YieldBudget;

use super::GrpcDeps;
use super::codec::{Malformed, SessionRequest};
use super::decode::{Decoder, Part, Run};
use super::pending::{Ended, Pending, ReplyTargets};
use super::pulse::Pulse;
use super::reading::{FrameReader, ReadError};
use super::session::status_of_reading;
use super::subscriptions::ChangeRequest;
use super::tracks::TrackBatch;

/// How long a session may wait per read if its namespace is slightly over its rate. So a client
/// that publishes continuously is slowed down, and receives no errors.
const RATE_PATIENCE: Duration = Duration::from_secs(1);
/// How long the node stops reading after it has refused a publish because of the rate. A refusal
/// costs as much as a publish.
const REFUSED_PAUSE: Duration = Duration::from_millis(50);
/// How long a client has to half-close its stream after a bye. If a response ends before its
/// request, haproxy reports an error to the client, which then assumes that messages are missing.
const HALF_CLOSE_TIMEOUT: Duration = Duration::from_millis(100);

/// The reading half of a stream, with the rest of the last read.
#[derive(Debug)]
pub(super) struct RequestReader {
    reader: FrameReader,
    decoder: Decoder,
    /// What arrived together with the hello.
    left: Option<Bytes>,
}

impl RequestReader {
    pub(super) fn new(reader: FrameReader, decoder: Decoder) -> Self {
        Self { reader, decoder, left: None }
    }

    /// Returns the first request of the stream alone, or `None` if the stream has ended.
    pub(super) async fn first(&mut self, deps: &GrpcDeps) -> Result<Option<Part>, Status> {
        loop {
            let limits = deps.limits.get();
            let read = self.reader.read(limits.frame).await;
            let Some(frames) = read.map_err(|error| status_of_reading(&error))? else {
                return Ok(None);
            };
            let mut requests = self.decoder.requests(frames, &limits);
            let part = requests.next().map_err(|error| {
                super::convert::status(tonic::Code::InvalidArgument, "malformed", error.to_string())
            })?;
            if part.is_some() {
                self.left = requests.rest();
                return Ok(part);
            }
        }
    }
}

/// Why no more requests are processed.
enum StreamEnd {
    /// The attachment has ended, and its reason is already set.
    Ended,
    Disconnect(DisconnectReason),
    Bye {
        id: u64,
        keep_session: bool,
    },
}

impl From<Ended> for StreamEnd {
    fn from(_: Ended) -> Self {
        Self::Ended
    }
}

impl From<Malformed> for StreamEnd {
    fn from(malformed: Malformed) -> Self {
        Self::Disconnect(DisconnectReason::Malformed(malformed.to_string()))
    }
}

impl From<ReadError> for StreamEnd {
    fn from(error: ReadError) -> Self {
        Self::Disconnect(match error {
            ReadError::TooLarge { size, max } => {
                super::count_limit("frame");
                DisconnectReason::FrameTooLarge { size, max }
            }
            ReadError::Broken => DisconnectReason::Lost,
            ReadError::Compressed
            | ReadError::BadGzip
            | ReadError::BadPrefix(_)
            | ReadError::Cut => DisconnectReason::Malformed(error.to_string()),
        })
    }
}

pub(super) async fn run(
    deps: &GrpcDeps,
    request_reader: &mut RequestReader,
    mut pending: Pending,
    pulse: &Pulse,
) {
    let Err(end) = process_requests(deps, request_reader, &mut pending, pulse).await;
    pending.flush();
    match end {
        StreamEnd::Ended => {}
        StreamEnd::Disconnect(reason) => pending.attachment.end(reason),
        StreamEnd::Bye { id, keep_session } => {
            let frame_max = pending.attachment.limits().frame;
            let half_closed = request_reader.reader.read(frame_max);
            let _ = tokio::time::timeout(HALF_CLOSE_TIMEOUT, half_closed).await;
            Box::pin(pending.attachment.leave_group()).await;
            if keep_session {
                pending.attachment.settle().await;
            }
            if id != 0 {
                pending.events.done(id);
                pending.flush();
            }
            pending.attachment.bye(keep_session).await;
        }
    }
}

/// Returns only when the stream ends. The error is the reason.
async fn process_requests(
    deps: &GrpcDeps,
    request_reader: &mut RequestReader,
    pending: &mut Pending,
    pulse: &Pulse,
) -> Result<std::convert::Infallible, StreamEnd> {
    let mut budget = YieldBudget::new(deps.clock);
    let (mut expected_keys, mut read_error) = (None, None::<Box<ReadError>>);
    loop {
        if let Some(error) = read_error.take() {
            return Err((*error).into());
        }
        let limits = pending.attachment.limits();
        let has_looked_up = expected_keys.take().is_some();
        let frames = match request_reader.left.take() {
            Some(frames) => frames,
            None => {
                let frames = {
                    let read = pin!(request_reader.reader.read(limits.frame));
                    budget.next(pending.wait(pulse.idle_until(read))).await??
                };
                match frames {
                    // The publishes that have arrived during a lookup share the next one.
                    Some(frames) if has_looked_up => {
                        let (all, error) = request_reader.reader.with_arrived(frames, limits.frame);
                        read_error = error;
                        all
                    }
                    Some(frames) => frames,
                    None => {
                        // The client has sent its last request, and still receives all replies.
                        pending.all_done().await?;
                        return Err(StreamEnd::Disconnect(DisconnectReason::Lost));
                    }
                }
            }
        };
        let now = deps.clock.now();
        let mut patience = RATE_PATIENCE;
        let mut requests = request_reader.decoder.requests(frames, &limits);
        loop {
            let next = requests.next();
            let before = match &next {
                Ok(Some(part)) => pending.tracks.take_before(part),
                Ok(None) | Err(_) => pending.tracks.take(),
            };
            if let Some(tracks) = before {
                track(deps, pending, tracks).await?;
                pending.room().await?;
            }
            let Some(part) = next? else { break };
            match part {
                Part::Run(run) => {
                    if pending.delays_publish(&run.topic) {
                        pending.wait_until(|it| !it.delays_publish(&run.topic)).await?;
                    }
                    let now = keep_to_rate(deps, pending, &mut patience, now).await?;
                    if !deps.broker.is_ready() {
                        pending.wait(deps.broker.until_ready()).await?;
                    }
                    if let Some(key) = run.messages.once
                        && expected_keys.is_none()
                        && deps.router.has_latest(&run.topic)
                    {
                        let keys = once((run.topic.clone(), key)).chain(requests.remaining_keys());
                        let user = pending.attachment.auth().subject();
                        expected_keys = Some(Box::new(deps.router.expect_keys(keys, user)));
                    }
                    match deps.router.split_by_history(&run.topic, &run.messages) {
                        None => publish(deps, pending, run, now).await?,
                        Some(parts) => {
                            let parts = run.split(parts);
                            Box::pin(publish_all(deps, pending, parts, &mut patience, now)).await?;
                        }
                    }
                }
                Part::Request { id, request: SessionRequest::Track(verb, request) } => {
                    pending.tracks.push(id, verb, request);
                    continue;
                }
                Part::Request { id, request } => {
                    process_request(deps, pending, id, request).await?
                }
                Part::Refused { id, error } => {
                    error.count();
                    pending.events.refused(id, &error);
                }
            }
            pending.room().await?;
        }
        pending.keyed = None;
        // Collect confirmations once per read, even if the client sends without a pause.
        pending.process_ready().await;
        pending.pace().await?;
        if std::mem::take(&mut pending.over_rate) {
            pending.wait(tokio::time::sleep(REFUSED_PAUSE)).await?;
        }
        pending.room().await?;
        if pending.attachment.closed().is_cancelled() {
            return Err(StreamEnd::Ended);
        }
    }
}

/// Delays the session while its namespace is over its rate, for at most `patience`. What still
/// exceeds the rate then is refused.
async fn keep_to_rate(
    deps: &GrpcDeps,
    pending: &mut Pending,
    patience: &mut Duration,
    now: Time,
) -> Result<Time, StreamEnd> {
    let Some(wait_for_rate) = pending.attachment.wait_for_rate(now).filter(|_| !patience.is_zero())
    else {
        return Ok(now);
    };
    let _ = pending.wait(tokio::time::timeout(*patience, wait_for_rate)).await?;
    let after = deps.clock.now();
    *patience = patience.saturating_sub(after - now);
    Ok(after)
}

async fn publish_all(
    deps: &GrpcDeps,
    pending: &mut Pending,
    runs: Vec<Run>,
    patience: &mut Duration,
    mut now: Time,
) -> Result<(), StreamEnd> {
    for run in runs {
        now = keep_to_rate(deps, pending, patience, now).await?;
        publish(deps, pending, run, now).await?;
        pending.room().await?;
    }
    Ok(())
}

async fn publish(
    deps: &GrpcDeps,
    pending: &mut Pending,
    run: Run,
    now: Time,
) -> Result<(), StreamEnd> {
    let Run { topic, flags, messages, ids } = run;
    let targets = ReplyTargets { ids, flags };
    let reach = match deps.broker.reach(&targets.flags.only_node) {
        Ok(reach) => reach,
        Err(error) => {
            pending.refuse(&targets.ids, &error);
            return Ok(());
        }
    };
    let confirm = targets.flags.confirm;
    let options = PublishOptions { exclude_self: targets.flags.exclude_self, reach, confirm };
    let keyed = pending.keyed.take().filter(|(last, _)| messages.once.is_some() && *last == topic);
    let mut decision = keyed.map_or_else(RateDecision::default, |(_, decision)| decision);
    let keyed_topic = messages.once.map(|_| topic.clone());
    let enqueued = pending.attachment.publish(topic, messages, options, &mut decision, now);
    pending.keyed = keyed_topic.map(|topic| (topic, decision));
    let enqueued = match enqueued {
        // `wait` would hold two more copies of this large future, also while the session is idle.
        Ok(enqueued) => pending.wait(pin!(enqueued)).await?.map_err(BrokerError::from),
        Err(error) => Err(error),
    };
    match enqueued {
        Err(error) => {
            pending.over_rate |= matches!(error, BrokerError::Rate { .. });
            pending.refuse(&targets.ids, &error);
        }
        Ok(mut enqueued) => {
            pending.attachment.note_slow(&mut enqueued);
            if confirm == Confirm::Cluster {
                pending.confirm(targets, enqueued);
            } else {
                // This does not wait for other members.
                let published = enqueued.confirmed().await;
                pending.published(&targets, &published);
            }
        }
    }
    Ok(())
}

async fn process_request(
    deps: &GrpcDeps,
    pending: &mut Pending,
    id: u64,
    request: SessionRequest,
) -> Result<(), StreamEnd> {
    match request {
        SessionRequest::Subscribe(names) => {
            pending.change(ChangeRequest { id, names, unsubscribes: false }).await?;
        }
        SessionRequest::Unsubscribe(names) => {
            pending.change(ChangeRequest { id, names, unsubscribes: true }).await?;
        }
        SessionRequest::Credit(messages) => {
            pending.attachment.add_credit(messages);
            if id != 0 {
                pending.events.done(id);
            }
        }
        SessionRequest::Bye { keep_session } => {
            if keep_session {
                pending.all_done().await?;
            } else {
                pending.all_but_reads_done().await?;
            }
            return Err(StreamEnd::Bye { id, keep_session });
        }
        SessionRequest::Untrack(request) => {
            pending.events.result(id, pending.attachment.untrack(&request))
        }
        SessionRequest::Watch { topic, counts_only } => watch(pending, id, &topic, counts_only),
        SessionRequest::Unwatch { topic } => {
            pending.events.result(id, pending.attachment.unwatch(&topic))
        }
        SessionRequest::JoinGroup { group, prefetch } => {
            pending.all_done().await?;
            pending.wait(deps.broker.until_ready()).await?;
            pending.events.result(id, pending.attachment.join_group(&group, prefetch));
        }
        SessionRequest::StopTaking => {
            pending.all_done().await?;
            pending.flush();
            let stopped = Box::pin(pending.attachment.stop_taking()).await;
            pending.events.result(id, stopped);
        }
        SessionRequest::Call(call) => {
            if !deps.broker.is_ready() {
                pending.wait(deps.broker.until_ready()).await?;
            }
            if let Err(error) = pending.attachment.call(id, &call) {
                pending.over_rate |= matches!(error, BrokerError::Rate { .. });
                pending.events.refused(id, &error);
            }
        }
        SessionRequest::Respond(response) => {
            let encode = |id, refusal: Option<&BrokerError>| response.encode(id, refusal);
            let sent = pending.attachment.respond(&response.reply_to, response.bytes(), encode);
            pending.events.result(id, sent);
        }
        // `process_requests` collects these.
        SessionRequest::Track(..) => {}
        SessionRequest::Hello(_) => {
            let error = BrokerError::Invalid(
                "the session is already open; send hello only once".to_owned(),
            );
            pending.events.refused(id, &error);
        }
        SessionRequest::Unknown => {
            let error = BrokerError::Invalid(
                "unknown request; this node may run an older version".to_owned(),
            );
            pending.events.refused(id, &error);
        }
    }
    Ok(())
}

/// Processes consecutive tracks of one read together, so that each shard is locked once.
async fn track(
    deps: &GrpcDeps,
    pending: &mut Pending,
    tracks: TrackBatch,
) -> Result<(), StreamEnd> {
    if !deps.broker.is_ready() {
        pending.wait(deps.broker.until_ready()).await?;
    }
    let TrackBatch { verb, ids, requests, .. } = tracks;
    for (id, answer) in ids.into_iter().zip(pending.attachment.track(verb, requests)) {
        if id != 0 || answer.is_err() {
            pending.events.tracked(id, answer);
        }
    }
    Ok(())
}

fn watch(pending: &mut Pending, id: u64, topic: &str, counts_only: bool) {
    match pending.attachment.watch(topic, counts_only) {
        Ok(checked) => {
            if id != 0 {
                pending.events.done(id);
            }
            // The reply comes before the snapshot.
            pending.flush();
            pending.attachment.begin_watch(checked);
        }
        Err(error) => pending.events.refused(id, &error),
    }
}
