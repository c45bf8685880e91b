//! Stops the polls while the database has no work, and starts them at the next `NOTIFY`. The
//! heartbeat of an idle node also renews the role; see `waxwing._enter_idle`.
//!
//! Invariant: a node is idle only while its heartbeats confirm it. So a lost notification delays
//! work by one heartbeat at most.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use tokio::time::{sleep, timeout};
use tokio_postgres::types::Type;
use tokio_postgres::{AsyncMessage, Client};
use waxwing_base::types::Time;

use crate::Address;
use crate::connection::{Argument, CALL_TIME_MAX};
use crate::dispatcher::{POLL_MAX, Shared};

/// How long a node polls after work.
const AWAKE_TIME: Duration = Duration::from_secs(2);
/// How long the answer of a heartbeat is valid. `waxwing._has_work` looks further ahead.
pub(crate) const IDLE_TIME: Duration = Duration::from_millis(1_500);
const RECONNECT_PAUSE: Duration = Duration::from_secs(2);
/// A pooler opens its connections without the parameters of a client.
const IS_DIRECT: &str = "SELECT FROM pg_settings
    WHERE name = 'application_name' AND source = 'client' AND setting = $1::name";

#[derive(Debug, Default)]
pub(crate) struct Idleness {
    awake_until: Time,
    idle_until: Time,
    is_listening: bool,
}

impl Shared {
    pub(crate) fn is_idle(&self) -> bool {
        self.deps.clock.now() < self.idleness.lock().idle_until
    }

    pub(crate) fn may_become_idle(&self) -> bool {
        self.idleness.lock().awake_until <= self.deps.clock.now()
    }

    /// `sent` is the time of the heartbeat that has found no work.
    pub(crate) fn become_idle(&self, sent: Time) {
        let mut idleness = self.idleness.lock();
        if idleness.awake_until <= sent {
            idleness.idle_until = sent + IDLE_TIME;
        }
    }

    pub(crate) fn wake(&self) {
        let (mut idleness, now) = (self.idleness.lock(), self.deps.clock.now());
        idleness.awake_until = now + AWAKE_TIME;
        if now < std::mem::replace(&mut idleness.idle_until, Time::ZERO) {
            self.workers.new_jobs.notify_waiters();
            self.new_jobs.notify_one();
            self.new_messages.notify_one();
        }
    }

    pub(crate) fn is_listening(&self) -> bool {
        self.idleness.lock().is_listening
    }

    fn awaits_work(&self) -> bool {
        self.dispatches() || self.workers.may_wait(self.deps.clock.now())
    }
}

/// Polls for all tasks of an idle node that receives no notifications.
pub(crate) async fn watch(shared: Arc<Shared>) {
    loop {
        let was_idle = shared.is_idle();
        sleep(POLL_MAX).await;
        if shared.is_listening() {
            if was_idle && !shared.is_idle() {
                // If the call fails, `idle_until` expires.
                let _ = shared.database.rows("SELECT waxwing._leave_idle()", &[]).await;
            }
        } else if shared.is_idle() && shared.awaits_work() {
            let without_handler = shared.without_handler();
            let arguments: [Argument<'_>; 1] = [(&without_handler, Type::TEXT_ARRAY)];
            let work = shared.database.rows("SELECT WHERE waxwing._has_work($1)", &arguments).await;
            if !work.is_ok_and(|rows| rows.is_empty()) {
                shared.wake();
            }
        }
    }
}

/// Wakes the other tasks at each `NOTIFY`.
pub(crate) async fn listen(shared: Arc<Shared>) {
    loop {
        sleep(POLL_MAX).await;
        if shared.awaits_work() {
            if Box::pin(receive(&shared)).await == Some(Peer::Pooler) {
                return std::future::pending().await;
            }
            shared.idleness.lock().is_listening = false;
            sleep(RECONNECT_PAUSE).await;
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Peer {
    Server,
    /// A `LISTEN` would stay on a connection that other clients use.
    Pooler,
}

async fn subscribe(client: &Client, address: &Address) -> Result<Peer, tokio_postgres::Error> {
    let name = address.config.get_application_name();
    if !address.has_sessions
        && client.query_typed(IS_DIRECT, &[(&name, Type::TEXT)]).await?.is_empty()
    {
        return Ok(Peer::Pooler);
    }
    client.batch_execute("LISTEN waxwing").await.map(|()| Peer::Server)
}

/// Uses one connection as long as it is needed. Returns `None` if it fails.
async fn receive(shared: &Shared) -> Option<Peer> {
    let address = &shared.deps.address;
    let connecting = timeout(CALL_TIME_MAX, Box::pin(address.config.connect(address.tls.clone())));
    let (client, mut connection) = connecting.await.ok()?.ok()?;
    let mut messages = futures_util::stream::poll_fn(|cx| connection.poll_message(cx));
    let waking = async {
        while let Some(Ok(message)) = messages.next().await {
            match message {
                AsyncMessage::Notification(it) if it.payload() == "jobs" => {
                    shared.wake();
                    shared.workers.new_jobs.notify_waiters();
                    shared.new_jobs.notify_one();
                }
                // The outbox wakes the other tasks.
                _ => shared.new_messages.notify_one(),
            }
        }
    };
    let listening = async {
        let peer = timeout(CALL_TIME_MAX, subscribe(&client, address)).await.ok()?.ok()?;
        if peer == Peer::Server {
            shared.idleness.lock().is_listening = true;
            shared.wake();
            while shared.awaits_work() {
                sleep(RECONNECT_PAUSE).await;
            }
        }
        Some(peer)
    };
    tokio::select! {
        () = waking => None,
        peer = listening => peer,
    }
}
