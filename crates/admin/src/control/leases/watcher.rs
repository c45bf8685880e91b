//! The leases that a client may see, and the stream for a client that watches them.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::hash::RandomState;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;
use tonic::{Request, Status};
use waxwing_broker::{AuthContext, DisconnectReason, EventEncoder, EventReceiver, GoAway, Welcome};
use waxwing_control::model::LeaseKey;
use waxwing_control::service::{ChangeCursor, ControlHandle};
use waxwing_grpc::{RequestContext, convert};

use super::codec;
use super::lease_diff::{DiffStep, LeaseDiff, LeaseUpdate};

/// Changes within this time are sent together.
const BATCH_TIME: Duration = Duration::from_millis(5);
/// How long the node tries to send the reason for the end of the stream.
const END_TIMEOUT: Duration = Duration::from_secs(1);

/// The leases that a client may see.
pub(super) struct LeaseScope {
    pub(super) auth: AuthContext,
    pub(super) namespace: Box<str>,
    /// Operators see all leases of the namespace.
    pub(super) sees_all: bool,
}

impl LeaseScope {
    pub(super) fn of<T>(request: &Request<T>) -> Result<Self, Status> {
        let context = RequestContext::of(request)?;
        let auth = context.auth();
        let sees_all = auth.may_observe().is_ok();
        if !sees_all {
            auth.may_lease_any().map_err(|error| convert::status_of(&error))?;
        }
        let namespace = context.namespace().as_str().into();
        Ok(Self { auth: auth.clone(), namespace, sees_all })
    }

    pub(super) fn includes(&self, name: &str) -> bool {
        self.sees_all || self.auth.may_lease(name).is_ok()
    }
}

/// Lease events cannot express a welcome or a GOAWAY.
#[derive(Debug)]
pub(super) struct WatcherEncoder;

impl EventEncoder for WatcherEncoder {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }
}

/// A client that watches leases.
pub(super) struct LeaseWatcher {
    pub(super) control: ControlHandle,
    pub(super) scope: LeaseScope,
    pub(super) prefix: String,
    /// If empty, all leases with the prefix.
    pub(super) name: String,
    /// How often the client receives a keep-alive.
    pub(super) keep_alive: Duration,
    pub(super) sender: mpsc::Sender<Result<codec::Event, Status>>,
}

impl LeaseWatcher {
    pub(super) async fn run(&self, receiver: &EventReceiver) {
        let reason: DisconnectReason = tokio::select! {
            () = self.follow() => return,
            reason = poll_fn(|cx| receiver.poll_ended(cx)) => reason,
        };
        if let Some(why) = convert::status_of_ending(&reason) {
            let _ = tokio::time::timeout(END_TIMEOUT, self.sender.send(Err(why))).await;
        }
    }

    /// Sends events until the client disconnects.
    async fn follow(&self) {
        let (mut changes, was_fresh) = (self.control.changes(), self.control.is_fresh().await);
        let (mut cursor, mut diff) = (ChangeCursor::default(), LeaseDiff::default());
        let hasher = RandomState::new();
        let mut keep_alive = tokio::time::interval(self.keep_alive);
        // Otherwise, the first tick would come at once.
        keep_alive.reset();
        loop {
            changes.mark_unchanged();
            let changed = self.control.leases_since(&mut cursor, |key| self.selects(key));
            match changed {
                Some(keys) => diff.check(keys.into_iter().map(|key| key.name)),
                None => diff.check_all(self.existing()),
            }
            while let Some(step) = diff.next() {
                let event = match step {
                    DiffStep::Current => Some(codec::current(was_fresh)),
                    DiffStep::Check(name) => self.event(&hasher, &mut diff, name),
                };
                if let Some(event) = event
                    && self.sender.send(Ok(event)).await.is_err()
                {
                    return;
                }
            }
            tokio::select! {
                changed = changes.changed() => if changed.is_err() {
                    return;
                },
                _ = keep_alive.tick() => {
                    // If the channel is full, the stream is not quiet.
                    let _ = self.sender.try_send(Ok(codec::keep_alive(self.control.is_fresh().await)));
                }
                () = self.sender.closed() => return,
            }
            tokio::time::sleep(BATCH_TIME).await;
        }
    }

    fn event(
        &self,
        hasher: &RandomState,
        diff: &mut LeaseDiff,
        name: Box<str>,
    ) -> Option<codec::Event> {
        let key = LeaseKey { namespace: self.scope.namespace.clone(), name };
        let now = self.control.read(|state| {
            let lease = state.lease(&key)?;
            Some((codec::fingerprint(hasher, lease), codec::info(&key, lease)))
        });
        diff.update(key.name.clone(), now).map(|update| match update {
            LeaseUpdate::Held(info) => codec::held(info),
            LeaseUpdate::Free => codec::free(&key.name),
        })
    }

    fn selects(&self, key: &LeaseKey) -> bool {
        let is_selected = if self.name.is_empty() {
            key.name.starts_with(&self.prefix)
        } else {
            *key.name == *self.name
        };
        is_selected && *key.namespace == *self.scope.namespace && self.scope.includes(&key.name)
    }

    fn existing(&self) -> BTreeSet<Box<str>> {
        let prefix = if self.name.is_empty() { &self.prefix } else { &self.name };
        self.control.read(|state| {
            let all = state.leases_in(&self.scope.namespace, prefix);
            all.filter(|(key, _)| self.selects(key)).map(|(key, _)| key.name.clone()).collect()
        })
    }
}
