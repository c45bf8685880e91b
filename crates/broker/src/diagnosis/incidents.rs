//! Remembers refused requests and ended connections, so that operators can later find out why a
//! client got no messages.
//!
//! Invariants:
//!
//! - Requests that succeed write nothing here.
//! - Each list has a limit in bytes, and each client a limited share of it. Equal refusals of a
//!   client share one entry.
//! - A refusal never waits: while another thread writes, it is only counted.
//! - A credential that is not genuine can name any user. Its refusals have a list of their own, and
//!   belong to no namespace.
//! - The locks here are taken last: a thread that holds one takes no other lock.

mod entries;
mod reason;
mod ring;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_rights::Claimed;
use waxwing_rights::bucket::{Bucket, Rate};
use waxwing_runtime::supervise::Clock;

use crate::{BrokerError, DisconnectReason, View};

pub(crate) use entries::short;
pub use entries::{ClientName, EndedConnection, Refusal, RefusedRequest, RequestKind, Requester};
pub use reason::{RefusalCounts, RefusalReason};
use ring::Ring;

/// The limits of the lists, in bytes.
const GENUINE_BYTES: usize = 4 << 20;
const UNVERIFIED_BYTES: usize = 1 << 20;
const BROKEN_BYTES: usize = 4 << 20;
const CLOSED_BYTES: usize = 1 << 20;

/// The rate of new entries in each list of refusals. Further refusals are only counted.
const NEW_ENTRIES: Rate = Rate { per_second: 5_000, burst: 5_000 };
/// If a client fills its share in less time, its further refusals are only counted.
const SHARE_TIME: Duration = Duration::from_secs(1);

/// The incidents of one node. All its authenticators and its broker share them.
pub struct Incidents {
    clock: Clock,
    /// For each reason, since the start.
    counts: [AtomicU64; RefusalReason::ALL.len()],
    /// Makes numbers of clients and entries. Clients can't predict them.
    hasher: RandomState,
    /// Refusals of clients whose credential is valid, or was valid before.
    genuine: Mutex<Refusals>,
    /// Refusals of all other clients. Clients without a valid credential can fill this list.
    unverified: Mutex<Refusals>,
    /// Connections that ended with an error or by the node.
    broken: Mutex<Ring<EndedConnection>>,
    /// Connections that ended as usual.
    closed: Mutex<Ring<EndedConnection>>,
}

struct Refusals {
    ring: Ring<RefusedRequest>,
    /// Limits the work for new entries.
    new_entries: Bucket,
}

impl fmt::Debug for Incidents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Incidents").field("counts", &self.counts).finish_non_exhaustive()
    }
}

impl Refusals {
    fn new(bytes_max: usize, now: Time) -> Mutex<Self> {
        let new_entries = Bucket::full(NEW_ENTRIES, now.as_micros());
        Mutex::new(Self { ring: Ring::new(bytes_max), new_entries })
    }

    fn may_add(&mut self, now: Time) -> bool {
        self.new_entries.take(NEW_ENTRIES, 1, now.as_micros()).is_ok()
    }

    /// Whether the client has filled its share so fast that further entries would only replace each
    /// other, for example after joining a thousand topics at once.
    fn is_flooded_by(&self, client: u64, now: Time) -> bool {
        let oldest = self.ring.replaceable(client);
        oldest.is_some_and(|(_, oldest)| now.since(oldest.last) < SHARE_TIME)
    }
}

impl Incidents {
    pub(crate) fn new(clock: Clock) -> Self {
        let now = clock.now();
        Self {
            clock,
            counts: std::array::from_fn(|_| AtomicU64::new(0)),
            hasher: RandomState::new(),
            genuine: Refusals::new(GENUINE_BYTES, now),
            unverified: Refusals::new(UNVERIFIED_BYTES, now),
            broken: Mutex::new(Ring::new(BROKEN_BYTES)),
            closed: Mutex::new(Ring::new(CLOSED_BYTES)),
        }
    }

    /// Records that the node has refused a request of this client.
    pub fn refuse(&self, requester: &Requester<'_>, refusal: &Refusal<'_>) {
        self.add(&self.genuine, requester, refusal);
    }

    /// Like `refuse`, for a page of Pusher or Turbo that has shown only its app's public key.
    pub fn refuse_visitor(&self, requester: &Requester<'_>, refusal: &Refusal<'_>) {
        self.add(&self.unverified, requester, refusal);
    }

    fn add(&self, list: &Mutex<Refusals>, requester: &Requester<'_>, refusal: &Refusal<'_>) {
        self.count(refusal.code);
        let Refusal { request, topic, code, .. } = *refusal;
        let client = self.hasher.hash_one(requester.identity());
        let number = self.hasher.hash_one((client, request, topic, code));
        let now = self.clock.now();
        let Some(mut refusals) = list.try_lock() else { return };
        let is_known = refusals.ring.update(number, |refused| {
            refused.repeat(now);
            refused.set_requester(requester);
        });
        if !is_known && !refusals.is_flooded_by(client, now) && refusals.may_add(now) {
            let mut refused = RefusedRequest::new(requester.name(), refusal, now);
            refused.set_requester(requester);
            refusals.ring.insert(number, client, refused);
        }
    }

    /// Records that the node has refused a key or token. `claimed` runs only if there is room for a
    /// new entry.
    pub(crate) fn refuse_credential(
        &self,
        front: &'static str,
        credential: Option<&[u8]>,
        error: &BrokerError,
        claimed: impl FnOnce() -> Claimed,
    ) {
        let refusal = Refusal::of(RequestKind::Connect, "", error);
        self.count(refusal.code);
        let list = match error {
            BrokerError::Auth(why) if !why.is_of_genuine() => &self.unverified,
            _ => &self.genuine,
        };
        let (now, number) = (self.clock.now(), self.hasher.hash_one((credential, refusal.code)));
        {
            let Some(mut refusals) = list.try_lock() else { return };
            if refusals.ring.update(number, |refused| refused.repeat(now)) || !refusals.may_add(now)
            {
                return;
            }
        }
        let claimed = claimed();
        let client = ClientName {
            namespace: claimed.namespace.clone(),
            user: claimed.user.clone(),
            key: claimed.key.clone(),
            front,
            ..ClientName::default()
        };
        let mut refused = RefusedRequest::new(client, &refusal, now);
        let client = self.hasher.hash_one(refused.client.identity());
        let Some(mut refusals) = list.try_lock() else { return };
        // A user regularly gets a new token. The refusals of all tokens share one entry.
        let is_same =
            |it: &RefusedRequest| it.credential.is_some() && it.message == refused.message;
        if let Some(before) = refusals.ring.take(client, is_same) {
            refused.count += before.count;
            refused.first = before.first;
            refused.earlier_token = before.earlier_token;
        }
        refused.compare_tokens(&claimed);
        refused.credential = Some(claimed);
        refusals.ring.insert(number, client, refused);
    }

    /// Records the end of a connection.
    pub(crate) fn end(&self, ended: EndedConnection) {
        let list = match ended.reason {
            DisconnectReason::Bye
            | DisconnectReason::Lost
            | DisconnectReason::Superseded
            | DisconnectReason::OverlapExpired
            | DisconnectReason::SessionEnded => &self.closed,
            _ => &self.broken,
        };
        let client = self.hasher.hash_one(ended.client.identity());
        list.lock().push(client, ended);
    }

    /// Refusals since the start. Those of one namespace only include what is still in the lists, so
    /// they can decrease.
    pub fn counts(&self, view: &View) -> RefusalCounts {
        if *view == View::All {
            return self.counts.each_ref().map(|count| count.load(Ordering::Relaxed));
        }
        let mut counts = RefusalCounts::default();
        for refused in self.genuine.lock().ring.iter() {
            if view.sees(&refused.client) {
                counts[RefusalReason::of(refused.code) as usize] += refused.count;
            }
        }
        counts
    }

    /// The refusals and ended connections that match, the latest first, and at most `most` of each.
    pub(crate) fn find(
        &self,
        most: usize,
        is_refused: &dyn Fn(&RefusedRequest) -> bool,
        is_ended: &dyn Fn(&EndedConnection) -> bool,
    ) -> (Vec<RefusedRequest>, Vec<EndedConnection>) {
        let mut refused = self.genuine.lock().ring.latest(most, is_refused);
        refused.extend(self.unverified.lock().ring.latest(most, is_refused));
        refused.sort_by_key(|refused| Reverse(refused.last));
        refused.truncate(most);
        let mut ended = self.broken.lock().latest(most, is_ended);
        ended.extend(self.closed.lock().latest(most, is_ended));
        ended.sort_by_key(|ended| Reverse(ended.ended));
        ended.truncate(most);
        (refused, ended)
    }

    fn count(&self, code: &str) {
        self.counts[RefusalReason::of(code) as usize].fetch_add(1, Ordering::Relaxed);
    }
}
