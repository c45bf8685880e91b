//! Names the host and the commands for an operator.

use waxwing_membership::Member;

/// The host of a member, such as `host 10.0.0.7 of node c`.
pub(super) fn place(member: &Member) -> String {
    let (name, addresses) = (&member.name, &member.addresses);
    let all = [&addresses.peer, &addresses.grpc, &addresses.http];
    match all.into_iter().find_map(|address| host(address)) {
        Some(host) => format!("host {host} of node {name}"),
        None => format!("the host of node {name}"),
    }
}

/// The host of `host:port`, without the brackets of an IPv6 address.
fn host(address: &str) -> Option<&str> {
    let (host, _) = address.rsplit_once(':')?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    (!host.is_empty()).then_some(host)
}

/// A command for this member, such as `waxwing members --node 10.0.0.7:7400`.
pub(super) fn command(member: &Member, words: &str) -> String {
    match member.addresses.grpc.as_str() {
        "" => format!("waxwing {words}"),
        address => format!("waxwing {words} --node {address}"),
    }
}
