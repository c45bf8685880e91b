//! What each namespace has used, on all nodes and as metrics.
//!
//! Invariant: the report lists each member, either with its totals or as silent.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::counter;
use serde::{Deserialize, Serialize};
use waxwing_broker::View;
use waxwing_pubsub::usage::Totals;
use waxwing_runtime::metrics::names;

use super::peers::{Call, Reply};
use super::{SilentNode, StatusHandle, probe};

const WAIT: Duration = Duration::from_secs(3);
const LABELS_MAX: usize = 100;
/// Stands for the namespaces over a limit. It is not a valid name.
const OTHER: &str = "(other)";

/// The JSON document of `GET /status/usage`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UsageReport {
    /// The sums of `nodes`.
    pub namespaces: BTreeMap<String, Totals>,
    pub nodes: Vec<NodeUsage>,
    /// Members whose totals are missing.
    pub silent: Vec<SilentNode>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeUsage {
    pub name: String,
    /// When the node began to count, in RFC 3339. It changes only with a restart.
    pub since: String,
    /// Whether some namespaces have no totals of their own, because the node has seen too many.
    pub overflowed: bool,
    pub namespaces: BTreeMap<String, Totals>,
}

impl StatusHandle {
    pub async fn usage(&self, view: &View) -> UsageReport {
        let namespace = view.namespace().map(ToString::to_string);
        let mut report = UsageReport::default();
        report.nodes.push(self.usage_here(namespace.as_deref()));
        let members = self.shared.deps.membership.members();
        let mut replies: BTreeMap<_, _> = (members.iter().filter(|member| !member.me))
            .map(|member| (member.name.clone(), Err(format!("it is {}", member.state))))
            .collect();
        replies.extend(self.call_peers(&Call::Usage { namespace }, WAIT).await);
        for (name, reply) in replies {
            match reply {
                Ok(Reply::Usage(node)) => report.nodes.push(node),
                other => {
                    let reason = other.err().unwrap_or_else(|| "it sent another answer".to_owned());
                    report.silent.push(SilentNode { name: name.to_string(), reason });
                }
            }
        }
        report.nodes.sort_by(|a, b| a.name.cmp(&b.name));
        for (namespace, totals) in report.nodes.iter().flat_map(|node| &node.namespaces) {
            *report.namespaces.entry(namespace.clone()).or_default() += *totals;
        }
        report
    }

    pub(super) fn usage_here(&self, only: Option<&str>) -> NodeUsage {
        let deps = &self.shared.deps;
        NodeUsage {
            name: deps.broker.node().to_string(),
            since: waxwing_base::date::rfc3339_millis(self.shared.started_at),
            namespaces: self.totals(only, usize::MAX),
            overflowed: deps.router.meters().overflow().is_some(),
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
