//! A lease that is renewed in the background.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use waxwing_base::clock::BootClock;
use waxwing_base::types::Time;

use super::codec::{Calls, Holder};
use super::timer::LeaseTimer;
use super::types::{LeaseError, LeaseOwner};

/// How long a release is retried.
const RELEASE_MAX: Duration = Duration::from_secs(5);
const RELEASE_PAUSE: Duration = Duration::from_millis(200);

/// A lease that a background task renews at a third of its TTL. The task stops when the lease is
/// released, dropped or lost. A dropped lease expires after its TTL. If a session holds it, it
/// lasts as long as the session.
#[derive(Debug)]
pub struct HeldLease {
    name: String,
    token: u64,
    ttl: Duration,
    holder: Holder,
    calls: Arc<Calls>,
    state: watch::Receiver<State>,
    stop: CancellationToken,
}

#[derive(Debug, Clone)]
struct State {
    /// The lease is certainly held until this time.
    until: Time,
    lost: Option<LeaseLost>,
}

/// Why a lease is no longer certainly held.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaseLost {
    /// The cluster reported that the lease expired or has another holder.
    Gone,
    /// The lease was not renewed in time. Contains the error of the last attempt.
    Unrenewed(String),
}

impl fmt::Display for LeaseLost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gone => f.write_str("it expired or has another holder"),
            Self::Unrenewed(why) if why.is_empty() => f.write_str("it was not renewed in time"),
            Self::Unrenewed(why) => write!(f, "it was not renewed in time: {why}"),
        }
    }
}

impl HeldLease {
    /// `sent` is the time when the successful acquisition was sent.
    pub(super) fn new(
        calls: Arc<Calls>,
        name: String,
        holder: Holder,
        token: u64,
        ttl: Duration,
        sent: Time,
    ) -> Self {
        let timer = LeaseTimer::new(ttl, sent);
        let (updates, state) = watch::channel(State { until: timer.until(), lost: None });
        let stop = CancellationToken::new();
        let renewer = LeaseRenewer {
            calls: Arc::clone(&calls),
            name: name.clone(),
            holder: holder.clone(),
            token,
            timer,
            updates,
        };
        crate::spawn(renewer.run(stop.clone()));
        Self { name, token, ttl, holder, calls, state, stop }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// The fencing token. It is higher than all earlier tokens, of all leases. Send it with every
    /// write that the lease protects. The receiver should reject tokens that are lower than the
    /// highest one it has seen.
    pub const fn token(&self) -> u64 {
        self.token
    }

    pub const fn ttl(&self) -> Duration {
        self.ttl
    }

    /// `None`: the session holds the lease.
    pub const fn owner(&self) -> Option<&LeaseOwner> {
        match &self.holder {
            Holder::Owner(owner) => Some(owner),
            Holder::Session => None,
        }
    }

    /// How long the lease is certainly held without a renewal, by this host's clock. Zero: another
    /// client may hold it.
    pub fn held_for(&self) -> Duration {
        let state = self.state.borrow();
        match state.lost {
            Some(_) => Duration::ZERO,
            None => state.until.since(self.clock().now()),
        }
    }

    pub fn is_held(&self) -> bool {
        !self.held_for().is_zero()
    }

    /// Waits until the lease has at most `reserve` left. The application should then stop the work
    /// that the lease protects. A renewal restarts the wait. If the machine sleeps past that time,
    /// the wait ends within a second after it wakes up.
    pub async fn runs_low(&self, reserve: Duration) {
        let mut state = self.state.clone();
        loop {
            let (until, is_lost) = {
                let state = state.borrow_and_update();
                (state.until, state.lost.is_some())
            };
            let left = until.since(self.clock().now());
            if is_lost || left <= reserve {
                return;
            }
            let low = self.clock().now() + (left - reserve);
            tokio::select! {
                _ = state.changed() => {}
                () = self.clock().sleep_until(low) => {}
            }
        }
    }

    /// Waits until the lease is no longer certainly held.
    pub async fn lost(&self) -> LeaseLost {
        self.runs_low(Duration::ZERO).await;
        let lost = self.state.borrow().lost.clone();
        lost.unwrap_or_else(|| LeaseLost::Unrenewed(String::new()))
    }

    /// Why the lease was lost. `None` while the lease is held, and until the background task
    /// notices the loss.
    pub fn why_lost(&self) -> Option<LeaseLost> {
        self.state.borrow().lost.clone()
    }

    /// Releases the lease, so that other clients can acquire it at once. After an error, they may
    /// have to wait for one TTL.
    pub async fn release(self) -> Result<(), LeaseError> {
        self.stop.cancel();
        let clock = self.clock();
        let until = clock.now() + RELEASE_MAX;
        let mut is_first = true;
        loop {
            match self.calls.release(&self.name, &self.holder, self.token).await {
                Ok(()) => return Ok(()),
                // An earlier attempt may have released the lease.
                Err(LeaseError::NotHeld) if !is_first => return Ok(()),
                Err(error) if error.is_passing() && clock.now() < until => {
                    is_first = false;
                    tokio::time::sleep(RELEASE_PAUSE).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    fn clock(&self) -> &BootClock {
        &self.calls.clock
    }
}

impl Drop for HeldLease {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

struct LeaseRenewer {
    calls: Arc<Calls>,
    name: String,
    holder: Holder,
    token: u64,
    timer: LeaseTimer,
    updates: watch::Sender<State>,
}

impl LeaseRenewer {
    async fn run(mut self, stop: CancellationToken) {
        let lost = tokio::select! {
            () = stop.cancelled() => return,
            lost = self.keep() => lost,
        };
        self.updates.send_modify(|state| state.lost = Some(lost));
    }

    /// Renews the lease until it is lost.
    async fn keep(&mut self) -> LeaseLost {
        let clock = self.calls.clock.clone();
        let mut why = String::new();
        loop {
            let now = clock.now();
            if self.timer.is_over(now) {
                return LeaseLost::Unrenewed(why);
            }
            let due = self.timer.due().min(self.timer.until());
            if now < due {
                clock.sleep_until(due).await;
                continue;
            }
            let renewing =
                self.calls.renew_hedged(&self.name, &self.holder, self.token, &self.timer);
            let renewed = tokio::select! {
                renewed = renewing => renewed,
                () = clock.sleep_until(self.timer.until()) => continue,
            };
            match renewed {
                Ok(sent) => {
                    self.timer.renewed(sent);
                    why.clear();
                    let until = self.timer.until();
                    self.updates.send_modify(|state| state.until = until);
                }
                Err(LeaseError::NotHeld) => return LeaseLost::Gone,
                Err(error) => {
                    why = error.to_string();
                    self.timer.failed(clock.now());
                }
            }
        }
    }
}

#[cfg(any(test, feature = "testing"))]
impl HeldLease {
    /// A lease that no node renews, timed by `clock`.
    #[doc(hidden)]
    #[allow(clippy::unwrap_used, reason = "only tests have it")]
    pub fn alone(ttl: Duration, clock: BootClock) -> Self {
        let options = crate::Options::new(None::<String>);
        let dial_options = super::DialOptions::new(&options, || None).unwrap();
        let sent = clock.now();
        let calls = Arc::new(Calls::new(Arc::new(dial_options), None, clock));
        let holder = Holder::Owner(LeaseOwner::new().unwrap());
        Self::new(calls, "job".to_owned(), holder, 1, ttl, sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TTL: Duration = Duration::from_secs(3_600);
    const SOON: Duration = Duration::from_secs(20);

    #[tokio::test]
    async fn lease_is_lost_after_sleeping_longer_than_its_ttl() {
        let clock = BootClock::new();
        let held = HeldLease::alone(TTL, clock.clone());
        assert!(held.is_held());
        let lost = held.lost();
        tokio::pin!(lost);
        assert!(futures_util::poll!(&mut lost).is_pending());
        clock.jump(TTL);
        assert_eq!(held.held_for(), Duration::ZERO);
        let lost = tokio::time::timeout(SOON, lost).await.expect("the holder notices");
        assert!(matches!(lost, LeaseLost::Unrenewed(_)), "{lost:?}");
    }

    #[tokio::test]
    async fn lease_runs_low_after_a_short_sleep() {
        let clock = BootClock::new();
        let held = HeldLease::alone(TTL, clock.clone());
        let low = held.runs_low(TTL / 2);
        tokio::pin!(low);
        assert!(futures_util::poll!(&mut low).is_pending());
        clock.jump(TTL / 2);
        tokio::time::timeout(SOON, low).await.expect("the holder notices");
        assert!(held.is_held() && held.why_lost().is_none());
    }
}
