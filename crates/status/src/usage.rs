//! What each namespace has used, on all nodes and as metrics. `starts` keeps the totals of nodes
//! that have stopped, in a `ledger` and its `storage`.
//!
//! Invariant: the report lists each member and each start of the ledger, either with its totals or
//! as silent or lost.

pub(super) mod ledger;
pub(super) mod starts;
mod storage;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use metrics::counter;
use serde::{Deserialize, Serialize};
use waxwing_broker::View;
use waxwing_membership::MemberState;
use waxwing_pubsub::usage::Totals;
use waxwing_runtime::metrics::names;

use super::peers::{Call, Reply};
use super::{SilentNode, StatusHandle, probe};
use ledger::Ledger;
pub use ledger::StartId;
pub use storage::UsageStorage;

const WAIT: Duration = Duration::from_secs(3);
const LABELS_MAX: usize = 100;
/// Stands for the namespaces over a limit. It is not a valid name.
const OTHER: &str = "(other)";
/// Listed among the silent nodes. No node can have this name.
const STORAGE: &str = "(stored usage)";

/// The JSON document of `GET /status/usage`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UsageReport {
    /// The sums of `nodes`.
    pub namespaces: BTreeMap<String, Totals>,
    /// The nodes that run, and the earlier starts that have drained.
    pub nodes: Vec<NodeUsage>,
    /// Members whose totals are missing.
    pub silent: Vec<SilentNode>,
    /// Starts that have ended without a drain, so that their totals are lost.
    pub lost: Vec<StartId>,
    /// Whether the list of earlier starts is full, so that the oldest ones may be missing.
    pub is_cut: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeUsage {
    pub name: String,
    /// When the node began to count, in RFC 3339. It changes only with a restart.
    pub since: String,
    /// When the node has stopped. Empty while it runs.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub until: String,
    /// Whether some namespaces have no totals of their own, because the node has seen too many.
    pub overflowed: bool,
    pub namespaces: BTreeMap<String, Totals>,
}

impl UsageReport {
    /// Adds the ledger to the answers of the nodes that run, and calculates the sums.
    fn complete(&mut self, ledger: &Ledger, view: &View) {
        self.is_cut = ledger.is_full();
        // A node that drains still answers after it has given its totals away.
        self.nodes.retain(|node| ledger.lacks(&node.id(), true));
        let running: Vec<StartId> = self.nodes.iter().map(NodeUsage::id).collect();
        let latest: BTreeMap<_, _> = ledger.iter().map(|start| (&start.name, start)).collect();
        let is_silent = |name: &str| self.silent.iter().any(|node| node.name == name);
        for start in ledger.iter().filter(|start| !running.contains(&start.id())) {
            let namespaces: BTreeMap<_, _> = match view.namespace() {
                None => start.namespaces.clone(),
                Some(own) => {
                    let row = start.namespaces.get_key_value(own.as_str());
                    row.map(|(name, totals)| (name.clone(), *totals)).into_iter().collect()
                }
            };
            let may_run = is_silent(&start.name) && latest[&start.name].since == start.since;
            if !namespaces.is_empty() {
                let (until, overflowed) = (start.until.clone(), start.overflowed);
                self.nodes.push(NodeUsage { until, overflowed, namespaces, ..start.id().into() });
            } else if !start.is_final() && !may_run {
                self.lost.push(start.id());
            }
        }
        self.nodes.sort_by_cached_key(NodeUsage::id);
        for (namespace, totals) in self.nodes.iter().flat_map(|node| &node.namespaces) {
            *self.namespaces.entry(namespace.clone()).or_default() += *totals;
        }
    }
}

impl StatusHandle {
    pub async fn usage(&self, view: &View) -> UsageReport {
        let (deps, starts) = (&self.shared.deps, &self.shared.starts);
        let namespace = view.namespace().map(ToString::to_string);
        let mut report = UsageReport::default();
        report.nodes.push(self.usage_here(namespace.as_deref()));
        let (members, call) = (deps.membership.members(), Call::Usage { namespace });
        let answers = members.iter().filter(|member| !member.me).map(async |member| {
            if !member.state.is_live() {
                return (member, Err(format!("it is {}", member.state)));
            }
            let answer = match self.call_peer(&member.name, &call, WAIT).await {
                Ok(Reply::Usage(node)) => self.copy_ledger(&member.name).await.map(|()| node),
                other => Err(other.err().unwrap_or_else(|| "it sent another answer".to_owned())),
            };
            (member, answer)
        });
        let (answers, stored) =
            tokio::join!(join_all(Vec::from_iter(answers)), self.until_usage_stored());
        let mut silent = Vec::from_iter(stored.err().map(|reason| (STORAGE.to_owned(), reason)));
        for (member, answer) in answers {
            let ledger = starts.ledger();
            let latest = ledger.iter().filter(|start| start.name == member.name.as_str()).last();
            match answer {
                Ok(node) => report.nodes.push(node),
                Err(_)
                    if member.state == MemberState::Leaving
                        && latest.is_some_and(|it| it.is_final()) => {}
                Err(reason) => silent.push((member.name.to_string(), reason)),
            }
        }
        let unlinked = deps.dispatcher.iter().flat_map(|dispatcher| dispatcher.report().unlinked);
        silent.extend(unlinked.map(|name| (name, "it runs in another instance".to_owned())));
        report.silent =
            silent.into_iter().map(|(name, reason)| SilentNode { name, reason }).collect();
        // If one of these starts is killed, later reports list it as lost.
        report.nodes.iter().for_each(|node| starts.add(Arc::new(node.id().into())));
        report.complete(&starts.ledger(), view);
        report
    }

    fn own_start(&self) -> StartId {
        StartId {
            name: self.shared.deps.broker.node().to_string(),
            since: waxwing_base::date::rfc3339_millis(self.shared.started_at),
        }
    }

    pub(super) fn usage_here(&self, only: Option<&str>) -> NodeUsage {
        NodeUsage {
            namespaces: self.totals(only, usize::MAX),
            overflowed: self.shared.deps.router.meters().overflow().is_some(),
            ..self.own_start().into()
        }
    }

    pub(super) fn set_usage_metrics(&self) {
        for (tenant, totals) in self.totals(None, LABELS_MAX) {
            for (name, direction, total) in [
                (names::NAMESPACE_MESSAGES, "published", totals.published),
                (names::NAMESPACE_MESSAGES, "delivered", totals.delivered),
                (names::NAMESPACE_BYTES, "published", totals.published_bytes),
                (names::NAMESPACE_BYTES, "delivered", totals.delivered_bytes),
            ] {
                counter!(name, "tenant" => tenant.clone(), "direction" => direction)
                    .absolute(total);
            }
            let seconds = totals.connection_ms / 1_000;
            counter!(names::NAMESPACE_CONNECTED, "tenant" => tenant).absolute(seconds);
        }
    }

    /// This node's totals. Namespaces after the first `most` are added up as `OTHER`.
    fn totals(&self, only: Option<&str>, most: usize) -> BTreeMap<String, Totals> {
        let (meters, now) = (self.shared.deps.router.meters(), self.shared.deps.clock.now());
        let listed = meters.list();
        let named = listed.iter().map(|(namespace, meter)| (namespace.as_str(), meter));
        let shown = (named.chain(meters.overflow().map(|meter| (OTHER, meter))))
            .filter(|(name, _)| *name != probe::NAMESPACE && only.is_none_or(|only| only == *name));
        let mut all = BTreeMap::<String, Totals>::new();
        let mut others = None::<Totals>;
        for (place, (name, meter)) in shown.enumerate() {
            let sum = if place < most && name != OTHER {
                all.entry(name.to_owned()).or_default()
            } else {
                others.get_or_insert_default()
            };
            *sum += meter.totals(now);
        }
        all.extend(others.map(|sum| (OTHER.to_owned(), sum)));
        all
    }
}
