//! Announces a new master to the Sentinel clients of this node.
//!
//! An announcement has the master's name, which a client may have sent to another node only. So the
//! nodes share the names by gossip.
//!
//! Invariant: a namespace receives announcements only while a connection is open that has
//! subscribed to Sentinel's channels in it. They have the configured names and its own.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use waxwing_base::types::Namespace;
use waxwing_pubsub::Messages;
use waxwing_router::{Confirm, DeliveryScope, Publish};
use waxwing_runtime::log;
use waxwing_runtime::supervise::LogLimit;

use super::{SentinelLayout, SentinelNode};
use crate::RespInner;
use crate::frame::Command;

const SWITCH: &str = "+switch-master";
/// node-redis reacts to this channel, and does not subscribe to `SWITCH`.
const DOWN: &str = "+sdown";
/// The channels and patterns with which clients subscribe to these announcements.
const SUBSCRIPTIONS: [&str; 3] = [SWITCH, DOWN, "[-+]sdown"];
const NAME_LEN_MAX: usize = 64;
/// Limit for the names of one namespace, because all namespaces share the room in gossip.
const NAMES_MAX: usize = 3;
static UNSHARED_LOG: LogLimit = LogLimit::new(Duration::from_secs(600));

#[derive(Debug, Default)]
pub(crate) struct Switches {
    /// The namespaces of the subscribed clients, by client id.
    listeners: Mutex<BTreeMap<u64, Namespace>>,
    /// The names that clients have sent to any node, as `NAMESPACE/NAME`.
    names: Mutex<BTreeSet<String>>,
}

impl Switches {
    /// Records a `SUBSCRIBE` or `PSUBSCRIBE` of the client with this id.
    pub(crate) fn add(&self, id: u64, namespace: &Namespace, command: Command<'_>) {
        if command.from(1).any(|name| SUBSCRIPTIONS.iter().any(|it| it.as_bytes() == name)) {
            self.listeners.lock().insert(id, namespace.clone());
        }
    }

    pub(crate) fn remove(&self, id: u64) {
        self.listeners.lock().remove(&id);
    }
}

impl RespInner {
    /// The configured master names, and those that clients of this namespace have sent.
    pub(crate) fn master_names(&self, namespace: &Namespace) -> Vec<String> {
        let (prefix, sent) = (format!("{namespace}/"), self.switches.names.lock());
        let own = sent.iter().filter_map(|name| name.strip_prefix(&prefix));
        let configured = self.deps.config.sentinel_names.iter().map(String::as_str);
        BTreeSet::from_iter(configured.chain(own)).into_iter().map(str::to_owned).collect()
    }

    /// Records the master name that a client has sent.
    pub(crate) fn note_master_name(&self, namespace: &Namespace, name: &[u8]) {
        if self.deps.config.sentinel_names.iter().any(|it| it.as_bytes() == name) {
            return;
        }
        let is_plain = name.len() <= NAME_LEN_MAX && name.iter().all(u8::is_ascii_graphic);
        let is_shared =
            is_plain && self.share(&format!("{namespace}/{}", String::from_utf8_lossy(name)));
        if !is_shared && UNSHARED_LOG.allows(self.deps.clock.now()) {
            log::warn!(
                name = %name[..name.len().min(NAME_LEN_MAX)].escape_ascii(),
                "the nodes announce no switches for this master name of a Sentinel client, because \
                 it is unusual or they know too many; add it to redis.sentinel_names"
            );
        }
    }

    /// Adds a name to this node's gossip. Returns `false` if there is no room for it.
    fn share(&self, name: &str) -> bool {
        let mut names = self.switches.names.lock();
        if names.contains(name) {
            return true;
        }
        let prefix = name.split_inclusive('/').next().unwrap_or_default();
        if names.iter().filter(|other| other.starts_with(prefix)).count() >= NAMES_MAX {
            return false;
        }
        let all: Vec<_> = names.iter().map(String::as_str).chain([name]).collect();
        self.deps.membership.set_sentinel_names(all.join(" ")) && names.insert(name.to_owned())
    }

    async fn announce(&self, namespace: &Namespace, old: &SentinelNode, new: &SentinelNode) {
        let [old, new] = [old, new].map(|node| format!("{} {}", node.host, node.port));
        let router = &self.deps.router;
        for name in self.master_names(namespace) {
            for (channel, text) in
                [(DOWN, format!("master {name} {old}")), (SWITCH, format!("{name} {old} {new}"))]
            {
                let Ok(topic) = router.hasher().topic(namespace, channel, channel.len()) else {
                    continue;
                };
                let publish = Publish {
                    topic,
                    messages: Messages::single(Bytes::from(text)),
                    exclude: None,
                    reach: DeliveryScope::Here,
                    confirm: Confirm::None,
                    history: None,
                };
                // Only a publish to another node can fail.
                let _ = router.publish(publish, self.deps.clock.now()).await;
            }
        }
    }
}

/// Never returns.
pub(crate) async fn run(shared: &RespInner) {
    let (mut view, mut last) = (shared.deps.membership.watch(), None::<SentinelNode>);
    loop {
        let members = view.borrow_and_update().clone();
        for name in members.iter().flat_map(|it| it.network.sentinel_names.split_whitespace()) {
            shared.share(name);
        }
        // A lost link is not announced, because ioredis ends if it receives a switch while it
        // connects.
        if let Some(new) = SentinelLayout::new(&members, |_| true).master()
            && let Some(old) = last.replace(new.clone())
            && (&old.host, old.port) != (&new.host, new.port)
        {
            let namespaces: BTreeSet<_> =
                shared.switches.listeners.lock().values().cloned().collect();
            for namespace in &namespaces {
                shared.announce(namespace, &old, new).await;
            }
        }
        if view.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
