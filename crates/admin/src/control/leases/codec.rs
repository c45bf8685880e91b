//! Converts leases to protobuf.

use std::hash::{BuildHasher, Hash as _, Hasher as _, RandomState};
use std::time::Duration;

use waxwing_control::model::{Lease, LeaseKey, LeaseState, Owner};
use waxwing_grpc::convert::timestamp;
use waxwing_proto::v1;

pub(super) type Event = v1::LeaseEvent;

pub(super) fn info(key: &LeaseKey, lease: &Lease) -> v1::LeaseInfo {
    let (session_id, node) = match &lease.owner {
        Owner::Session { id, at, .. } => (id.to_string(), at.name.to_string()),
        Owner::Alone { .. } => (String::new(), String::new()),
    };
    v1::LeaseInfo {
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        token: lease.token,
        ttl: Duration::from_millis(lease.ttl_ms).try_into().ok(),
        note: lease.note.to_string(),
        since: Some(timestamp(lease.since_ms)),
        session_id,
        node,
        state: match lease.state {
            LeaseState::Attached => "attached".to_owned(),
            LeaseState::Expiring => "running".to_owned(),
        },
    }
}

/// A hash of what watchers see of a lease. A renewal does not change it.
pub(super) fn fingerprint(hasher: &RandomState, lease: &Lease) -> u64 {
    let mut hash = hasher.build_hasher();
    (lease.token, lease.ttl_ms, &lease.note, lease.state == LeaseState::Expiring).hash(&mut hash);
    match &lease.owner {
        Owner::Session { id, at, .. } => (id, &at.name).hash(&mut hash),
        Owner::Alone { id } => id.hash(&mut hash),
    }
    hash.finish()
}

pub(super) const fn held(info: v1::LeaseInfo) -> Event {
    v1::LeaseEvent { kind: Some(v1::lease_event::Kind::Held(info)), fresh: None }
}

pub(super) fn free(name: &str) -> Event {
    v1::LeaseEvent { kind: Some(v1::lease_event::Kind::Free(name.to_owned())), fresh: None }
}

pub(super) const fn current(is_fresh: bool) -> Event {
    v1::LeaseEvent { kind: Some(v1::lease_event::Kind::Current(true)), fresh: Some(is_fresh) }
}

/// Clients ignore an event without a kind.
pub(super) const fn keep_alive(is_fresh: bool) -> Event {
    v1::LeaseEvent { kind: None, fresh: Some(is_fresh) }
}
