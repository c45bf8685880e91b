//! The clients of a simulation with history. They note in the models what they do and see.

use std::cell::{Cell, RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::client::{Positions, reason_name};
use cluster_tests::connector::Nodes;
use cluster_tests::history::Recorder;
use cluster_tests::rng::Rng;
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};
use tonic::Streaming;
use tonic::transport::Channel;
use waxwing_proto::v1::event::Kind as EventKind;
use waxwing_proto::v1::pub_sub_client::PubSubClient;
use waxwing_proto::v1::{
    Batch, Confirm, DeleteHistoryRequest, HistoryRequest, PublishRequest, ServerFrame,
    SubscribeRequest,
};

use waxwing_runtime::log;

use super::model::{Event, Loss, Message, Read, ReadKind, TopicModel};
use super::plan::{HistoryPlan, Kind, TopicPlan};

/// Longer than a node waits for the others.
pub(super) const ANSWERED_WITHIN: Duration = Duration::from_secs(10);
const PUBLISHED_WITHIN: Duration = Duration::from_secs(4);
/// A replay or a value has ended after this silence.
const SILENCE: Duration = Duration::from_millis(600);
/// The small topics then fill less than half of the small limit.
const MESSAGES_MAX: usize = 100;

pub(super) struct Clients {
    pub(super) plan: HistoryPlan,
    /// In the order of `HistoryPlan::topics`.
    pub(super) models: RefCell<Vec<TopicModel>>,
    /// Publishers and the moderator work while this is set.
    pub(super) is_changing: Cell<bool>,
    pub(super) has_wrong_clock: Cell<bool>,
    pub(super) open_changes: Cell<usize>,
    pub(super) recovered: Cell<u64>,
    nodes: Nodes,
    recorder: Recorder,
    connections: RefCell<BTreeMap<usize, Channel>>,
}

/// What a subscriber keeps over its connections.
#[derive(Default)]
pub(super) struct Subscriber {
    number: usize,
    topics: Vec<usize>,
    positions: Positions,
    /// For each topic, when the connection of its last loss began.
    last_losses: BTreeMap<usize, u64>,
}

fn numbers(batch: &Batch) -> impl Iterator<Item = usize> {
    batch.messages.iter().filter_map(|it| str::from_utf8(&it.payload).ok()?.trim_end().parse().ok())
}

/// `None` if the subscription has ended.
fn note_frame(frame: ServerFrame, read: &mut Read) -> Option<()> {
    for event in frame.events {
        match event.kind? {
            EventKind::Reply(reply) => {
                let result = reply.topics.first().filter(|it| it.error.is_none())?;
                read.loss = (result.recovered == Some(false)).then(|| result.reason.clone());
            }
            EventKind::Batch(batch) => read.messages.extend(numbers(&batch)),
            EventKind::Gap(gap) => read.loss = Some(reason_name(gap.reason()).to_owned()),
            EventKind::Mark(_) => {}
            _ => return None,
        }
    }
    Some(())
}

impl Clients {
    pub(super) fn new(plan: HistoryPlan, nodes: Nodes, recorder: Recorder) -> Self {
        Self {
            models: RefCell::new(plan.topics.iter().map(|_| TopicModel::default()).collect()),
            is_changing: Cell::new(true),
            has_wrong_clock: Cell::default(),
            open_changes: Cell::new(0),
            recovered: Cell::new(0),
            connections: RefCell::default(),
            plan,
            nodes,
            recorder,
        }
    }

    pub(super) fn now(&self) -> u64 {
        self.recorder.now_us() / 1_000
    }

    pub(super) fn model(&self, topic: usize) -> RefMut<'_, TopicModel> {
        RefMut::map(self.models.borrow_mut(), |models| &mut models[topic])
    }

    pub(super) fn topics(&self, is_selected: impl Fn(Kind) -> bool) -> Vec<usize> {
        (0..self.plan.topics.len()).filter(|it| is_selected(self.plan.topics[*it].kind)).collect()
    }

    /// A connection from before a restart would fail once.
    pub(super) fn disconnect(&self) {
        self.connections.borrow_mut().clear();
    }

    /// `None` after an error or the time limit. The next call then opens another connection.
    pub(super) async fn call<T: std::fmt::Debug>(
        &self,
        node: usize,
        within: Duration,
        request: impl AsyncFnOnce(&mut PubSubClient<Channel>) -> tonic::Result<tonic::Response<T>>,
    ) -> Option<T> {
        let (known, begun) = (self.connections.borrow().get(&node).cloned(), self.now());
        let channel = match known {
            Some(channel) => channel,
            None => self.nodes.connector.connect(node).await.ok()?,
        };
        self.connections.borrow_mut().insert(node, channel.clone());
        let mut client = PubSubClient::new(channel).max_decoding_message_size(usize::MAX);
        let answer = timeout(within, request(&mut client)).await.ok().and_then(Result::ok);
        let answer = answer.map(tonic::Response::into_inner);
        log::debug!(at = self.now(), begun, node, ?answer);
        if answer.is_none() {
            self.connections.borrow_mut().remove(&node);
        }
        answer
    }

    /// Publishes a new message. On a topic with keys, repeats it until it is confirmed.
    pub(super) async fn publish(&self, topic: usize, node: usize, rng: &mut Rng) {
        if !self.plan.topics[topic].has_keys {
            self.publish_once(topic, node).await;
            return;
        }
        let number = self.new_message(topic);
        while self.model(topic).messages[number].confirmed.is_none() && self.is_changing.get() {
            let [one, other] =
                [(); 2].map(|()| self.attempt(topic, number, rng.below(self.plan.nodes)));
            if rng.one_in(3) {
                tokio::join!(one, other);
            } else {
                one.await;
            }
            sleep(rng.ms(0..300)).await;
        }
        let back = if rng.one_in(3) { 30 } else { 4 };
        let earlier = number.saturating_sub(rng.below(back));
        if rng.one_in(2) && self.model(topic).messages[earlier].confirmed.is_some() {
            self.attempt(topic, earlier, node).await;
        }
    }

    /// Returns the number of the new message, or `None` without an answer.
    pub(super) async fn publish_once(&self, topic: usize, node: usize) -> Option<usize> {
        let number = self.new_message(topic);
        self.attempt(topic, number, node).await.map(|()| number)
    }

    fn new_message(&self, topic: usize) -> usize {
        let messages = &mut self.model(topic).messages;
        messages.push(Message { begun: self.now(), ..Message::default() });
        messages.len() - 1
    }

    /// Returns `None` without an answer.
    async fn attempt(&self, topic: usize, number: usize, node: usize) -> Option<()> {
        let plan = &self.plan.topics[topic];
        let attempt = self.model(topic).messages[number].attempts.len();
        self.model(topic).messages[number].attempts.push((node, self.now()..=u64::MAX));
        let was_confirmed = self.model(topic).messages[number].confirmed.is_some();
        let request = PublishRequest {
            topic: plan.name.clone(),
            text: number.to_string() + &" ".repeat(plan.bytes),
            once: if plan.has_keys { number.to_string() } else { String::new() },
            confirm: Confirm::Cluster.into(),
            ..PublishRequest::default()
        };
        let answer = self.call(node, PUBLISHED_WITHIN, async |it| it.publish(request).await).await;
        let (answer, message) = (answer?, &mut self.model(topic).messages[number]);
        let (_, time) = &mut message.attempts[attempt];
        *time = *time.start()..=self.now();
        message.is_published_again |= was_confirmed && !answer.repeated;
        let is_copied = answer.copies == 2 || self.plan.nodes == 1;
        if message.confirmed.is_none() && if plan.is_stored { answer.stored } else { is_copied } {
            message.is_copied = is_copied;
            message.is_ordered = is_copied && answer.unknown == 0 && message.attempts.len() == 1;
            message.confirmed = Some((self.now(), answer.id));
        }
        Some(())
    }

    /// Runs `change` with pauses until `is_changing` is cleared.
    async fn change(&self, mut rng: Rng, pause_ms: usize, change: impl AsyncFn(&mut Rng)) {
        self.open_changes.update(|it| it + 1);
        while self.is_changing.get() {
            change(&mut rng).await;
            sleep(rng.ms(0..pause_ms)).await;
        }
        self.open_changes.update(|it| it - 1);
    }

    pub(super) async fn run_publisher(self: Rc<Self>, topics: Vec<usize>, rng: Rng) {
        let publish = async |rng: &mut Rng| {
            // A burst has messages whose order counts.
            let topic = *rng.pick(&topics);
            for _ in 0..rng.within(1..5) {
                let has_room = self.model(topic).messages.len() < MESSAGES_MAX;
                if has_room || self.plan.topics[topic].kind == Kind::Price {
                    self.publish(topic, rng.below(self.plan.nodes), rng).await;
                }
            }
        };
        let pause_ms = if self.topics(|it| it == Kind::Log).is_empty() { 6_000 } else { 300 };
        self.change(rng, pause_ms, publish).await;
    }

    pub(super) async fn run_moderator(self: Rc<Self>, topics: Vec<usize>, rng: Rng) {
        let delete = async |rng: &mut Rng| {
            let topic = *rng.pick(&topics);
            let TopicPlan { kind, has_keys, .. } = self.plan.topics[topic];
            let count = self.model(topic).messages.len();
            let recent = if kind == Kind::Price { 1 } else { 6 };
            let number = count.checked_sub(1 + rng.below(recent));
            if kind == Kind::Log && !has_keys && rng.one_in(6) {
                self.delete(topic, None, rng).await;
            } else if number.is_some_and(|it| self.model(topic).messages[it].confirmed.is_some()) {
                self.delete(topic, number, rng).await;
            }
        };
        self.change(rng, 2_000, delete).await;
    }

    /// Deletes one message or all, and repeats that until no node is missing.
    pub(super) async fn delete(&self, topic: usize, number: Option<usize>, rng: &mut Rng) {
        let (plan, begun) = (&self.plan.topics[topic], self.now());
        let confirmed = number.and_then(|it| self.model(topic).messages[it].confirmed.clone());
        let id = confirmed.map(|(_, id)| id).unwrap_or_default();
        let request = DeleteHistoryRequest { topic: plan.name.clone(), id, user: String::new() };
        let each = |change: &dyn Fn(&mut Message)| match number {
            Some(number) => change(&mut self.model(topic).messages[number]),
            None => self.model(topic).messages.iter_mut().for_each(change),
        };
        let mut is_key_known = !plan.has_keys;
        while self.is_changing.get() {
            let (node, request) = (rng.below(self.plan.nodes), request.clone());
            each(&|it| it.may_be_deleted = true);
            let answer =
                self.call(node, ANSWERED_WITHIN, async |it| it.delete_history(request).await).await;
            log::debug!(topic = plan.name, number, "the answer to a deletion has arrived");
            each(&|it| it.may_be_deleted = true);
            // docs/guarantees.md: "If a deletion finds no message, it deletes no repeat of that
            // message either."
            is_key_known |= answer.as_ref().is_some_and(|it| it.messages > 0);
            if answer.is_some_and(|it| it.missing.is_empty()) {
                let is_covered =
                    |it: &Message| it.confirmed.as_ref().is_some_and(|(at, _)| *at < begun);
                let now = is_key_known.then(|| self.now());
                return each(&|it| it.deleted = it.deleted.or(now.filter(|_| is_covered(it))));
            }
            sleep(rng.ms(200..1_000)).await;
        }
    }

    pub(super) async fn run_reader(self: Rc<Self>, mut rng: Rng) {
        while self.is_changing.get() {
            let (topic, node) = (rng.below(self.plan.topics.len()), rng.below(self.plan.nodes));
            if self.plan.topics[topic].kind.has_value() {
                let (clients, stays) = (self.clone(), rng.ms(0..6_000));
                spawn_local(async move { clients.watch(topic, node, stays).await });
            } else {
                self.read(topic, node, ReadKind::All, rng.pick::<&str>(&["", "1h", "1000"])).await;
            }
            sleep(rng.ms(0..600)).await;
        }
    }

    /// Returns the position of the page, or `None` without an answer.
    pub(super) async fn read(
        &self,
        topic: usize,
        node: usize,
        kind: ReadKind,
        since: &str,
    ) -> Option<String> {
        let (name, begun) = (self.plan.topics[topic].name.clone(), self.now());
        // An age reveals each eviction, and would end the checks.
        let may_evict = self.plan.topics[topic].may_evict;
        // "The node converts an age into a time with its own clock."
        let since = if may_evict || self.has_wrong_clock.get() { "" } else { since };
        let request = HistoryRequest { topic: name, since: since.to_owned(), limit: 1_000 };
        let page = self.call(node, ANSWERED_WITHIN, async |it| it.history(request).await).await?;
        let (time, messages) =
            (begun..=self.now(), page.batches.iter().flat_map(numbers).collect());
        let loss = (!page.recovered).then_some(page.reason);
        self.model(topic).reads.push(Read { kind, node, time, messages, loss });
        Some(page.position)
    }

    /// Reads all messages, as a client that later subscribes with the position of the page.
    pub(super) async fn read_as_subscriber(&self, topic: usize, node: usize) -> Option<Subscriber> {
        let position = self.read(topic, node, ReadKind::All, "").await?;
        let mut subscriber = self.new_subscriber(vec![topic]);
        subscriber.positions.replace(&self.plan.topics[topic].name, &position);
        let model = &mut *self.model(topic);
        let Read { time, messages, loss, .. } = model.reads.last()?.clone();
        let (at, events) = (*time.end(), model.streams.get_mut(&subscriber.number)?);
        events.push((0, Event::Joined));
        events.extend(loss.map(|reason| (at, Event::Loss(Loss { reason, since: 0, time }))));
        events.extend(messages.into_iter().map(|it| (at, Event::Message(it))));
        Some(subscriber)
    }

    /// Its number follows those of all others.
    pub(super) fn new_subscriber(&self, topics: Vec<usize>) -> Subscriber {
        let last = |topic: &usize| self.model(*topic).streams.keys().next_back().copied();
        let number = topics.iter().filter_map(last).max().map_or(0, |last| last + 1);
        topics.iter().for_each(|it| _ = self.model(*it).streams.insert(number, Vec::new()));
        Subscriber { number, topics, ..Subscriber::default() }
    }

    pub(super) async fn subscribe(
        &self,
        node: usize,
        request: SubscribeRequest,
    ) -> Option<Streaming<ServerFrame>> {
        self.call(node, ANSWERED_WITHIN, async |it| it.subscribe(request).await).await
    }

    /// Like `read`, through a subscription.
    pub(super) async fn replay(&self, topic: usize, node: usize) -> Option<()> {
        let (mut read, mut stream) = self.join(topic, node, Some("1h")).await?;
        let mut arrivals = BTreeSet::from([self.now()]);
        while let Ok(frame) = timeout(SILENCE, stream.message()).await {
            arrivals.insert(self.now());
            note_frame(frame.ok()??, &mut read)?;
        }
        read.kind = ReadKind::Replay(arrivals.len());
        self.note_read(topic, read);
        Some(())
    }

    /// Notes the value that a new subscriber receives, and then all its values for some time.
    pub(super) async fn watch(&self, topic: usize, node: usize, stays: Duration) -> Option<()> {
        let (mut read, mut stream) = self.join(topic, node, None).await?;
        while read.messages.is_empty()
            && let Ok(frame) = timeout(SILENCE, stream.message()).await
        {
            note_frame(frame.ok()??, &mut read)?;
        }
        self.note_read(topic, read.clone());
        let following = async {
            while let Ok(Some(frame)) = stream.message().await
                && note_frame(frame, &mut read).is_some()
            {}
        };
        let _ = timeout(stays, following).await;
        self.note_read(topic, Read { kind: ReadKind::Values, ..read });
        Some(())
    }

    /// Subscribes to one topic, and reads the first frame.
    async fn join(
        &self,
        topic: usize,
        node: usize,
        since: Option<&str>,
    ) -> Option<(Read, Streaming<ServerFrame>)> {
        let (name, time) = (self.plan.topics[topic].name.clone(), self.now()..=u64::MAX);
        let since = since.map(|since| (name.clone(), since.to_owned())).into_iter().collect();
        let request = SubscribeRequest { topics: vec![name], since, patterns: Vec::new() };
        let mut stream = self.subscribe(node, request).await?;
        let mut read = Read { kind: ReadKind::Value, node, time, messages: Vec::new(), loss: None };
        note_frame(timeout(ANSWERED_WITHIN, stream.message()).await.ok()?.ok()??, &mut read)?;
        Some((read, stream))
    }

    fn note_read(&self, topic: usize, read: Read) {
        log::debug!(at = self.now(), topic = self.plan.topics[topic].name, ?read);
        let time = *read.time.start()..=self.now();
        self.model(topic).reads.push(Read { time, ..read });
    }

    /// Receives these topics. It often leaves, and returns to any node with its positions.
    pub(super) async fn run_subscriber(
        self: Rc<Self>,
        number: usize,
        topics: Vec<usize>,
        mut rng: Rng,
    ) {
        topics.iter().for_each(|it| _ = self.model(*it).streams.insert(number, Vec::new()));
        let mut subscriber = Subscriber { number, topics, ..Subscriber::default() };
        // Some subscribers stay connected during a whole fault.
        let stays_ms = if number.is_multiple_of(2) { 500..5_000 } else { 5_000..25_000 };
        loop {
            let following = self.follow(&mut subscriber, rng.below(self.plan.nodes));
            let has_left = timeout(rng.ms(stays_ms.clone()), following).await.is_err();
            let is_away = has_left && self.is_changing.get();
            sleep(rng.ms(if is_away { 0..5_000 } else { 50..300 })).await;
        }
    }

    /// Receives until the stream ends.
    pub(super) async fn follow(&self, subscriber: &mut Subscriber, node: usize) -> Option<()> {
        let Subscriber { number, topics, positions, last_losses } = subscriber;
        let names: Vec<_> = topics.iter().map(|it| self.plan.topics[*it].name.clone()).collect();
        let index = |name: &str| Some(topics[names.iter().position(|it| it == name)?]);
        let since =
            names.iter().filter_map(|it| Some((it.clone(), positions.since(it)?))).collect();
        let (request, begun) =
            (SubscribeRequest { topics: names.clone(), since, patterns: Vec::new() }, self.now());
        let mut stream = self.subscribe(node, request).await?;
        let note = |topic, event| {
            self.model(topic).streams.entry(*number).or_default().push((self.now(), event))
        };
        loop {
            for event in stream.message().await.ok()??.events {
                log::debug!(at = self.now(), subscriber = number, node, ?event);
                let mut note_loss = |topic, reason: &str, from| {
                    let since = last_losses.insert(topic, begun).unwrap_or(1);
                    note(
                        topic,
                        Event::Loss(Loss {
                            reason: reason.to_owned(),
                            since,
                            time: from..=self.now(),
                        }),
                    );
                };
                match event.kind? {
                    EventKind::Reply(reply) => {
                        for result in reply.topics.iter().filter(|it| it.error.is_none()) {
                            let topic = index(&result.topic)?;
                            match result.recovered {
                                None => note(topic, Event::Joined),
                                Some(true) => self.recovered.update(|it| it + 1),
                                Some(false) => note_loss(topic, &result.reason, begun),
                            }
                            positions.replace(&result.topic, &result.position);
                        }
                    }
                    EventKind::Batch(batch) => {
                        let topic = index(&batch.topic)?;
                        batch
                            .messages
                            .iter()
                            .for_each(|it| positions.receive(&batch.topic, &it.id));
                        numbers(&batch).for_each(|it| note(topic, Event::Message(it)));
                    }
                    EventKind::Gap(gap) => {
                        let lost = if gap.topics.is_empty() { &names } else { &gap.topics };
                        for topic in lost.iter().filter_map(|it| index(it)) {
                            note_loss(topic, reason_name(gap.reason()), self.now());
                        }
                    }
                    EventKind::Mark(mark) => positions.replace(&mark.topic, &mark.position),
                    _ => return None,
                }
            }
        }
    }
}
