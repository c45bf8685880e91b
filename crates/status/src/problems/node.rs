//! Problems with this node itself.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_membership::MemberState;
use waxwing_runtime::files::RunningCall;
use waxwing_runtime::supervise::TaskState;

use super::place::place;
use super::{DetectedProblem, WAIT, codes, problem};
use crate::inputs::{DiskInputs, NotReady, StatusInputs};

/// A file call that takes this long is a problem.
const HUNG_AFTER: Duration = Duration::from_secs(10);

pub(super) fn add(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let me = place(&inputs.me);
    if let Some(reason) = &inputs.fatal {
        let hint = format!("look at the end of the log on {me}, then start the node again");
        all.push(problem(codes::STOPPING, "", format!("this node is stopping: {reason}"), hint));
    }
    if let Some(reason) = &inputs.isolated {
        let known = inputs.membership_problems.iter().find(|one| one.code == codes::ISOLATED);
        let hint = known.map_or("check the network between the nodes", |known| known.hint.as_str());
        let hint = match inputs.me.addresses.peer.as_str() {
            "" => hint.to_owned(),
            address => hint.replace("the peer port of this node", address),
        };
        all.push(problem(codes::ISOLATED, "", reason.clone(), hint));
    }
    if inputs.fatal.is_none()
        && inputs.isolated.is_none()
        && let Some(reason) = inputs.not_ready()
    {
        all.push(unready(inputs, reason));
    }
    if inputs.disk.is_some_and(DiskInputs::is_full) {
        let message = "the disk of this node is full, so it can't store changes".to_owned();
        let hint = format!("add space to the disk of node.data_dir on {me}; no restart is needed");
        all.push(problem(codes::DISK_FULL, "", message, hint));
    }
    if let Some(RunningCall { path, age }) =
        inputs.file_call.as_ref().filter(|it| it.age >= HUNG_AFTER)
    {
        let message = format!(
            "a disk of this node hangs: it has waited {} s for {}",
            age.as_secs(),
            path.display()
        );
        let hint = format!(
            "check the volume and the kernel's log on {me}; messages and presence continue"
        );
        all.push(problem(codes::DISK_HUNG, inputs.me.name.as_str(), message, hint));
    }
    all.extend(shared_address(inputs));
    if inputs.node.insecure() {
        let missing = match (inputs.node.allow_plaintext, inputs.node.allow_anonymous) {
            (true, true) => "without TLS and without a key",
            (true, false) => "without TLS",
            _ => "without a key",
        };
        let hint = "check that only a network that you trust reaches the client ports";
        all.push(problem(codes::INSECURE, "", format!("clients can connect {missing}"), hint));
    }
    let backing_off = inputs.tasks.iter().filter(|task| task.state == TaskState::BackingOff);
    let kinds: BTreeMap<_, _> = backing_off.map(|task| (task.kind, task)).collect();
    for (kind, task) in kinds {
        let (name, restarts) = (&task.name, task.restarts);
        let message =
            format!("the task {name} of this node failed; it was restarted {restarts} times");
        let hint = format!("look at the end of the log on {me}");
        all.push(problem(codes::TASK_FAILING, kind, message, hint));
    }
}

/// An address that an operator has set may be that of a load balancer.
fn shared_address(inputs: &StatusInputs) -> Option<DetectedProblem> {
    let address = inputs.node.is_grpc_guessed.then_some(&inputs.me.addresses.grpc)?;
    let other = &inputs.members.live_peers().find(|peer| peer.addresses.grpc == *address)?.name;
    let message = format!(
        "this node has guessed {address} as its address for clients, and {other} has it too"
    );
    let hint = format!(
        "set advertise.grpc on {} to an address at which clients reach it",
        place(&inputs.me)
    );
    Some(problem(codes::ADDRESS_SHARED, address, message, hint))
}

fn unready(inputs: &StatusInputs, reason: NotReady) -> DetectedProblem {
    if matches!(inputs.me.state, MemberState::Draining | MemberState::Leaving) {
        return problem(codes::DRAINING, "", reason.into_text(), "wait; the node stops by itself");
    }
    let message = match reason {
        NotReady::State(text) => text,
        NotReady::Waiting(text) => format!("this node is not ready: {text}"),
    };
    let hint = match inputs.auth.missing_rules {
        _ if inputs.live() < inputs.node.expect => "start the missing nodes",
        Some(missing) if !missing.allows_readiness => missing.hint,
        _ => WAIT,
    };
    problem(codes::NOT_READY, "", message, hint)
}
