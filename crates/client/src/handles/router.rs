//! Counts the handles of each topic, pattern, watch and presence, and passes events to them.
//!
//! Invariant: a change of the handles and its command happen under one lock. So the session ends a
//! name only after its last handle, also if handles come and go on several threads.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::task::Waker;

use foldhash::HashMap;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;
use waxwing_base::glob::matches;

use super::watch::Watch;
use crate::driver::Command;
use crate::inbox::{Inbox, InboxItem};
use crate::session::{PresenceAnswers, PresenceRequest, Session, SubscriptionRequest};
use crate::{ClientError, Error, Event, Gap, ServerError, TopicResult};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct HandleId(u64);

/// The topic, the key and the id of a presence.
pub(super) type PresenceName = (String, String, String);
type HandlesByName = HashMap<String, BTreeSet<HandleId>>;
type SubscribeReply = oneshot::Receiver<Result<Vec<TopicResult>, ClientError>>;

#[derive(Debug, Default)]
pub(crate) struct Router(Mutex<Routes>);

#[derive(Debug, Default)]
pub(super) struct Routes {
    subscribers: HashMap<HandleId, Subscriber>,
    topics: HandlesByName,
    patterns: HandlesByName,
    pub(super) watches: HashMap<String, Watch>,
    /// The newest handle of a presence owns it.
    pub(super) presences: HashMap<PresenceName, BTreeSet<HandleId>>,
    last_id: HandleId,
    /// A drop can't wait for room. Each call and each drop adds one command, and the driver takes
    /// them before all other work.
    commands: VecDeque<Command>,
    driver: Option<Waker>,
    pub(super) is_closed: bool,
}

#[derive(Debug)]
struct Subscriber {
    inbox: Arc<Inbox>,
    patterns: Vec<String>,
    /// A node has answered the subscribe. Earlier messages belong to other handles.
    is_active: bool,
}

impl Router {
    pub(super) fn lock(&self) -> MutexGuard<'_, Routes> {
        self.0.lock()
    }

    /// The next command wakes `driver` if there is none yet.
    pub(crate) fn take_command(&self, driver: Option<&Waker>) -> Option<Command> {
        let mut routes = self.lock();
        if routes.commands.is_empty() && routes.driver.is_none() {
            routes.driver = driver.cloned();
        }
        routes.commands.pop_front()
    }

    /// Lets a handle begin where the session is.
    pub(crate) fn activate(&self, handle: HandleId, session: &Session) {
        if let Some(Subscriber { inbox, is_active, .. }) = self.lock().subscribers.get_mut(&handle)
        {
            *is_active = true;
            let with_history = inbox.topics.iter().filter(|topic| session.positions().has(topic));
            with_history.for_each(|topic| inbox.push(mark(topic, session)));
        }
    }

    /// Passes the session's position to the handles of a topic.
    pub(crate) fn mark(&self, topic: &str, session: &Session) {
        let routes = self.lock();
        routes.push(routes.topics.get(topic).into_iter().flatten(), &mark(topic, session));
    }

    /// Returns the event unless it is only for handles.
    pub(crate) fn route(&self, event: Event, session: &Session) -> Option<Event> {
        let mut routes = self.lock();
        match event {
            Event::Messages(batch) if routes.patterns.is_empty() => {
                routes.push(routes.topics.get(batch.topic())?, &InboxItem::Batch(batch));
            }
            Event::Messages(batch) => {
                routes.push(&routes.receivers(batch.topic()), &InboxItem::Batch(batch))
            }
            Event::Gap(gap) => routes.report(gap),
            Event::Presence(event) => routes.watches.get_mut(&event.topic)?.apply(event),
            Event::Refused { topic: Some(ref name), ref error } => {
                routes.end_refused(name, error, session);
                return Some(event);
            }
            other => return Some(other),
        }
        None
    }

    pub(crate) fn close(&self) {
        let mut routes = self.lock();
        routes.is_closed = true;
        routes.commands.clear();
        routes.subscribers.values().for_each(|subscriber| subscriber.inbox.end(None));
        routes.watches.values().for_each(|watch| watch.changed.notify_waiters());
    }
}

fn mark(topic: &str, session: &Session) -> InboxItem {
    InboxItem::Mark { topic: topic.to_owned(), position: session.positions().get(topic) }
}

impl Routes {
    pub(super) fn new_id(&mut self) -> HandleId {
        self.last_id.0 += 1;
        self.last_id
    }

    fn send(&mut self, command: Command) {
        if !self.is_closed {
            self.commands.push_back(command);
            self.driver.take().into_iter().for_each(Waker::wake);
        }
    }

    /// Queues the request at once. Dropping the result cancels an unsent track or update.
    pub(super) fn request(&mut self, request: PresenceRequest) -> PresenceReply {
        let (answer, reply) = oneshot::channel();
        self.send(Command::Presence { request, answer, is_cancellable: true });
        PresenceReply(reply)
    }

    pub(super) fn subscribe(
        &mut self,
        inbox: Arc<Inbox>,
        patterns: Vec<String>,
    ) -> (HandleId, SubscribeReply) {
        let (id, topics) = (self.new_id(), inbox.topics.clone());
        for (table, names) in [(&mut self.topics, &topics), (&mut self.patterns, &patterns)] {
            for name in names {
                table.entry(name.clone()).or_default().insert(id);
            }
        }
        self.subscribers
            .insert(id, Subscriber { inbox, patterns: patterns.clone(), is_active: false });
        let (answer, reply) = oneshot::channel();
        let request = SubscriptionRequest { topics, patterns, ..SubscriptionRequest::default() };
        self.send(Command::Subscribe { request, answer, handle: Some(id) });
        (id, reply)
    }

    pub(super) fn unsubscribe(&mut self, id: HandleId) {
        let Some(Subscriber { inbox, patterns, .. }) = self.subscribers.remove(&id) else { return };
        let topics = remove(&mut self.topics, &inbox.topics, id);
        let patterns = remove(&mut self.patterns, &patterns, id);
        if !topics.is_empty() || !patterns.is_empty() {
            let request =
                SubscriptionRequest { unsubscribe: true, topics, patterns, since: Vec::new() };
            self.send(Command::Subscribe { request, answer: oneshot::channel().0, handle: None });
        }
    }

    fn inbox(&self, id: HandleId) -> Option<&Inbox> {
        self.subscribers.get(&id).filter(|it| it.is_active).map(|it| &*it.inbox)
    }

    fn push<'a>(&self, handles: impl IntoIterator<Item = &'a HandleId>, item: &InboxItem) {
        handles.into_iter().filter_map(|id| self.inbox(*id)).for_each(|it| it.push(item.clone()));
    }

    fn receivers(&self, topic: &str) -> BTreeSet<HandleId> {
        let patterns =
            self.patterns.iter().filter(|(glob, _)| matches(glob.as_bytes(), topic.as_bytes()));
        patterns
            .map(|(_, handles)| handles)
            .chain(self.topics.get(topic))
            .flatten()
            .copied()
            .collect()
    }

    /// Each handle learns only of its own names. After a reconnect, these can be patterns.
    fn report(&self, mut gap: Gap) {
        let all = std::mem::take(&mut gap.topics);
        if all.is_empty() {
            return self.push(self.subscribers.keys(), &InboxItem::Gap(gap));
        }
        let mut names = BTreeMap::<HandleId, Vec<String>>::new();
        for name in &all {
            let mut handles = self.receivers(name);
            handles.extend(self.patterns.get(name).into_iter().flatten());
            handles.into_iter().for_each(|id| names.entry(id).or_default().push(name.clone()));
        }
        for (id, topics) in names {
            let missing = gap.missing.filter(|_| topics.len() == all.len());
            self.push([&id], &InboxItem::Gap(Gap { topics, missing, ..gap.clone() }));
        }
    }

    /// Ends the handles whose subscription or watch a node has refused after a reconnect.
    fn end_refused(&mut self, name: &str, error: &ServerError, session: &Session) {
        let end = |inbox: &Inbox| inbox.end(Some(error.clone().into()));
        for (table, is_pattern) in [(&self.topics, false), (&self.patterns, true)] {
            let handles = table.get(name).filter(|_| !session.is_subscribed(name, is_pattern));
            handles.into_iter().flatten().filter_map(|id| self.inbox(*id)).for_each(end);
        }
        if let Some(watch) = self.watches.get_mut(name).filter(|_| !session.is_watching(name)) {
            watch.roster = Default::default();
            watch.rooms.values().flatten().for_each(|inbox| end(inbox));
        }
    }
}

/// Returns the names that have no other handle.
fn remove(table: &mut HandlesByName, names: &[String], id: HandleId) -> Vec<String> {
    let is_unused = |name: &&String| {
        let was_last = table.get_mut(*name).is_some_and(|all| all.remove(&id) && all.is_empty());
        was_last && table.remove(*name).is_some()
    };
    names.iter().filter(is_unused).cloned().collect()
}

pub(super) struct PresenceReply(oneshot::Receiver<PresenceAnswers>);

impl PresenceReply {
    pub(super) async fn result(self) -> Result<(), Error> {
        self.0.await.ok().and_then(|mut answers| answers.pop()).ok_or_else(Error::closed)??;
        Ok(())
    }
}
