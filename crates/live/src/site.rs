//! The task for the parts of one namespace. It carries out the steps of the schedule: it subscribes
//! to topics, calls the backend, and puts frames into the mailboxes of pages.
//!
//! `renders` calls the backend for a group, and `events` for one part. `turns` limits these calls.
//! `pieces` forwards streamed output and rows, and `replays` sends earlier output.
//!
//! Invariant: only this task sends HTML to a part. So each delta starts from the HTML that the page
//! has received last.

mod events;
mod pieces;
mod renders;
mod replays;
mod turns;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, AbortHandle, Abortable, BoxStream, FuturesUnordered, SelectAll};
use tokio::sync::{mpsc, oneshot};
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_broker::AuthContext;
use waxwing_handlers::HandlerError;
use waxwing_pubsub::Batch;
use waxwing_pubsub::pieces::TOPIC_PREFIX;
use waxwing_pubsub::split_map::SplitMap;
use waxwing_replicator::Query;
use waxwing_webhook::Call;

pub(crate) use events::WaitingEvent;
pub(crate) use replays::WaitingReplay;

use super::answer::Rendered;
use waxwing_rights::Handler;

use super::call::Subject;
use super::frames::{Html, HtmlId, Page};
use super::schedule::{PartId, Pause, Schedule, ScheduleLimits, Step};
use super::seal::Sealer;
use super::view::View;
use super::{Join, NextNews, PartEnd, PartError, PartNews, PartReport, Shared, Track};
use events::{AnsweredEvent, QueuedEvent};
use pieces::{PieceTopic, RecentRows};
use renders::AnsweredRender;
use turns::Turns;

/// LiveView gives a join up after 10 s.
const JOIN_TIME_MAX: Duration = Duration::from_secs(8);

#[derive(Debug)]
pub(crate) enum Input {
    Join(Box<NewPart>),
    Event(PartId, Box<WaitingEvent>),
    Renew { id: PartId, auth: AuthContext, reference: Option<Box<str>>, done: oneshot::Sender<()> },
    Replay(Box<WaitingReplay>),
    Leave(PartId),
    Report(SessionId, oneshot::Sender<Vec<PartReport>>),
}

#[derive(Debug)]
pub(crate) struct NewPart {
    pub(crate) id: PartId,
    pub(crate) join: Join,
    pub(crate) news: oneshot::Sender<PartNews>,
}

pub(crate) struct Site {
    shared: Arc<Shared>,
    namespace: Namespace,
    schedule: Schedule<QueuedEvent>,
    parts: SplitMap<PartId, OpenPart>,
    /// The latest time for the reply to each join.
    joins: BTreeSet<(Time, PartId)>,
    turns: Turns,
    subscriptions: SplitMap<Arc<str>, AbortHandle>,
    piece_topics: SplitMap<Arc<str>, PieceTopic>,
    recent_rows: RecentRows,
    changes: SelectAll<Abortable<BoxStream<'static, Change>>>,
    running: FuturesUnordered<BoxFuture<'static, Done>>,
    /// What this site has added to the node's numbers of parts and groups.
    counted: [u64; 2],
}

/// News from a subscription.
struct Change {
    topic: Arc<str>,
    /// Empty unless the topic can have pieces.
    batches: Vec<Arc<Batch>>,
    /// The parts must render, whatever the batches contain.
    must_render: bool,
}

struct OpenPart {
    auth: AuthContext,
    page: Page,
    /// `None` before the first render, and if the node has no room for it.
    html: Option<Arc<Html>>,
    /// Present until the join has its reply.
    join: Option<Box<OpenJoin>>,
    /// Why the last render has failed.
    failure: Option<Box<HandlerError>>,
    /// Rows have changed the page since its last HTML.
    has_rows: bool,
    /// The part has skipped output, because its page did not read.
    lacks_output: bool,
    has_replay: bool,
    /// The part receives its next render, even if other parts have filled the line meanwhile.
    has_turn: bool,
    /// What the connection knows of the view's `track`.
    track: Track,
    news: oneshot::Sender<PartNews>,
}

#[derive(PartialEq, Eq, Hash)]
struct OpenJoin {
    reference: Box<str>,
    version: Option<String>,
}

enum Done {
    Render(Box<AnsweredRender>),
    Event(Box<AnsweredEvent>),
    Replay(Box<WaitingReplay>, Result<String, PartError>),
    HasRoom(PartId),
}

impl Site {
    pub(crate) fn new(shared: Arc<Shared>, namespace: Namespace) -> Self {
        Self {
            schedule: Schedule::new(schedule_limits(&shared)),
            shared,
            namespace,
            parts: SplitMap::default(),
            joins: BTreeSet::new(),
            turns: Turns::default(),
            subscriptions: SplitMap::default(),
            piece_topics: SplitMap::default(),
            recent_rows: RecentRows::default(),
            changes: SelectAll::new(),
            running: FuturesUnordered::new(),
            counted: [0; 2],
        }
    }

    /// Runs until the namespace has no parts and no calls.
    pub(crate) async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<Input>) {
        let (clock, shutdown) =
            (self.shared.deps.clock, self.shared.deps.supervisor.shutdown().clone());
        while !self.try_end(&inbox) {
            let due =
                self.schedule.next_timer().into_iter().chain(self.joins.first().map(|it| it.0));
            let wait = due.min().map(|at| at.since(clock.now()));
            tokio::select! {
                Some(input) = inbox.recv() => self.receive(input),
                Some(change) = self.changes.next() => self.changed(change).await,
                Some(done) = self.running.next() => self.finish(done).await,
                () = tokio::time::sleep(wait.unwrap_or_default()), if wait.is_some() => {
                    self.run_timers(clock.now());
                }
                () = shutdown.cancelled() => return,
            }
            self.take_steps().await;
            self.count([self.parts.len(), self.schedule.groups()]);
            share_turn().await;
        }
    }

    fn try_end(&self, inbox: &mpsc::UnboundedReceiver<Input>) -> bool {
        if !self.parts.is_empty() || !self.running.is_empty() {
            return false;
        }
        let mut sites = self.shared.sites.lock();
        inbox.is_empty() && sites.remove(&self.namespace).is_some()
    }

    fn receive(&mut self, input: Input) {
        match input {
            Input::Join(new) => self.join(*new),
            Input::Event(id, event) => self.queue_event(id, *event),
            Input::Renew { id, auth, reference, done } => {
                self.renew(id, auth, reference.as_deref());
                let _ = done.send(());
            }
            Input::Replay(waiting) => self.begin_replay(waiting),
            Input::Leave(id) => self.end(id, PartError::Lost),
            Input::Report(session, reply) => _ = reply.send(self.report(session)),
        }
    }

    async fn changed(&mut self, Change { topic, batches, mut must_render }: Change) {
        if let Some(piece_topic) = self.piece_topics.get(&topic) {
            piece_topic.is_confirmed.send_replace(true);
            must_render |= self.receive_pieces(&topic, &batches).await;
        }
        if must_render {
            self.schedule.changed(&topic, self.shared.deps.clock.now());
        }
    }

    async fn finish(&mut self, done: Done) {
        match done {
            Done::Render(answered) => self.finish_render(*answered).await,
            Done::Event(answered) => self.finish_event(*answered).await,
            Done::Replay(waiting, response) => self.finish_replay(*waiting, response),
            Done::HasRoom(id) => {
                self.parts.modify(&id, |part| part.has_turn = true);
                self.schedule.set_pause(id, None);
                self.repeat_output(id);
            }
        }
    }

    fn run_timers(&mut self, now: Time) {
        self.schedule.limits = schedule_limits(&self.shared);
        self.schedule.run_timers(now);
        while let Some(&(_, id)) = self.joins.first().filter(|(at, _)| *at <= now) {
            self.joins.pop_first();
            if let Some(part) = self.parts.get_mut(&id).filter(|part| part.join.is_some()) {
                let failure = part.failure.take().map_or(HandlerError::Busy, |it| *it);
                self.end(id, failure.into());
            }
        }
    }

    async fn take_steps(&mut self) {
        while let Some(step) = self.schedule.next_step() {
            match step {
                Step::Render(render) => self.begin_render(render),
                Step::Event { part, view, event } => self.begin_event(part, view, event),
                Step::Forget(topic) => self.unsubscribe_unused(&[topic]),
            }
            share_turn().await;
        }
    }

    fn join(&mut self, NewPart { id, join, news }: NewPart) {
        let Join { auth, claim, page, reference, since, seal, version } = join;
        let track = Track::at_join(&claim, seal.as_deref());
        let mut view = claim.into_view(&auth, id);
        if let Err(error) = restore_state(&auth, &mut view, seal.as_deref())
            .and_then(|()| self.subscribe(&auth, &view))
        {
            let _ = news.send(PartNews::Ended(PartEnd { error, has_joined: false }));
            return;
        }
        let join = Some(Box::new(OpenJoin { reference, version }));
        let part = OpenPart {
            auth,
            page,
            html: None,
            join,
            failure: None,
            has_rows: false,
            lacks_output: false,
            has_replay: false,
            has_turn: false,
            track,
            news,
        };
        self.parts.insert(id, part);
        self.joins.insert((since + JOIN_TIME_MAX, id));
        self.schedule.join(id, view);
    }

    fn renew(&mut self, id: PartId, auth: AuthContext, reference: Option<&str>) {
        let (Some(part), Some(view)) = (self.parts.get_mut(&id), self.schedule.view(id)) else {
            return;
        };
        let seal = seal(&self.shared, &auth, view);
        let response = part.page.event_response(Vec::new(), seal, &Rendered::default());
        part.auth = auth;
        self.send_reply(id, reference, &response);
    }

    fn send_reply(&mut self, id: PartId, reference: Option<&str>, response: &str) {
        let (Some(part), Some(view)) = (self.parts.get(&id), self.schedule.view(id)) else {
            return;
        };
        if !self.send(id, part.page.reply(&view.channel, reference, response)) {
            self.pause(id);
        }
    }

    fn end(&mut self, id: PartId, error: PartError) {
        self.schedule.leave(id);
        if let Some(part) = self.parts.remove(&id) {
            let has_joined = part.join.is_none();
            let _ = part.news.send(PartNews::Ended(PartEnd { error, has_joined }));
        }
    }

    /// Lets the part's connection move its user's presence, if the view has another `track`.
    fn report_track(&mut self, id: PartId, view: &View) {
        let Some(part) = self.parts.get_mut(&id) else { return };
        if matches!(&part.track, Track::Known(topic) if *topic == view.track) {
            return;
        }
        part.track = Track::Known(view.track.clone());
        let (news, next) = oneshot::channel();
        let moved = PartNews::Tracks(view.track.clone(), NextNews(next));
        let _ = std::mem::replace(&mut part.news, news).send(moved);
    }

    /// Subscribes to all topics of the view, or to none. The schedule must receive the view next.
    fn subscribe(&mut self, auth: &AuthContext, view: &View) -> Result<(), PartError> {
        for topic in &view.topics {
            if self.subscriptions.contains_key(topic) {
                continue;
            }
            let changes = self.shared.deps.broker.changes(auth, topic);
            let changes = changes.inspect_err(|_| self.unsubscribe_unused(&view.topics))?;
            let changes = stream::unfold((changes, topic.clone()), async |(mut changes, topic)| {
                let (has_pieces, mut batches) = (topic.starts_with(TOPIC_PREFIX), Vec::new());
                let keep = |batch| batches.extend(has_pieces.then_some(batch));
                let must_render = changes.next(keep).await || !has_pieces;
                Some((Change { topic: topic.clone(), batches, must_render }, (changes, topic)))
            });
            let (changes, subscription) = stream::abortable(changes.boxed());
            self.changes.push(changes);
            if topic.starts_with(TOPIC_PREFIX) {
                self.piece_topics.insert(topic.clone(), PieceTopic::default());
            }
            self.subscriptions.insert(topic.clone(), subscription);
        }
        Ok(())
    }

    fn unsubscribe_unused(&mut self, topics: &[Arc<str>]) {
        for topic in topics.iter().filter(|topic| !self.schedule.has_topic(topic)) {
            self.subscriptions.remove(topic).inspect(AbortHandle::abort);
            self.piece_topics.remove(topic);
        }
    }

    /// Makes a call about this view, with the people who are online.
    fn call(&self, view: &View, make: impl FnOnce(Subject<'_>) -> Call) -> Call {
        // The list is for a complete group, so the removal of one viewer must not empty it.
        let (deps, node) = (&self.shared.deps, AuthContext::anonymous(self.namespace.clone()));
        let list = |topic: &Arc<str>| deps.broker.presence_list(&node, topic, &Query::default());
        let presences = view.track.as_ref().and_then(|topic| list(topic).ok());
        let (namespace, at_ms) = (self.namespace.as_str(), deps.clock.unix_ms());
        make(Subject { namespace, view, presences: presences.as_ref(), at_ms })
    }

    fn html(&self, text: String, title: Option<String>) -> Arc<Html> {
        let max = self.shared.deps.limits.get().live_bytes;
        let id = HtmlId(self.shared.last_html.fetch_add(1, Ordering::Relaxed));
        Arc::new(Html::new(id, text, title, &self.shared.html_bytes, max))
    }

    /// Sends a frame, and returns whether the page has room for more. If not, pass the part to
    /// `pause`.
    fn send(&self, id: PartId, frame: Bytes) -> bool {
        self.parts.get(&id).is_none_or(|part| part.page.mailbox.push_render(frame))
    }

    /// Lets a part skip versions until its page and its line have room.
    fn pause(&mut self, id: PartId) {
        let Some(part) = self.parts.get(&id) else { return };
        let pause = if part.page.mailbox.has_room() { Pause::Renders } else { Pause::All };
        if !self.schedule.set_pause(id, Some(pause)) {
            return;
        }
        let mailbox = part.page.mailbox.clone();
        self.running.push(Box::pin(async move {
            mailbox.room_for_render().await;
            Done::HasRoom(id)
        }));
    }

    fn report(&self, session: SessionId) -> Vec<PartReport> {
        let own = self.parts.iter().filter(|(_, part)| part.page.mailbox.session() == session);
        let reports = own.filter_map(|(id, part)| {
            let view = self.schedule.view(*id)?;
            Some(PartReport {
                channel: view.channel.to_string(),
                name: view.name.to_string(),
                topics: view.topics.iter().map(ToString::to_string).collect(),
                failure: part.failure.as_ref().map(|failure| failure.code()),
            })
        });
        reports.collect()
    }

    fn count(&mut self, counts: [usize; 2]) {
        let totals = [&self.shared.parts, &self.shared.groups];
        for ((total, counted), count) in totals.into_iter().zip(&mut self.counted).zip(counts) {
            let before = std::mem::replace(counted, count as u64);
            total.fetch_add(counted.wrapping_sub(before), Ordering::Relaxed);
        }
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.count([0; 2]);
    }
}

fn schedule_limits(shared: &Shared) -> ScheduleLimits {
    let limits = shared.deps.limits.get();
    ScheduleLimits { pause: limits.live_pause, renders: limits.live_renders }
}

/// The seal of the view's state. `None` if the part has no handler any more.
fn seal(shared: &Shared, auth: &AuthContext, view: &View) -> Option<String> {
    let handler = auth.live_handler(&view.channel)?;
    let sealer = sealer(&handler, auth, view);
    // The page may continue on any member.
    let members = shared.deps.membership.members();
    let all_decrypt = members.iter().all(|member| member.traits.decrypts_state);
    Some(if all_decrypt { sealer.encrypt(&view.state) } else { sealer.sign(&view.state) })
}

/// Replaces the state of the token by that of a valid seal.
fn restore_state(auth: &AuthContext, view: &mut View, seal: Option<&str>) -> Result<(), PartError> {
    if let Some((seal, handler)) = seal.zip(auth.live_handler(&view.channel))
        && let Some(state) = sealer(&handler, auth, view).open(seal)?
    {
        view.state = state.into();
    }
    Ok(())
}

fn sealer<'a>(handler: &'a Handler, auth: &'a AuthContext, view: &'a View) -> Sealer<'a> {
    let (namespace, user) = (auth.namespace().as_str(), auth.subject());
    Sealer { handler, namespace, user, name: &view.name, args: &view.args }
}

/// Lets other tasks run when this one has used its turn.
async fn share_turn() {
    if waxwing_scheduler::is_turn_over() {
        waxwing_scheduler::yield_now().await;
    }
}
