//! Sets the gauges and message counters of `/metrics` when the page is requested. The router
//! already counts messages, so the hot path updates no metrics.

use std::collections::BTreeMap;

use metrics::{counter, gauge};
use waxwing_link::Direction;
use waxwing_membership::MemberState;
use waxwing_pubsub::GapReason;
use waxwing_runtime::metrics::names;
use waxwing_runtime::problem_codes::PROBLEM_CODES;

use super::document::{HistoryStatus, StatusReport};
use super::inputs::{DiskInputs, StatusInputs};

/// Every state has a gauge, even if it is 0, so that alerts work before the first member goes down.
const STATES: [MemberState; 5] = [
    MemberState::Joining,
    MemberState::Ready,
    MemberState::Draining,
    MemberState::Leaving,
    MemberState::Down,
];

pub(super) fn set_tasks(count: usize) {
    gauge!(names::TASKS).set(count as f64);
}

pub(super) fn set_requests(counts: [(&'static str, u64); 2]) {
    for (result, count) in counts {
        counter!(names::REQUESTS, "result" => result).absolute(count);
    }
}

pub(super) fn set(inputs: &StatusInputs, report: &StatusReport) {
    gauge!(names::BUILD_INFO, "version" => inputs.node.version.clone()).set(1.0);
    gauge!(names::INSECURE).set(f64::from(u8::from(inputs.node.insecure())));

    for code in PROBLEM_CODES {
        let found = report.problems.iter().filter(|problem| problem.code == code.name).count();
        gauge!(names::PROBLEMS, "code" => code.name, "severity" => code.severity.as_str())
            .set(found as f64);
    }

    if let Some(certificate) = inputs.certificate {
        let peer = certificate.is_for_peers.then_some("peer");
        for front in ["grpc", "http", "redis"].into_iter().chain(peer) {
            let expiry = certificate.not_after as f64;
            gauge!(names::CERTIFICATE_EXPIRY, "front" => front).set(expiry);
        }
        if let Some(not_after) = certificate.authority_not_after {
            gauge!(names::CERTIFICATE_EXPIRY, "front" => "authority").set(not_after as f64);
        }
    }

    if let Some(not_after) = inputs.web_certificate {
        gauge!(names::CERTIFICATE_EXPIRY, "front" => "web").set(not_after as f64);
    }

    let mut states: BTreeMap<_, u32> = STATES.into_iter().map(|state| (state, 0)).collect();
    for member in inputs.members.iter() {
        *states.entry(member.state).or_default() += 1;
    }
    for (state, members) in states {
        gauge!(names::MEMBERS, "state" => state.as_str()).set(f64::from(members));
    }

    gauge!(names::SESSIONS, "front" => "grpc").set(report.sessions.grpc as f64);
    gauge!(names::SESSIONS, "front" => "redis").set(report.sessions.redis as f64);
    gauge!(names::SESSIONS, "front" => "http").set(report.sessions.http as f64);
    gauge!(names::SESSIONS, "front" => "web").set(report.sessions.web as f64);
    gauge!(names::TOPICS).set(report.pubsub.topics as f64);
    gauge!(names::SUBSCRIPTIONS, "kind" => "topic").set(report.pubsub.subscriptions as f64);
    gauge!(names::SUBSCRIPTIONS, "kind" => "pattern").set(report.pubsub.patterns as f64);
    gauge!(names::MAILBOX_BYTES).set(inputs.router.mailbox_bytes as f64);
    gauge!(names::SLOW_SESSIONS).set(inputs.router.slow_mailboxes as f64);
    gauge!(names::GROUP_MEMBERS).set(inputs.router.groups.members as f64);
    gauge!(names::GROUP_WAITING).set(inputs.router.groups.waiting as f64);
    gauge!(names::GROUP_OLDEST).set(inputs.router.groups.oldest.as_secs_f64());

    set_history(&report.history);
    gauge!(names::HISTORY_MEMORY).set(inputs.history.memory as f64);
    super::handlers::set_gauges(&report.handlers, report.live);
    if let Some(database) = &report.database {
        super::database::set_gauges(database);
    }
    if let Some(database) = &inputs.database {
        database.set_queue_gauges();
    }

    gauge!(names::PRESENCES).set(report.presence.presences as f64);
    gauge!(names::PRESENCES_ORPHANED).set(report.presence.orphaned as f64);

    gauge!(names::MEMORY_LIMIT).set(inputs.node.memory_budget.unwrap_or(0) as f64);
    if let Some(disk) = inputs.disk {
        gauge!(names::DISK_FREE).set(disk.free);
        gauge!(names::DISK_SIZE).set(disk.size);
    }

    // Raft notices a full disk only when it writes, and then reopens its store.
    let has_quorum = report.control.quorum && !inputs.disk.is_some_and(DiskInputs::is_full);
    gauge!(names::CONTROL_QUORUM).set(f64::from(u8::from(has_quorum)));
    gauge!(names::CONTROL_APPLIED).set(report.control.applied as f64);

    // The other fronts count their own publishes, and the remaining ones came over gRPC. Only Redis
    // clients receive a copy for each matching subscription, so that count is theirs.
    let (by_http, by_redis) = (inputs.published_by_http, inputs.published_by_redis);
    let by_web = inputs.published_by_web;
    let by_grpc = report.pubsub.published_total.saturating_sub(by_http + by_redis + by_web);
    counter!(names::MESSAGES_PUBLISHED, "front" => "http").absolute(by_http);
    counter!(names::MESSAGES_PUBLISHED, "front" => "redis").absolute(by_redis);
    counter!(names::MESSAGES_PUBLISHED, "front" => "web").absolute(by_web);
    counter!(names::MESSAGES_PUBLISHED, "front" => "grpc").absolute(by_grpc);
    let to_redis = inputs.router.delivered_each_match;
    let (to_web, to_http) = (inputs.router.delivered_to_web, inputs.router.delivered_to_http);
    let to_grpc = report.pubsub.delivered_total.saturating_sub(to_redis + to_web + to_http);
    counter!(names::MESSAGES_DELIVERED, "front" => "web").absolute(to_web);
    counter!(names::MESSAGES_DELIVERED, "front" => "http").absolute(to_http);
    counter!(names::MESSAGES_DELIVERED, "front" => "redis").absolute(to_redis);
    counter!(names::MESSAGES_DELIVERED, "front" => "grpc").absolute(to_grpc);
    counter!(names::MESSAGES_DROPPED, "reason" => "slow_subscriber")
        .absolute(report.pubsub.dropped_total);
    counter!(names::MESSAGES_DROPPED, "reason" => "link").absolute(inputs.router.dropped_for_links);
    for (reason, gaps) in GapReason::ALL.into_iter().zip(inputs.router.gaps) {
        counter!(names::GAPS, "reason" => reason.as_str()).absolute(gaps);
    }

    for member in inputs.members.iter().filter(|member| !member.me) {
        let peer = member.name.to_string();
        let up = inputs.linked.contains(&member.name);
        gauge!(names::LINK_UP, "peer" => peer.clone()).set(f64::from(u8::from(up)));
        let Some(link) = inputs.link(&member.name, Direction::Out) else { continue };
        gauge!(names::LINK_UNACKED_BYTES, "peer" => peer.clone()).set(link.unacked_bytes as f64);
        if let Some(rtt) = link.rtt {
            gauge!(names::LINK_RTT, "peer" => peer).set(rtt.as_secs_f64());
        }
    }
}

fn set_history(history: &HistoryStatus) {
    gauge!(names::HISTORY_BYTES, "kind" => "own").set(history.bytes as f64);
    gauge!(names::HISTORY_BYTES, "kind" => "copies").set(history.copied_bytes as f64);
    gauge!(names::HISTORY_OLDEST).set(history.oldest_s);
    gauge!(names::HISTORY_UNCOPIED).set(f64::from(u8::from(history.is_on && !history.is_copied)));
    counter!(names::HISTORY_RECOVERED).absolute(history.recovered_total);
    for (reason, clients) in &history.not_recovered_total {
        counter!(names::HISTORY_NOT_RECOVERED, "reason" => reason.clone()).absolute(*clients);
    }
    counter!(names::HISTORY_CAUGHT_UP).absolute(history.caught_up_total);
}
