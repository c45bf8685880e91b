//! Leases. A lease has at most one holder in the cluster, and its fencing token only rises.
//!
//! Modules, in reading order:
//!
//! - `types`: requests, results and errors that applications use
//! - `timer`: computes until when the holder can rely on its lease
//! - `codec`: calls to the nodes
//! - `held`: renews a lease in the background
//! - `watch`: follows the changes of leases

mod codec;
mod held;
mod timer;
mod types;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::clock::BootClock;

use super::Options;
use super::dial_options::DialOptions;
use super::driver::ConnectionInfo;
use codec::{ANSWER_MAX, AcquireReply, Calls, Holder};
pub use held::{HeldLease, LeaseLost};
use timer::LeaseTimer;
pub use types::{
    Acquire, LeaseChange, LeaseEntry, LeaseError, LeaseList, LeaseOwner, LeaseWatched,
};
pub use watch::LeaseWatch;

/// How long a node may wait for a lease in one call.
const CALL_WAIT_MAX: Duration = Duration::from_secs(20);
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Acquires, lists and watches leases through any node. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Leases {
    calls: Arc<Calls>,
}

/// The result of `Leases::hold`.
#[derive(Debug)]
pub enum Acquired {
    /// The lease is held, and is renewed until it is dropped.
    Held(HeldLease),
    /// Another client held the lease during the complete wait.
    Busy(LeaseEntry),
}

/// A lease that only `Leases::renew` renews.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Granted {
    pub token: u64,
    /// `None`: the session holds the lease.
    pub owner: Option<LeaseOwner>,
}

impl Leases {
    /// Creates a client for leases without a session. Each acquisition has its own owner, unless
    /// `Acquire::owner` is set.
    pub fn new(options: &Options) -> Result<Self, LeaseError> {
        Self::with_key(options, || None)
    }

    /// Like `new`. A result of `current_key` replaces `Options::key` for one call.
    #[doc(hidden)]
    pub fn with_key(
        options: &Options,
        current_key: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> Result<Self, LeaseError> {
        let dial_options = DialOptions::new(options, current_key).map_err(LeaseError::Client)?;
        Ok(Self { calls: Arc::new(Calls::new(Arc::new(dial_options), None, BootClock::new())) })
    }

    /// Leases of the client's session. They move with the session to other nodes, and end when it
    /// ends.
    pub(super) fn of_session(
        dial_options: Arc<DialOptions>,
        connection_info: Arc<Mutex<ConnectionInfo>>,
    ) -> Self {
        Self { calls: Arc::new(Calls::new(dial_options, Some(connection_info), BootClock::new())) }
    }

    /// The error code that a node has sent for the last request of this value or a clone, such as
    /// `no_quorum`. It explains a `LeaseError::NotNow`, and is `None` if no node has answered.
    pub fn last_error_code(&self) -> Option<String> {
        self.calls.error_code.lock().clone()
    }

    /// Acquires a lease and renews it in the background. Retries after temporary errors until the
    /// requested wait is over.
    pub async fn hold(&self, lease: &Acquire) -> Result<Acquired, LeaseError> {
        let holder = self.holder(lease)?;
        match self.granted(lease, &holder).await? {
            AcquireReply::Granted { token, sent } => {
                let (calls, name) = (Arc::clone(&self.calls), lease.name.clone());
                Ok(Acquired::Held(HeldLease::new(calls, name, holder, token, lease.ttl, sent)))
            }
            AcquireReply::Busy(entry) => Ok(Acquired::Busy(entry)),
        }
    }

    /// Like `hold`, but the caller must renew the lease. Returns the other holder's lease as the
    /// inner error.
    pub async fn acquire(
        &self,
        lease: &Acquire,
    ) -> Result<Result<Granted, LeaseEntry>, LeaseError> {
        let holder = self.holder(lease)?;
        let owner = match &holder {
            Holder::Owner(owner) => Some(owner.clone()),
            Holder::Session => None,
        };
        Ok(match self.granted(lease, &holder).await? {
            AcquireReply::Granted { token, .. } => Ok(Granted { token, owner }),
            AcquireReply::Busy(entry) => Err(entry),
        })
    }

    /// Restarts the TTL. `ttl` replaces the TTL if it is set.
    pub async fn renew(
        &self,
        name: &str,
        granted: &Granted,
        ttl: Option<Duration>,
    ) -> Result<(), LeaseError> {
        let holder = holder_of(granted);
        self.calls.renew(name, &holder, granted.token, ttl, ANSWER_MAX, 0).await.map(drop)
    }

    pub async fn release(&self, name: &str, granted: &Granted) -> Result<(), LeaseError> {
        self.calls.release(name, &holder_of(granted), granted.token).await
    }

    /// Returns up to `limit` leases whose name starts with `prefix`, from the local state of one
    /// node. 0: up to 1,000 leases.
    pub async fn list(&self, prefix: &str, limit: u32) -> Result<LeaseList, LeaseError> {
        self.calls.list(prefix, limit).await
    }

    /// Whether a Raft leader had confirmed the state that the last `list` has read, or with which a
    /// watch has begun. `None` before that, and for nodes before version 0.7.0.
    pub fn is_last_list_fresh(&self) -> Option<bool> {
        *self.calls.is_list_fresh.lock()
    }

    /// Reports all existing leases, and then each change.
    pub async fn watch(&self, watched: LeaseWatched) -> Result<LeaseWatch, LeaseError> {
        let stream = self.calls.watch(&watched).await?;
        Ok(LeaseWatch::new(Arc::clone(&self.calls), watched, stream))
    }

    fn holder(&self, lease: &Acquire) -> Result<Holder, LeaseError> {
        match &lease.owner {
            Some(owner) => Ok(Holder::Owner(owner.clone())),
            None if self.calls.has_session() => Ok(Holder::Session),
            None => LeaseOwner::new().map(Holder::Owner),
        }
    }

    /// Tries to acquire the lease until the requested wait is over. All attempts have the same
    /// owner, so a lost answer does no harm.
    async fn granted(&self, lease: &Acquire, holder: &Holder) -> Result<AcquireReply, LeaseError> {
        let clock = &self.calls.clock;
        let until = clock.now() + lease.wait;
        let mut pause = waxwing_base::backoff::Backoff::new(PAUSE_MIN, PAUSE_MAX);
        loop {
            if matches!(holder, Holder::Session) && self.calls.is_session_closed() {
                return Err(LeaseError::Client(crate::ClientError::Closed));
            }
            let left = until.since(clock.now());
            let reply = self.calls.acquire(lease, holder, left.min(CALL_WAIT_MAX)).await;
            let reply = match reply {
                Ok(AcquireReply::Granted { token, sent }) => {
                    self.confirmed(lease, holder, token, sent).await
                }
                other => other,
            };
            let is_over = until <= clock.now();
            match reply {
                Ok(AcquireReply::Busy(entry)) if is_over => return Ok(AcquireReply::Busy(entry)),
                Ok(granted @ AcquireReply::Granted { .. }) => return Ok(granted),
                // The node has already waited.
                Ok(AcquireReply::Busy(_)) => {}
                Err(LeaseError::NotHeld) if !is_over => {}
                Err(error) if error.is_passing() && !is_over => {
                    let pause = pause.next(clock.now().as_micros());
                    tokio::time::sleep(pause.min(until.since(clock.now()))).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// If the answer took long, the remaining TTL is unknown. A renewal then starts the count.
    async fn confirmed(
        &self,
        lease: &Acquire,
        holder: &Holder,
        token: u64,
        sent: waxwing_base::types::Time,
    ) -> Result<AcquireReply, LeaseError> {
        let timer = LeaseTimer::new(lease.ttl, sent);
        if !timer.is_stale(self.calls.clock.now()) {
            return Ok(AcquireReply::Granted { token, sent });
        }
        let sent = self.calls.renew_hedged(&lease.name, holder, token, &timer).await?;
        Ok(AcquireReply::Granted { token, sent })
    }
}

fn holder_of(granted: &Granted) -> Holder {
    match &granted.owner {
        Some(owner) => Holder::Owner(owner.clone()),
        None => Holder::Session,
    }
}
