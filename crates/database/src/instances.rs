//! Lists this node in the database, where it finds the other instances of its cluster. The rules
//! are in `sql/instances.sql`.
//!
//! Invariants:
//!
//! - The node reports a gap before it uses a new epoch.
//! - On a platform and during an overlap, the database knows the TTL and the token of a lease
//!   before its holder does. Other nodes report them each second, and never wait.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::timeout;
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use waxwing_base::types::Time;
use waxwing_broker::OtherInstances;
use waxwing_control::model::refused_tokens::Removal;
use waxwing_control::model::{ControlState, GroupId, LeaseKey};
use waxwing_pubsub::history::Start;
use waxwing_runtime::log;

use crate::connection::Argument;
use crate::dispatcher::Shared;
use crate::removals::{self, RemovalSync};
use crate::schema::VERSION;
use crate::{DatabaseError, Dispatcher};

/// How long a heartbeat is valid.
const ALIVE_TIME: Duration = Duration::from_secs(5);
const INTERVAL: Duration = Duration::from_secs(1);
/// Removals wait for two heartbeats of the other instance.
const OVERLAP_INTERVAL: Duration = Duration::from_millis(200);
/// How long a lease or a drain waits for a heartbeat.
const WAIT_MAX: Duration = Duration::from_secs(2);
const HEARTBEAT: &str = "SELECT *, CASE WHEN $7 AND others = '{}' AND NOT has_relayed
        THEN waxwing._enter_idle($1, $8, $9, $10, $11, $12) END AS dispatcher
    FROM waxwing._heartbeat($1, $2, $3, $4, $5, $6)";
const OTHER_STARTS: &str = "SELECT split_part(id, '/', 2) FROM waxwing._unlinked($1)";
const OTHER_GRANTS: &str = "another instance of this cluster grants the leases; try again when it \
                            has stopped, and the longest TTL of its leases is over";
const UNRECORDED: &str = "the database has not confirmed that this instance may grant leases; \
                          try again, and see: waxwing status";

#[derive(Debug, Default)]
pub(crate) struct Instances {
    pub(crate) view: Mutex<InstanceView>,
    /// Locked during a heartbeat.
    sent: tokio::sync::Mutex<Sent>,
}

/// The answer to the last heartbeat.
#[derive(Debug, Default)]
pub(crate) struct InstanceView {
    pub(crate) epoch: Option<String>,
    /// The names of the unlinked nodes.
    pub(crate) others: Vec<String>,
    pub(crate) expects_relayed: bool,
    pub(crate) refuses_leases: bool,
}

/// What the database knows of this node.
#[derive(Debug, Default)]
struct Sent {
    applied: i64,
    has_left: bool,
    grants_until: Option<Time>,
    ttl_ms: u64,
    next_token: u64,
}

/// The Raft groups and ids of all members. A member that is down counts, so a partition is no
/// overlap. The ids connect nodes that have no group yet.
fn tags(shared: &Shared) -> Vec<String> {
    let (members, control) = (shared.deps.membership.members(), &shared.deps.control);
    let mut tags = BTreeSet::new();
    tags.extend(control.read(ControlState::group).map(|group| group.to_string()));
    for member in members.iter() {
        let Some(store) = member.control else { continue };
        tags.extend(store.group.map(|group| GroupId(group.id).to_string()));
        tags.extend((!member.me).then(|| store.id.to_string()));
    }
    if shared.deps.starts_alone || !tags.is_empty() {
        tags.insert(control.report().id.to_string());
    }
    tags.into_iter().collect()
}

async fn heartbeat(shared: &Shared, sent: &mut Sent) -> Result<Row, DatabaseError> {
    let control = &shared.deps.control;
    sent.grants_until = None;
    (sent.ttl_ms, sent.next_token) = control.read(|state| {
        let longest = state.leases().map(|(_, lease)| lease.ttl_ms).max();
        (longest.unwrap_or(0), if state.is_written() { state.next_token() } else { 0 })
    });
    let alive = if sent.has_left { 0.0 } else { ALIVE_TIME.as_secs_f64() };
    let ttl = Duration::from_millis(sent.ttl_ms).as_secs_f64();
    let (tags, token, began) =
        (tags(shared), sent.next_token.cast_signed(), shared.deps.clock.now());
    let (cluster, may_idle) =
        (&shared.deps.cluster, shared.may_become_idle() && shared.is_settled());
    let (name, fingerprints, listens) =
        (cluster.name.as_str(), cluster.fingerprints(), shared.is_listening());
    let without_handler = shared.without_handler();
    let arguments: [Argument<'_>; 12] = [
        (&shared.me, Type::TEXT),
        (&tags, Type::TEXT_ARRAY),
        (&alive, Type::FLOAT8),
        (&sent.applied, Type::INT8),
        (&ttl, Type::FLOAT8),
        (&token, Type::INT8),
        (&may_idle, Type::BOOL),
        (&name, Type::TEXT),
        (&fingerprints, Type::TEXT_ARRAY),
        (&VERSION, Type::INT4),
        (&listens, Type::BOOL),
        (&without_handler, Type::TEXT_ARRAY),
    ];
    let row = shared.database.rows(HEARTBEAT, &arguments).await?.pop();
    let row = row.ok_or_else(DatabaseError::no_schema)?;
    let dispatcher: Option<&str> = row.get("dispatcher");
    if dispatcher.is_some() {
        cluster.note_check(began);
    }
    shared.note_idle(dispatcher, began);
    let lowest = row.get::<_, Option<i64>>("lowest_token").map(i64::cast_unsigned);
    let may_grant = lowest.is_some_and(|it| it <= control.read(ControlState::next_token));
    sent.grants_until = (may_grant && !sent.has_left).then(|| began + ALIVE_TIME);
    let mut starts = Vec::new();
    if !row.get::<_, Vec<&str>>("others").is_empty() {
        let rows = shared.database.rows(OTHER_STARTS, &arguments[..1]).await?;
        starts.extend(rows.iter().filter_map(|row| Start::parse(row.get(0))));
    }
    shared.deps.router.history().set_other_instances(&starts);
    update_view(shared, &row, may_grant);
    if let Some(lowest) = lowest.filter(|_| !may_grant) {
        control.raise_tokens(lowest).await;
    }
    Ok(row)
}

fn update_view(shared: &Shared, row: &Row, may_grant: bool) {
    let (epoch, others): (String, Vec<String>) = (row.get("my_epoch"), row.get("others"));
    let mut view = shared.instances.view.lock();
    if view.epoch.as_ref().is_some_and(|known| *known != epoch) {
        shared.deps.router.history().report_unlinked(false);
    }
    match (view.others.is_empty(), others.is_empty()) {
        (true, false) => log::warn!(
            nodes = others.join(","),
            "another instance of this cluster uses the database; presence does not reach it"
        ),
        (false, true) => log::info!("the overlap with another instance has ended"),
        _ => {}
    }
    let expects_relayed = !others.is_empty() || row.get::<_, bool>("has_relayed");
    *view =
        InstanceView { epoch: Some(epoch), others, expects_relayed, refuses_leases: !may_grant };
}

/// The node is listed before it reads. So a removal is either read, or waits for this node.
async fn exchange(shared: &Shared, removals: &mut RemovalSync) -> Result<(), DatabaseError> {
    // The task of the role reports these errors.
    if !shared.is_idle()
        && let Err(error) = shared.database.check_schema().await
    {
        if error.code == "database_schema" {
            // Such a database has no removals and no relay.
            shared.deps.router.history().set_other_instances(&[]);
            shared.deps.broker.authenticator().set_awaits_removals(false);
        }
        return Ok(());
    }
    let mut sent = shared.instances.sent.lock().await;
    if sent.has_left {
        return Ok(());
    }
    sent.applied = removals.applied;
    let has_removals: bool = heartbeat(shared, &mut sent).await?.get("has_removals");
    drop(sent);
    if has_removals {
        removals.read(shared).await?;
    }
    shared.deps.broker.authenticator().set_awaits_removals(false);
    removals.write(shared).await
}

pub(crate) async fn run(shared: Arc<Shared>) {
    shared.deps.broker.until_ready().await;
    let (mut removals, mut members) = (RemovalSync::default(), shared.deps.membership.watch());
    loop {
        let sent_tags = tags(&shared);
        shared.note("heartbeat", exchange(&shared, &mut removals).await);
        let interval = if shared.instances.is_contested() { OVERLAP_INTERVAL } else { INTERVAL };
        let until_new_tags =
            async { while tags(&shared) == sent_tags && members.changed().await.is_ok() {} };
        let _ = timeout(interval, until_new_tags).await;
    }
}

impl Instances {
    fn is_contested(&self) -> bool {
        let view = self.view.lock();
        view.refuses_leases || !view.others.is_empty()
    }
}

impl Dispatcher {
    /// Reports that this node has no clients any more. Another instance then takes over at once.
    pub async fn leave(&self) {
        let leaving = async {
            let mut sent = self.0.instances.sent.lock().await;
            sent.has_left = true;
            self.database()?;
            heartbeat(&self.0, &mut sent).await
        };
        // If the call fails, the last heartbeat expires.
        let _ = timeout(WAIT_MAX, Box::pin(leaving)).await;
    }
}

/// Whether the database keeps other instances from granting leases while this one can be held.
async fn record_lease(shared: &Shared, key: &LeaseKey) -> bool {
    let mut sent = shared.instances.sent.lock().await;
    let lease = shared.deps.control.read(|it| it.lease(key).map(|held| (held.ttl_ms, held.token)));
    let covers = |sent: &Sent| {
        sent.grants_until.is_some_and(|until| shared.deps.clock.now() < until)
            && lease.is_none_or(|(ttl_ms, token)| ttl_ms <= sent.ttl_ms && token < sent.next_token)
    };
    covers(&sent) || heartbeat(shared, &mut sent).await.is_ok() && covers(&sent)
}

/// The reference is weak, because the dispatcher holds the broker.
pub(crate) struct ThroughDatabase(pub(crate) Weak<Shared>);

impl OtherInstances for ThroughDatabase {
    fn share_removal<'a>(&'a self, removal: &'a Removal) -> BoxFuture<'a, Vec<String>> {
        Box::pin(async move {
            let Some(shared) = self.0.upgrade() else { return Vec::new() };
            removals::share(&Dispatcher(shared), removal).await
        })
    }

    fn allow_lease<'a>(&'a self, key: &'a LeaseKey) -> BoxFuture<'a, Result<(), &'static str>> {
        Box::pin(async move {
            let shared = self.0.upgrade().ok_or(UNRECORDED)?;
            if shared.instances.view.lock().refuses_leases {
                return Err(OTHER_GRANTS);
            }
            let needs_record = shared.deps.is_on_platform || shared.instances.is_contested();
            if needs_record && timeout(WAIT_MAX, record_lease(&shared, key)).await != Ok(true) {
                return Err(UNRECORDED);
            }
            Ok(())
        })
    }
}
