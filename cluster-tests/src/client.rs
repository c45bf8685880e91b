//! A test client for the gRPC API, which records what it observes.
//!
//! The client reads only while a method waits for something, so a test can stop reading by calling
//! none. Every event is recorded when it is read.

mod error;
mod frames;
mod positions;
mod presence;
mod publishing;
mod reading;
mod subscribing;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::timeout;
use tonic::transport::Channel;
use waxwing_proto::v1::event::Kind as EventKind;
use waxwing_proto::v1::request::Kind as RequestKind;
use waxwing_proto::v1::{Bye, Hello, Reply, Request, Welcome};

use crate::caller::Caller;
use crate::history::{Actor, Kind, Numbered, Op, Recorder};
use crate::stream::{self, SessionStream};
pub use error::ClientError;
pub(crate) use frames::channel;
pub use frames::{Gap, Got, Message, reason_name};
pub use positions::Positions;
pub use publishing::Counted;

/// Time limit for a reply. It is long enough for a debug build on a busy machine, and not a
/// guarantee of the server.
pub const TIMEOUT: Duration = Duration::from_secs(10);
/// Number of frames that may wait for the transport. Publishing waits while there are more.
const SEND_QUEUE_LEN: usize = 8;

#[derive(Debug)]
pub struct Client {
    pub welcome: Welcome,
    actor: Actor,
    stream: SessionStream,
    arrived: VecDeque<Got>,
    /// Of the events that `event` has returned.
    positions: Positions,
    replies: BTreeMap<u64, Reply>,
    /// Numbered publishes without a known outcome, by request id.
    open: BTreeMap<u64, Numbered>,
    next_id: u64,
    next_seq: u64,
    recorder: Recorder,
    connection: Channel,
}

impl Client {
    /// Opens a new session.
    pub async fn open(node: &str, name: &str, recorder: &Recorder) -> Result<Self, ClientError> {
        Self::attach(node, name, 0, Hello::default(), recorder).await
    }

    /// Opens an attachment. `attachment` is its number in the history.
    pub async fn attach(
        node: &str,
        name: &str,
        attachment: u32,
        hello: Hello,
        recorder: &Recorder,
    ) -> Result<Self, ClientError> {
        Self::over(channel(node).await?, name, attachment, hello, recorder).await
    }

    /// Opens an attachment over an existing connection, on any network.
    pub async fn over(
        connection: Channel,
        name: &str,
        attachment: u32,
        hello: Hello,
        recorder: &Recorder,
    ) -> Result<Self, ClientError> {
        let hello = Hello { client: format!("cluster-tests/{name}"), ..hello };
        let linger_ms = presence::millis(hello.linger.as_ref());
        let first = Some(stream::frame(vec![(1, RequestKind::Hello(hello))]));
        let opened =
            SessionStream::open(connection.clone(), Caller::default(), SEND_QUEUE_LEN, first);
        let answer =
            timeout(TIMEOUT, opened).await.map_err(|_| ClientError::timeout("response headers"))?;
        let stream = answer.map_err(ClientError::Refused)?;
        let mut client = Self {
            welcome: Welcome::default(),
            actor: Actor { proc: name.to_owned(), attachment, node: String::new() },
            stream,
            arrived: VecDeque::new(),
            positions: Positions::default(),
            replies: BTreeMap::new(),
            open: BTreeMap::new(),
            next_id: 2,
            next_seq: 1,
            recorder: recorder.clone(),
            connection,
        };
        client.await_welcome(linger_ms).await?;
        Ok(client)
    }

    async fn await_welcome(&mut self, linger_ms: u64) -> Result<(), ClientError> {
        let read = timeout(TIMEOUT, self.stream.receive()).await;
        let frame = read
            .map_err(|_| ClientError::timeout("welcome"))?
            .map_err(ClientError::Refused)?
            .ok_or_else(|| ClientError::Ended("without a welcome".to_owned()))?;
        let mut kinds = frame.events.into_iter().filter_map(|event| event.kind);
        match kinds.next() {
            Some(EventKind::Welcome(welcome)) => {
                self.actor.node.clone_from(&welcome.node);
                let (session, resumed) = (welcome.session_id.clone(), welcome.resumed);
                let epoch = welcome.epoch;
                self.record(Kind::Event, Op::Attached { session, resumed, epoch, linger_ms });
                self.welcome = welcome;
            }
            Some(EventKind::Reply(Reply { error: Some(error), .. })) => {
                return Err(ClientError::Rejected(error));
            }
            other => return Err(ClientError::Unexpected(format!("{other:?} before a welcome"))),
        }
        kinds.for_each(|kind| self.handle(kind));
        Ok(())
    }

    pub fn name(&self) -> &str {
        &self.actor.proc
    }

    /// Name of the node to which the client is attached.
    pub fn node(&self) -> &str {
        &self.actor.node
    }

    /// Publisher name in numbered messages.
    pub fn publisher(&self) -> String {
        format!("{}.{}", self.actor.proc, self.actor.attachment)
    }

    pub fn attachment(&self) -> u32 {
        self.actor.attachment
    }

    /// What the client has of each topic with history, up to the last event that it has returned.
    pub fn positions(&self) -> &Positions {
        &self.positions
    }

    /// Sends one request and waits for its reply.
    pub async fn request(&mut self, kind: RequestKind) -> Result<Reply, ClientError> {
        let id = self.send(kind).await?;
        let reply = self.reply(id).await?;
        match reply.error {
            Some(error) => Err(ClientError::Rejected(error)),
            None => Ok(reply),
        }
    }

    /// Sends one request and returns its id.
    pub async fn send(&mut self, kind: RequestKind) -> Result<u64, ClientError> {
        let id = self.next_request_id();
        self.send_frame(vec![Request { id, kind: Some(kind), prefetch: 0 }]).await?;
        Ok(id)
    }

    pub async fn send_frame(&mut self, requests: Vec<Request>) -> Result<(), ClientError> {
        match timeout(TIMEOUT * 3, self.stream.send(stream::encode(requests))).await {
            Ok(Ok(())) => Ok(()),
            // The response stream has the reason.
            Ok(Err(_)) => Err(self.end_reason().await),
            Err(_) => Err(ClientError::timeout("room in the send queue")),
        }
    }

    fn next_request_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    /// Leaves. The session ends unless `keep_session` is true. Events that are on their way can
    /// still be read.
    pub async fn bye(&mut self, keep_session: bool) -> Result<(), ClientError> {
        self.record(Kind::Invoke, Op::Bye { keep_session });
        self.send(RequestKind::Bye(Bye { keep_session })).await?;
        Ok(())
    }

    /// Records that the client stops reading, so that checkers expect no further events.
    pub fn record_abandoned(&self) {
        self.record(Kind::Event, Op::Ended { how: "given up".to_owned() });
    }

    fn record(&self, kind: Kind, op: Op) {
        self.recorder.add(&self.actor, kind, op);
    }

    /// Returns the hello for an attachment that resumes this session.
    pub fn resume_hello(&self, overlap: bool) -> Hello {
        Hello {
            resume_token: Bytes::clone(&self.welcome.resume_token),
            epoch: self.welcome.epoch,
            overlap,
            ..Hello::default()
        }
    }
}
