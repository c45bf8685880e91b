//! Problems with busy namespaces, pauses and slow clients, and with limits that are almost reached.

use waxwing_membership::MemberState;
use waxwing_runtime::supervise::{NamespaceLoad, Pauses};

use super::place::{command, place};
use super::{DetectedProblem, NEAR_PERCENT, codes, problem};
use crate::inputs::StatusInputs;

/// A namespace saturates the node if its clients wait for a thread in this share of the time.
const SATURATED_WAITING: f64 = 0.95;
/// So many pauses in a minute are a problem. A single one can be the move of a virtual machine.
const PAUSES_MIN: usize = 5;
/// The load is uneven if two nodes differ by so many sessions, and by half an even share.
const SPREAD_MIN: u64 = 10;

pub(super) fn add(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let raise_files = || {
        let me = place(&inputs.me);
        format!(
            "raise the limit of open files on {me} (LimitNOFILE in systemd, ulimits.nofile in Compose), and restart the node"
        )
    };
    if inputs.process.refuses_clients {
        let message = "clients are refused: this node has no file descriptors left for them";
        all.push(problem(codes::CLIENTS_REFUSED, "", message.to_owned(), raise_files()));
    }
    if inputs.process.is_memory_short {
        let message = "memory is short: this node closes slow clients, or refuses new ones";
        let hint = format!("raise the memory limit of {}, or add a node", place(&inputs.me));
        all.push(problem(codes::MEMORY_SHORT, "", message.to_owned(), hint));
    }
    // The busiest namespace causes it, even if the clients of others wait, too.
    if let Some(NamespaceLoad { namespace: Some(namespace), waiting, .. }) = inputs.load.first()
        && *waiting >= SATURATED_WAITING
    {
        let message = format!("namespace {namespace} saturates this node, and is slowed down");
        let hint = format!("add a node, or lower publish_rate of namespace {namespace}");
        let saturated = problem(codes::SATURATED, namespace.as_str(), message, hint);
        all.push(DetectedProblem { namespace: namespace.to_string(), ..saturated });
    }
    let Pauses { count, longest } = inputs.pauses;
    if count >= PAUSES_MIN {
        let seconds = longest.as_secs_f64();
        let message =
            format!("this node has paused {count} times in a minute, for up to {seconds:.1} s");
        let me = place(&inputs.me);
        let hint = format!("check the CPU limit and the swap of {me}, or add a node");
        all.push(problem(codes::PAUSES, inputs.me.name.as_str(), message, hint));
    }
    all.extend(uneven(inputs));
    let slow = inputs.router.slow_mailboxes;
    if slow > 0 {
        let (sessions, read) = if slow == 1 { ("session", "reads") } else { ("sessions", "read") };
        let message = format!("{slow} {sessions} of this node {read} messages too slowly");
        let hint = format!("run: {}", command(&inputs.me, "sessions list --slow"));
        all.push(problem(codes::SLOW_SESSIONS, "", message, hint));
    }
    let fds = inputs
        .process
        .open_fds
        .zip(inputs.process.max_fds)
        .map(|(used, max)| ("descriptors", used, max));
    let limits = crate::limits::rows(inputs);
    let limits =
        limits.iter().filter_map(|limit| Some((limit.name.as_str(), limit.used?, limit.max)));
    // `history::add` reports the limit of history.
    for (name, used, max) in limits.filter(|(name, ..)| *name != "history").chain(fds) {
        if used.saturating_mul(100) >= max.saturating_mul(NEAR_PERCENT) {
            let message = format!("{name} of this node: {used} of {max} are in use");
            let hint = match name {
                "descriptors" => raise_files(),
                "sessions" | "topics" => format!("raise limits.{name}, or add a node"),
                _ => format!("raise limits.{name}"),
            };
            all.push(problem(codes::LIMIT_NEAR, name, message, hint));
        }
    }
}

/// Waits until all members are ready, because sessions move anyway while nodes restart.
fn uneven(inputs: &StatusInputs) -> Option<DetectedProblem> {
    let members = || inputs.members.iter();
    let loads = Vec::from_iter(members().filter_map(|it| Some((it.load.movable?, &it.name))));
    let ((least, idle), (most, busy)) = (loads.iter().min()?, loads.iter().max()?);
    let even = loads.iter().map(|(sessions, _)| sessions).sum::<u64>() / loads.len() as u64;
    let is_settled = members().all(|member| member.state == MemberState::Ready);
    (is_settled && most - least >= SPREAD_MIN.max(even / 2)).then(|| {
        let message =
            format!("{busy} has {most} sessions of application servers, and {idle} has {least}");
        problem(codes::LOAD_UNEVEN, "", message, "run: waxwing rebalance")
    })
}
