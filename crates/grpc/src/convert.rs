//! Converts errors to gRPC statuses, and reports to messages of the admin service.

use std::time::Duration;

use http::HeaderMap;
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};
use waxwing_base::types::{Namespace, NodeName};
use waxwing_broker::{
    AuthContext, Authenticator, BrokerError, DisconnectReason, ErrorKind, SessionReport, bearer,
};
use waxwing_front::headers::{self, BadRequest};
use waxwing_membership::Members;
use waxwing_proto::v1;
use waxwing_router::TopicReport;
use waxwing_runtime::supervise::DrainStep;
use waxwing_status::MemberStatus;

/// The metadata key of a status that holds the stable error code.
const CODE_KEY: &str = "waxwing-code";

/// The limit for the patterns of a described topic, in bytes. gRPC clients reject responses over 4
/// MiB by default.
const PATTERNS_LEN_MAX: usize = 3 << 20;
/// The size of the tag and the length before a pattern.
const PATTERN_PREFIX_LEN: usize = 3;

/// The status of a rejected call.
pub fn status_of(error: &BrokerError) -> Status {
    let code = match error.kind() {
        _ if matches!(error, BrokerError::Superseded) => Code::Aborted,
        ErrorKind::Invalid => Code::InvalidArgument,
        ErrorKind::TooLarge | ErrorKind::TooMany => Code::ResourceExhausted,
        ErrorKind::NotFound => Code::NotFound,
        ErrorKind::Conflict => Code::FailedPrecondition,
        ErrorKind::Unauthenticated => Code::Unauthenticated,
        ErrorKind::Forbidden => Code::PermissionDenied,
        ErrorKind::Unavailable => Code::Unavailable,
    };
    let mut message = error.to_string();
    if !error.hint().is_empty() {
        message = format!("{message}; {}", error.hint());
    }
    status(code, error.code(), message)
}

/// Returns `None` if the stream ends without an error.
pub fn status_of_ending(reason: &DisconnectReason) -> Option<Status> {
    let code = match reason {
        DisconnectReason::Bye | DisconnectReason::Lost => return None,
        DisconnectReason::Superseded
        | DisconnectReason::OverlapExpired
        | DisconnectReason::SessionEnded
        | DisconnectReason::Killed
        | DisconnectReason::TopicOff
        | DisconnectReason::RightsChanged
        | DisconnectReason::ReportedLeft
        | DisconnectReason::Stalled(_)
        | DisconnectReason::OutputLimit
        | DisconnectReason::Gap => Code::Aborted,
        DisconnectReason::Revoked | DisconnectReason::Expired => Code::Unauthenticated,
        DisconnectReason::ClosedByNode(_) | DisconnectReason::MemoryShort => Code::Unavailable,
        DisconnectReason::Malformed(_) => Code::InvalidArgument,
        DisconnectReason::FrameTooLarge { .. } => Code::ResourceExhausted,
        DisconnectReason::Failed => Code::Internal,
    };
    Some(status(code, reason.label(), reason.to_string()))
}

pub fn status(code: Code, stable: &'static str, message: impl Into<String>) -> Status {
    let mut status = Status::new(code, message);
    status.metadata_mut().insert(CODE_KEY, MetadataValue::from_static(stable));
    status
}

/// Authenticates the caller by the metadata of its call.
pub fn authenticate(
    authenticator: &Authenticator,
    headers: &HeaderMap,
) -> Result<AuthContext, Status> {
    let requested = namespace(headers)?;
    let credential = headers.get(http::header::AUTHORIZATION);
    let credential = credential.and_then(|credential| bearer(credential.as_bytes()));
    authenticator
        .authenticate(super::FRONT, credential, requested)
        .map_err(|error| status_of(&error))
}

/// Like `authenticate`, for the services of operators.
pub(super) fn authenticate_operator(
    authenticator: &Authenticator,
    headers: &HeaderMap,
    requested: Option<Namespace>,
) -> Result<AuthContext, Status> {
    let credential = headers.get(http::header::AUTHORIZATION);
    let credential = credential.and_then(|credential| bearer(credential.as_bytes()));
    authenticator
        .authenticate_operator(super::FRONT, credential, requested)
        .map_err(|error| status_of(&error))
}

/// Like `authenticate`, but decides only how much the connection may use.
pub fn is_authenticated(authenticator: &Authenticator, headers: &HeaderMap) -> bool {
    let credential = headers.get(http::header::AUTHORIZATION);
    let credential = credential.and_then(|credential| bearer(credential.as_bytes()));
    authenticator.accepts(credential, namespace(headers).ok().flatten())
}

/// Returns the namespace in the metadata, or `None` if there is none. Refuses other `waxwing-*` keys.
pub fn namespace(headers: &HeaderMap) -> Result<Option<Namespace>, Status> {
    headers::check(headers, |_| false)
        .and_then(|()| headers::namespace(headers, None))
        .map_err(invalid)
}

pub(super) fn invalid(BadRequest { code, message }: BadRequest) -> Status {
    status(Code::InvalidArgument, code, message)
}

/// Fails if `node` names another node. The error tells the caller where to send the request.
pub fn only_me(node: &str, me: &NodeName, members: &Members) -> Result<(), Status> {
    if node.is_empty() || node == me.as_str() {
        return Ok(());
    }
    let member = NodeName::parse(node).ok().and_then(|name| members.get(&name).cloned());
    Err(match member {
        Some(member) => status(
            Code::InvalidArgument,
            "other_node",
            format!(
                "this is node {me}; send the request to node {} at {}",
                member.name, member.addresses.grpc
            ),
        ),
        None => status(
            Code::InvalidArgument,
            "unknown_node",
            format!("no member has this name, and this is node {me}; see: waxwing members"),
        ),
    })
}

pub fn session_info(report: SessionReport, node: &NodeName) -> v1::SessionInfo {
    v1::SessionInfo {
        id: report.id.to_string(),
        node: node.to_string(),
        namespace: report.namespace.to_string(),
        front: report.front.to_owned(),
        client: report.client,
        name: report.name,
        group: report.group,
        users: report.users,
        address: report.address,
        state: if report.attached { "attached" } else { "lingering" }.to_owned(),
        epoch: report.epoch,
        since: Some(timestamp(report.since_ms)),
        subscriptions: u32::try_from(report.subscriptions).unwrap_or(u32::MAX),
        mailbox_bytes: report.mailbox.bytes as u64,
        mailbox_limit: report.mailbox.limit as u64,
        delivered: report.mailbox.delivered,
        dropped: report.mailbox.dropped,
        topics: report.topics,
        patterns: report.patterns,
    }
}

/// A topic as an item of a list, without its members, patterns and groups.
pub fn topic_row(report: TopicReport) -> v1::TopicInfo {
    let elsewhere: u64 = report.members.iter().map(|(_, subscriptions)| subscriptions).sum();
    v1::TopicInfo {
        topic: report.topic,
        local_subscriptions: report.local_subscriptions,
        subscriptions: report.local_subscriptions.saturating_add(elsewhere),
        ..v1::TopicInfo::default()
    }
}

/// `me` is the node that made the report.
pub fn topic_info(mut report: TopicReport, me: &NodeName) -> v1::TopicInfo {
    let own = (me.clone(), report.local_subscriptions);
    let mut patterns = std::mem::take(&mut report.patterns);
    let (all, mut len) = (patterns.len(), 0);
    patterns.retain(|pattern| {
        len += pattern.len() + PATTERN_PREFIX_LEN;
        len <= PATTERNS_LEN_MAX
    });
    let subscribed = report.members.iter().chain([&own]).filter(|(_, count)| *count > 0);
    let mut members: Vec<_> = subscribed
        .map(|(node, count)| v1::TopicMember { node: node.to_string(), subscriptions: *count })
        .collect();
    members.sort_by(|a, b| a.node.cmp(&b.node));
    let groups = report.groups.iter().map(|(name, group)| v1::TopicGroup {
        name: name.to_string(),
        members: group.members,
        waiting: group.waiting,
        oldest: group.oldest.as_ref().and_then(|(age, _)| (*age).try_into().ok()),
    });
    let more_patterns = (all - patterns.len()) as u64;
    v1::TopicInfo {
        members,
        patterns,
        more_patterns,
        groups: groups.collect(),
        ..topic_row(report)
    }
}

pub fn member_info(row: MemberStatus) -> v1::MemberInfo {
    v1::MemberInfo {
        name: row.name,
        state: row.state,
        grpc: row.addresses.grpc,
        peer: row.addresses.peer,
        http: row.addresses.http,
        version: row.version,
        incarnation: row.incarnation,
        up: seconds(row.up_s),
        sessions: row.sessions,
        me: row.me,
        link_out: row.link.out,
        link_in: row.link.inward,
        rtt: row.link.rtt_ms.and_then(|ms| seconds(ms / 1_000.0)),
        problems: row.problems,
    }
}

pub fn drain_event(step: DrainStep) -> v1::DrainEvent {
    v1::DrainEvent { step: step.step.to_owned(), detail: step.detail, done: step.done }
}

pub fn timestamp(unix_ms: u64) -> prost_types::Timestamp {
    prost_types::Timestamp {
        seconds: i64::try_from(unix_ms / 1_000).unwrap_or(i64::MAX),
        nanos: i32::try_from(unix_ms % 1_000 * 1_000_000).unwrap_or(0),
    }
}

fn seconds(seconds: f64) -> Option<prost_types::Duration> {
    Duration::try_from_secs_f64(seconds).ok().and_then(|duration| duration.try_into().ok())
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue};
    use tonic::Code;
    use waxwing_base::types::NodeName;
    use waxwing_broker::error::testing::statuses;
    use waxwing_broker::{BrokerError, DisconnectReason};
    use waxwing_router::TopicReport;

    use super::{namespace, status_of, status_of_ending, topic_info};

    #[test]
    fn broker_errors_keep_their_statuses() {
        for row in statuses() {
            assert_eq!(format!("{:?}", status_of(&row.error).code()), row.grpc, "{row:?}");
        }
    }

    #[test]
    fn error_status_has_code_and_hint() {
        let status = status_of(&BrokerError::PayloadTooLarge { size: 2, max: 1 });
        assert_eq!(status.code(), Code::ResourceExhausted);
        assert_eq!(
            status.metadata().get("waxwing-code").unwrap().to_str().unwrap(),
            "payload_too_large"
        );
        assert!(status.message().contains("limits.payload"), "{status:?}");
    }

    #[test]
    fn stream_ends_with_error_after_kill() {
        assert!(status_of_ending(&DisconnectReason::Bye).is_none());
        assert_eq!(status_of_ending(&DisconnectReason::Killed).unwrap().code(), Code::Aborted);
    }

    #[test]
    fn topic_members_include_reporting_node() {
        let name = |name: &str| NodeName::parse(name).unwrap();
        let members = |local_subscriptions, others: &[(&str, u64)]| {
            let members = others.iter().map(|(node, count)| (name(node), *count)).collect();
            let report = TopicReport { local_subscriptions, members, ..TopicReport::default() };
            let info = topic_info(report, &name("b"));
            let sum: u64 = info.members.iter().map(|member| member.subscriptions).sum();
            assert_eq!(info.subscriptions, sum);
            info.members.into_iter().map(|member| (member.node, member.subscriptions)).collect()
        };
        let check = |local, others: &[(&str, u64)], expected: &[(&str, u64)]| {
            let members: Vec<(String, u64)> = members(local, others);
            let members: Vec<_> = members.iter().map(|(node, count)| (&**node, *count)).collect();
            assert_eq!(members, expected);
        };
        check(1, &[], &[("b", 1)]);
        check(0, &[("a", 2)], &[("a", 2)]);
        check(3, &[("c", 1), ("a", 2)], &[("a", 2), ("b", 3), ("c", 1)]);
        check(0, &[], &[]);
    }

    #[test]
    fn invalid_namespaces_are_rejected() {
        let check = |requested: Option<&[u8]>, expected: Option<&str>| {
            let mut headers = HeaderMap::new();
            if let Some(requested) = requested {
                headers.insert("waxwing-namespace", HeaderValue::from_bytes(requested).unwrap());
            }
            let got = namespace(&headers).map(|namespace| namespace.unwrap_or_default());
            assert_eq!(got.as_ref().ok().map(|namespace| namespace.as_str()), expected, "{got:?}");
        };
        check(None, Some("default"));
        check(Some(b"shop-1"), Some("shop-1"));
        check(Some(b""), None);
        check(Some(b"a b"), None);
        check(Some(b"\xff"), None);
    }
}
