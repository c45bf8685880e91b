//! Combines the access file with the keys and quotas that are stored in the cluster. SIGHUP reloads
//! the file, and the cluster's part changes with the Raft state. Only this module knows both, so
//! neither replaces the other.
//!
//! The authenticator looks up a cluster key when a client sends it, so a new key needs no work
//! here. After a change of a key or a namespace, the broker checks only its clients. It checks all
//! clients after SIGHUP, after a Raft snapshot, and when the node changes its group.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_broker::{Authenticator, Broker};
use waxwing_config::{Config, StaleKeys};
use waxwing_control::model::{AccessChange, ControlState};
use waxwing_control::service::{ChangeCursor, ControlHandle};
use waxwing_rights::AccessPolicy;
use waxwing_rights::cluster::{ClusterAccess, ClusterQuotas};
use waxwing_rights::development::{self, Defaults};
use waxwing_rights::jwks::{JwkSet, PublishedKeys, PublishedSet};
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Clock, Shutdown, blocking_if_large};

/// With `security.stale_keys = "refuse"`, the node accepts cluster keys for this time after a Raft
/// leader has last confirmed its copy of the state.
const STALE_AFTER: Duration = Duration::from_secs(10);
/// The shortest time between two updates. An update may check every client.
const UPDATE_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// How often the node checks whether its copy is confirmed.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long a node may take to receive the cluster's keys. Only then does it report that there are
/// none.
const LEARN_TIME_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct AccessUpdater {
    broker: Broker,
    control: ControlHandle,
    clock: Clock,
    stale_keys: StaleKeys,
    /// The issuers and the default rules of a development node without keys.
    development: Option<(Arc<AccessPolicy>, Defaults)>,
    current: Mutex<AccessState>,
}

#[derive(Debug)]
struct AccessState {
    /// The policy of the access file. `None` if there is no file.
    file: Option<Arc<AccessPolicy>>,
    /// The broker's policy. `None` if the next one must start from `file`.
    policy: Option<Arc<AccessPolicy>>,
    /// The broker has all changes of the Raft state up to here.
    seen: ChangeCursor,
    /// The quotas with these changes, and a revision that they include.
    quotas: ClusterQuotas,
    revision: u64,
    /// Whether cluster keys are refused, because the copy of the Raft state may be outdated.
    closed: bool,
    /// How many cluster keys have the id of a key in the file. Ids are random, so this happens only
    /// after a manual change or with the state of another group.
    overridden: usize,
    /// The keys that token issuers publish.
    published: Arc<PublishedKeys>,
}

/// The authenticator of a node, with the policy that it has at its start.
pub(super) fn authenticator(config: &Config, clock: Clock) -> Authenticator {
    let without_file = || config.security.control_keys.then(Arc::default);
    match config.security.access.clone().or_else(without_file) {
        None if config.web.development => Authenticator::open(development::policy().into(), clock),
        access => Authenticator::new(access, clock),
    }
}

fn log_left_out_keys(file: &AccessPolicy) {
    for why in file.left_out_keys() {
        log::info!(%why, "left out a key of a jwks_file");
    }
}

impl AccessUpdater {
    pub(super) fn new(
        config: &Config,
        broker: Broker,
        control: ControlHandle,
        clock: Clock,
    ) -> anyhow::Result<Self> {
        let (security, authenticator) = (&config.security, broker.authenticator());
        let open = authenticator.policy().filter(|_| !authenticator.requires_auth());
        let handler = config.web.development_handler.as_deref();
        let development = open.map(|issuers| Defaults::new(handler).map(|it| (issuers, it)));
        let development = development.transpose().map_err(anyhow::Error::msg)?;
        let current = AccessState {
            file: security.access.clone(),
            policy: None,
            seen: ChangeCursor::default(),
            quotas: ClusterQuotas::default(),
            revision: 0,
            // A node that has just started has seen no leader, and the state on its disk may be
            // old.
            closed: security.stale_keys == StaleKeys::Refuse,
            overridden: 0,
            published: Arc::default(),
        };
        security.access.iter().for_each(|file| log_left_out_keys(file));
        let stale_keys = security.stale_keys;
        let current = Mutex::new(current);
        let updater = Self { broker, control, clock, stale_keys, development, current };
        let mut current = updater.current.lock();
        updater.read_changes(&mut current);
        updater.set(&mut current, None);
        drop(current);
        Ok(updater)
    }

    pub(super) fn has_file(&self) -> bool {
        self.current.lock().file.is_some()
    }

    /// Replaces the policy of the access file. Returns how many sessions ended, or `None` if the
    /// node started without a file.
    pub(super) fn set_file(&self, file: Arc<AccessPolicy>) -> Option<usize> {
        let mut current = self.current.lock();
        for change in file.changes_since(current.file.as_ref()?) {
            log::audit(Some("file"), &change);
        }
        let is_used = |address: &str| file.key_addresses().any(|used| used == address);
        Arc::make_mut(&mut current.published).retain(|address, _| is_used(address));
        log_left_out_keys(&file);
        (current.file, current.policy) = (Some(file), None);
        self.set(&mut current, None)
    }

    /// The addresses at which token issuers publish their keys.
    pub(super) fn key_addresses(&self) -> BTreeSet<Box<str>> {
        let current = self.current.lock();
        current.file.iter().flat_map(|file| file.key_addresses()).map(Into::into).collect()
    }

    /// Whether the node has tried to read the keys of each token issuer.
    pub(super) fn has_tried_keys(&self) -> bool {
        let current = self.current.lock();
        let mut addresses = current.file.iter().flat_map(|file| file.key_addresses());
        addresses.all(|address| current.published.contains_key(address))
    }

    /// Applies the keys that the node has read at this address. After a failure, the older ones
    /// stay. If a key is gone, the sessions of its tokens end.
    pub(super) fn set_keys(&self, address: &str, read: Result<JwkSet, String>) {
        let mut current = self.current.lock();
        let is_used = |file: &Arc<AccessPolicy>| file.key_addresses().any(|used| used == address);
        if !current.file.as_ref().is_some_and(is_used) {
            return;
        }
        let before = current.published.get(address).cloned().unwrap_or_default();
        let after = match read {
            Ok(keys) => {
                let read_s = self.clock.unix_ms() / 1_000;
                PublishedSet { keys: Arc::new(keys), read_s, failure: None }
            }
            Err(why) => PublishedSet { failure: Some(why.into()), ..before.clone() },
        };
        if (&after.keys, &after.failure) == (&before.keys, &before.failure) {
            // Only the time has changed, which concerns no connected client.
            Arc::make_mut(&mut current.published).insert(address.into(), after);
            self.set(&mut current, Some(&BTreeSet::new()));
            return;
        }
        if after.keys != before.keys {
            for why in after.keys.left_out() {
                log::info!(address, %why, "left out a key of a token issuer");
            }
        }
        match &after.failure {
            Some(why) => log::warn!(address, %why, "cannot read the keys of a token issuer"),
            None => log::info!(address, keys = after.keys.len(), "read keys of a token issuer"),
        }
        Arc::make_mut(&mut current.published).insert(address.into(), after);
        // This change concerns all clients with tokens.
        let ended = self.set(&mut current, Some(&BTreeSet::from([AccessChange::Tokens])));
        if let Some(ended) = ended.filter(|ended| *ended > 0) {
            log::info!(sessions = ended, "ended sessions whose tokens are no longer valid");
        }
    }

    /// Applies changes of the Raft state. `confirmed` is the time of its last confirmation.
    fn refresh(&self, confirmed: Option<Time>) {
        let is_recent = confirmed.is_some_and(|at| self.clock.now().since(at) < STALE_AFTER);
        let closed = self.stale_keys == StaleKeys::Refuse && !is_recent;
        self.apply(&mut self.current.lock(), closed);
    }

    /// Gives the broker the current Raft state, without waiting for the next update.
    pub(super) fn catch_up(&self) {
        let mut current = self.current.lock();
        let closed = current.closed;
        self.apply(&mut current, closed);
    }

    /// Returns the changes of the Raft state since the last call, and updates the quotas.
    fn read_changes(&self, current: &mut AccessState) -> Option<BTreeSet<AccessChange>> {
        // Read first, so that the changes include this revision.
        current.revision = self.control.read(ControlState::revision);
        let changes = self.control.access_since(&mut current.seen);
        self.control.update_quotas(&mut current.quotas, changes.as_ref());
        changes
    }

    fn apply(&self, current: &mut AccessState, closed: bool) {
        let changes = self.read_changes(current);
        let revision = current.policy.as_ref().and_then(|policy| policy.cluster_revision());
        let is_same = current.closed == closed && revision == Some(current.revision);
        if is_same && changes.as_ref().is_some_and(BTreeSet::is_empty) {
            return;
        }
        if current.closed != closed && closed {
            log::warn!(
                "no Raft leader has confirmed this node's keys for 10 s: new clients with cluster keys are refused until one does (security.stale_keys)"
            );
        } else if current.closed != closed {
            log::info!(
                "a Raft leader has confirmed this node's keys: cluster keys are accepted again"
            );
        }
        current.closed = closed;
        let ended = self.set(current, changes.as_ref());
        if let Some(ended) = ended.filter(|ended| *ended > 0) {
            log::info!(sessions = ended, "ended sessions whose keys were revoked or changed");
        }
    }

    /// Gives the broker the current policy. `changes` are those of the Raft state since the last
    /// policy, or `None` if they are unknown.
    fn set(
        &self,
        current: &mut AccessState,
        changes: Option<&BTreeSet<AccessChange>>,
    ) -> Option<usize> {
        let issuers = || self.development.as_ref().map(|(issuers, _)| issuers.clone());
        let file = current.file.clone().or_else(issuers).unwrap_or_default();
        // The changes may have revoked one of these keys.
        if changes.is_none() || current.overridden > 0 {
            current.overridden = file.count_overridden(&self.control);
        }
        let mut quotas = current.quotas.clone();
        if let Some((_, defaults)) = &self.development {
            defaults.add_to(&mut quotas);
        }
        let AccessState { revision, closed, overridden, .. } = *current;
        let keys = Arc::new(self.control.clone());
        let cluster = ClusterAccess { keys, quotas, revision, closed, overridden };
        let len =
            changes.map_or_else(|| self.control.read(ControlState::namespace_count), BTreeSet::len);
        let former = current.policy.take().unwrap_or(file);
        let access = blocking_if_large(len, || former.with_cluster(cluster));
        let access = Arc::new(access.with_published(current.published.clone()));
        self.broker.update_access(current.policy.insert(access), changes)
    }

    /// Runs until the shutdown.
    pub(super) async fn run(self: Arc<Self>, shutdown: Shutdown) {
        let mut changes = self.control.changes();
        let mut tick = self.clock.ticks(CHECK_INTERVAL);
        let (began, mut confirmed, mut is_logged) = (self.clock.now(), None, false);
        loop {
            let is_change = tokio::select! {
                _ = tick.tick() => false,
                _ = changes.changed() => true,
                () = shutdown.cancelled() => return,
            };
            // A node that changes its group keeps its earlier copy for a moment.
            confirmed = confirmed.max(self.control.confirmed_at());
            self.refresh(confirmed);
            let rejects_everyone = self.broker.authenticator().report().rejects_everyone();
            let has_learned = confirmed.is_some() || self.clock.now().since(began) > LEARN_TIME_MAX;
            if rejects_everyone && has_learned && !is_logged {
                log::error!("no client can connect: {NO_KEYS}");
            }
            is_logged = rejects_everyone && (is_logged || has_learned);
            if is_change {
                shutdown.run_until_cancelled(tokio::time::sleep(UPDATE_INTERVAL_MIN)).await;
            }
        }
    }
}

const NO_KEYS: &str = "there is no key, neither in an access file nor in the cluster; create the first one in a file: waxwing key create --admin --file access.toml, and restart this node with --access-file access.toml";
