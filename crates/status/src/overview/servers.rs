//! The application servers of a node, and those of the cluster.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_broker::{ServerReport, View};
use waxwing_runtime::supervise::blocking_if_large;

use super::document::ServerRow;
use crate::StatusHandle;

/// The maximum number of servers in a document.
pub(super) const SERVERS_MAX: usize = 50;
/// A list is used again for so many times the time that it took.
const REUSE_FACTOR: u32 = 50;

/// The last list of this node's servers, and when it is out of date.
#[derive(Debug, Default)]
pub(crate) struct ServerCache(Mutex<(Arc<[ServerReport]>, Time)>);

/// The servers of a view on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub(crate) struct NodeServers {
    /// One row more than `SERVERS_MAX` shows that there are others.
    pub rows: Vec<ServerRow>,
    /// Of all servers, also those without a row.
    pub users: u64,
}

impl StatusHandle {
    /// The servers of all namespaces, those with the most users first.
    pub(super) fn server_reports(&self) -> Arc<[ServerReport]> {
        let (deps, cache) = (&self.shared.deps, &self.shared.servers.0);
        let ((reports, until), began) = (cache.lock().clone(), deps.clock.now());
        if began < until {
            return reports;
        }
        let sessions = reports.iter().map(|report| report.sessions).sum::<u64>() as usize;
        let mut reports = blocking_if_large(sessions, || deps.broker.servers());
        reports.sort_by_key(|report| Reverse((report.users, report.sessions)));
        let (reports, now) = (Arc::<[_]>::from(reports), deps.clock.now());
        *cache.lock() = (reports.clone(), now + now.since(began) * REUSE_FACTOR);
        reports
    }

    pub(super) fn servers(&self, reports: &[ServerReport], view: &View) -> NodeServers {
        let in_view = || reports.iter().filter(|report| view.includes(&report.namespace));
        let row = |report: &ServerReport| ServerRow {
            namespace: report.namespace.to_string(),
            name: report.name.clone(),
            program: report.program.clone(),
            nodes: vec![self.shared.deps.node.name.to_string()],
            sessions: report.sessions,
            groups: report.groups.clone(),
            users: report.users,
        };
        let rows = in_view().take(SERVERS_MAX + 1).map(row).collect();
        NodeServers { rows, users: in_view().map(|report| report.users).sum() }
    }
}

/// Joins the rows of a server that has sessions on several nodes.
pub(super) fn merge_servers<'a>(rows: impl Iterator<Item = &'a ServerRow>) -> Vec<ServerRow> {
    let mut merged = BTreeMap::<_, ServerRow>::new();
    for row in rows {
        let add = |sum: &mut ServerRow| {
            sum.nodes.extend_from_slice(&row.nodes);
            sum.nodes.sort();
            sum.groups.extend(row.groups.iter().cloned());
            (sum.sessions, sum.users) = (sum.sessions + row.sessions, sum.users + row.users);
        };
        merged.entry((&row.namespace, &row.name)).and_modify(add).or_insert_with(|| row.clone());
    }
    let mut all = Vec::from_iter(merged.into_values());
    all.sort_by_key(|row| Reverse((row.users, row.sessions)));
    all
}
