//! The clients of the simulation and of the soak. They publish, subscribe, track and watch during
//! faults, and report what fails after the faults. The checkers validate their history.
//!
//! The program that injects the faults leads the clients through the phases.

mod meetings;
mod owner;
mod publisher;
mod restarts;
mod subscriber;
mod watcher;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use waxwing_proto::v1::Hello;

use crate::client::{Client, ClientError};
use crate::connector::Nodes;
use crate::history::{Presence, Recorder};
use crate::rng::Rng;
use owner::Owner;
use watcher::Watcher;

pub use meetings::meet_without_faults;
pub use restarts::{Away, NodeControl, restart};

/// Number of topics with messages.
pub const TOPICS: usize = 6;
/// Number of topics with presences.
const ROOMS: usize = 2;
/// Lingers in milliseconds. Each session uses a random one. `Phase::Quiet` must wait for longer
/// than the longest.
const LINGERS_MS: [u64; 5] = [0, 400, 1_000, 1_500, 1_500];
/// Delay between two attempts to attach.
pub const RETRY_DELAY: Duration = Duration::from_millis(150);
/// Time limit for owners and watchers to attach. It is shorter than the longest linger, so that a
/// client can try another node in time.
const ATTACHED_WITHIN: Duration = Duration::from_secs(1);
const LISTER: &str = "lister";

/// How many clients run, and how busy they are.
#[derive(Debug, Clone)]
pub struct Profile {
    pub subscribers_per_node: usize,
    pub owners_per_node: usize,
    /// Number of meetings at a time during the faults.
    pub meetings: usize,
    /// Number of consecutive messages to the first topic of each frame.
    pub batch: usize,
    /// Publishers sometimes wait for all nodes, which slows them during faults.
    pub confirms: bool,
    /// Average number of reads between two changes of a subscriber's topics.
    pub reads_per_change: usize,
    /// A subscriber that leaves its node resumes its session on another one.
    pub subscribers_move: bool,
    /// Time limit for a subscriber to receive the marks of a phase.
    pub marks_within: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Random operations.
    Faults,
    /// Like `Final`, for the clients of a majority. The other nodes still have faults.
    Core,
    /// All faults have ended. Clients change nothing, and disconnected ones return.
    Settle,
    /// Each publisher and each owner adds a mark. Subscribers and watchers must receive all marks.
    Final,
    /// Presences have not changed for a long time. A client lists them on every node.
    Quiet,
    Over,
}

/// What the clients of one node do in the current phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Busy,
    /// They exchange the marks of this phase.
    Marks(Phase),
    Still,
    Over,
}

/// The nodes, the history and the progress of the clients. Clones share them.
#[derive(Debug, Clone)]
pub struct Workload {
    pub nodes: Nodes,
    pub recorder: Recorder,
    profile: Profile,
    /// Part of each client's name. Workloads on the same nodes need different ones.
    tag: String,
    progress: Arc<Mutex<Progress>>,
}

#[derive(Debug)]
struct Progress {
    phase: Phase,
    /// Nodes whose clients take part in the phase.
    taking_part: Vec<usize>,
    /// Clients that have not finished the phase.
    pending: BTreeSet<String>,
    /// Subscribers that have not subscribed to the marks of the phase.
    unsubscribed: BTreeSet<String>,
    problems: Vec<String>,
}

impl Workload {
    pub fn new(nodes: Nodes, recorder: &Recorder, profile: Profile, tag: &str) -> Self {
        let progress = Arc::new(Mutex::new(Progress {
            phase: Phase::Faults,
            taking_part: Vec::new(),
            pending: BTreeSet::new(),
            unsubscribed: BTreeSet::new(),
            problems: Vec::new(),
        }));
        Self { nodes, recorder: recorder.clone(), profile, tag: tag.to_owned(), progress }
    }

    /// Returns the clients, for the caller to spawn. They end in `Phase::Over`.
    pub fn clients(&self, rng: &mut Rng) -> Vec<BoxFuture<'static, ()>> {
        let mut all = Vec::new();
        for node in self.all_nodes() {
            for name in self.subscribers(node) {
                all.push(subscriber::run(self.clone(), name, node, rng.fork()).boxed());
            }
            all.push(publisher::run(self.clone(), node, rng.fork()).boxed());
            for name in self.owners(node) {
                all.push(Owner::new(name, node, rng.fork()).run(self.clone()).boxed());
            }
            all.push(Watcher::new(self.watcher(node), node, rng.fork()).run(self.clone()).boxed());
        }
        all.push(self.clone().list_rooms().boxed());
        for first in 0..self.profile.meetings {
            all.push(meetings::meet_during_faults(self.clone(), first, rng.fork()).boxed());
        }
        all
    }

    pub fn phase(&self) -> Phase {
        self.progress.lock().phase
    }

    /// Starts a phase for the clients of all nodes.
    pub fn begin(&self, phase: Phase) {
        self.begin_on(phase, self.all_nodes().collect());
    }

    /// Starts a phase in which only the clients of these nodes take part.
    pub fn begin_on(&self, phase: Phase, nodes: Vec<usize>) {
        let subscribers = || nodes.iter().flat_map(|node| self.subscribers(*node));
        let others =
            |node: &usize| self.owners(*node).chain([self.publisher(*node), self.watcher(*node)]);
        let mut progress = self.progress.lock();
        progress.pending = match phase {
            Phase::Core | Phase::Final => {
                subscribers().chain(nodes.iter().flat_map(others)).collect()
            }
            Phase::Quiet => BTreeSet::from([LISTER.to_owned()]),
            Phase::Faults | Phase::Settle | Phase::Over => BTreeSet::new(),
        };
        progress.unsubscribed = subscribers().collect();
        (progress.phase, progress.taking_part) = (phase, nodes);
    }

    /// Returns the clients that have not finished the phase.
    pub fn pending(&self) -> Vec<String> {
        self.progress.lock().pending.iter().cloned().collect()
    }

    /// Reports a failure that no fault excuses.
    pub fn report_problem(&self, what: String) {
        self.progress.lock().problems.push(what);
    }

    pub fn problems(&self) -> Vec<String> {
        self.progress.lock().problems.clone()
    }

    /// Waits until a phase has begun.
    pub async fn until(&self, phase: Phase) {
        while self.phase() < phase {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Name of a client in the history.
    pub fn name(&self, kind: &str, number: usize) -> String {
        format!("{kind}{}{number}", self.tag)
    }

    fn all_nodes(&self) -> Range<usize> {
        0..self.nodes.names.len()
    }

    fn names(&self, kind: &'static str, node: usize, count: usize) -> impl Iterator<Item = String> {
        (node * count..(node + 1) * count).map(move |number| self.name(kind, number))
    }

    fn subscribers(&self, node: usize) -> impl Iterator<Item = String> {
        self.names("s", node, self.profile.subscribers_per_node)
    }

    fn owners(&self, node: usize) -> impl Iterator<Item = String> {
        self.names("o", node, self.profile.owners_per_node)
    }

    fn publisher(&self, node: usize) -> String {
        self.name("p", node)
    }

    fn watcher(&self, node: usize) -> String {
        self.name("w", node)
    }

    fn stage(&self, home: usize) -> Stage {
        let progress = self.progress.lock();
        match progress.phase {
            Phase::Faults => Stage::Busy,
            Phase::Core | Phase::Final if progress.taking_part.contains(&home) => {
                Stage::Marks(progress.phase)
            }
            Phase::Core | Phase::Settle | Phase::Final | Phase::Quiet => Stage::Still,
            Phase::Over => Stage::Over,
        }
    }

    fn taking_part(&self) -> Vec<usize> {
        self.progress.lock().taking_part.clone()
    }

    fn is_pending(&self, who: &str) -> bool {
        self.progress.lock().pending.contains(who)
    }

    /// Notes that a client has finished a phase. A later phase may have begun meanwhile.
    fn finished(&self, who: &str, phase: Phase) {
        let mut progress = self.progress.lock();
        if progress.phase == phase {
            progress.pending.remove(who);
        }
    }

    fn subscribed(&self, who: &str) {
        self.progress.lock().unsubscribed.remove(who);
    }

    fn all_subscribed(&self) -> bool {
        self.progress.lock().unsubscribed.is_empty()
    }

    /// Attaches a client, in one attempt.
    async fn attach(
        &self,
        node: usize,
        who: &str,
        attachment: u32,
        hello: Hello,
    ) -> Result<Client, ClientError> {
        self.nodes.attach(node, who, attachment, hello, &self.recorder).await
    }

    /// Records the lists of all rooms on all nodes in `Phase::Quiet`.
    async fn list_rooms(self) {
        self.until(Phase::Quiet).await;
        for node in self.all_nodes() {
            let who = format!("{LISTER}{node}");
            let listed = async {
                let mut client = self.attach(node, &who, 0, Hello::default()).await?;
                for number in 0..ROOMS {
                    client.list(&room(number)).await?;
                }
                client.bye(false).await
            };
            if let Err(error) = listed.await {
                self.report_problem(format!("node {node} does not list: {error}"));
            }
        }
        self.finished(LISTER, Phase::Quiet);
    }
}

impl Phase {
    fn mark(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// Topic of the publishers' marks.
    fn mark_topic(self) -> String {
        format!("marker:{}", self.mark())
    }

    /// An owner's mark.
    fn mark_of(self, owner: &str) -> Presence {
        Presence { topic: room(0), key: format!("mark:{}", self.mark()), id: owner.to_owned() }
    }
}

pub fn topic(number: usize) -> String {
    format!("t{number}")
}

fn room(number: usize) -> String {
    format!("room:{number}")
}
