//! Lets a command use the variables of the clients, `WAXWING_NODES` and `WAXWING_CA`.
//!
//! Invariant: a variable applies only if the command would fail without it. So a command continues
//! to use a node on the default port, and a node without TLS.

use std::io::{Read as _, Write as _};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use waxwing_client::app::variable;

use super::Globals;
use super::globals::node_address;

const NODES: &str = "WAXWING_NODES";
const PROBE_TIME_MAX: Duration = Duration::from_secs(1);
/// A server with TLS answers the start of HTTP/2 with a record of this type.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const TLS_ALERT: u8 = 21;

/// `has_nodes` and `has_authority` are true if an option or another variable has set them.
pub(super) fn apply(
    globals: &mut Globals,
    has_nodes: bool,
    has_authority: bool,
) -> Result<(), String> {
    let nodes = variable(NODES).filter(|it| !it.trim_matches([',', ' ']).is_empty());
    let nodes = nodes.filter(|_| !has_nodes && connect(&globals.node).is_none());
    if let Some(nodes) = &nodes {
        let parsed = nodes.split(',').filter(|it| !it.trim().is_empty()).map(node_address);
        globals.node = parsed.collect::<Result<_, _>>().map_err(|why| format!("{NODES}: {why}"))?;
    }
    if let Some(file) = variable("WAXWING_CA").filter(|_| !has_authority)
        && (nodes.is_some() || uses_tls(&globals.node))
    {
        globals.tls_ca = Some(file.into());
    }
    Ok(())
}

/// Connects to the first node that listens.
fn connect(nodes: &[String]) -> Option<TcpStream> {
    let mut addresses = nodes.iter().filter_map(|node| node.to_socket_addrs().ok()).flatten();
    addresses.find_map(|address| TcpStream::connect_timeout(&address, PROBE_TIME_MAX).ok())
}

fn uses_tls(nodes: &[String]) -> bool {
    let Some(mut node) = connect(nodes) else { return false };
    let mut first = [0];
    let sent =
        node.set_read_timeout(Some(PROBE_TIME_MAX)).and_then(|()| node.write_all(HTTP2_PREFACE));
    sent.and_then(|()| node.read_exact(&mut first)).is_ok() && first == [TLS_ALERT]
}
