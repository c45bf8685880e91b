//! Replies to the command `SENTINEL`.
//!
//! Every ready node is a Sentinel, and can be the master. The master is the ready node that has run
//! longest. So nodes with the same view name the same master, and a restarted node does not take
//! the clients back. There are no replicas, because every node reports the role `master`.
//!
//! A node that may not name a master closes the connection. Redis's Sentinel has no such error, so
//! only a broken connection makes every client try the next Sentinel.

mod majority;
mod returning_hosts;
pub(super) mod switches;

use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::NodeName;
use waxwing_membership::{Member, MemberState, Members};

use waxwing_runtime::log;

use super::cluster::{node_id, parse_address};
use super::frame::Command;
use super::print::Printer;
use super::{RespDeps, RespInner};
use majority::Majority;
use returning_hosts::ReturningHosts;
use switches::Switches;

/// The time between two probes of absent peers.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// A node announces no switch for this time after its majority has returned, because the other
/// peers return one by one.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// The state of this node as a Sentinel.
#[derive(Debug, Default)]
pub(super) struct Sentinel {
    pub(super) switches: Switches,
    majority: Majority,
    hosts: Mutex<ReturningHosts>,
    /// The nodes that are or were Sentinels, and at most as many as there were at once.
    known: Mutex<Vec<SentinelNode>>,
}

/// The nodes as Sentinel clients see them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SentinelLayout {
    /// The master comes first.
    usable: Vec<SentinelNode>,
    down: Vec<SentinelNode>,
    /// The number of nodes, including those whose Redis port this node has never seen.
    size: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct SentinelNode {
    id: String,
    host: String,
    port: u16,
    is_me: bool,
}

impl SentinelLayout {
    /// Leaves out the peers that are not `is_usable`.
    fn new(members: &Members, is_usable: impl Fn(&NodeName) -> bool) -> Self {
        // A joining node comes last, so it is the master only if no node is ready.
        let is_joining = |member: &Member| member.me && member.state == MemberState::Joining;
        let mut usable: Vec<_> =
            members.iter().filter(|it| it.state == MemberState::Ready || is_joining(it)).collect();
        usable.retain(|member| member.me || is_usable(&member.name));
        usable.sort_by_key(|member| (is_joining(member), member.incarnation));
        let mut nodes = Vec::<SentinelNode>::new();
        for member in usable {
            let Some((host, port)) = parse_address(&member.addresses.redis_plain) else { continue };
            // Nodes behind one load balancer have the same address.
            if !nodes.iter().any(|node| node.host == host && node.port == port) {
                let (id, host) = (node_id(&member.name), host.to_owned());
                nodes.push(SentinelNode { id, host, port, is_me: member.me });
            }
        }
        Self { usable: nodes, ..Self::default() }
    }

    fn master(&self) -> Option<&SentinelNode> {
        self.usable.first()
    }

    /// These nodes, without the usable ones and those that a usable one has replaced.
    fn unusable(&self, nodes: &[SentinelNode]) -> Vec<SentinelNode> {
        let is_usable = |node: &SentinelNode| {
            self.usable.iter().any(|it| it.id == node.id || it.has_address_of(node))
        };
        nodes.iter().filter(|node| !is_usable(node)).cloned().collect()
    }

    /// The other nodes with their flags.
    fn other_sentinels(&self) -> impl Iterator<Item = (&SentinelNode, &'static str)> {
        let usable = self.usable.iter().map(|node| (node, "sentinel"));
        let down = self.down.iter().map(|node| (node, "s_down,sentinel,disconnected"));
        usable.chain(down).filter(|(node, _)| !node.is_me)
    }

    fn write_master(&self, printer: &mut Printer<'_>, master: &SentinelNode, name: &[u8]) {
        let others = self.other_sentinels().count().max(self.size.saturating_sub(1));
        let counts = [
            ("num-slaves", "0"),
            ("num-other-sentinels", &*others.to_string()),
            ("quorum", "1"),
            ("config-epoch", "0"),
            ("role-reported", "master"),
        ];
        master.write(printer, name, "master", &counts);
    }
}

impl SentinelNode {
    fn write(&self, printer: &mut Printer<'_>, name: &[u8], flags: &str, more: &[(&str, &str)]) {
        let port = self.port.to_string();
        let fields = [("ip", &*self.host), ("port", &port), ("runid", &self.id), ("flags", flags)];
        printer.map(1 + fields.len() + more.len());
        printer.bulk(b"name");
        printer.bulk(name);
        for (field, value) in fields.iter().chain(more) {
            printer.bulk(field.as_bytes());
            printer.bulk(value.as_bytes());
        }
    }

    fn has_address_of(&self, other: &Self) -> bool {
        (&self.host, self.port) == (&other.host, other.port)
    }
}

impl RespInner {
    /// The nodes for a client on this host. `None` if the client has to query another Sentinel.
    pub(super) fn sentinel_layout(&self, host: IpAddr) -> Option<SentinelLayout> {
        let Sentinel { majority, hosts, known, .. } = &self.sentinel;
        let RespDeps { membership, router, expect, clock, .. } = &self.deps;
        // Read first. Otherwise the master could be down here, but not yet for the majority.
        let members = membership.members();
        // The link to a killed node ends a second before the node is down. If a client received
        // that node meanwhile, node-redis would try it for ever.
        let layout = SentinelLayout::new(&members, |peer| router.is_linked(peer));
        if self.is_loading()
            || majority.is_lacking(&self.deps) && !hosts.lock().admit(host, clock.now())
        {
            return None;
        }
        let size = members.iter().count() + membership.lost().len();
        let down = layout.unusable(&known.lock());
        Some(SentinelLayout { down, size: size.max(expect.load(Ordering::Relaxed)), ..layout })
    }
}

/// Follows the members, probes absent ones, and announces each new master. Never returns.
pub(super) async fn run(shared: &RespInner) {
    let RespInner { deps, sentinel: Sentinel { majority, hosts, known, .. }, .. } = shared;
    let mut view = deps.membership.watch();
    let (mut master, mut lacked_at, mut is_logged) = (None::<SentinelNode>, None, false);
    let mut is_new = true;
    loop {
        let members = view.borrow_and_update().clone();
        shared.learn_master_names(&members);
        // A lost link is not announced, because ioredis ends if it receives a switch while it
        // connects.
        let layout = SentinelLayout::new(&members, |_| true);
        {
            let mut known = known.lock();
            let len = known.len().max(layout.usable.len());
            *known = [layout.usable.clone(), layout.unusable(&known)].concat();
            known.truncate(len);
        }
        let depends_on_probes = majority.probe(deps).await;
        let (is_lacking, now) = (majority.is_lacking(deps), deps.clock.now());
        if is_lacking {
            lacked_at = Some(now);
            hosts.lock().expire(now);
        } else {
            lacked_at.take_if(|at| now.since(*at) >= SETTLE_TIME);
            *hosts.lock() = ReturningHosts::default();
        }
        let is_ready = members.me().is_some_and(|me| me.state == MemberState::Ready);
        if is_lacking && is_ready && !is_logged {
            log::info!("most nodes are silent, so Sentinel clients have to query another node");
        }
        is_logged = is_lacking && is_ready;
        // A new node meets older ones at first. That is no switch, but the end of its master is.
        let has_ended = |old| layout.unusable(std::slice::from_ref(old)).len() == 1;
        if is_new && !master.as_ref().is_some_and(has_ended) {
            master = layout.master().cloned();
        }
        is_new &= !is_ready || lacked_at.is_some();
        let is_current = !view.has_changed().unwrap_or(false);
        if let Some(new) = layout.master().filter(|_| lacked_at.is_none() && is_current)
            && let Some(old) = master.replace(new.clone())
            && !old.has_address_of(new)
        {
            shared.announce(&old, new).await;
        }
        tokio::select! {
            Ok(()) = view.changed() => {}
            () = tokio::time::sleep(PROBE_INTERVAL), if depends_on_probes || lacked_at.is_some() => {}
            else => std::future::pending().await,
        }
    }
}

/// Replies to the subcommands of `SENTINEL`. `names` are those that `MASTERS` lists.
pub(super) fn reply(
    printer: &mut Printer<'_>,
    subcommand: &str,
    command: Command<'_>,
    layout: &SentinelLayout,
    names: &[String],
) {
    match (subcommand, layout.master()) {
        ("help", _) => printer.help(&[
            "SENTINEL <subcommand> [<master-name>]. Subcommands are:",
            "GET-MASTER-ADDR-BY-NAME <master-name>",
            "MASTER <master-name>",
            "MASTERS",
            "REPLICAS <master-name>",
            "SENTINELS <master-name>",
            "HELP",
        ]),
        (_, None) => printer
            .error("ERR no ready node has a plain Redis port; try again, or set listen.redis"),
        ("get-master-addr-by-name", Some(master)) => {
            printer.array(2);
            printer.bulk(master.host.as_bytes());
            printer.bulk(master.port.to_string().as_bytes());
        }
        ("master", Some(master)) => layout.write_master(printer, master, command.get(2)),
        ("masters", Some(master)) => {
            printer.array(names.len());
            names.iter().for_each(|name| layout.write_master(printer, master, name.as_bytes()));
        }
        ("sentinels", _) => {
            printer.array(layout.other_sentinels().count());
            for (node, flags) in layout.other_sentinels() {
                node.write(printer, node.id.as_bytes(), flags, &[]);
            }
        }
        // `REPLICAS`, or its former name `SLAVES`.
        (_, Some(_)) => printer.array(0),
    }
}
