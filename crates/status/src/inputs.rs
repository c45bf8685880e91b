//! Plain data from which the status report is built, collected at one moment.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use waxwing_base::types::{ClusterName, NodeName, Time};
use waxwing_broker::{AuthReport, SessionCounts};
use waxwing_config::{Config, Faults, Limits};
use waxwing_control::service::ControlReport;
use waxwing_handlers::HandlersReport;
use waxwing_link::{Direction, LinkReport, LinkState};
use waxwing_live::LiveReport;
use waxwing_membership::{Member, MemberState, Problem, RememberedMember, SharedMembers};
use waxwing_replicator::PresenceReport;
use waxwing_rights::cluster::MissingRules;
use waxwing_rights::key::KeyHash;
use waxwing_router::{HistoryReport, RouterReport};
use waxwing_runtime::files::{self, RunningCall};
use waxwing_runtime::problem_codes::SEEDS_UNREACHABLE;
use waxwing_runtime::supervise::{NamespaceLoad, Pauses, TaskReport};

use super::database::DatabaseInputs;
use super::redis::RefusedCommands;

/// Inputs from the settings. Only `expect` can change while the node runs.
#[derive(Debug, Clone)]
pub struct NodeInputs {
    pub name: NodeName,
    pub cluster: ClusterName,
    pub version: String,
    pub allow_plaintext: bool,
    pub allow_anonymous: bool,
    /// Whether the node has chosen its address for clients by itself.
    pub is_grpc_guessed: bool,
    /// Expected number of nodes. 0 if not configured.
    pub expect: usize,
    pub memory_budget: Option<u64>,
    /// The name of the application's file, for hints. `None` if the node has none.
    pub app_file: Option<String>,
    /// The token of `waxwing dev`. `None` if that command has not started the node.
    pub development_token: Option<KeyHash>,
}

impl NodeInputs {
    pub fn of(config: &Config) -> Self {
        let app_file = config.security.app_file.as_ref().and_then(|path| path.file_name());
        let token = config.web.development_token.as_ref();
        Self {
            name: config.node.name.clone(),
            cluster: config.cluster.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            allow_plaintext: config.security.allow_plaintext,
            allow_anonymous: config.security.is_anonymous(),
            is_grpc_guessed: config.advertise.is_grpc_guessed,
            expect: config.cluster.expect,
            memory_budget: config.memory_budget,
            app_file: app_file.map(|name| name.to_string_lossy().into_owned()),
            development_token: token.map(|token| KeyHash::of(token.expose())),
        }
    }

    pub const fn insecure(&self) -> bool {
        self.allow_plaintext || self.allow_anonymous
    }
}

#[derive(Debug, Clone)]
pub(super) struct StatusInputs {
    pub node: NodeInputs,
    pub started: Time,
    pub now: Time,
    pub me: Member,
    pub members: SharedMembers,
    pub links: Vec<LinkReport>,
    /// Peers whose incarnation in `members` is linked with this node in both directions.
    pub linked: BTreeSet<NodeName>,
    /// Whether this node has exchanged interests with every live member.
    pub interests_exchanged: bool,
    pub isolated: Option<String>,
    pub membership_problems: Vec<Problem>,
    /// Former members that have not left.
    pub lost: Vec<(NodeName, RememberedMember)>,
    pub router: RouterReport,
    pub history: HistoryReport,
    pub presence: PresenceReport,
    /// Live peers whose presences this joining node has not received completely.
    pub lacking: Vec<NodeName>,
    pub control: ControlReport,
    pub auth: AuthReport,
    /// The errors of the last reload. Empty if it has succeeded.
    pub reload_faults: Faults,
    pub refused_commands: RefusedCommands,
    pub probes: ProbeTraffic,
    /// Messages that HTTP clients published. The router's count includes them.
    pub published_by_http: u64,
    pub published_by_redis: u64,
    /// Events that users sent over the port for browsers.
    pub published_by_web: u64,
    pub sessions: SessionCounts,
    pub handlers: HandlersReport,
    pub live: LiveReport,
    /// `None` without a database.
    pub database: Option<DatabaseInputs>,
    /// The application's file has queues, cron entries or topics with state.
    pub needs_database: bool,
    pub limits: Arc<Limits>,
    pub tasks: Vec<TaskReport>,
    /// The busiest namespace first.
    pub load: Vec<NamespaceLoad>,
    pub pauses: Pauses,
    /// Why the node has to stop.
    pub fatal: Option<String>,
    pub process: ProcessInputs,
    /// `None` without a data directory.
    pub disk: Option<DiskInputs>,
    /// The file call that has run longest.
    pub file_call: Option<RunningCall>,
    /// `None` without TLS.
    pub certificate: Option<CertificateInputs>,
    /// Expiry of the certificate for browsers, in seconds since 1970. `None` without one.
    pub web_certificate: Option<i64>,
    /// Wall-clock time in seconds since 1970.
    pub unix_s: i64,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct CertificateInputs {
    /// Seconds since 1970.
    pub not_after: i64,
    pub authority_not_after: Option<i64>,
    /// Whether links to peers present it, too.
    pub is_for_peers: bool,
}

/// Messages of the node's own probes. The report subtracts them from the router's counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ProbeTraffic {
    pub published: u64,
    pub forwarded: u64,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ProcessInputs {
    pub cpu: Duration,
    pub rss_bytes: u64,
    pub open_fds: Option<u64>,
    /// `None` if there is no limit or it is unknown.
    pub max_fds: Option<u64>,
    /// Whether a client was refused in the last minute, because it had no file descriptor left.
    pub refuses_clients: bool,
    pub is_memory_short: bool,
}

/// The disk of the data directory, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct DiskInputs {
    pub free: f64,
    pub size: f64,
}

impl DiskInputs {
    /// The free space that the store of Raft needs for a change.
    const WRITE_BYTES: f64 = 65_536.0;

    #[expect(clippy::disallowed_methods, reason = "runs in `files::call`")]
    pub(super) async fn of(data_dir: &Path) -> Option<Self> {
        let dir = data_dir.to_owned();
        let disk = files::call(data_dir, move || statvfs(&dir)).await.ok()?;
        let bytes = |blocks| blocks as f64 * disk.fragment_size() as f64;
        Some(Self { free: bytes(disk.blocks_available()), size: bytes(disk.blocks()) })
    }

    /// Some network file systems report no size.
    pub(super) fn is_full(self) -> bool {
        self.free < Self::WRITE_BYTES && self.size > 0.0
    }
}

impl StatusInputs {
    /// Returns what the next step of a rolling change must wait for, or `None` if the cluster has
    /// converged.
    pub(super) fn awaited(&self) -> Option<String> {
        let peers = || self.members.live_peers();
        let has_quorum = self.control.group.as_ref().is_some_and(|group| group.quorum);
        let is_left_alone = self.live() == 1 && !self.lost.is_empty() && !has_quorum;
        let lacks_seeds = self.membership_problems.iter().any(|it| it.code == SEEDS_UNREACHABLE);
        if is_left_alone || lacks_seeds {
            return Some("no other node answers".to_owned());
        }
        if let Some(why) = self.not_ready() {
            return Some(why.into_text());
        }
        if let Some(peer) = peers().find(|peer| peer.state != MemberState::Ready) {
            return Some(format!("{} is {}", peer.name, peer.state));
        }
        if !self.interests_exchanged || peers().any(|peer| !self.linked.contains(&peer.name)) {
            return Some("a link is not up".to_owned());
        }
        let digest = self.members.digest();
        let is_copying = |it: &&Member| it.network.history_digest.is_some_and(|of| of != digest);
        let copying = peers().chain([&self.me]).find(is_copying).filter(|_| self.live() > 1);
        let copying = copying.map(|member| format!("{} still copies its history", member.name));
        self.control.awaited.clone().or(copying)
    }

    /// Returns the number of live members, including this node.
    pub(super) fn live(&self) -> usize {
        1 + self.members.live_peers().count()
    }

    pub(super) fn link(&self, peer: &NodeName, direction: Direction) -> Option<&LinkReport> {
        self.links.iter().find(|link| link.peer == *peer && link.direction == direction)
    }

    pub(super) fn not_ready(&self) -> Option<NotReady> {
        let unlinked: Vec<_> = self
            .members
            .live_peers()
            .filter(|peer| !self.linked.contains(&peer.name))
            .map(|peer| &peer.name)
            .collect();
        not_ready(&Readiness {
            fatal: self.fatal.as_deref(),
            isolated: self.isolated.as_deref(),
            missing_rules: self.auth.missing_rules,
            state: self.me.state,
            expect: self.node.expect,
            live: self.live(),
            unlinked: &unlinked,
            lacking: &self.lacking.iter().collect::<Vec<_>>(),
        })
    }
}

/// The inputs that decide whether a node is ready.
#[derive(Debug)]
pub(super) struct Readiness<'a> {
    pub fatal: Option<&'a str>,
    pub isolated: Option<&'a str>,
    pub missing_rules: Option<MissingRules>,
    pub state: MemberState,
    pub expect: usize,
    pub live: usize,
    /// Live peers that are not linked with this node in both directions.
    pub unlinked: &'a [&'a NodeName],
    /// Live peers whose presences have not arrived completely.
    pub lacking: &'a [&'a NodeName],
}

/// Why a node must not accept clients.
#[derive(Debug)]
pub(super) enum NotReady {
    /// A sentence about the node itself.
    State(String),
    /// Something that the node needs from its peers.
    Waiting(String),
}

impl NotReady {
    pub(super) fn into_text(self) -> String {
        let (Self::State(text) | Self::Waiting(text)) = self;
        text
    }
}

/// Returns `None` if this node is ready. A silent peer never makes a ready node unready.
pub(super) fn not_ready(inputs: &Readiness<'_>) -> Option<NotReady> {
    use NotReady::{State, Waiting};
    if let Some(reason) = inputs.fatal {
        return Some(State(format!("this node is stopping: {reason}")));
    }
    if let Some(reason) = inputs.isolated {
        return Some(State(format!("this node is isolated: {reason}")));
    }
    if let Some(missing) = inputs.missing_rules.filter(|missing| !missing.allows_readiness)
        && matches!(inputs.state, MemberState::Joining | MemberState::Ready)
    {
        return Some(State(missing.why.to_owned()));
    }
    Some(match inputs.state {
        MemberState::Ready => return None,
        MemberState::Draining => State("this node is draining".to_owned()),
        MemberState::Leaving => State("this node is leaving the cluster".to_owned()),
        MemberState::Down => State("this node is marked as down".to_owned()),
        MemberState::Joining if inputs.live < inputs.expect => {
            Waiting(format!("{} of {} expected members are live", inputs.live, inputs.expect))
        }
        MemberState::Joining if !inputs.unlinked.is_empty() => {
            Waiting(format!("waiting for links with {}", listed(inputs.unlinked)))
        }
        MemberState::Joining if !inputs.lacking.is_empty() => {
            Waiting(format!("waiting for the presences of {}", listed(inputs.lacking)))
        }
        MemberState::Joining => State("this node is joining the cluster".to_owned()),
    })
}

/// Joins the first names and adds how many more there are.
fn listed(names: &[&NodeName]) -> String {
    const SHOWN_MAX: usize = 5;
    let mut text: Vec<_> = names.iter().take(SHOWN_MAX).map(|name| name.as_str()).collect();
    let more = format!("{} more", names.len().saturating_sub(SHOWN_MAX));
    if names.len() > SHOWN_MAX {
        text.push(&more);
    }
    text.join(", ")
}

pub(super) const fn link_state(state: LinkState) -> &'static str {
    match state {
        LinkState::Connecting => "connecting",
        LinkState::Up => "up",
        LinkState::Down => "down",
        LinkState::Refused => "refused",
    }
}
