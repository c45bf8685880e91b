//! Builds the status report from its inputs.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::Incarnation;
use waxwing_broker::SessionCounts;
use waxwing_link::{Direction, LinkState};
use waxwing_membership::{Load, Member, MemberState};
use waxwing_pubsub::history::Loss;
use waxwing_runtime::supervise::{NamespaceLoad, TaskReport, TaskState};
use waxwing_runtime::tls::certificate::date;

use super::document::{
    AddressesStatus, ClusterStatus, ControlStatus, HistoryStatus, LinkStatus, LoadStatus,
    MemberStatus, NodeStatus, PresenceStatus, ProblemStatus, PubsubStatus, SessionsStatus,
    StatusReport, TaskStatus,
};
use super::handlers::LiveStatus;
use super::inputs::{StatusInputs, link_state};
use super::problems::rank;
use super::words::counted;

pub(super) fn assemble(inputs: &StatusInputs, problems: Vec<ProblemStatus>) -> StatusReport {
    StatusReport {
        namespace: String::new(),
        node: node(inputs),
        cluster: cluster(inputs),
        members: inputs.members.iter().map(|member| self::member(inputs, member)).collect(),
        sessions: sessions(inputs.sessions),
        pubsub: pubsub(inputs),
        history: history(inputs),
        presence: presence(inputs),
        control: control(inputs),
        handlers: super::handlers::assemble(inputs),
        live: LiveStatus::of(&inputs.live),
        database: super::database::assemble(inputs),
        load: inputs.load.iter().take(LOADS_MAX).map(load).collect(),
        limits: super::limits::rows(inputs),
        tasks: tasks(&inputs.tasks),
        problems,
    }
}

/// Number of namespaces whose load is listed.
const LOADS_MAX: usize = 5;

fn load(NamespaceLoad { namespace, threads, waiting }: &NamespaceLoad) -> LoadStatus {
    let rounded = |share: f64| (share * 1_000.0).round() / 1_000.0;
    LoadStatus {
        namespace: namespace.as_ref().map(ToString::to_string).unwrap_or_default(),
        threads: rounded(*threads),
        waiting: rounded(*waiting),
    }
}

fn sessions(counts: SessionCounts) -> SessionsStatus {
    let SessionCounts { attached, redis, http, web, lingering } = counts;
    SessionsStatus {
        grpc: attached.saturating_sub(redis + http + web),
        redis,
        http,
        web,
        lingering,
    }
}

fn control(inputs: &StatusInputs) -> ControlStatus {
    let report = &inputs.control;
    let group = report.group.as_ref();
    let role = match group {
        None => "none",
        Some(group) if group.leads => "leader",
        Some(group) if group.voter => "voter",
        Some(_) => "learner",
    };
    let leader = group.and_then(|group| group.leader.as_ref());
    ControlStatus {
        ignores_keys: !inputs.auth.requires_auth,
        ignores_rules: inputs.auth.ignores_rules,
        role: role.to_owned(),
        leader: leader.map(|leader| leader.name.clone()).unwrap_or_default(),
        term: group.map_or(0, |group| group.term),
        quorum: group.is_some_and(|group| group.quorum),
        fresh: group.is_some_and(|group| group.is_fresh),
        durable: report.durable,
        group: group.map(|group| group.group.to_string()).unwrap_or_default(),
        applied: group.map_or(0, |group| group.applied),
        namespaces: report.namespaces,
        keys: report.keys,
        leases: report.leases,
    }
}

fn node(inputs: &StatusInputs) -> NodeStatus {
    let state = match (&inputs.isolated, inputs.me.state) {
        (Some(_), MemberState::Ready | MemberState::Joining) => "isolated",
        (_, state) => state.as_str(),
    };
    NodeStatus {
        name: inputs.node.name.to_string(),
        id: inputs.me.replica().to_string(),
        incarnation: inputs.me.incarnation.0,
        version: inputs.node.version.clone(),
        state: state.to_owned(),
        uptime_s: inputs.now.since(inputs.started).as_secs_f64(),
        insecure: inputs.node.insecure(),
        certificate_expires: inputs
            .certificate
            .map(|certificate| date(certificate.not_after))
            .unwrap_or_default(),
        web_certificate_expires: inputs.web_certificate.map(date).unwrap_or_default(),
        cpu_s: inputs.process.cpu.as_secs_f64(),
        rss_bytes: inputs.process.rss_bytes,
    }
}

fn cluster(inputs: &StatusInputs) -> ClusterStatus {
    let live = inputs.live();
    let peers = inputs.members.live_peers();
    let ready_peers = peers.filter(|peer| peer.state == MemberState::Ready).count();
    let me_ready = inputs.not_ready().is_none();
    let ready = ready_peers + usize::from(me_ready);
    let awaited = inputs.awaited();
    ClusterStatus {
        name: inputs.node.cluster.to_string(),
        members: live,
        ready,
        converged: awaited.is_none(),
        awaited: awaited.unwrap_or_default(),
    }
}

/// An incarnation is the Unix time of its start in milliseconds. Zero if that clock was not set yet.
fn age(incarnation: Incarnation, unix_s: i64) -> Duration {
    const YEAR_2026_S: u64 = 1_767_225_600;
    let started_s = Some(incarnation.0.div_ceil(1_000)).filter(|it| *it >= YEAR_2026_S);
    Duration::from_secs(started_s.map_or(0, |it| unix_s.unsigned_abs().saturating_sub(it)))
}

fn member(inputs: &StatusInputs, member: &Member) -> MemberStatus {
    // This node knows its own state at once. The states of the others arrive by gossip.
    let state = if member.me { node(inputs).state } else { member.state.to_string() };
    let up = match member.state {
        MemberState::Down => Duration::ZERO,
        _ if member.me => inputs.now.since(inputs.started),
        _ => inputs.now.since(member.since).max(age(member.incarnation, inputs.unix_s)),
    };
    // The clients of a member that is down may have moved, and then count for another one.
    let load = if member.state == MemberState::Down { Load::default() } else { member.load };
    let sessions = if member.me { inputs.sessions.attached } else { load.sessions };
    let mut problems: Vec<_> = member.problem.iter().cloned().collect();
    if let Some(orphaned) = inputs.presence.orphans.get(&member.name) {
        let left = orphaned.left.as_millis().div_ceil(1_000);
        let presences = counted(orphaned.presences, "presence");
        problems.push(format!("{presences} orphaned, {left} s left"));
    }
    // Both links usually fail for the same reason, worded differently. Report the worse link only,
    // or the one that this node dials if both are equally bad.
    let links = [Direction::In, Direction::Out].map(|way| inputs.link(&member.name, way));
    let failing = links.into_iter().flatten().filter(|link| link.problem.is_some());
    let worst = failing.max_by_key(|link| rank(link.state));
    if let Some(link) = worst.filter(|link| link.state != LinkState::Up) {
        problems.extend(
            link.problem
                .iter()
                .filter(|why| !is_reported(&problems, why))
                .cloned()
                .collect::<Vec<_>>(),
        );
    }
    MemberStatus {
        name: member.name.to_string(),
        state,
        me: member.me,
        incarnation: member.incarnation.0,
        version: member.version.clone(),
        zone: member.network.zone.clone(),
        addresses: AddressesStatus {
            grpc: member.addresses.grpc.clone(),
            peer: member.addresses.peer.clone(),
            http: member.addresses.http.clone(),
        },
        up_s: up.as_secs_f64(),
        link: if member.me { LinkStatus::default() } else { link(inputs, member) },
        sessions,
        presences: load.presences,
        problems,
    }
}

/// Whether `problems` has `why` or the beginning of it: "silent" covers "silent for 3 s".
fn is_reported(problems: &[String], why: &str) -> bool {
    problems.iter().any(|problem| problem.split("; ").any(|part| why.starts_with(part)))
}

fn link(inputs: &StatusInputs, member: &Member) -> LinkStatus {
    let [out, inward] = [Direction::Out, Direction::In].map(|way| inputs.link(&member.name, way));
    let unknown = if member.state.is_live() { LinkState::Connecting } else { LinkState::Down };
    let state = |link: Option<&waxwing_link::LinkReport>| {
        match link.map_or(unknown, |link| link.state) {
            // The connection is still open, but the peer sends nothing.
            LinkState::Up if member.state == MemberState::Down => "silent".to_owned(),
            state => link_state(state).to_owned(),
        }
    };
    let lags = [out, inward].into_iter().flatten().filter_map(|link| link.lag);
    LinkStatus {
        out: state(out),
        inward: state(inward),
        rtt_ms: out.and_then(|link| link.rtt).or_else(|| inward.and_then(|link| link.rtt)).map(ms),
        unacked_bytes: out.map_or(0, |link| link.unacked_bytes),
        lag_ms: lags.max().map(ms),
        retransmitted: out.map_or(0, |link| link.retransmitted),
    }
}

pub(super) fn ms(duration: Duration) -> f64 {
    // A multiplication of seconds would give figures like 0.47600000000000003.
    duration.as_nanos() as f64 / 1e6
}

fn pubsub(inputs: &StatusInputs) -> PubsubStatus {
    let (router, probes) = (&inputs.router, &inputs.probes);
    PubsubStatus {
        topics: router.topics,
        subscriptions: router.subscriptions,
        patterns: router.patterns,
        published_total: router.published.saturating_sub(probes.published),
        delivered_total: router.delivered,
        forwarded_total: router.forwarded.saturating_sub(probes.forwarded),
        dropped_total: router.dropped,
        gaps_total: router.gaps.iter().sum(),
        group_members: router.groups.members,
        group_waiting: router.groups.waiting,
        group_oldest_ms: router.groups.oldest.as_millis() as u64,
    }
}

fn history(inputs: &StatusInputs) -> HistoryStatus {
    let history = &inputs.history;
    let at_risk = if !history.is_on || history.is_copied {
        ""
    } else if history.has_stored_topics && history.store_error.is_none() {
        "only topics without store"
    } else if inputs.live() == 1 {
        "everything, because this node is alone"
    } else {
        "messages that no other node has yet"
    };
    let not_recovered = Loss::ALL.map(Loss::as_str).into_iter().zip(history.not_recovered);
    HistoryStatus {
        is_on: history.is_on,
        topics: history.topics,
        messages: history.messages,
        bytes: history.bytes,
        oldest_s: history.oldest.as_secs_f64(),
        keeper: history.keeper.as_ref().map(ToString::to_string).unwrap_or_default(),
        is_copied: history.is_copied,
        at_risk: at_risk.to_owned(),
        copies: history.copies,
        copied_bytes: history.copied_bytes,
        recovered_total: history.recovered,
        not_recovered_total: not_recovered.map(|(loss, it)| (loss.to_owned(), it)).collect(),
        caught_up_total: history.caught_up,
    }
}

fn presence(inputs: &StatusInputs) -> PresenceStatus {
    let presence = &inputs.presence;
    PresenceStatus {
        presences: presence.presences,
        keys: presence.keys,
        orphaned: presence.orphaned,
        pending_repairs: presence.pending_repairs,
        watches: presence.watches,
    }
}

/// Kinds of tasks that always share one row, because there can be one task per client.
const FOLDED: [&str; 2] = ["session", "client"];
/// Other kinds share one row if they have more tasks than this. A large cluster has a link reader
/// for each peer and direction.
const ROWS_OF_A_KIND_MAX: usize = 16;

fn tasks(tasks: &[TaskReport]) -> Vec<TaskStatus> {
    let mut kinds: BTreeMap<&str, Vec<&TaskReport>> = BTreeMap::new();
    for task in tasks {
        kinds.entry(task.kind).or_default().push(task);
    }
    let mut rows = Vec::new();
    for (kind, tasks) in kinds {
        if FOLDED.contains(&kind) || tasks.len() > ROWS_OF_A_KIND_MAX {
            rows.push(task_row(kind, &tasks));
        } else {
            rows.extend(tasks.iter().map(|task| task_row(&task.name, &[task])));
        }
    }
    rows
}

fn task_row(name: &str, tasks: &[&TaskReport]) -> TaskStatus {
    let backing_off = tasks.iter().filter(|task| task.state == TaskState::BackingOff).count();
    let state = match (backing_off, tasks.len()) {
        (0, _) => "running".to_owned(),
        (some, all) if some == all => "backing off".to_owned(),
        (some, _) => format!("{some} backing off"),
    };
    TaskStatus {
        name: name.to_owned(),
        state,
        restarts: tasks.iter().map(|task| task.restarts).sum(),
        count: tasks.iter().map(|task| task.count).sum(),
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, ms};

    #[test]
    fn milliseconds_have_no_stray_digits() {
        assert_eq!(ms(Duration::from_micros(476)).to_string(), "0.476");
    }
}
