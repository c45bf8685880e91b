//! Connects Action Cable's protocol with its WebSocket. `commands` carries out each command.
//!
//! Invariants:
//!
//! - One command or timer runs at a time, and owns the session meanwhile. So an unsubscribe never
//!   overtakes a subscribe. Messages for the page continue to flow.
//! - A call that Rails may be running is finished even if the page has gone, so that the socket's last
//!   call has the newest state.
//! - Nothing follows a `remote_connections.disconnect`: no message, and no new call.

mod commands;

use std::borrow::Cow;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use smallvec::SmallVec;
use tokio::sync::OwnedSemaphorePermit;
use waxwing_base::types::Time;
use waxwing_broker::{DisconnectReason, EventReceiver};
use waxwing_cable::{CableSocket, Command, Handshake, Request, close};
use waxwing_front::signed::Reconnect;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_rights::signatures::Verifier;
use waxwing_runtime::supervise::Task;

use super::pace::Pace;
use super::session::SignedSession;
use super::{DRAINING, is_in_gap};
use crate::WebInner;
use crate::limits::Rates;
use crate::session::PING;
use crate::websocket::{LastFrames, PING_INTERVAL, SocketClient};
use commands::CableSession;

/// The pause before a timer or a departure, in which the connection reads the page's next command.
const READ_TIME: Duration = Duration::from_millis(1);
/// How long a page may continue to send commands when it has to leave a draining node.
const ACCEPT_TIME: Duration = Duration::from_millis(500);

/// The session that a command returns, and whether the connection continues.
type Finished = (Box<CableSession>, Result<(), LastFrames>);

pub(super) struct CableClient {
    page: Arc<Page>,
    /// `None` while `running` has it.
    session: Option<Box<CableSession>>,
    running: Option<BoxFuture<'static, Finished>>,
    /// Completes when a timer may run, or the page may leave.
    alarm: Option<BoxFuture<'static, Option<OwnedSemaphorePermit>>>,
    /// Completes when the page may receive the action for a loss.
    refresh: Option<BoxFuture<'static, ()>>,
    /// Since when the page has to leave this node.
    leaves: Option<Time>,
    receiver: Option<EventReceiver>,
    output: Option<Bytes>,
    /// Whether Rails runs classes for this connection.
    has_classes: bool,
}

/// The part of a connection that its running command shares.
struct Page {
    shared: Arc<WebInner>,
    verifier: Verifier,
    pace: Arc<Pace>,
    state: Mutex<PageState>,
}

struct PageState {
    socket: CableSocket,
    rates: Rates,
    /// Set when a message or a gap ends the connection.
    last: Option<LastFrames>,
    /// Wakes the connection for `last`, and after a loss.
    waker: Waker,
    is_calling: bool,
    is_gone: bool,
}

impl CableClient {
    /// With a handshake, the welcome waits until Rails has accepted it.
    pub(super) fn new(
        shared: Arc<WebInner>,
        session: SignedSession,
        handshake: Option<Handshake>,
    ) -> Self {
        let verifier = session.verifier.clone();
        let state = Mutex::new(PageState {
            socket: CableSocket::new(verifier.clone()),
            rates: Rates::new(&shared.deps.limits.get(), shared.deps.clock.now()),
            last: None,
            waker: Waker::noop().clone(),
            is_calling: false,
            is_gone: false,
        });
        let pace = Pace::of(&shared, verifier.namespace());
        let page = Arc::new(Page { shared, verifier, pace, state });
        let mut client = Self {
            session: Some(Box::new(CableSession::new(page.clone(), session))),
            page,
            running: None,
            alarm: None,
            refresh: None,
            leaves: None,
            receiver: None,
            output: handshake.is_none().then(CableSocket::welcome),
            has_classes: handshake.is_some(),
        };
        if let Some(handshake) = handshake {
            client.start(Command::Call(Request::Connect(Box::new(handshake))), None);
        }
        client
    }

    fn start(&mut self, command: Command, permit: Option<OwnedSemaphorePermit>) {
        let mut session = self.session.take().expect("one command runs at a time");
        self.alarm = None;
        self.running = Some(Box::pin(async move {
            let result = session.carry_out(command, permit).await;
            (session, result)
        }));
    }

    fn poll_refresh(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), LastFrames>> {
        let mut state = self.page.state.lock();
        state.waker.clone_from(cx.waker());
        if let Some(last) = &state.last {
            return Poll::Ready(Err(last.clone()));
        }
        if self.refresh.is_none() && state.socket.needs_loss_actions() {
            self.refresh = Some(Box::pin(self.page.pace.clone().refresh_turn(&self.page.verifier)));
        }
        // The action must not overtake the confirmation, which a running command may still hold.
        let Some((refresh, session)) = self.refresh.as_mut().zip(self.session.as_ref()) else {
            return Poll::Pending;
        };
        ready!(refresh.poll_unpin(cx));
        self.refresh = None;
        session.push(state.socket.take_loss_actions());
        Poll::Ready(Ok(()))
    }

    /// Starts a timer that is due, or ends the connection for a drain. Call it between commands.
    fn poll_alarm(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), LastFrames>> {
        let (page, clock) = (&self.page, self.page.shared.deps.clock);
        if self.leaves.is_none() && self.session.as_ref().is_some_and(|it| it.must_leave(cx)) {
            self.leaves = Some(clock.now());
            self.alarm = Some(Box::pin(tokio::time::sleep(READ_TIME).map(|()| None)));
        }
        let Some(alarm) = &mut self.alarm else { return Poll::Pending };
        let permit = ready!(alarm.poll_unpin(cx));
        if self.leaves.is_some() {
            return Poll::Ready(Err(Self::drained()));
        }
        let tick = page.state.lock().socket.take_tick(clock.now());
        match tick {
            Some(tick) => self.start(Command::Call(tick), permit),
            None => self.set_alarm(),
        }
        Poll::Ready(Ok(()))
    }

    fn set_alarm(&mut self) {
        let (now, ticks) = (self.page.shared.deps.clock.now(), self.page.pace.ticks.clone());
        let due = self.leaves.or_else(|| self.page.state.lock().socket.next_tick());
        let is_tick = self.leaves.is_none();
        self.alarm = due.map(|due| {
            let alarm = async move {
                tokio::time::sleep(due.since(now).max(READ_TIME)).await;
                if is_tick { ticks.acquire_owned().await.ok() } else { None }
            };
            alarm.boxed()
        });
    }
}

impl Drop for CableClient {
    fn drop(&mut self) {
        let mut state = self.page.state.lock();
        state.is_gone = true;
        let is_calling = state.is_calling;
        drop(state);
        if let Some(running) = self.running.take().filter(|_| is_calling) {
            self.page.shared.deps.supervisor.spawn_unlisted(Task::HandlerCalls, running.map(drop));
        }
    }
}

impl SocketClient for CableClient {
    /// The client reconnects after 6 s without a message.
    const PING_INTERVAL: Duration = Duration::from_secs(3);

    fn ping(&self, silence: Duration) -> Bytes {
        let ping = waxwing_cable::ping(self.page.shared.deps.clock.unix_ms() / 1_000);
        // Pages answer only the pings of the WebSocket protocol.
        let needs_pong = silence + Self::PING_INTERVAL >= PING_INTERVAL;
        if needs_pong { [ping, PING].concat().into() } else { ping }
    }

    fn receive(&mut self, message: &Bytes, _: bool) -> Result<(), LastFrames> {
        let max = self.page.shared.deps.limits.get().web_channels;
        let command = self.page.state.lock().socket.receive(message, max);
        self.start(command, None);
        Ok(())
    }

    fn poll_progress(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), LastFrames>> {
        if let ready @ Poll::Ready(_) = self.poll_refresh(cx) {
            return ready;
        }
        let Some(running) = &mut self.running else { return self.poll_alarm(cx) };
        let (mut session, result) = ready!(running.poll_unpin(cx));
        (self.receiver, self.output) = session.take_news();
        (self.session, self.running) = (Some(session), None);
        self.set_alarm();
        let now = self.page.shared.deps.clock.now();
        let is_late = self.leaves.is_some_and(|since| now.since(since) >= ACCEPT_TIME);
        Poll::Ready(result.and(if is_late { Err(Self::drained()) } else { Ok(()) }))
    }

    fn poll_published(&mut self, _: &mut Context<'_>) -> Poll<()> {
        Poll::Ready(())
    }

    fn take_output(&mut self) -> Option<Bytes> {
        self.output.take()
    }

    fn take_receiver(&mut self) -> Option<EventReceiver> {
        self.receiver.take()
    }

    fn may_receive(&self) -> bool {
        self.running.is_none() && self.output.is_none()
    }

    /// Otherwise a page could delay its disconnect by not reading, and continue to act.
    fn pauses_while_blocked(&self) -> bool {
        self.has_classes
    }

    fn has_published(&self) -> bool {
        false
    }

    fn charge_bytes(&mut self, bytes: usize, now: Time) -> Result<(), u64> {
        self.page.state.lock().rates.charge_bytes(&self.page.shared.deps.limits.get(), bytes, now)
    }

    fn encode<R>(&self, entries: &mut [MailboxEntry], send: impl FnOnce(&[&Bytes]) -> R) -> R {
        let mut runs: SmallVec<Cow<'_, Bytes>, 64> = SmallVec::with_capacity(entries.len());
        let mut state = self.page.state.lock();
        for entry in &*entries {
            let result = match entry {
                _ if state.last.is_some() => break,
                MailboxEntry::Batch(batch) => state.socket.messages(batch, |run| runs.push(run)),
                MailboxEntry::Event(run) => {
                    state.socket.note_written(run);
                    runs.push(Cow::Borrowed(run));
                    Ok(())
                }
                MailboxEntry::Gap(gap) => state.socket.gap(|topic| is_in_gap(gap, topic)),
                // Pages have no patterns, and only send queues have the last two.
                MailboxEntry::Match(_)
                | MailboxEntry::InterestBarrier(_)
                | MailboxEntry::Marker(_) => Ok(()),
            };
            state.last = result.err().map(LastFrames);
        }
        if state.last.is_some() || self.refresh.is_none() && state.socket.needs_loss_actions() {
            state.waker.wake_by_ref();
        }
        drop(state);
        send(&runs.iter().map(|run| &**run).collect::<SmallVec<&Bytes, 64>>())
    }

    fn ended(&mut self, reason: &DisconnectReason) -> Result<(), LastFrames> {
        let (next, message) = self.page.shared.after_end(&self.page.verifier, reason);
        let last = self.page.state.lock().last.clone();
        Err(last.unwrap_or_else(|| LastFrames(close(next, &message))))
    }

    fn bad_frame(message: &str) -> Bytes {
        waxwing_cable::bad_frame(message)
    }

    fn drained() -> LastFrames {
        LastFrames(close(Reconnect::AtOnce, DRAINING))
    }
}
