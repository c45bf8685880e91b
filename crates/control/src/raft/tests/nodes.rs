//! Runs members of a group in one process, with a network that can lose frames.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use waxwing_base::types::{ClusterName, Time};
use waxwing_runtime::supervise::Clock;

use super::super::calls::{Done, ProposalError, RpcTransport, SendError};
use super::super::group::Group;
use super::super::group_config::{MemberHealth, ObservedMember};
use super::super::leader_tasks::{LeaderTasks, Members};
use super::super::store::{Changed, FILE, Store, StoreError};
use super::super::types::{RaftId, RaftMember};
use crate::model::{Change, Command, GroupId};

pub(super) const GROUP: GroupId = GroupId([7; 16]);

/// Carries frames between members by address, unless one of them is cut off.
#[derive(Debug, Clone, Default)]
pub(super) struct Network(Arc<Mutex<NetworkState>>);

#[derive(Debug, Default)]
struct NetworkState {
    groups: BTreeMap<String, Group>,
    cut: BTreeSet<String>,
    /// How many more frames a member can send.
    frames_left: BTreeMap<String, usize>,
    seen: Vec<ObservedMember>,
    round_trip: Duration,
}

#[derive(Debug)]
struct Endpoint {
    network: Network,
    from: String,
}

impl Network {
    fn find(&self, from: &str, to: &str) -> Option<Group> {
        let state = self.0.lock();
        let is_cut = state.cut.contains(from) || state.cut.contains(to);
        state.groups.get(to).filter(|_| !is_cut).cloned()
    }

    async fn travel(&self) {
        let round_trip = self.0.lock().round_trip;
        if !round_trip.is_zero() {
            tokio::time::sleep(round_trip / 2).await;
        }
    }

    fn use_frame(&self, from: &str) -> bool {
        let mut state = self.0.lock();
        let Some(left) = state.frames_left.get_mut(from) else { return true };
        let may_send = *left > 0;
        *left = left.saturating_sub(1);
        may_send
    }
}

#[async_trait]
impl RpcTransport for Endpoint {
    fn margin(&self) -> Duration {
        self.network.0.lock().round_trip * 4
    }

    async fn send(&self, to: &RaftMember, frame: Vec<u8>) -> Result<Vec<u8>, SendError> {
        if !self.network.use_frame(&self.from) {
            return Err(SendError::NotSent("no frames left".to_owned()));
        }
        let Some(group) = self.network.find(&self.from, &to.address) else {
            return Err(SendError::NotSent("cut".to_owned()));
        };
        self.network.travel().await;
        // A real member answers even while the caller does not poll the call.
        let from = self.from.clone();
        #[expect(clippy::disallowed_methods, reason = "the test's runtime ends the task")]
        let reply = tokio::spawn(async move { group.answer(&from, &frame).await }).await.unwrap();
        self.network.travel().await;
        // The connection may have been cut before the reply.
        let return_path = self.network.find(&self.from, &to.address);
        return_path.map(|_| reply).ok_or_else(|| SendError::NoAnswer("cut".to_owned()))
    }
}

impl Members for Network {
    fn observed_members(&self) -> Vec<ObservedMember> {
        self.0.lock().seen.clone()
    }
}

/// Members `a`, `b`, and so on. A member's id is the position of its letter, from 1.
pub(super) struct TestNodes {
    network: Network,
    pub(super) clock: Clock,
    dir: Option<PathBuf>,
    pub(super) groups: BTreeMap<char, Group>,
}

pub(super) fn id_of(name: char) -> u64 {
    u64::from(name) - u64::from('a') + 1
}

pub(super) fn member(name: char) -> RaftMember {
    RaftMember { name: name.to_string(), incarnation: 1, address: name.to_string(), durable: true }
}

/// Opens the store. Tasks of a killed member may hold its file for a moment.
async fn open(path: &Path, cluster: &ClusterName, id: RaftId) -> Store {
    for _ in 0..2_000 {
        match Store::open(path, cluster, id) {
            Err(StoreError::Busy { .. }) => tokio::time::sleep(Duration::from_millis(10)).await,
            store => return store.unwrap(),
        }
    }
    panic!("{} stays open", path.display());
}

impl TestNodes {
    /// Keeps the stores in memory, or in files below `dir`.
    pub(super) fn new(dir: Option<PathBuf>) -> Self {
        let (network, clock) = (Network::default(), Clock::new());
        Self { network, clock, dir, groups: BTreeMap::new() }
    }

    /// Starts a group with these members.
    pub(super) async fn bootstrapped(names: &str, dir: Option<PathBuf>) -> Self {
        let mut nodes = Self::new(dir);
        for name in names.chars() {
            nodes.start(name).await;
        }
        let voters = names.chars().map(|name| (id_of(name), member(name))).collect();
        let first = names.chars().next().unwrap();
        nodes.groups[&first].initialize(voters).await.unwrap();
        nodes
    }

    pub(super) async fn start(&mut self, name: char) {
        let cluster = ClusterName::parse("test").unwrap();
        let mut store = match &self.dir {
            None => Store::in_memory(&cluster, id_of(name)).unwrap(),
            Some(dir) => {
                let dir = dir.join(name.to_string());
                std::fs::create_dir_all(&dir).unwrap();
                open(&dir.join(FILE), &cluster, id_of(name)).await
            }
        };
        store.join(GROUP).unwrap();
        let endpoint = Endpoint { network: self.network.clone(), from: name.to_string() };
        let group = Group::start(&mut store, Arc::new(endpoint), self.clock, Changed::default())
            .await
            .unwrap();
        self.network.0.lock().groups.insert(name.to_string(), group.clone());
        self.groups.insert(name, group);
        self.see(name, MemberHealth::Ready);
    }

    pub(super) async fn kill(&mut self, name: char) {
        let group = self.groups.remove(&name).unwrap();
        self.network.0.lock().groups.remove(&name.to_string());
        group.stop().await;
    }

    pub(super) fn see(&self, name: char, health: MemberHealth) {
        let mut state = self.network.0.lock();
        state.seen.retain(|seen| seen.member.name != name.to_string());
        let id = Some(id_of(name));
        let (member, since) = (member(name), Time::ZERO);
        state.seen.push(ObservedMember {
            id,
            member,
            health,
            since,
            format: 2,
            zone: String::new(),
        });
    }

    pub(super) fn cut(&self, names: &str) {
        self.network.0.lock().cut = names.chars().map(String::from).collect();
    }

    /// Cuts a member off from the others after it has sent this many more frames.
    pub(super) fn cut_after(&self, name: char, frames: usize) {
        self.network.0.lock().frames_left.insert(name.to_string(), frames);
    }

    pub(super) fn set_round_trip(&self, round_trip: Duration) {
        self.network.0.lock().round_trip = round_trip;
    }

    pub(super) fn is_cut_off(&self, name: char) -> bool {
        self.network.0.lock().frames_left.get(&name.to_string()) == Some(&0)
    }

    /// Reconnects a member that `cut_after` has cut off.
    pub(super) fn reconnect(&self, name: char) {
        self.network.0.lock().frames_left.remove(&name.to_string());
    }

    pub(super) fn leader_tasks(&self, name: char) -> LeaderTasks {
        LeaderTasks::new(self.groups[&name].clone(), Arc::new(self.network.clone()), self.clock)
    }

    /// Waits for a condition. Panics after a minute.
    pub(super) async fn until(&self, what: &str, mut condition: impl FnMut(&Self) -> bool) {
        for _ in 0..6_000 {
            if condition(self) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let reports: Vec<_> = self.groups.values().map(Group::report).collect();
        let older: Vec<_> = self.groups.values().map(Group::has_older_disk).collect();
        panic!("never: {what}: older disks: {older:?}, {reports:#?}");
    }

    /// The member of `of` that leads and has a quorum.
    pub(super) async fn leader(&self, of: &str) -> char {
        let mut leader = None;
        let leads = |this: &Self| {
            leader = of.chars().find(|name| {
                let report = this.groups.get(name).map(Group::report);
                report.is_some_and(|report| report.leads && report.quorum)
            });
            leader.is_some()
        };
        self.until("a leader", leads).await;
        leader.unwrap()
    }

    pub(super) async fn propose(&self, at: char, change: Change) -> Result<Done, ProposalError> {
        let command = Command { by: "test".into(), change };
        self.groups[&at].propose(vec![command]).await
    }

    /// Runs the leader's tasks once.
    pub(super) async fn run_leader_tasks(&self, of: &str) {
        let leader = self.leader(of).await;
        self.leader_tasks(leader).once().await;
    }

    pub(super) async fn wait_until_equal(&self, of: &str) {
        let same = |this: &Self| {
            let states: Vec<_> =
                of.chars().map(|name| this.groups[&name].reader().state()).collect();
            states.windows(2).all(|two| two[0] == two[1])
        };
        self.until("equal states", same).await;
    }
}
