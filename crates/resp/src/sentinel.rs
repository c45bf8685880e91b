//! Replies to the command `SENTINEL`.
//!
//! Every ready node is a Sentinel, and can be the master. The master is the ready node that has run
//! longest, and the others are its replicas. So nodes with the same view name the same master, and
//! a restarted node does not take the clients back.

pub(super) mod switches;

use waxwing_base::types::NodeName;
use waxwing_membership::{Member, MemberState, Members};

use super::cluster::{node_id, parse_address};
use super::frame::Command;
use super::print::Printer;

/// The nodes as Sentinel clients see them, the master first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SentinelLayout(Vec<SentinelNode>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct SentinelNode {
    id: String,
    host: String,
    port: u16,
    is_me: bool,
}

impl SentinelLayout {
    /// Leaves out the peers that are not `is_usable`.
    pub(super) fn new(members: &Members, is_usable: impl Fn(&NodeName) -> bool) -> Self {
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
        Self(nodes)
    }

    fn master(&self) -> Option<&SentinelNode> {
        self.0.first()
    }

    fn replicas(&self) -> &[SentinelNode] {
        self.0.get(1..).unwrap_or_default()
    }

    fn other_sentinels(&self) -> impl Iterator<Item = &SentinelNode> {
        self.0.iter().filter(|node| !node.is_me)
    }

    fn write_master(&self, printer: &mut Printer<'_>, master: &SentinelNode, name: &[u8]) {
        let counts = [
            ("num-slaves", &*self.replicas().len().to_string()),
            ("num-other-sentinels", &self.other_sentinels().count().to_string()),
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

    fn write_replica(&self, printer: &mut Printer<'_>, master: &Self) {
        let of_master = [
            ("master-host", &*master.host),
            ("master-port", &master.port.to_string()),
            ("master-link-status", "ok"),
        ];
        self.write(printer, format!("{}:{}", self.host, self.port).as_bytes(), "slave", &of_master);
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
            for node in layout.other_sentinels() {
                node.write(printer, node.id.as_bytes(), "sentinel", &[]);
            }
        }
        // `REPLICAS`, or its former name `SLAVES`.
        (_, Some(master)) => {
            printer.array(layout.replicas().len());
            layout.replicas().iter().for_each(|node| node.write_replica(printer, master));
        }
    }
}
