//! Output formats of namespaces.

use waxwing_proto::v1;

use super::DEFAULT;
use super::rules::{describe, rules_of};
use crate::cli::output::{Mark, Object, Table, bytes, escape, object, thousands};

pub(super) fn to_json(row: &v1::NamespaceInfo) -> Object {
    let quota = row.quota.clone().unwrap_or_default();
    let quota = object!(quota: sessions, subscriptions, topics, presences, publish_rate,
        publish_bytes_rate, payload_bytes, patterns = quota.patterns != Some(false));
    object!(row: name, quota = quota, rules = rules_of(row), keys, leases, revision, overridden)
}

/// The name, and whether the entry has an effect.
fn shown_name(row: &v1::NamespaceInfo) -> String {
    if row.overridden {
        format!("{} (not used: the node's access file has an entry for it)", row.name)
    } else {
        row.name.clone()
    }
}

/// The contents and the quota, each with its label in `show`. `list` has the same order.
fn values(row: &v1::NamespaceInfo) -> [(&'static str, String); 10] {
    let quota = row.quota.clone().unwrap_or_default();
    let number = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), thousands);
    let rate = |rate: Option<String>| rate.unwrap_or_else(|| DEFAULT.to_owned());
    [
        ("keys", thousands(row.keys)),
        ("leases", thousands(row.leases)),
        ("sessions", number(quota.sessions)),
        ("subscriptions", number(quota.subscriptions)),
        ("topics", number(quota.topics)),
        ("presences", number(quota.presences)),
        ("publish rate", rate(quota.publish_rate)),
        ("bytes rate", rate(quota.publish_bytes_rate)),
        ("payload", quota.payload_bytes.map_or_else(|| "-".to_owned(), bytes)),
        ("patterns", if quota.patterns == Some(false) { "no" } else { "yes" }.to_owned()),
    ]
}

pub(super) fn list(rows: &[v1::NamespaceInfo]) -> String {
    let mut table = Table::new(&[
        "NAMESPACE",
        "KEYS",
        "LEASES",
        "SESSIONS",
        "SUBSCRIPTIONS",
        "TOPICS",
        "PRESENCES",
        "PUBLISH",
        "BYTES",
        "PAYLOAD",
        "PATTERNS",
    ]);
    for row in rows {
        let values = values(row).map(|(_, value)| value);
        table.row([shown_name(row)].into_iter().chain(values), Mark::Plain);
    }
    table.render()
}

pub(super) fn show(row: &v1::NamespaceInfo) -> String {
    let mut lines = vec![("namespace", shown_name(row))];
    lines.extend(values(row));
    lines.push(("revision", row.revision.to_string()));
    lines.extend(rules_of(row).iter().map(|rule| ("topic rule", describe(rule))));
    let lines: Vec<_> = lines.iter().map(|(name, value)| format!("{name:<14} {value}")).collect();
    escape(&lines.join("\n"))
}
