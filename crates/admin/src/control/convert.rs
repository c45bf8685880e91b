//! Converts quotas, rights, keys and namespaces between the Raft state and protobuf.

use std::time::SystemTime;

use tonic::{Code, Status};
use waxwing_control::model::ControlState;
use waxwing_control::model::records::{
    AuditLine, KeyEntry, NamespaceEntry, QuotaRecord, RightsRecord,
};
use waxwing_control::service::MemberView;
use waxwing_grpc::convert::{status, timestamp};
use waxwing_proto::v1;
use waxwing_rights::bucket::Rate;
use waxwing_rights::convert_rights;
use waxwing_rights::handler::RawHandler;
use waxwing_rights::rates::{self, RateUnit};
use waxwing_rights::raw::RawRights;
use waxwing_rights::topic_rules::{Keep, RawTopicRule};
use waxwing_rights::{JoinRule, Quota};

/// Missing values mean the same as in the access file: the default for a rate, and no limit for the
/// others.
pub(super) fn quota_record(raw: Option<v1::Quota>) -> Result<QuotaRecord, Status> {
    let raw = raw.unwrap_or_default();
    let Quota { publish, publish_bytes, .. } = Quota::DEFAULT;
    let rate = |name: &str, raw: Option<String>, of: RateUnit, default: Option<Rate>| {
        let read = raw.map_or(Ok(default), |raw| rates::parse(&raw, of));
        read.map(|rate| rate.map(|Rate { per_second, burst }| (per_second, burst)))
            .map_err(|why| status(Code::InvalidArgument, "bad_quota", format!("{name}: {why}")))
    };
    Ok(QuotaRecord {
        sessions: raw.sessions,
        subscriptions: raw.subscriptions,
        topics: raw.topics,
        presences: raw.presences,
        publish: rate("publish_rate", raw.publish_rate, RateUnit::Messages, publish)?,
        publish_bytes: rate(
            "publish_bytes_rate",
            raw.publish_bytes_rate,
            RateUnit::Bytes,
            publish_bytes,
        )?,
        payload: raw.payload_bytes,
        no_patterns: raw.patterns == Some(false),
    })
}

fn quota(record: &QuotaRecord) -> v1::Quota {
    let rate = |rate: Option<(u64, u64)>, of| {
        Some(rates::to_text(rate.map(|(per_second, burst)| Rate { per_second, burst }), of))
    };
    v1::Quota {
        sessions: record.sessions,
        subscriptions: record.subscriptions,
        topics: record.topics,
        presences: record.presences,
        publish_rate: rate(record.publish, RateUnit::Messages),
        publish_bytes_rate: rate(record.publish_bytes, RateUnit::Bytes),
        payload_bytes: record.payload,
        patterns: Some(!record.no_patterns),
    }
}

pub(super) fn namespace_info(
    state: &ControlState,
    name: &str,
    entry: &NamespaceEntry,
    overridden: bool,
) -> v1::NamespaceInfo {
    let (keys, leases) = state.contents_of(name);
    let (quota, revision) = (Some(quota(&entry.quota)), entry.revision);
    let rules = state.stored_rules(name).unwrap_or_default().rules();
    let rules = rules.into_iter().map(topic_rule).collect();
    v1::NamespaceInfo {
        name: name.to_owned(),
        quota,
        revision,
        keys,
        leases,
        rules,
        overridden,
        fresh: None,
    }
}

fn topic_rule(rule: RawTopicRule) -> v1::TopicRule {
    v1::TopicRule {
        pattern: rule.pattern,
        join: rule.join.map(|join| join.as_str().to_owned()),
        client_events: rule.client_events.map(|names| v1::ClientEvents { names }),
        client_presence_keys: rule.client_presence_keys,
        history: rule.history,
        history_events: rule.history_events.map(|names| v1::ClientEvents { names }),
        latest: rule.latest,
        store: rule.store,
        state: rule.state,
        handler: rule.handler.map(topic_handler),
    }
}

/// The handler without its secret, which no response contains.
fn topic_handler(handler: RawHandler) -> v1::TopicHandler {
    v1::TopicHandler {
        url: handler.url,
        secret: None,
        events: handler.events.map(|names| v1::ClientEvents { names }),
        calls: handler.calls,
        timeout: handler.timeout,
    }
}

fn raw_handler(handler: v1::TopicHandler) -> RawHandler {
    RawHandler {
        url: handler.url,
        secret: handler.secret,
        secret_file: None,
        events: handler.events.map(|events| events.names),
        calls: handler.calls,
        timeout: handler.timeout,
    }
}

/// Converts a rule without checking it. An unknown value of `join` becomes `off`.
pub fn raw_topic_rule(rule: v1::TopicRule) -> RawTopicRule {
    RawTopicRule {
        pattern: rule.pattern,
        join: rule.join.map(|join| JoinRule::parse(&join).unwrap_or(JoinRule::Off)),
        client_events: rule.client_events.map(|events| events.names),
        client_presence_keys: rule.client_presence_keys,
        history: rule.history,
        history_events: rule.history_events.map(|events| events.names),
        latest: rule.latest,
        store: rule.store,
        state: rule.state,
        handler: rule.handler.map(raw_handler),
    }
}

/// Checks and converts the rule of a request.
pub(super) fn requested_rule(rule: Option<v1::TopicRule>) -> Result<RawTopicRule, Status> {
    let rule = rule.unwrap_or_default();
    if rule.join.as_deref().is_some_and(|join| JoinRule::parse(join).is_none()) {
        let why = "join must be token, handler, live or off";
        return Err(status(Code::InvalidArgument, "bad_rule", why));
    }
    if let Some(Err(why)) = rule.history.as_deref().map(Keep::parse) {
        return Err(status(Code::InvalidArgument, "bad_rule", why));
    }
    Ok(raw_topic_rule(rule))
}

pub(super) fn rights_record(raw: Option<v1::Rights>) -> Result<RightsRecord, Status> {
    let raw = raw.unwrap_or_default();
    let raw = convert_rights!(raw => RawRights {});
    let allowed = [&raw.publish, &raw.subscribe, &raw.presence, &raw.lease, &raw.serve];
    if allowed.into_iter().all(Vec::is_empty) && !raw.observe && !raw.admin {
        let nothing = "the key may do nothing; allow at least one action";
        return Err(status(Code::InvalidArgument, "unlawful", nothing));
    }
    raw.rules().map_err(|why| status(Code::InvalidArgument, "unlawful", why))?;
    Ok(RightsRecord::of_raw(raw))
}

fn rights(record: &RightsRecord) -> v1::Rights {
    let raw = record.to_raw();
    convert_rights!(raw => v1::Rights {})
}

pub(super) fn key_info(id: &str, entry: &KeyEntry, overridden: bool) -> v1::KeyInfo {
    v1::KeyInfo {
        id: id.to_owned(),
        namespace: entry.namespace.to_string(),
        note: entry.note.to_string(),
        expires: entry.ends_s.map(|ends| timestamp(ends.saturating_mul(1_000))),
        rights: Some(rights(&entry.rights)),
        revision: entry.revision,
        overridden,
    }
}

/// Converts the expiry time to seconds of Unix time. It must be in the future.
pub(super) fn ends_s(
    raw: Option<prost_types::Timestamp>,
    now_ms: u64,
) -> Result<Option<u64>, Status> {
    let Some(raw) = raw else { return Ok(None) };
    let at = SystemTime::try_from(raw).ok();
    let at = at.and_then(|at| at.duration_since(SystemTime::UNIX_EPOCH).ok());
    match at.map(|at| at.as_secs()) {
        Some(ends) if ends.saturating_mul(1_000) > now_ms => Ok(Some(ends)),
        _ => Err(status(
            Code::InvalidArgument,
            "unlawful",
            "the expiry time has passed; choose a later one",
        )),
    }
}

pub(super) fn member(member: MemberView) -> v1::ControlMember {
    v1::ControlMember {
        node: member.name,
        raft_id: member.id.map(|id| format!("{id:016x}")).unwrap_or_default(),
        role: member.role.as_str().to_owned(),
        durable: member.durable,
        state: member.state.map_or_else(|| "gone".to_owned(), |state| state.to_string()),
    }
}

pub(super) fn audit_line(line: &AuditLine) -> v1::AuditLine {
    v1::AuditLine {
        number: line.number,
        at: Some(timestamp(line.at_ms)),
        by: line.by.to_string(),
        what: line.what.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;
    use waxwing_control::model::records::QuotaRecord;
    use waxwing_proto::v1;
    use waxwing_rights::Quota;

    use super::{ends_s, quota, quota_record, requested_rule, rights, rights_record, topic_rule};

    #[test]
    fn quota_survives_conversion() {
        let record = quota_record(None).unwrap();
        assert_eq!(record.quota(), Quota::DEFAULT);
        let raw = v1::Quota {
            sessions: Some(3),
            presences: Some(0),
            publish_rate: Some("100/s burst 500".into()),
            publish_bytes_rate: Some("unlimited".into()),
            patterns: Some(false),
            ..v1::Quota::default()
        };
        let record = quota_record(Some(raw.clone())).unwrap();
        let wanted = QuotaRecord {
            sessions: Some(3),
            presences: Some(0),
            publish: Some((100, 500)),
            no_patterns: true,
            ..QuotaRecord::default()
        };
        assert_eq!(record, wanted);
        assert_eq!(quota(&record), raw);
        for rate in ["", "0/s", "fast"] {
            let raw = v1::Quota { publish_rate: Some(rate.into()), ..raw.clone() };
            let refused = quota_record(Some(raw)).unwrap_err();
            assert_eq!(refused.code(), Code::InvalidArgument);
            assert!(refused.message().starts_with("publish_rate: "), "{refused:?}");
        }
    }

    #[test]
    fn topic_rule_survives_conversion() {
        let events = |names: &[&str]| {
            let names = names.iter().map(|name| (*name).to_owned()).collect();
            Some(v1::ClientEvents { names })
        };
        for (join, client_events) in [
            (None, None),
            (Some("token"), events(&[])),
            (Some("off"), events(&["typing", "cursor"])),
            (Some("handler"), None),
        ] {
            let join = join.map(str::to_owned);
            let pattern = "room:*".to_owned();
            let (history, latest) = (Some("100 5m".to_owned()), Some(true));
            let handler = Some(v1::TopicHandler {
                url: Some("https://app.example.com/waxwing".to_owned()),
                timeout: Some("3s".to_owned()),
                ..v1::TopicHandler::default()
            });
            let history_events = events(&["chat"]);
            let rule = v1::TopicRule {
                state: None,
                pattern,
                join,
                client_events,
                client_presence_keys: Some(true),
                history,
                history_events,
                latest,
                store: Some(true),
                handler,
            };
            assert_eq!(topic_rule(requested_rule(Some(rule.clone())).unwrap()), rule);
        }
        let unknown = v1::TopicRule { join: Some("friends".to_owned()), ..Default::default() };
        assert_eq!(requested_rule(Some(unknown)).unwrap_err().code(), Code::InvalidArgument);
    }

    #[test]
    fn secret_of_handler_is_stored_and_not_returned() {
        let secret = Some("canary".to_owned());
        let handler = v1::TopicHandler { secret: secret.clone(), ..v1::TopicHandler::default() };
        let rule = v1::TopicRule { handler: Some(handler), ..v1::TopicRule::default() };
        let raw = requested_rule(Some(rule)).unwrap();
        assert_eq!(raw.handler.as_ref().unwrap().secret, secret);
        assert_eq!(topic_rule(raw).handler.unwrap().secret, None);
    }

    #[test]
    fn rights_survive_conversion_and_empty_ones_fail() {
        let list = |text: &str| vec![text.to_owned()];
        let raw = v1::Rights {
            publish: list("a"),
            subscribe: list("b"),
            presence: list("c"),
            lease: list("d"),
            serve: list("i"),
            deny_publish: list("e"),
            deny_subscribe: list("f"),
            deny_presence: list("g"),
            deny_lease: list("h"),
            observe: true,
            admin: true,
        };
        assert_eq!(rights(&rights_record(Some(raw.clone())).unwrap()), raw);
        let denies = v1::Rights { deny_publish: list("*"), ..v1::Rights::default() };
        for raw in [None, Some(denies)] {
            assert_eq!(rights_record(raw).unwrap_err().code(), Code::InvalidArgument);
        }
    }

    #[test]
    fn past_expiry_time_is_rejected() {
        let at = |seconds, nanos| Some(prost_types::Timestamp { seconds, nanos });
        assert_eq!(ends_s(None, 5_000).unwrap(), None);
        assert_eq!(ends_s(at(6, 0), 5_000).unwrap(), Some(6));
        for past in [at(5, 0), at(0, 0), at(-7, 0), at(i64::MIN, i32::MIN)] {
            assert!(ends_s(past, 5_000).is_err(), "{past:?}");
        }
        // A time beyond all limits must not panic.
        let _ = ends_s(at(i64::MAX, i32::MAX), 5_000);
    }
}
