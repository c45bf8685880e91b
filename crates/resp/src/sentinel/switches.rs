//! Announces a new master to the Sentinel clients of this node.
//!
//! An announcement has the master's name, which a client may have sent to another node only. So the
//! nodes share the names by gossip.
//!
//! Invariant: a namespace receives announcements only while a connection is open that has
//! subscribed to Sentinel's channels in it. They have the configured names and its own.
//! Applications subscribe to `*` too, so that pattern needs a namespace with Sentinel clients.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use waxwing_base::types::Namespace;
use waxwing_membership::Members;
use waxwing_pubsub::Messages;
use waxwing_router::{Confirm, DeliveryScope, Publish};
use waxwing_runtime::log;
use waxwing_runtime::supervise::LogLimit;

use super::SentinelNode;
use super::majority::refuses;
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
/// Limit for the namespaces that are shared without a name.
const NAMESPACES_MAX: usize = 8;
/// The time that the clients of a killed master get to reconnect before `SWITCH`, because ioredis
/// ends if it receives that while it connects.
const RECONNECT_TIME: Duration = Duration::from_secs(3);
static UNSHARED_LOG: LogLimit = LogLimit::new(Duration::from_secs(600));

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Listener {
    namespace: Namespace,
    /// False if the client has only subscribed to `*`.
    names_channel: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Switches {
    /// The subscribed clients by id.
    listeners: Mutex<BTreeMap<u64, Listener>>,
    /// The names that clients have sent to any node, as `NAMESPACE/NAME`. A configured name is
    /// `NAMESPACE`.
    names: Mutex<BTreeSet<String>>,
}

impl Switches {
    /// Records a `SUBSCRIBE` or `PSUBSCRIBE` of the client with this id.
    pub(crate) fn add(&self, id: u64, namespace: &Namespace, command: Command<'_>) {
        let listener = |names_channel| Listener { namespace: namespace.clone(), names_channel };
        if command.from(1).any(|name| SUBSCRIPTIONS.iter().any(|it| it.as_bytes() == name)) {
            self.listeners.lock().insert(id, listener(true));
        } else if command.from(1).any(|name| name == b"*") {
            self.listeners.lock().entry(id).or_insert_with(|| listener(false));
        }
    }

    /// The namespaces that receive announcements, and whether a client there has named a channel.
    fn namespaces(&self) -> BTreeMap<Namespace, bool> {
        let listeners: BTreeSet<_> = self.listeners.lock().values().cloned().collect();
        let names = self.names.lock();
        let has_clients = |namespace: &Namespace| {
            names.iter().any(|name| name.split('/').next() == Some(namespace.as_str()))
        };
        let listening =
            listeners.into_iter().filter(|it| it.names_channel || has_clients(&it.namespace));
        listening.map(|it| (it.namespace, it.names_channel)).collect()
    }

    pub(crate) fn remove(&self, id: u64) {
        self.listeners.lock().remove(&id);
    }
}

impl RespInner {
    /// The configured master names, and those that clients of this namespace have sent.
    pub(crate) fn master_names(&self, namespace: &Namespace) -> Vec<String> {
        let (prefix, sent) = (format!("{namespace}/"), self.sentinel.switches.names.lock());
        let own = sent.iter().filter_map(|name| name.strip_prefix(&prefix));
        let configured = self.deps.config.sentinel_names.iter().map(String::as_str);
        BTreeSet::from_iter(configured.chain(own)).into_iter().map(str::to_owned).collect()
    }

    /// Records the master name that a client has sent.
    pub(crate) fn note_master_name(&self, namespace: &Namespace, name: &[u8]) {
        if self.deps.config.sentinel_names.iter().any(|it| it.as_bytes() == name) {
            // Without room, only subscribers of `*` miss announcements.
            self.share(namespace.as_str());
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

    /// Records the names that clients have sent to other nodes.
    pub(super) fn learn_master_names(&self, members: &Members) {
        for name in members.iter().flat_map(|it| it.network.sentinel_names.split_whitespace()) {
            self.share(name);
        }
    }

    /// Adds a name to this node's gossip. Returns `false` if there is no room for it.
    fn share(&self, name: &str) -> bool {
        let mut names = self.sentinel.switches.names.lock();
        if names.contains(name) {
            return true;
        }
        let others = names.iter();
        let is_full = match name.find('/') {
            Some(at) => others.filter(|it| it.starts_with(&name[..=at])).count() >= NAMES_MAX,
            None => others.filter(|it| !it.contains('/')).count() >= NAMESPACES_MAX,
        };
        if is_full {
            return false;
        }
        let all: Vec<_> = names.iter().map(String::as_str).chain([name]).collect();
        self.deps.membership.set_sentinel_names(all.join(" ")) && names.insert(name.to_owned())
    }

    pub(super) async fn announce(&self, old: &SentinelNode, new: &SentinelNode) {
        let [from, to] = [old, new].map(|node| format!("{} {}", node.host, node.port));
        let switch = |name: &str| format!("{name} {from} {to}");
        let mut later = Vec::new();
        for (namespace, names_channel) in self.sentinel.switches.namespaces() {
            self.announce_in(&namespace, DOWN, |name| format!("master {name} {from}")).await;
            match names_channel {
                true => later.push(namespace),
                false => self.announce_in(&namespace, SWITCH, switch).await,
            }
        }
        if !later.is_empty() && refuses((old.host.as_str(), old.port), &self.deps).await {
            tokio::time::sleep(RECONNECT_TIME).await;
        }
        for namespace in later {
            self.announce_in(&namespace, SWITCH, switch).await;
        }
    }

    /// Publishes the `text` of each master name.
    async fn announce_in(
        &self,
        namespace: &Namespace,
        channel: &str,
        text: impl Fn(&str) -> String,
    ) {
        let router = &self.deps.router;
        let Ok(topic) = router.hasher().topic(namespace, channel, channel.len()) else { return };
        for name in self.master_names(namespace) {
            let publish = Publish {
                topic: topic.clone(),
                messages: Messages::single(Bytes::from(text(&name))),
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
