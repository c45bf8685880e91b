//! The nodes' processes, the proxies between them, and the actions of `Act`.

use std::collections::HashSet;
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use nix::sys::signal::Signal;
use waxwing_base::types::{NodeName, Time};
use waxwing_runtime::supervise::{Clock, Supervisor};

use super::balancer::Target;
use super::keys::Act;
use super::logs::Logs;
use super::plan::{Plan, PlannedNode};
use super::probe::{self, Answer};
use super::process::Process;
use super::table::Row;
use crate::proxy::{Proxy, ProxyHandle};

/// A ready node that answers no check keeps its pages for this time. The machine may only be busy.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// What a node logs after it has applied its settings, and if it has refused them.
const RELOADED: [&str; 2] = ["settings read again:", "settings read again;"];
const NOT_RELOADED: &str = "settings read again have errors";
/// What a node logs before the name of a refused page, and the advice for it.
const REFUSALS: [(&str, &str); 2] = [
    ("refused the origin ", "if the page is yours, add it to origins in waxwing.app.toml"),
    ("refused the host name ", "connect to localhost or 127.0.0.1"),
];

/// The environment of the nodes. It holds secrets.
pub(super) struct Environment {
    pub(super) dev_token: String,
    pub(super) variables: Vec<(&'static str, OsString)>,
}

/// How far the nodes are after `Cluster::reload`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Reload {
    Waiting,
    Applied,
    /// A node has refused the settings. This is the end of its log.
    Refused(String),
}

pub(super) struct Cluster {
    plan: Plan,
    logs: Logs,
    environment: Environment,
    clock: Clock,
    nodes: Vec<Node>,
    /// `proxies[i][j]` carries the traffic from node i to node j.
    proxies: Vec<Vec<Option<ProxyHandle>>>,
    /// The refusals that were printed since the last reload.
    refusals: HashSet<String>,
}

#[derive(Debug)]
struct Node {
    process: Option<Process>,
    /// The address of the process for browsers.
    web: Option<SocketAddr>,
    answer: Answer,
    /// When the node last answered that it is ready, unless it has denied that since.
    ready_at: Option<Time>,
    /// The size of the log when the node received SIGHUP, until it has logged the result.
    reloading: Option<u64>,
    /// The bytes of the log that were searched for refusals.
    searched: u64,
    /// Why there is no process, if there is none.
    end: End,
    /// Whether to report when the node is ready.
    announce: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum End {
    NotStarted,
    /// By a key, or by a signal from outside.
    Killed,
    /// It ended by itself, for example after a drain.
    Left,
    Failed(String),
}

impl Cluster {
    pub(super) fn start(
        plan: Plan,
        logs: Logs,
        environment: Environment,
        supervisor: &Supervisor,
        clock: Clock,
    ) -> anyhow::Result<Self> {
        let proxy = |i: usize, j: usize| {
            let target = plan.nodes[j].peer;
            let started = (i != j).then(|| Proxy::start(supervisor, clock, target));
            started.transpose().context("start a proxy between two nodes")
        };
        let size = plan.nodes.len();
        let proxies = (0..size)
            .map(|i| (0..size).map(|j| proxy(i, j)).collect())
            .collect::<anyhow::Result<_>>()?;
        let nodes = plan.nodes.iter().map(|_| Node::new()).collect();
        let mut cluster =
            Self { plan, logs, environment, clock, nodes, proxies, refusals: HashSet::new() };
        for i in 0..size {
            cluster.start_node(i, true)?;
        }
        Ok(cluster)
    }

    pub(super) const fn size(&self) -> usize {
        self.nodes.len()
    }

    pub(super) const fn logs(&self) -> &Logs {
        &self.logs
    }

    pub(super) const fn plan(&self) -> &Plan {
        &self.plan
    }

    pub(super) fn dev_token(&self) -> &str {
        &self.environment.dev_token
    }

    pub(super) fn all_ready(&self) -> bool {
        self.nodes.iter().all(|node| node.answer == Answer::Ready)
    }

    /// The error for the first node that has ended, if there is one.
    pub(super) fn failed_to_start(&self) -> Option<anyhow::Error> {
        let (i, node) = self.nodes.iter().enumerate().find(|(_, node)| node.process.is_none())?;
        let name = self.name(i);
        Some(anyhow::anyhow!("node {name} did not start: {}", node.state()))
    }

    pub(super) fn not_up_in_time(&self, time: Duration) -> anyhow::Error {
        let late = self.nodes.iter().enumerate().filter(|(_, node)| node.answer != Answer::Ready);
        let late: Vec<String> =
            late.map(|(i, node)| format!("{} is {}", self.name(i), node.state())).collect();
        anyhow::anyhow!("not all nodes are ready after {time:?}: {}", late.join(", "))
    }

    /// One message for each page that a node has refused for the first time.
    fn new_refusals(&mut self) -> Vec<String> {
        let mut messages = Vec::new();
        for (node, plan) in self.nodes.iter_mut().zip(&self.plan.nodes) {
            let log = self.logs.since(&plan.name, node.searched);
            for line in log.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
                node.searched += line.len() as u64;
                messages.extend(REFUSALS.iter().find_map(|(start, advice)| {
                    let (name, _) = line.split_once(start)?.1.split_once(';')?;
                    Some(format!("{start}{name:.200}; {advice}"))
                }));
            }
        }
        messages.retain(|message| self.refusals.insert(message.clone()));
        messages
    }

    /// Updates the state of all nodes. Returns messages about the changes.
    pub(super) async fn refresh(&mut self) -> Vec<String> {
        let mut messages = self.new_refusals();
        for i in 0..self.nodes.len() {
            let ended = self.nodes[i].process.as_mut().and_then(Process::ended);
            if let Some(status) = ended {
                let (name, number) = (self.name(i), i + 1);
                let end = End::of(status);
                let what = match &end {
                    End::Failed(how) => format!("failed: {how}"),
                    End::Killed => "was killed from outside".to_owned(),
                    End::NotStarted | End::Left => "has left".to_owned(),
                };
                messages.push(format!("node {name} {what}; r{number} starts it again"));
                if let End::Failed(_) = end {
                    messages.push(self.logs.tail(name).trim_end().to_owned());
                }
                self.nodes[i].set_ended(end);
            }
        }
        let token = self.dev_token();
        let probes =
            self.nodes.iter().zip(&self.plan.nodes).map(async |(node, plan)| match &node.process {
                Some(process) if !process.is_stopped() => probe::get_state(plan.http, token).await,
                _ => Answer::Silent,
            });
        let answers = join_all(probes).await;
        for (i, answer) in answers.into_iter().enumerate() {
            let node = &mut self.nodes[i];
            node.ready_at = match answer {
                Answer::Ready => Some(self.clock.now()),
                Answer::NotReady(_) => None,
                Answer::Silent => node.ready_at,
            };
            node.answer = answer;
            if node.announce && node.answer == Answer::Ready {
                node.announce = false;
                messages.push(format!("node {} is ready", self.name(i)));
            }
        }
        messages
    }

    /// Does what the user has requested. Returns messages about it.
    pub(super) async fn act(&mut self, act: Act) -> Vec<String> {
        let done = match act {
            Act::Kill(i) => self.kill(i).await,
            Act::Stop(i) => self.stop_or_continue(i).await,
            Act::Restart(i) => self.restart(i).await,
            Act::Cut(i, j) => self.cut_or_heal(i, j),
        };
        vec![done]
    }

    /// Makes the ready nodes read their files at once. The others notice a change by themselves.
    pub(super) fn reload(&mut self) {
        self.refusals.clear();
        for (node, plan) in self.nodes.iter_mut().zip(&self.plan.nodes) {
            let process = node.process.as_ref().filter(|_| node.ready_at.is_some());
            node.reloading = process.map(|_| self.logs.size(&plan.name));
            process.inspect(|process| process.reload());
        }
    }

    /// Reads in the logs what the nodes have done after `reload`.
    pub(super) fn check_reload(&mut self) -> Reload {
        let mut reload = Reload::Applied;
        for (node, plan) in self.nodes.iter_mut().zip(&self.plan.nodes) {
            let Some(start) = node.reloading else { continue };
            let log = self.logs.since(&plan.name, start);
            if RELOADED.iter().any(|text| log.contains(text)) {
                node.reloading = None;
            } else if log.contains(NOT_RELOADED) {
                return Reload::Refused(self.logs.tail(&plan.name).trim_end().to_owned());
            } else if node.is_serving(self.clock.now()) {
                reload = Reload::Waiting;
            }
        }
        reload
    }

    pub(super) fn targets(&self) -> Vec<Target> {
        let target = |(node, plan): (&Node, &PlannedNode)| Target {
            name: plan.name.to_string(),
            state: node.state(),
            address: node.web,
            is_serving: node.is_serving(self.clock.now()),
            http: plan.http,
        };
        self.nodes.iter().zip(&self.plan.nodes).map(target).collect()
    }

    /// Ends all nodes. Returns a sentence about the first one that had failed, if there is one.
    pub(super) async fn end(&mut self) -> Option<String> {
        let processes = self.nodes.iter_mut().filter_map(|node| node.process.take());
        join_all(processes.map(Process::end)).await;
        self.nodes.iter().enumerate().find_map(|(i, node)| match &node.end {
            End::Failed(how) => Some(format!("node {} failed: {how}", self.name(i))),
            End::NotStarted | End::Killed | End::Left => None,
        })
    }

    pub(super) fn rows(&self) -> Vec<Row> {
        let rows = self.nodes.iter().zip(&self.plan.nodes).enumerate();
        rows.map(|(i, (node, plan))| {
            let cut = (0..self.size()).filter(|j| self.is_cut(i, *j)).map(|j| self.name(j));
            Row {
                name: plan.name.to_string(),
                pid: node.process.as_ref().map(Process::pid),
                grpc: plan.grpc,
                peer: plan.peer,
                http: plan.http,
                redis: plan.redis,
                web: plan.web,
                state: node.state(),
                cut_from: cut.map(ToString::to_string).collect(),
            }
        })
        .collect()
    }

    fn name(&self, i: usize) -> &NodeName {
        &self.plan.nodes[i].name
    }

    fn start_node(&mut self, i: usize, first_start: bool) -> anyhow::Result<()> {
        let dial: Vec<Option<SocketAddr>> =
            self.proxies[i].iter().map(|proxy| proxy.as_ref().map(ProxyHandle::addr)).collect();
        let web = match i {
            0 => free_address().context("find a free port")?,
            _ => self.plan.nodes[i].web,
        };
        let flags = self.plan.flags(i, web, &dial, first_start);
        let mut variables = self.environment.variables.clone();
        variables.push(("WAXWING_DEV_TOKEN", self.dev_token().into()));
        // Rules and removed users survive the death of all nodes, as in production.
        let data_dir = self.logs.path().join(self.name(i).to_string());
        variables.push(("WAXWING_NODE_DATA_DIR", data_dir.into()));
        let log = self.logs.open(self.name(i)).context("open a node's log")?;
        let process = Process::start(&flags, &variables, log)
            .with_context(|| format!("start the process of node {}", self.name(i)))?;
        self.nodes[i] =
            Node { process: Some(process), web: Some(web), announce: !first_start, ..Node::new() };
        Ok(())
    }

    async fn kill(&mut self, i: usize) -> String {
        let (name, number) = (self.name(i).clone(), i + 1);
        let Some(process) = self.nodes[i].process.take() else {
            return format!("node {name} is not running; r{number} starts it");
        };
        let pid = process.pid();
        process.kill().await;
        self.nodes[i].set_ended(End::Killed);
        format!("node {name} killed (PID {pid}); r{number} starts it again")
    }

    async fn stop_or_continue(&mut self, i: usize) -> String {
        let (name, number) = (self.name(i).clone(), i + 1);
        let Some(process) = &mut self.nodes[i].process else {
            return format!("node {name} is not running; r{number} starts it");
        };
        match process.stop_or_continue().await {
            Ok(()) if process.is_stopped() => {
                format!("node {name} stopped; s{number} continues it")
            }
            Ok(()) => format!("node {name} continues"),
            Err(error) => format!("can't send a signal to node {name}: {error}"),
        }
    }

    async fn restart(&mut self, i: usize) -> String {
        if let Some(process) = self.nodes[i].process.take() {
            process.kill().await;
            self.nodes[i].set_ended(End::Killed);
        }
        match self.start_node(i, false) {
            Ok(()) => {
                let pid = self.nodes[i].process.as_ref().map_or(0, Process::pid);
                format!("node {} starts again (PID {pid})", self.name(i))
            }
            Err(error) => format!("{error:#}"),
        }
    }

    fn cut_or_heal(&self, i: usize, j: usize) -> String {
        let was_cut = self.is_cut(i, j);
        for proxy in [&self.proxies[i][j], &self.proxies[j][i]].into_iter().flatten() {
            if was_cut {
                proxy.heal();
            } else {
                proxy.cut();
            }
        }
        let (one, other) = (self.name(i), self.name(j));
        if was_cut {
            format!("the link between {one} and {other} is healed")
        } else {
            format!("the link between {one} and {other} is cut; c{}-{} heals it", i + 1, j + 1)
        }
    }

    fn is_cut(&self, i: usize, j: usize) -> bool {
        self.proxies[i][j].as_ref().is_some_and(ProxyHandle::is_cut)
    }
}

/// An address for the first node, because the balancer has its port for browsers.
fn free_address() -> std::io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    // The side that closes first stays in TIME_WAIT. For that minute, Linux gives the port only to
    // a program that names it, so no other program takes it while the node starts.
    let _client = TcpStream::connect(address)?;
    drop(listener.accept()?);
    Ok(address)
}

impl Node {
    const fn new() -> Self {
        Self {
            process: None,
            web: None,
            answer: Answer::Silent,
            ready_at: None,
            reloading: None,
            searched: 0,
            end: End::NotStarted,
            announce: false,
        }
    }

    fn is_serving(&self, now: Time) -> bool {
        self.process.as_ref().is_some_and(|process| !process.is_stopped())
            && self.ready_at.is_some_and(|at| now.since(at) < SILENCE_MAX)
    }

    fn set_ended(&mut self, end: End) {
        *self = Self { end, ..Self::new() };
    }

    fn state(&self) -> String {
        match (&self.process, &self.answer) {
            (Some(process), _) if process.is_stopped() => "stopped".to_owned(),
            (Some(_), Answer::Ready) => "ready".to_owned(),
            (Some(_), Answer::NotReady(state)) => state.clone(),
            (Some(_), Answer::Silent) => "silent".to_owned(),
            (None, _) => match &self.end {
                End::NotStarted => "not started".to_owned(),
                End::Killed => "killed".to_owned(),
                End::Left => "left".to_owned(),
                End::Failed(how) => format!("failed: {how}"),
            },
        }
    }
}

impl End {
    fn of(status: ExitStatus) -> Self {
        match status.signal().map(Signal::try_from) {
            // Users kill nodes to see what happens. A crash has other signals.
            Some(Ok(Signal::SIGKILL | Signal::SIGTERM | Signal::SIGINT)) => Self::Killed,
            _ if status.success() => Self::Left,
            _ => Self::Failed(status.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;
    use std::process::ExitStatus;

    use super::End;

    #[cfg(target_os = "linux")]
    #[test]
    fn free_address_stays_reserved_until_bound() {
        use std::net::TcpListener;

        let address = super::free_address().unwrap();
        // Linux chooses among about 7,000 ports.
        for _ in 0..50_000 {
            let other = TcpListener::bind((address.ip(), 0)).unwrap();
            assert_ne!(other.local_addr().unwrap(), address);
        }
        TcpListener::bind(address).unwrap();
    }

    #[test]
    fn killed_node_has_not_failed() {
        for (wait_status, expected) in [(0, "left"), (9, "killed"), (15, "killed")] {
            let end = match End::of(ExitStatus::from_raw(wait_status)) {
                End::Left => "left",
                End::Killed => "killed",
                End::NotStarted | End::Failed(_) => "failed",
            };
            assert_eq!(end, expected, "{wait_status}");
        }
        // Exit code 1, and SIGSEGV.
        for wait_status in [1 << 8, 11] {
            let end = End::of(ExitStatus::from_raw(wait_status));
            assert!(matches!(end, End::Failed(_)), "{end:?}");
        }
    }
}
