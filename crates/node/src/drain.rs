//! Drains the node, once. A later request joins the drain that already runs.
//!
//! `steps` decides what to do, and this module does it. A drain always ends with the node's
//! shutdown.

mod steps;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use waxwing_base::types::NodeName;
use waxwing_broker::GoAway;
use waxwing_database::Dispatcher;
use waxwing_handlers::LastLeaves;
use waxwing_link::Direction;
use waxwing_membership::MemberState;
use waxwing_replicator::HandoverResult;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{DrainStep, Task};

use super::Parts;
use steps::{Action, DrainStatus, Steps};

/// The grace period of a drain that a signal starts.
pub(super) const GRACE: Duration = Duration::from_secs(30);
/// The longest grace period. It must be limited, because all steps are kept for later watchers.
const GRACE_MAX: Duration = Duration::from_secs(3_600);
/// How often a waiting step checks the node's status.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The time limit for announcing the leave, which normally takes three gossip rounds.
const LEAVE_TIME_MAX: Duration = Duration::from_secs(20);
/// How long watchers have to pass on the last step before their connections close too.
const LAST_STEP_TIME: Duration = Duration::from_millis(500);
/// Why the node disconnects the last clients.
const DRAINED: &str = "this node has drained";
const LEFT: &str = "this node has left";

/// The drain of this node, started or not.
#[derive(Debug)]
pub(super) struct DrainRun {
    parts: Arc<Parts>,
    running: Mutex<Option<Running>>,
}

#[derive(Debug, Clone)]
struct Running {
    progress: watch::Receiver<Progress>,
    hurry: watch::Sender<bool>,
}

#[derive(Debug, Default)]
struct Progress {
    steps: Vec<DrainStep>,
    is_over: bool,
}

impl DrainRun {
    pub(super) fn new(parts: Arc<Parts>) -> Self {
        Self { parts, running: Mutex::default() }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.running.lock().is_some()
    }

    /// Runs `change` unless the drain has started. The drain cannot start meanwhile.
    pub(super) fn unless_begun(&self, change: impl FnOnce()) -> bool {
        let running = self.running.lock();
        if running.is_none() {
            change();
        }
        running.is_none()
    }

    /// Starts the drain, or joins the one that runs. Reports every step, including earlier ones.
    /// Returns when the node is about to close. If `steps` closes earlier, the drain continues.
    pub(super) async fn drain(&self, grace: Duration, steps: mpsc::Sender<DrainStep>) {
        let progress = self.begin(grace, false);
        follow(progress, steps).await;
    }

    /// Like `drain`, without reports.
    pub(super) fn begin_drain(&self, grace: Duration) {
        self.begin(grace, false);
    }

    /// Leaves without moving the clients, and cuts a running drain short. Returns when the node is
    /// about to close.
    pub(super) async fn leave(&self) {
        let mut progress = self.begin(Duration::ZERO, true);
        // An error also means that the drain is over.
        let _ = progress.wait_for(|progress| progress.is_over).await;
    }

    fn begin(&self, grace: Duration, hurry: bool) -> watch::Receiver<Progress> {
        let mut running = self.running.lock();
        if let Some(running) = &*running {
            running.hurry.send_modify(|now| *now |= hurry);
            return running.progress.clone();
        }
        let grace = grace.min(GRACE_MAX);
        let (reported, progress) = watch::channel(Progress::default());
        let (hurry, hurried) = watch::channel(hurry);
        let task = run(self.parts.clone(), grace, reported, hurried);
        self.parts.supervisor.spawn(Task::DrainRun, task);
        *running = Some(Running { progress: progress.clone(), hurry });
        progress
    }
}

async fn follow(mut progress: watch::Receiver<Progress>, steps: mpsc::Sender<DrainStep>) {
    let mut reported = 0;
    loop {
        let (new_steps, is_over) = {
            let progress = progress.borrow_and_update();
            (progress.steps[reported..].to_vec(), progress.is_over)
        };
        reported += new_steps.len();
        for step in new_steps {
            if steps.send(step).await.is_err() {
                return;
            }
        }
        if is_over || progress.changed().await.is_err() {
            return;
        }
    }
}

async fn run(
    parts: Arc<Parts>,
    grace: Duration,
    reported: watch::Sender<Progress>,
    mut hurried: watch::Receiver<bool>,
) {
    parts.dispatcher.iter().for_each(Dispatcher::drain);
    let mut steps = Steps::new(grace, parts.clock.now());
    loop {
        let hurry = *hurried.borrow_and_update();
        let action = steps.next(observe(&parts, hurry), parts.clock.now());
        report(&reported, steps.take_reports());
        match action {
            Action::Announce => parts.membership.set_state(MemberState::Draining),
            Action::SendGoAway => parts.broker.drain(GoAway {
                reason: "this node is draining".to_owned(),
                grace,
                endpoints: others(&parts).collect(),
            }),
            Action::Wait => {
                tokio::select! {
                    () = tokio::time::sleep(CHECK_INTERVAL) => {}
                    // This cannot fail, because `DrainRun` keeps a sender.
                    _ = hurried.changed() => {}
                    () = parts.supervisor.shutdown().cancelled() => return,
                }
            }
            Action::ClosePorts => parts.broker.close_ports(),
            Action::SendLeaves(within) => {
                end_clients(&parts, DRAINED);
                tokio::select! {
                    LastLeaves { ended, unanswered } = parts.handlers.send_last_leaves(within) => {
                        steps.leaves_sent(ended, unanswered);
                    }
                    _ = hurried.wait_for(|hurried| *hurried) => {}
                    () = parts.supervisor.shutdown().cancelled() => return,
                }
            }
            Action::HandOver(within) => {
                end_clients(&parts, DRAINED);
                let mut lingering = parts.broker.lingering();
                lingering.extend(parts.handlers.lingering());
                tokio::select! {
                    HandoverResult { entries, to } =
                        parts.replicator.hand_over(lingering, within) =>
                    {
                        steps.handed_over(entries, to.as_ref().map(NodeName::as_str));
                    }
                    _ = hurried.wait_for(|hurried| *hurried) => steps.handover_interrupted(),
                    () = parts.supervisor.shutdown().cancelled() => return,
                }
            }
            Action::CloseAttachments => {
                // The clients' next connections then reach other nodes.
                parts.broker.close_ports();
                parts.broker.disconnect_all(DRAINED);
            }
            Action::EndClients => end_clients(&parts, LEFT),
            Action::Leave => {
                parts.status.hand_over_usage().await;
                let reported = tokio::time::timeout(LEAVE_TIME_MAX, parts.membership.leave()).await;
                if reported.is_err() {
                    log::warn!(
                        "cannot announce the leave to the members in time; they will detect it"
                    );
                }
            }
            Action::Close => break,
        }
    }
    parts.broker.close_all(LEFT);
    parts.router.history().finish().await;
    if let Some(occupancy) = parts.occupancy.as_ref().filter(|_| others(&parts).next().is_none()) {
        occupancy.save().await;
    }
    if let Some(dispatcher) = &parts.dispatcher {
        dispatcher.leave().await;
    }
    reported.send_modify(|progress| progress.is_over = true);
    // `DrainRun` keeps one receiver. The others belong to watchers that have yet to pass on the
    // last step.
    let watchers_done = async {
        while reported.receiver_count() > 1 {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    let _ = tokio::time::timeout(LAST_STEP_TIME, watchers_done).await;
    parts.supervisor.shutdown().cancel();
}

/// Closes the ports and ends all attachments. Requests that have begun still complete.
pub(super) fn end_clients(parts: &Parts, reason: &str) {
    parts.broker.close_ports();
    parts.broker.close_all(reason);
    parts.broker.end_requests();
}

fn report(reported: &watch::Sender<Progress>, steps: Vec<DrainStep>) {
    if steps.is_empty() {
        return;
    }
    for step in &steps {
        log::info!(step = step.step, done = step.done, "{}", step.detail);
    }
    reported.send_modify(|progress| progress.steps.extend(steps));
}

fn observe(parts: &Parts, hurry: bool) -> DrainStatus {
    let members = parts.membership.members();
    let live = |link: &&waxwing_link::LinkReport| {
        link.direction == Direction::Out
            && members.get(&link.peer).is_some_and(|member| member.state.is_live())
    };
    let links = parts.links.report();
    let others = others(parts).count();
    let has_only_copy = !parts.router.history().is_copied();
    parts.router.history().copy_last_number();
    DrainStatus {
        attached: parts.broker.attached(),
        others,
        starting: members.live_peers().filter(|peer| peer.state == MemberState::Joining).count(),
        calls: parts.handlers.open_calls()
            + parts.dispatcher.as_ref().map_or(0, Dispatcher::open_calls),
        finishing: parts.broker.finishing(),
        has_stays: parts.handlers.has_stays(),
        unacked_bytes: parts.router.queued_for_links()
            + links.iter().filter(live).map(|link| link.unacked_bytes).sum::<u64>(),
        behind: parts.replicator.behind(),
        has_only_copy,
        has_raft_vote: others > 0 && parts.control.can_hand_over_vote(),
        hurry,
    }
}

/// The addresses that clients can move to.
fn others(parts: &Parts) -> impl Iterator<Item = String> {
    let members = parts.membership.members();
    let others: Vec<String> = members
        .live_peers()
        .filter(|member| member.state == MemberState::Ready)
        .map(|member| member.addresses.grpc.clone())
        .collect();
    others.into_iter()
}
