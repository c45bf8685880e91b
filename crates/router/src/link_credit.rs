//! Limits the work that one namespace has on its way to other nodes.
//!
//! A peer delivers the content of a link in order. One small message can cost it thousands of
//! pushes, and the messages of other namespaces wait behind it. So a publisher needs *credit* for
//! the work that it causes on peers. From time to time, a batch becomes a *checkpoint*: the peers
//! that receive it confirm it, and that returns the credit of all batches since the last one.
//!
//! Invariant: a peer that does not answer holds publishers back for `PATIENCE` at most, once in
//! `limits.confirm`.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use waxwing_base::types::Namespace;

/// The unit of work is one push to a mailbox. So many bytes count as another push.
const BYTES_A_UNIT: u64 = 1 << 10;
/// A batch with less work costs its publisher more than a peer, and needs no credit.
const WORK_MIN: u64 = 32;
/// Work between two checkpoints.
const CHECKPOINT_WORK: u32 = 12_000;
/// The credit of a namespace. It is some milliseconds of a peer's time.
const CREDIT: u32 = 4 * CHECKPOINT_WORK;
/// After this time without an answer to a checkpoint, publishers need no credit until it arrives.
const PATIENCE: Duration = Duration::from_millis(250);
/// Unused accounts are dropped when there are this many, or twice as many as after the last time.
const ACCOUNTS_MIN: usize = 1_024;
/// A namespace gets one more credit for each such interval of the round trip.
const CREDIT_TIME: Duration = Duration::from_millis(10);

/// Credit returns after a round trip, so work counts less in a cluster with far members.
pub(super) fn at_distance(work: u32, distance: Duration) -> u32 {
    work.div_ceil(1 + distance.div_duration_f32(CREDIT_TIME) as u32)
}

#[derive(Debug, Default)]
pub(super) struct LinkCredit(Mutex<Accounts>);

#[derive(Debug, Default)]
struct Accounts {
    by_namespace: HashMap<Namespace, Arc<Account>>,
    kept: usize,
}

#[derive(Debug)]
struct Account {
    free: Arc<Semaphore>,
    /// The credit of the batches after the last checkpoint.
    unconfirmed: Mutex<Option<OwnedSemaphorePermit>>,
    /// Number of checkpoints whose answers are overdue.
    overdue: AtomicUsize,
}

/// Dropping it returns the credit.
#[derive(Debug)]
pub(super) struct Checkpoint {
    account: Arc<Account>,
    credit: OwnedSemaphorePermit,
}

/// The credit that a batch of this size needs, if a peer has this many subscribers for it.
pub(super) fn work_of(subscribers: u64, bytes: usize) -> Option<u32> {
    let work = subscribers.saturating_mul(1 + bytes as u64 / BYTES_A_UNIT);
    (work >= WORK_MIN).then(|| work.min(CHECKPOINT_WORK.into()) as u32)
}

impl LinkCredit {
    /// Waits for credit. Publishers get it in the order of their calls. If this returns a
    /// checkpoint, the peers must confirm the batch.
    pub(super) async fn take(&self, namespace: &Namespace, work: u32) -> Option<Checkpoint> {
        let account = self.account(namespace);
        if account.overdue.load(Ordering::Relaxed) > 0 {
            return None;
        }
        let mut credit = match account.free.clone().try_acquire_many_owned(work) {
            Ok(credit) => credit,
            // The semaphore is never closed.
            Err(_) => account.free.clone().acquire_many_owned(work).await.ok()?,
        };
        if account.overdue.load(Ordering::Relaxed) > 0 {
            // The next waiting publisher gets this credit.
            return None;
        }
        let mut unconfirmed = account.unconfirmed.lock();
        if let Some(earlier) = unconfirmed.take() {
            credit.merge(earlier);
        }
        if credit.num_permits() < CHECKPOINT_WORK as usize {
            *unconfirmed = Some(credit);
            return None;
        }
        drop(unconfirmed);
        Some(Checkpoint { account, credit })
    }

    fn account(&self, namespace: &Namespace) -> Arc<Account> {
        let mut accounts = self.0.lock();
        if let Some(account) = accounts.by_namespace.get(namespace) {
            return account.clone();
        }
        if accounts.by_namespace.len() >= ACCOUNTS_MIN.max(2 * accounts.kept) {
            accounts.by_namespace.retain(|_, account| Arc::strong_count(account) > 1);
            accounts.kept = accounts.by_namespace.len();
        }
        let free = Arc::new(Semaphore::new(CREDIT as usize));
        let account = Account { free, unconfirmed: Mutex::default(), overdue: AtomicUsize::new(0) };
        accounts.by_namespace.entry(namespace.clone()).or_insert(Arc::new(account)).clone()
    }
}

impl Checkpoint {
    /// Returns the credit when `confirmed` ends, or after `PATIENCE`. `confirmed` ends within
    /// `limit`.
    pub(super) async fn wait_for(self, confirmed: impl Future, limit: Duration) {
        let mut confirmed = pin!(confirmed);
        if tokio::time::timeout(PATIENCE.min(limit / 4), confirmed.as_mut()).await.is_err() {
            self.account.overdue.fetch_add(1, Ordering::Relaxed);
            drop(self.credit);
            confirmed.await;
            self.account.overdue.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::pin::pin;
    use std::time::Duration;

    use futures_util::FutureExt as _;
    use waxwing_base::types::Namespace;

    use super::{CREDIT, Checkpoint, LinkCredit, PATIENCE, work_of};

    const WORK: u32 = 1_000;
    const LIMIT: Duration = Duration::from_secs(1);

    /// Takes all credit of the default namespace.
    fn use_up(credit: &LinkCredit) -> Vec<Checkpoint> {
        let take = |_| credit.take(&Namespace::default(), WORK).now_or_never().unwrap();
        (0..CREDIT / WORK).filter_map(take).collect()
    }

    #[test]
    fn only_costly_batches_need_credit() {
        for (subscribers, bytes, expected) in [
            (0, 1 << 20, None),
            (10, 100, None),
            (100, 100, Some(100)),
            (1, 64 << 10, Some(65)),
            (u64::MAX, 1 << 20, Some(12_000)),
        ] {
            assert_eq!(work_of(subscribers, bytes), expected, "{subscribers} x {bytes}");
        }
    }

    #[tokio::test]
    async fn busy_namespace_waits_for_its_checkpoint() {
        let (credit, busy) = (LinkCredit::default(), Namespace::default());
        let mut checkpoints = use_up(&credit);
        assert_eq!(checkpoints.len(), 4);
        let mut next = pin!(credit.take(&busy, WORK));
        assert!(next.as_mut().now_or_never().is_none());
        let quiet = Namespace::parse("quiet").unwrap();
        assert!(credit.take(&quiet, WORK).now_or_never().is_some());
        checkpoints.remove(0).wait_for(async {}, LIMIT).await;
        assert!(next.now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn silent_peer_delays_publishers_once() {
        let (credit, busy) = (LinkCredit::default(), Namespace::default());
        let mut checkpoints = use_up(&credit);
        let publish = async {
            for _ in 0..1_000 {
                assert!(credit.take(&busy, WORK).await.is_none());
            }
        };
        let unanswered = checkpoints.remove(0).wait_for(pending::<()>(), LIMIT);
        tokio::select! {
            published = tokio::time::timeout(2 * PATIENCE, publish) => published.unwrap(),
            () = unanswered => unreachable!("the peer never answers"),
        }
    }
}
