//! Requests of a session that wait for their reply. Subscribes and publishes wait until members
//! confirm them. Other replies wait to be put into the mailbox together.
//!
//! The session waits only through the methods here, so that pending requests make progress
//! meanwhile. `subscriptions` has the order in which subscribes are answered.

use std::future::{poll_fn, ready};
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt};
use waxwing_base::types::Topic;
use waxwing_broker::{
    Attachment, BrokerError, NameSteps, PendingSubscribe, RateDecision, Unsubscribed,
};
use waxwing_router::{Confirm, Confirmed, EnqueuedPublish, Published};
use waxwing_runtime::supervise::Cancelled;

use super::codec::{Events, PublishFlags};
use super::subscriptions::codec::{self, Names};
use super::subscriptions::{self, ChangeQueue, ChangeRequest, ChangeStep};
use super::tracks::TrackBatcher;

/// The node stops reading when this many requests wait for confirmation.
const PENDING_MAX: usize = 1_024;

/// The limit for the names in pending subscribes, in bytes. One request can have megabytes of
/// names.
const PENDING_NAMES_MAX: usize = 4 << 20;

/// Replies go into the mailbox when they have this size, or when there is nothing else to do.
const EVENTS_BYTES_MAX: usize = 64 << 10;

pub(super) struct Pending {
    pub(super) attachment: Attachment,
    closed: Cancelled,
    pub(super) events: Events,
    /// The tracks of the current read.
    pub(super) tracks: TrackBatcher,
    /// Subscribes and unsubscribes.
    changes: ChangeQueue<Change>,
    /// The change that is being carried out, if it has many names.
    running: Option<Box<RunningChange>>,
    publishes: FuturesUnordered<Pin<Box<dyn Future<Output = PublishOutcome> + Send>>>,
    /// A publish of the current read was refused, because its namespace is over its rate.
    pub(super) over_rate: bool,
    /// The topic of this read's last publish, if that had a key. Such a publish is a run of its
    /// own, so the next one to this topic shares its decision.
    pub(super) keyed: Option<(Topic, RateDecision)>,
    /// The mailbox is full. It must have room before the next request that causes replies.
    is_full: bool,
}

/// A change of subscriptions that can be answered.
enum Change {
    Subscribed(Box<Subscribe>),
    Unsubscribed { id: u64, names: Names, results: Vec<Result<bool, BrokerError>> },
    Refused { id: u64, error: BrokerError },
}

/// A change that is carried out in steps, so that other clients don't wait.
struct RunningChange {
    id: u64,
    names: Names,
    steps: NameSteps,
    done: ChangedNames,
}

/// The result of the steps so far.
enum ChangedNames {
    Subscribed(Option<PendingSubscribe>),
    Unsubscribed(Unsubscribed),
}

struct Subscribe {
    id: u64,
    names: Names,
    pending: PendingSubscribe,
    confirmed: Confirmed,
}

/// The requests that receive the reply to a run of publishes.
pub(super) struct ReplyTargets {
    pub(super) ids: Vec<u64>,
    pub(super) flags: PublishFlags,
}

type PublishOutcome = (ReplyTargets, Published);

/// The attachment has ended, so there is nothing more to do.
#[derive(Debug)]
pub(super) struct Ended;

impl Pending {
    pub(super) fn new(attachment: Attachment) -> Self {
        Self {
            closed: Cancelled::new(attachment.closed().clone()),
            attachment,
            events: Events::default(),
            tracks: TrackBatcher::default(),
            changes: ChangeQueue::default(),
            running: None,
            publishes: FuturesUnordered::new(),
            over_rate: false,
            keyed: None,
            is_full: false,
        }
    }

    /// Awaits `future`. Pending requests make progress meanwhile.
    pub(super) async fn wait<F: Future>(&mut self, future: F) -> Result<F::Output, Ended> {
        let mut future = pin!(future);
        poll_fn(|cx| {
            if let Poll::Ready(done) = future.as_mut().poll(cx) {
                return Poll::Ready(Ok(done));
            }
            if self.closed.poll_unpin(cx).is_ready() {
                return Poll::Ready(Err(Ended));
            }
            self.poll(cx);
            Poll::Pending
        })
        .await
    }

    /// Processes everything that is ready, and does not wait.
    pub(super) async fn process_ready(&mut self) {
        poll_fn(|cx| {
            self.poll(cx);
            Poll::Ready(())
        })
        .await;
    }

    /// Whether an earlier change must be carried out first, because it decides whether the session
    /// receives the message.
    pub(super) fn delays_publish(&self, topic: &Topic) -> bool {
        self.running.is_some()
            || self.changes.waits_for_confirmation() && self.changes.has_waiting(topic)
    }

    pub(super) async fn all_done(&mut self) -> Result<(), Ended> {
        self.wait_until(|this| {
            this.running.is_none() && this.changes.len() == 0 && this.publishes.is_empty()
        })
        .await
    }

    /// Like `all_done`, for a session that ends. It needs no missed messages.
    pub(super) async fn all_but_reads_done(&mut self) -> Result<(), Ended> {
        self.wait_until(|this| {
            this.running.is_none() && !this.changes.has_ordered() && this.publishes.is_empty()
        })
        .await
    }

    /// Waits until the session may process another request and cause more replies.
    pub(super) async fn room(&mut self) -> Result<(), Ended> {
        if self.events.len() >= EVENTS_BYTES_MAX {
            self.flush();
        }
        if self.is_full {
            let room = self.attachment.room();
            self.wait(room).await?;
            self.is_full = false;
        }
        if !self.accepts_more() {
            self.wait_until(Self::accepts_more).await?;
        }
        Ok(())
    }

    fn accepts_more(&self) -> bool {
        self.changes.len() + self.publishes.len() < PENDING_MAX
            && self.changes.names_bytes() < PENDING_NAMES_MAX
    }

    pub(super) async fn wait_until(
        &mut self,
        mut is_true: impl FnMut(&Self) -> bool,
    ) -> Result<(), Ended> {
        poll_fn(|cx| {
            self.poll(cx);
            if is_true(self) {
                return Poll::Ready(Ok(()));
            }
            self.closed.poll_unpin(cx).map(|()| Err(Ended))
        })
        .await
    }

    /// Delays the session if one of its subscribers is slow. Call this once per read.
    pub(super) async fn pace(&mut self) -> Result<(), Ended> {
        if let Some(pace) = self.attachment.pace() {
            self.wait(pace).await?;
        }
        Ok(())
    }

    /// Puts the collected replies into the mailbox.
    pub(super) fn flush(&mut self) {
        if let Some(frame) = self.events.take()
            && !self.attachment.push(frame)
        {
            self.is_full = true;
        }
    }

    /// Carries out a subscribe or an unsubscribe, now or when it no longer has to wait for another
    /// one. The next request comes after it.
    pub(super) async fn change(&mut self, request: ChangeRequest) -> Result<(), Ended> {
        // `admit` doesn't know the names of a running change.
        let may_begin = |this: &Self| this.running.is_none() && !this.lacks_room_for(&request);
        if !may_begin(self) {
            self.wait_until(may_begin).await?;
        }
        if let Some(request) = self.changes.admit(request) {
            self.carry_out(request);
        }
        if self.running.is_some() {
            self.wait_until(|this| this.running.is_none()).await?;
        }
        Ok(())
    }

    /// Whether a limit could refuse the subscribe only because an earlier unsubscribe waits.
    fn lacks_room_for(&self, ChangeRequest { names, unsubscribes, .. }: &ChangeRequest) -> bool {
        if *unsubscribes || !self.changes.waits_for_confirmation() {
            return false;
        }
        let all = || self.changes.waiting_subscribes().chain([names]);
        let topics = all().map(|names| names.topics.len()).sum();
        !self.attachment.may_add(topics, all().map(|names| names.patterns.len()).sum())
    }

    fn carry_out(&mut self, request: ChangeRequest) {
        let ChangeRequest { id, names, unsubscribes } = request;
        let (parsed, done) = if unsubscribes {
            let parsed = self.attachment.parse(&names.topics, &names.patterns);
            (parsed, ChangedNames::Unsubscribed(Unsubscribed::default()))
        } else {
            (subscriptions::parse(&self.attachment, &names), ChangedNames::Subscribed(None))
        };
        match parsed {
            Ok(parsed) => {
                let steps = parsed.into_steps();
                self.run_step(RunningChange { id, names, steps, done });
            }
            Err(error) if unsubscribes => {
                self.changes.push(0, ready(Change::Refused { id, error }));
            }
            Err(error) => self.events.refused(id, &error),
        }
    }

    /// Carries out the next step of a change.
    fn run_step(&mut self, mut change: RunningChange) {
        if let Some(names) = change.steps.next() {
            match &mut change.done {
                ChangedNames::Subscribed(Some(pending)) => {
                    pending.join(self.attachment.subscribe_step(names));
                }
                ChangedNames::Subscribed(pending) => {
                    *pending = Some(self.attachment.subscribe_step(names));
                }
                ChangedNames::Unsubscribed(ended) => {
                    ended.join(self.attachment.unsubscribe_step(&names));
                }
            }
        }
        if !change.steps.is_done() {
            self.running = Some(Box::new(change));
            return;
        }
        let RunningChange { id, names, done, .. } = change;
        match done {
            ChangedNames::Subscribed(Some(pending)) => self.await_subscribed(id, names, pending),
            ChangedNames::Subscribed(None) => {}
            ChangedNames::Unsubscribed(ended) => self.await_uncounted(id, names, ended),
        }
    }

    fn await_subscribed(&mut self, id: u64, names: Names, pending: PendingSubscribe) {
        if pending.is_refused() {
            return self.events.unsubscribed(id, &names, &pending.results);
        }
        let reads_history = pending.reads_history();
        let confirmed = self.attachment.confirmed(pending);
        let answer = move |names| async move {
            let (pending, confirmed) = confirmed.await;
            Change::Subscribed(Box::new(Subscribe { id, names, pending, confirmed }))
        };
        if reads_history {
            self.changes.push_reading(names, answer);
        } else {
            self.changes.push_subscribe(names, answer);
        }
    }

    /// The reply comes when no member counts the subscriptions anymore.
    fn await_uncounted(&mut self, id: u64, names: Names, ended: Unsubscribed) {
        if id == 0 && ended.results.iter().all(Result::is_ok) {
            return;
        }
        let uncounted = ended.version.map(|version| self.attachment.uncounted(version));
        self.changes.push(names.bytes(), async move {
            if let Some(uncounted) = uncounted {
                uncounted.await;
            }
            Change::Unsubscribed { id, names, results: ended.results }
        });
    }

    /// Awaits the confirmations of a publish in the background. Its place in the order is already
    /// fixed.
    pub(super) fn confirm(&mut self, targets: ReplyTargets, enqueued: EnqueuedPublish) {
        self.publishes.push(Box::pin(async move { (targets, enqueued.confirmed().await) }));
    }

    pub(super) fn published(&mut self, targets: &ReplyTargets, published: &Published) {
        if targets.flags.confirm != Confirm::None {
            for (index, id) in (0..).zip(&targets.ids) {
                if *id != 0 {
                    let message_id = published.id(index);
                    self.events.published(*id, message_id, published, targets.flags.trace);
                }
            }
        }
    }

    /// Sends the error to each request that has an id. All requests without an id share one error.
    pub(super) fn refuse(&mut self, ids: &[u64], error: &BrokerError) {
        let mut without_id = ids.is_empty();
        for id in ids {
            if *id == 0 {
                without_id = true;
            } else {
                self.events.refused(*id, error);
            }
        }
        if without_id {
            self.events.refused(0, error);
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) {
        if let Some(change) = self.running.take() {
            self.run_step(*change);
        }
        while self.running.is_none()
            && let Poll::Ready(step) = self.changes.poll_step(cx)
        {
            match step {
                ChangeStep::CarryOut(request) => self.carry_out(request),
                ChangeStep::Answer(Change::Subscribed(subscribe)) => self.subscribed(*subscribe),
                ChangeStep::Answer(Change::Unsubscribed { id, names, results }) => {
                    self.events.unsubscribed(id, &names, &results);
                }
                ChangeStep::Answer(Change::Refused { id, error }) => {
                    self.events.refused(id, &error)
                }
            }
        }
        while let Poll::Ready(Some((targets, published))) = self.publishes.poll_next_unpin(cx) {
            self.published(&targets, &published);
        }
        if self.running.is_some() {
            // Other tasks run before the next step.
            cx.waker().wake_by_ref();
        }
        self.flush();
    }

    fn subscribed(&mut self, subscribe: Subscribe) {
        let Subscribe { id, names, pending, confirmed } = subscribe;
        // Earlier replies go first.
        self.flush();
        let reconnected = self.attachment.take_gap_due(&pending);
        let answer = codec::subscribed(id, &names, &pending, &confirmed, reconnected);
        self.attachment.activate(pending, &confirmed, answer);
        self.is_full |= !self.attachment.has_room();
    }
}
