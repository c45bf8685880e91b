//! A member of a group.
//!
//! Invariant: the application receives each message of a stream, or a member receives a gap.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task;
use tokio_util::sync::CancellationToken;
use waxwing_base::clock::Clock;
use waxwing_base::types::Time;

use super::stream::{Dialer, ENDED, FINAL_CODES, Stream, backoff, error};
use super::{Groups, codec};
use crate::codec::ServerEvent;
use crate::session::GoAway;
use crate::{Client, ClientError, Event, Gap, TopicResult, spawn};

/// Limit of unread events, at which the client stops reading. Credit usually keeps them far fewer.
const EVENTS_MAX: usize = 1 << 16;
/// Longest delay before the client returns a handled message's credit.
const CREDIT_DELAY: Duration = Duration::from_millis(50);
/// How long a closing client waits for the application of a leaving member.
const HURRY_MAX: Duration = Duration::from_secs(5);

/// A group, and the topics whose messages its members share.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Group {
    pub name: String,
    pub topics: Vec<String>,
    pub patterns: Vec<String>,
    /// Messages that the node sends ahead of the application. A batch can exceed this by 127.
    /// Default: 256.
    pub prefetch: u32,
}

impl Group {
    pub fn new<T: Into<String>>(
        name: impl Into<String>,
        topics: impl IntoIterator<Item = T>,
    ) -> Self {
        let topics = topics.into_iter().map(Into::into).collect();
        Self { name: name.into(), topics, patterns: Vec::new(), prefetch: 256 }
    }

    #[must_use]
    pub fn patterns<P: Into<String>>(self, patterns: impl IntoIterator<Item = P>) -> Self {
        Self { patterns: patterns.into_iter().map(Into::into).collect(), ..self }
    }

    #[must_use]
    pub fn prefetch(self, prefetch: u32) -> Self {
        Self { prefetch, ..self }
    }
}

/// The credit of one stream. The client returns it when it owes as much as the node has left, and
/// otherwise after `CREDIT_DELAY`.
#[derive(Debug)]
pub(super) struct Credit {
    sender: mpsc::WeakSender<BytesMut>,
    balance: Mutex<Balance>,
    /// The member's messages that are not handled yet, of all its streams.
    unfinished: watch::Sender<usize>,
}

#[derive(Debug, Default)]
struct Balance {
    owed: u32,
    /// What the node has left.
    left: i64,
    has_timer: bool,
}

impl Credit {
    /// Call this when so many messages are handled.
    pub(super) fn give(self: &Arc<Self>, messages: u32) {
        self.unfinished.send_modify(|unfinished| *unfinished -= messages as usize);
        self.update(messages, 0, false);
    }

    fn receive(self: &Arc<Self>, messages: usize) {
        self.unfinished.send_modify(|unfinished| *unfinished += messages);
        self.update(0, messages, false);
    }

    fn update(self: &Arc<Self>, handled: u32, received: usize, is_due: bool) {
        let Balance { owed, left, has_timer } = &mut *self.balance.lock();
        *owed = owed.saturating_add(handled);
        *left -= received as i64;
        *has_timer &= !is_due;
        let Some(sender) = self.sender.upgrade().filter(|it| *owed > 0 && !it.is_closed()) else {
            return;
        };
        if (is_due || i64::from(*owed) >= *left) && sender.try_send(codec::credit(*owed)).is_ok() {
            *left += i64::from(std::mem::take(owed));
        } else if !std::mem::replace(has_timer, true) {
            let credit = Arc::clone(self);
            spawn(async move {
                tokio::time::sleep(CREDIT_DELAY).await;
                credit.update(0, 0, true);
            });
        }
    }
}

/// An event. Messages come with the credit of their stream, and the time of their arrival.
type Delivery = (Event, Option<(Arc<Credit>, Time)>);

/// The batch that the application is handling.
#[derive(Debug)]
struct Current {
    credit: Arc<Credit>,
    messages: u32,
    reader: Option<task::Id>,
    /// The reader has called `leave` during this batch.
    has_left: bool,
}

impl Current {
    /// A loop that leaves and then ends has handled its current message. It may have skipped the
    /// rest of a larger batch.
    fn end_loop(current: &mut Option<Self>) {
        if let Some(last) = current.take_if(|it| it.has_left && it.messages == 1) {
            last.credit.give(1);
        }
    }
}

/// A member of a group. If you drop it without `leave`, the other members receive a gap.
#[derive(Debug)]
#[must_use = "dropping a member ends it"]
pub struct Member {
    pub(super) deliveries: mpsc::Receiver<Delivery>,
    pub(super) clock: Clock,
    current: Arc<Mutex<Option<Current>>>,
    /// Passes `deliveries` to the member's task, which then completes the leave.
    unread: Option<oneshot::Sender<mpsc::Receiver<Delivery>>>,
    leaving: CancellationToken,
    results: Vec<TopicResult>,
}

impl Drop for Member {
    fn drop(&mut self) {
        if self.leaving.is_cancelled() && !std::thread::panicking() {
            let mut current = self.current.lock();
            Current::end_loop(&mut current);
            if let Some(unread) = self.unread.take().filter(|_| current.is_none()) {
                let _ = unread.send(std::mem::replace(&mut self.deliveries, mpsc::channel(1).1));
            }
        }
    }
}

impl Member {
    /// Returns `None` after the member has left, or has lost its right to the group. Dropping the
    /// future loses no event.
    pub async fn next(&mut self) -> Option<Event> {
        let handled = self.current.lock().take();
        if let Some(Current { credit, messages, .. }) = handled {
            credit.give(messages);
        }
        let (event, credit) = self.deliveries.recv().await?;
        if let Event::Messages(batch) = &event {
            let (messages, reader) = (batch.len() as u32, task::try_id());
            *self.current.lock() =
                credit.map(|(credit, _)| Current { credit, messages, reader, has_left: false });
        }
        Some(event)
    }

    /// Begins to leave the group. Call `next` until it returns `None`, because no other member
    /// receives the remaining messages. If the member ends with unread messages, or during a batch
    /// of several, the others receive a gap.
    pub fn leave(&self) {
        if let Some(current) = &mut *self.current.lock() {
            current.has_left |= current.reader == task::try_id();
        }
        self.leaving.cancel();
    }

    /// The results of the first join: topics first, then patterns.
    pub fn subscriptions(&self) -> &[TopicResult] {
        &self.results
    }
}

impl Client {
    /// Joins a group. Each message of its topics goes to one member in the cluster, at most once.
    /// Fails if the node refuses any topic or pattern. The key needs the right `serve`.
    pub async fn join(&self, group: Group) -> Result<Member, ClientError> {
        self.groups.join(group, CancellationToken::new(), self.groups.closing.clone()).await
    }
}

impl Groups {
    /// After `hurry`, a leaving member waits for the application for `HURRY_MAX`.
    pub(super) async fn join(
        &self,
        group: Group,
        leaving: CancellationToken,
        hurry: CancellationToken,
    ) -> Result<Member, ClientError> {
        let (running, closing) = (self.running.subscribe(), self.closing.clone());
        if closing.is_cancelled() {
            return Err(ClientError::Closed);
        }
        if group.prefetch == 0 {
            return Err(
                error("invalid", "the prefetch or concurrency is 0", "use 1 or more").into()
            );
        }
        if group.topics.is_empty() && group.patterns.is_empty() {
            return Err(
                error("invalid", "the group has no topics", "add a topic or a pattern").into()
            );
        }
        let ((out, deliveries), clock) = (mpsc::channel(EVENTS_MAX), Clock::new());
        let task = Membership {
            dialer: self.calls.dialer.clone(),
            group,
            out,
            leaving: leaving.clone(),
            hurry,
            unfinished: watch::Sender::default(),
            clock,
        };
        let (joined, results) = task.join(None, "").await?;
        let current = Arc::new(Mutex::new(None::<Current>));
        let (handling, closer) = (Arc::clone(&current), Arc::clone(&self.closer));
        let (unread, left_over) = oneshot::channel::<mpsc::Receiver<Delivery>>();
        spawn(async move {
            let dropped = async {
                if let Ok(mut unread) = left_over.await {
                    // Only messages come with credit.
                    while let Some((_, None)) = unread.recv().await {}
                }
            };
            let abandoned = async {
                closing.cancelled().await;
                if task.leaving.is_cancelled() {
                    if handling.lock().as_ref().is_some_and(|it| closer.get() == Some(&it.reader)) {
                        Current::end_loop(&mut handling.lock());
                    }
                    std::future::pending::<()>().await;
                }
                let _ = task.out.try_send((Event::Gap(Gap::default()), None));
            };
            tokio::select! {
                biased;
                () = dropped => {}
                () = abandoned => {}
                () = task.run(joined) => {}
            }
            drop(running);
        });
        Ok(Member { deliveries, clock, current, unread: Some(unread), leaving, results })
    }
}

struct Joined {
    stream: Stream,
    credit: Arc<Credit>,
}

/// An event of a stream that is not for the application.
enum Notice {
    GoAway(GoAway),
    Reply { is_ok: bool },
}

/// The task behind a `Member`.
struct Membership {
    dialer: Dialer,
    group: Group,
    out: mpsc::Sender<Delivery>,
    leaving: CancellationToken,
    hurry: CancellationToken,
    unfinished: watch::Sender<usize>,
    clock: Clock,
}

impl Membership {
    async fn join(
        &self,
        target: Option<&String>,
        avoid: &str,
    ) -> Result<(Joined, Vec<TopicResult>), ClientError> {
        let Group { name, topics, patterns, prefetch } = self.group.clone();
        let dialed = self.leaving.run_until_cancelled(self.dialer.dial(target, avoid)).await;
        let mut stream = dialed.ok_or(ClientError::Closed)??;
        stream.exchange(codec::join(name, prefetch)).await?;
        let (sender, unfinished) = (stream.sender.downgrade(), self.unfinished.clone());
        let credit = Arc::new(Credit { sender, balance: Mutex::default(), unfinished });
        credit.update(prefetch, 0, true);
        let results = stream.exchange(codec::subscribe(topics, patterns)).await?.topics;
        if let Some((topic, mut error)) =
            results.iter().find_map(|it| Some((&it.topic, it.error.clone()?)))
        {
            error.message = format!("subscribe to {topic}: {}", error.message);
            return Err(error.into());
        }
        Ok((Joined { stream, credit }, results))
    }

    async fn run(&self, mut old: Joined) {
        loop {
            let (address, from) = (old.stream.address.clone(), old.stream.node.clone());
            let (next, reason) =
                match self.leaving.run_until_cancelled(self.forward(&mut old)).await {
                    None => return self.drain(old).await,
                    Some(Ok(Some(Notice::GoAway(go_away)))) => {
                        let moved = CancellationToken::new();
                        let rejoin = async {
                            let _moved = moved.clone().drop_guard();
                            self.rejoin(go_away.target(), &address, 0).await
                        };
                        let (next, is_complete) = tokio::join!(rejoin, self.finish(old, &moved));
                        (next, is_complete.then_some(go_away.reason))
                    }
                    Some(Ok(Some(Notice::Reply { .. }))) => continue,
                    Some(end) => {
                        self.report_break(end.err()).await;
                        (self.rejoin(None, &address, 1).await, None)
                    }
                };
            let Some(next) = next else { return };
            let to = next.stream.node.clone();
            self.report(match reason {
                Some(reason) => Event::Moved { from, to, reason },
                None => Event::Reconnected { node: to, resumed: false },
            })
            .await;
            old = next;
        }
    }

    /// Forwards events until the stream ends, or until a notice. Cancel safe.
    async fn forward(&self, joined: &mut Joined) -> Result<Option<Notice>, String> {
        while let Ok(permit) = self.out.reserve().await {
            let delivery = match joined.stream.next().await? {
                Some(ServerEvent::Batch(batch)) => {
                    joined.credit.receive(batch.len());
                    (Event::Messages(batch), Some((Arc::clone(&joined.credit), self.clock.now())))
                }
                Some(ServerEvent::Gap(gap)) => (Event::Gap(gap), None),
                Some(ServerEvent::GoAway(go_away)) => {
                    return Ok(Some(Notice::GoAway(go_away)));
                }
                Some(ServerEvent::Reply(reply)) => {
                    return Ok(Some(Notice::Reply { is_ok: reply.error.is_none() }));
                }
                Some(_) => continue,
                None => break,
            };
            permit.send(delivery);
        }
        Ok(None)
    }

    async fn forward_all(&self, joined: &mut Joined) -> Result<(), String> {
        while self.forward(joined).await?.is_some() {}
        Ok(())
    }

    /// Stops taking messages, and sends the bye when the application has handled the last one.
    async fn drain(&self, mut joined: Joined) {
        let _ = joined.stream.sender.send(codec::stop_taking()).await;
        let has_stopped = loop {
            match self.forward(&mut joined).await {
                Ok(Some(Notice::GoAway(_))) => {}
                Ok(Some(Notice::Reply { is_ok })) => break is_ok,
                end => return self.report_break(end.err()).await,
            }
        };
        let mut unfinished = self.unfinished.subscribe();
        let handled = async { _ = unfinished.wait_for(|count| *count == 0 || !has_stopped).await };
        let given_up = async {
            self.hurry.cancelled().await;
            tokio::time::sleep(HURRY_MAX).await;
        };
        tokio::select! {
            biased;
            () = handled => {}
            () = given_up => return,
            // The member has all its messages, and the node has reported a gap to the others.
            _ = self.forward_all(&mut joined) => return,
        }
        self.finish(joined, &self.leaving).await;
    }

    /// Sends the bye when it is due. Returns whether the stream has then ended without a loss.
    async fn finish(&self, mut joined: Joined, due: &CancellationToken) -> bool {
        let reason = match due.run_until_cancelled(self.forward_all(&mut joined)).await {
            Some(early_end) => early_end.err(),
            None => {
                joined.stream.bye().await;
                let Err(reason) = self.forward_all(&mut joined).await else { return true };
                Some(reason)
            }
        };
        self.report_break(reason).await;
        false
    }

    /// A leave interrupts no join that has reached a node, because it may have received messages.
    async fn rejoin(
        &self,
        target: Option<&String>,
        avoid: &str,
        mut attempt: u32,
    ) -> Option<Joined> {
        let mut last_refusal = None;
        loop {
            self.leaving.run_until_cancelled(tokio::time::sleep(backoff(attempt))).await?;
            match self.join(target, avoid).await {
                Ok((joined, _)) => return Some(joined),
                Err(ClientError::Refused(error)) if last_refusal.as_ref() != Some(&error.code) => {
                    let is_final = FINAL_CODES.contains(&error.code.as_str());
                    last_refusal = Some(error.code.clone());
                    self.report(Event::Refused { topic: None, error }).await;
                    if is_final {
                        return None;
                    }
                }
                Err(_) => {}
            }
            attempt += 1;
        }
    }

    async fn report_break(&self, reason: Option<String>) {
        self.report(Event::Disconnected { reason: reason.unwrap_or_else(|| ENDED.to_owned()) })
            .await;
        self.report(Event::Gap(Gap::reconnected(Vec::new()))).await;
    }

    async fn report(&self, event: Event) {
        let _ = self.out.send((event, None)).await;
    }
}
