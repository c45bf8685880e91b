//! Converts namespaces and keys between the generated types and the rows of the command line.

use waxwing_proto::v1;
use waxwing_rights::handler::RawHandler;
use waxwing_rights::raw::RawRights;
use waxwing_rights::topic_rules::RawTopicRule;
use waxwing_rights::{JoinRule, convert_rights};

use super::codec::{ClusterKeyRow, NamespaceRow, QuotaRow};

pub(super) fn to_quota(row: QuotaRow) -> v1::Quota {
    v1::Quota {
        sessions: row.sessions,
        subscriptions: row.subscriptions,
        topics: row.topics,
        presences: row.presences,
        publish_rate: row.publish_rate,
        publish_bytes_rate: row.publish_bytes_rate,
        payload_bytes: row.payload_bytes,
        patterns: Some(row.patterns),
    }
}

pub(super) fn to_rule(rule: RawTopicRule) -> v1::TopicRule {
    v1::TopicRule {
        pattern: rule.pattern,
        join: rule.join.map(|join| join.as_str().to_owned()),
        client_events: rule.client_events.map(|names| v1::ClientEvents { names }),
        history: rule.history,
        history_events: rule.history_events.map(|names| v1::ClientEvents { names }),
        latest: rule.latest,
        handler: rule.handler.map(to_handler),
    }
}

fn to_handler(handler: RawHandler) -> v1::TopicHandler {
    v1::TopicHandler {
        url: handler.url,
        secret: handler.secret,
        events: handler.events.map(|names| v1::ClientEvents { names }),
        calls: handler.calls,
        timeout: handler.timeout,
    }
}

pub(super) fn namespace_row(info: v1::NamespaceInfo) -> NamespaceRow {
    let quota = info.quota.unwrap_or_default();
    let quota = QuotaRow {
        sessions: quota.sessions,
        subscriptions: quota.subscriptions,
        topics: quota.topics,
        presences: quota.presences,
        publish_rate: quota.publish_rate,
        publish_bytes_rate: quota.publish_bytes_rate,
        payload_bytes: quota.payload_bytes,
        patterns: quota.patterns != Some(false),
    };
    let v1::NamespaceInfo { name, keys, leases, revision, rules, overridden, .. } = info;
    let rules = rules.into_iter().map(rule_row).collect();
    NamespaceRow { name, quota, rules, keys, leases, revision, overridden }
}

fn rule_row(rule: v1::TopicRule) -> RawTopicRule {
    RawTopicRule {
        pattern: rule.pattern,
        join: rule.join.map(|join| JoinRule::parse(&join).unwrap_or(JoinRule::Off)),
        client_events: rule.client_events.map(|events| events.names),
        history: rule.history,
        history_events: rule.history_events.map(|events| events.names),
        latest: rule.latest,
        handler: rule.handler.map(|handler| RawHandler {
            url: handler.url,
            // No response has it.
            secret: None,
            secret_file: None,
            events: handler.events.map(|events| events.names),
            calls: handler.calls,
            timeout: handler.timeout,
        }),
    }
}

pub(super) fn key_row(info: v1::KeyInfo) -> ClusterKeyRow {
    let rights = info.rights.unwrap_or_default();
    ClusterKeyRow {
        id: info.id,
        namespace: info.namespace,
        note: info.note,
        ends_s: info.expires.and_then(|at| u64::try_from(at.seconds).ok()),
        rights: convert_rights!(rights => RawRights {}),
        overridden: info.overridden,
    }
}
