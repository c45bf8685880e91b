//! Sends handlers a `leave` for each client that has left.
//!
//! A client that joins a topic with `join = handler` begins a stay. The stay continues for the
//! linger after a lost connection, so a reload does not end it. After the stay, the node repeats
//! the `leave` until the handler answers.
//!
//! If a node dies, another one sends its `leave` calls. So all nodes know each stay by its record,
//! which is a presence in the namespace `RECORDS`. Only nodes use this namespace.
//!
//! - `record` defines the topic, the key and the metadata of a record.
//! - `table` has the stays of this node, and decides what is due. It has no tasks and no clock.
//! - `run` sends the calls that are due.
//! - `follow` reads the records of other nodes. They show which clients have moved there, and which
//!   nodes have died.
//! - `stop` ends all stays if the node stops and no other node can continue them.
//!
//! Invariants:
//!
//! - The node writes the record before it sends the `join`. So the other nodes know of the client
//!   if this node dies.
//! - Each stay of a client in a topic has a higher epoch than the last one, on every node. A `Stay`
//!   with an earlier epoch changes nothing.
//! - Only the node that holds the record sends the `leave`. The record of a dead node ends after
//!   the linger. One of the other nodes then writes it again, and sends the `leave`. The
//!   last node of a cluster that stops does not wait for this.
//! - Records are written while the table is locked, so they have the same order as its changes. The
//!   locks of the replicator come after the lock of the table.

mod follow;
mod record;
mod run;
mod stop;
mod table;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_broker::{Authenticator, Broker};
use waxwing_config::limits::LimitsHandle;
use waxwing_membership::MembershipHandle;
use waxwing_presence::{Owner, Track, shard_of};
use waxwing_replicator::{Query, RECORDS, Records, ReplicatorHandle};
use waxwing_router::RouterHandle;
use waxwing_runtime::supervise::Clock;
use waxwing_webhook::Backends;

use super::call::{Channel, Participant};
use super::protocol::ChannelCalls;
use super::{Handlers, Rails, StateStore};
use record::{Location, Record};
pub use stop::LastLeaves;
use table::{Knowledge, Table};

/// After the linger, a client has this time to join its topics again.
const JOIN_TIME: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub(super) struct StaysDeps {
    /// Has the rules that name the handlers.
    pub(super) authenticator: Authenticator,
    pub(super) broker: Broker,
    pub(super) router: RouterHandle,
    pub(super) replicator: ReplicatorHandle,
    pub(super) membership: MembershipHandle,
    pub(super) limits: LimitsHandle,
    pub(super) clock: Clock,
    pub(super) backends: Arc<Backends<ChannelCalls>>,
    pub(super) rails: Rails,
    pub(super) states: Option<Arc<dyn StateStore>>,
}

/// Cheap to clone.
#[derive(Clone)]
pub(super) struct Stays(Arc<Shared>);

struct Shared {
    deps: StaysDeps,
    /// The parsed `RECORDS`.
    namespace: Namespace,
    records: Records,
    table: Mutex<Table>,
    /// Wakes `run` when its next action is due earlier than before.
    changed: Notify,
}

/// A client's stay in a topic. Drop it when the connection is lost. The `leave` then follows after
/// the linger, unless the client joins the topic again.
#[derive(Debug)]
pub struct Stay {
    stays: Stays,
    channel: Channel,
    epoch: u64,
    /// The reason that `Drop` passes on.
    end: StayEnd,
}

/// Why a stay ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StayEnd {
    /// The connection is lost. Or the `join` has no answer, and the handler may have accepted it.
    Lost,
    /// The client has left the topic. The `leave` follows at once.
    Left,
    /// The handler has refused the client. If the client was in the topic before, the `leave`
    /// follows at once.
    Refused,
    /// The handler has not received the `join`. If the client was in the topic before, the `leave`
    /// follows after the linger.
    NotCalled,
}

impl fmt::Debug for Stays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stays").finish_non_exhaustive()
    }
}

impl Stays {
    pub(super) fn new(deps: StaysDeps) -> Self {
        let namespace = Namespace::parse(RECORDS).expect("the constant is valid");
        // Started before the first record exists, so that no change is missed.
        let records = deps.replicator.records(&namespace);
        let (table, changed) = (Mutex::default(), Notify::new());
        Self(Arc::new(Shared { deps, namespace, records, table, changed }))
    }

    /// Begins a stay, and writes its record. Returns `true` if the stay continues the client's last
    /// one in this topic, from this or another node.
    pub(super) fn begin(&self, participant: &Participant) -> (Stay, bool) {
        let channel = participant.channel.clone();
        let owner = self.locate(&channel).owner;
        let (epoch, returns) = self.change(|table| {
            let here = table.last_epoch(&channel);
            let elsewhere = match here {
                None => {
                    self.find(&channel).map_or(Knowledge::Nothing, |record| record.state.known())
                }
                Some(_) => Knowledge::Nothing,
            };
            let last = here.unwrap_or(0).max(self.0.deps.replicator.last_epoch(owner));
            let epoch = last.saturating_add(1).max(self.0.deps.clock.unix_ms());
            let returns = table.begin(&channel, epoch, participant.user.as_deref(), elsewhere);
            self.write(table, &channel);
            (epoch, returns)
        });
        (Stay { stays: self.clone(), channel, epoch, end: StayEnd::Lost }, returns)
    }

    /// Begins the only stay of a socket of Rails. Its last call follows at once when it is dropped.
    pub(super) fn begin_socket(&self, channel: Channel, last_call: &str) -> Stay {
        let epoch = self.0.deps.clock.unix_ms();
        self.change(|table| table.begin(&channel, epoch, None, Knowledge::Accepted));
        let stay = Stay { stays: self.clone(), channel, epoch, end: StayEnd::Left };
        stay.set_last_call(Some(last_call));
        stay
    }

    /// See `Stay::accepted`.
    fn accepted(&self, channel: &Channel, epoch: u64) -> bool {
        self.change(|table| {
            let is_current = table.accepted(channel, epoch);
            if is_current {
                self.write(table, channel);
            }
            is_current
        })
    }

    /// Ends a stay, unless the client has begun a new one.
    fn end(&self, channel: &Channel, epoch: u64, end: StayEnd) {
        let linger = self.0.deps.limits.get().linger + JOIN_TIME;
        self.change(|table| {
            let now = self.0.deps.clock.now();
            if table.end(channel, epoch, end, now, linger) && end != StayEnd::Lost {
                self.write(table, channel);
            }
        });
    }

    /// Number of `leave` calls that have failed. The node repeats them.
    pub(super) fn leaves_waiting(&self) -> u64 {
        self.0.table.lock().failed() as u64
    }

    /// See `Handlers::lingering`. The node that takes these records over sends the `leave`.
    pub(super) fn lingering(&self) -> HashMap<SessionId, Time> {
        let (table, now) = (self.0.table.lock(), self.0.deps.clock.now());
        let ending = table.ending();
        ending.map(|(channel, due)| (self.locate(channel).owner, due.unwrap_or(now))).collect()
    }

    /// Changes the table, and wakes `run` if its next action is due earlier than before.
    fn change<R>(&self, change: impl FnOnce(&mut Table) -> R) -> R {
        let mut table = self.0.table.lock();
        let before = table.next_due();
        let result = change(&mut table);
        let next = table.next_due();
        drop(table);
        if next.is_some_and(|next| before.is_none_or(|before| next < before)) {
            self.0.changed.notify_one();
        }
        result
    }

    fn locate(&self, channel: &Channel) -> Location {
        Location::of(channel, &self.0.namespace, self.0.deps.router.hasher())
    }

    /// The current record of this or another node.
    fn find(&self, channel: &Channel) -> Option<Record> {
        let Location { topic, key, .. } = self.locate(channel);
        let query = Query { key: Some(key.into()), limit: 1, after: None };
        let page = self.0.deps.replicator.list(&topic, &query);
        let (found, record) = Record::read(&page.entries.first()?.shown)?;
        (found == *channel).then_some(record)
    }

    /// Writes the record that the table has for this channel. Returns `false` if another node has a
    /// later one.
    fn write(&self, table: &Table, channel: &Channel) -> bool {
        let Some(record) = table.record(channel) else { return false };
        // The replicator refuses a record that is too long, so only this node knows the stay.
        let Some(meta) = record.encode() else { return true };
        let Location { topic, key, owner } = self.locate(channel);
        let linger = self.0.deps.limits.get().linger;
        let owner = Owner { session: owner, epoch: record.epoch, linger };
        let track = Track { topic, key, id: None, meta, revision: 0 };
        self.0.deps.replicator.track_all(&owner, &[track]).iter().all(Result::is_ok)
    }

    /// Whether this node still holds the record that it has written.
    fn holds(&self, table: &Table, channel: &Channel) -> bool {
        let Location { topic, owner, .. } = self.locate(channel);
        self.0.deps.replicator.is_tracking(owner, shard_of(&topic))
            || table.record(channel).is_some_and(|record| record.encode().is_none())
    }

    /// Ends the record if this node holds it. A later record of another node stays.
    fn end_record(&self, channel: &Channel) {
        self.0.deps.replicator.ended(self.locate(channel).owner);
    }
}

impl Handlers {
    /// Number of records that this node has written.
    pub fn records(&self) -> u64 {
        self.0.stays.0.table.lock().len() as u64
    }
}

impl Stay {
    /// Rises with each join of this client.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Notes that the handler has accepted the client, so that the client's next join continues
    /// this stay. Returns `false` if that join has already begun.
    pub(super) fn accepted(&self) -> bool {
        self.stays.accepted(&self.channel, self.epoch)
    }

    /// Replaces the members of the call that ends a socket's stay. With `None`, it ends without one.
    pub fn set_last_call(&self, members: Option<&str>) {
        self.stays.change(|table| {
            if table.set_last_call(&self.channel, self.epoch, members) {
                self.stays.write(table, &self.channel);
            }
        });
    }

    /// Ends the stay of a client that has left the topic.
    pub fn leave(self) {
        self.end_as(StayEnd::Left);
    }

    pub(super) fn end_as(mut self, end: StayEnd) {
        self.end = end;
    }
}

impl Drop for Stay {
    fn drop(&mut self) {
        self.stays.end(&self.channel, self.epoch, self.end);
    }
}
