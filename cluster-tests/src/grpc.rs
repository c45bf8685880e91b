//! A gRPC session that sends any frame that a test needs, valid or not. It panics if the node is
//! silent for too long.

use std::collections::VecDeque;

use bytes::Bytes;
use tonic::transport::Channel;
use tonic::{Code, Status};
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_proto::v1::event::Kind as EventKind;
use waxwing_proto::v1::request::Kind;

use crate::caller::{Action, ActionResult, Caller};
use crate::stream::{self, SessionStream};
use crate::wait::within;

pub async fn channel(node: &NodeHandle) -> Channel {
    let address = format!("http://{}", node.bound().grpc);
    let endpoint = Channel::from_shared(address).expect("the address is valid");
    within("the client connects", endpoint.connect()).await.expect("the client connects")
}

/// The stable code of an error, or all of the status if it has none.
pub fn code(status: &Status) -> String {
    stable_code(status).map_or_else(|| format!("{status:?}"), str::to_owned)
}

fn stable_code(status: &Status) -> Option<&str> {
    status.metadata().get("waxwing-code")?.to_str().ok()
}

/// Client side of one `Session.Open` stream.
#[derive(Debug)]
pub struct Session {
    /// Empty until the node has answered a hello.
    pub welcome: v1::Welcome,
    stream: SessionStream,
    events: VecDeque<EventKind>,
    /// The id of the last request of `run`.
    last_id: u64,
}

impl Session {
    pub async fn open(
        caller: &Caller,
        node: &NodeHandle,
        hello: v1::Hello,
    ) -> Result<Self, Status> {
        let mut session = Self::connect(caller, node, Some(hello)).await?;
        session.read_welcome().await?;
        Ok(session)
    }

    /// Opens a stream and sends nothing.
    pub async fn without_hello(caller: &Caller, node: &NodeHandle) -> Result<Self, Status> {
        Self::connect(caller, node, None).await
    }

    async fn connect(
        caller: &Caller,
        node: &NodeHandle,
        hello: Option<v1::Hello>,
    ) -> Result<Self, Status> {
        let first = hello.map(|hello| stream::frame(vec![(0, Kind::Hello(hello))]));
        let opening = SessionStream::open(channel(node).await, caller.clone(), 64, first);
        let stream = within("response headers arrive", opening).await?;
        let (welcome, events) = Default::default();
        Ok(Self { welcome, stream, events, last_id: 0 })
    }

    pub async fn hello(&mut self, hello: v1::Hello) -> v1::Welcome {
        self.send_one(0, Kind::Hello(hello)).await;
        self.read_welcome().await.expect("the node accepts the hello");
        self.welcome.clone()
    }

    async fn read_welcome(&mut self) -> Result<(), Status> {
        match self.next().await? {
            EventKind::Welcome(welcome) => self.welcome = welcome,
            other => panic!("{other:?} instead of a welcome"),
        }
        Ok(())
    }

    /// Sends all requests in one frame.
    pub async fn send(&self, requests: Vec<(u64, Kind)>) {
        self.send_frame(stream::frame(requests)).await;
    }

    /// Sends any bytes as one frame.
    pub async fn send_frame(&self, frame: Bytes) {
        within("a frame is sent", self.stream.send(frame)).await.expect("the stream is open");
    }

    pub async fn send_one(&self, id: u64, kind: Kind) {
        self.send(vec![(id, kind)]).await;
    }

    /// Half-closes the stream. The client can still receive.
    pub fn half_close(&mut self) {
        self.stream.half_close();
    }

    /// Returns the next frame, which may have no events.
    pub async fn frame(&mut self) -> v1::ServerFrame {
        let frame = within("a frame arrives", self.stream.receive()).await;
        frame.expect("the stream has no error").expect("the stream continues")
    }

    /// Returns the next event, or the status that ended the stream.
    pub async fn next(&mut self) -> Result<EventKind, Status> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Ok(event);
            }
            match within("an event arrives", self.stream.receive()).await? {
                Some(frame) => self.events.extend(frame.events.into_iter().filter_map(|e| e.kind)),
                None => return Err(Status::ok("")),
            }
        }
    }

    pub async fn event(&mut self) -> EventKind {
        self.next().await.expect("the stream is open")
    }

    /// Returns the next reply. Keeps presence events that arrive before it for later calls.
    pub async fn reply(&mut self) -> v1::Reply {
        let mut skipped = Vec::new();
        let reply = loop {
            match self.event().await {
                EventKind::Reply(reply) => break reply,
                EventKind::Presence(event) => skipped.push(EventKind::Presence(event)),
                other => panic!("{other:?} instead of a reply"),
            }
        };
        for event in skipped.into_iter().rev() {
            self.events.push_front(event);
        }
        reply
    }

    /// Returns the id and error code of the next reply. The code is empty if the request succeeded.
    pub async fn error_code(&mut self) -> (u64, String) {
        let reply = self.reply().await;
        (reply.id, reply.error.unwrap_or_default().code)
    }

    /// Returns the topic and text of the next `count` messages. Skips marks.
    pub async fn messages(&mut self, count: usize) -> Vec<(String, String)> {
        let mut received = Vec::new();
        while received.len() < count {
            match self.event().await {
                EventKind::Batch(batch) => received.extend(batch.messages.iter().map(|message| {
                    (batch.topic.clone(), String::from_utf8_lossy(&message.payload).into_owned())
                })),
                EventKind::Mark(_) | EventKind::Endpoints(_) => {}
                other => panic!("{other:?} among messages, after {received:?}"),
            }
        }
        received
    }

    /// Subscribes and waits for the reply.
    pub async fn subscribe(&mut self, topics: &[&str], patterns: &[&str]) {
        self.send_one(7, Kind::Subscribe(names(topics, patterns))).await;
        let reply = self.reply().await;
        assert_eq!(reply.id, 7);
        assert!(reply.topics.iter().all(|topic| topic.error.is_none()), "{reply:?}");
    }

    /// Sends a track or an update, and returns the reference of the presence.
    pub async fn tracked(&mut self, kind: Kind) -> String {
        self.send_one(9, kind).await;
        let reply = self.reply().await;
        assert_eq!((reply.id, reply.error), (9, None));
        reply.r#ref
    }

    pub async fn presence(&mut self) -> v1::PresenceEvent {
        match self.event().await {
            EventKind::Presence(event) => event,
            other => panic!("{other:?} instead of presence"),
        }
    }

    /// Returns all payloads up to and including `last`. Drops other events.
    pub async fn texts_until(&mut self, last: &str) -> Vec<String> {
        let mut texts = Vec::new();
        while texts.last().is_none_or(|text| text != last) {
            // Keep-alives must not extend the wait.
            let batch = within("messages arrive", async {
                loop {
                    if let EventKind::Batch(batch) = self.event().await {
                        break batch;
                    }
                }
            });
            let payloads = batch.await.messages.into_iter().map(|message| message.payload);
            texts.extend(payloads.map(|one| String::from_utf8_lossy(&one).into_owned()));
        }
        texts
    }

    /// Performs an action. Drops the events before its reply.
    pub async fn run(&mut self, action: Action) -> ActionResult {
        let kind = match action {
            Action::Publish(topic) => confirmed(topic, ""),
            Action::Subscribe(topic) => Kind::Subscribe(names(&[topic], &[])),
            Action::Pattern(glob) => Kind::Subscribe(names(&[], &[glob])),
            Action::Track(topic) => {
                let (topic, key) = (topic.to_owned(), "k".to_owned());
                Kind::Track(v1::TrackRequest { topic, key, ..Default::default() })
            }
            Action::Watch(topic) => {
                Kind::Watch(v1::WatchRequest { topic: topic.to_owned(), counts_only: false })
            }
        };
        self.last_id += 1;
        self.send_one(self.last_id, kind).await;
        loop {
            if let EventKind::Reply(reply) = self.event().await
                && reply.id == self.last_id
            {
                let of_topic = reply.topics.into_iter().find_map(|result| result.error);
                return reply.error.or(of_topic).map_or(Ok(()), |error| Err(error.code));
            }
        }
    }

    /// Ends the session, and waits for the end of the stream.
    pub async fn bye(mut self) {
        self.send_one(0, Kind::Bye(v1::Bye { keep_session: false })).await;
        self.end().await;
    }

    /// Waits for the end of the stream and returns its status. Drops the events before it.
    pub async fn end(&mut self) -> Status {
        loop {
            if let Err(status) = self.next().await {
                return status;
            }
        }
    }

    /// Like `end`. Returns the status code and the stable code, which may be empty.
    pub async fn end_codes(&mut self) -> (Code, String) {
        let status = self.end().await;
        (status.code(), stable_code(&status).unwrap_or_default().to_owned())
    }
}

pub fn names(topics: &[&str], patterns: &[&str]) -> v1::SubscribeRequest {
    let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    v1::SubscribeRequest {
        topics: owned(topics),
        patterns: owned(patterns),
        ..v1::SubscribeRequest::default()
    }
}

pub fn to(topic: &str, text: &str) -> v1::PublishRequest {
    v1::PublishRequest {
        topic: topic.to_owned(),
        payload: text.as_bytes().to_vec().into(),
        ..v1::PublishRequest::default()
    }
}

pub fn publish(topic: &str, text: &str) -> Kind {
    Kind::Publish(to(topic, text))
}

/// Publish request that the receiving node confirms.
pub fn confirmed(topic: &str, text: &str) -> Kind {
    Kind::Publish(v1::PublishRequest { confirm: v1::Confirm::Node.into(), ..to(topic, text) })
}

pub fn pairs(expected: &[(&str, &str)]) -> Vec<(String, String)> {
    expected.iter().map(|(topic, text)| ((*topic).to_owned(), (*text).to_owned())).collect()
}
