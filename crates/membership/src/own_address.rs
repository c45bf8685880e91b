//! The address that other nodes use for this one. If it is a name, DNS may know it late, or may
//! still have the address of an earlier host. Both happen when Kubernetes replaces a pod.
//! Debian and Ubuntu resolve a host's own name to loopback, which other hosts can't use.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_config::source_address;
use waxwing_runtime::supervise::backoff::Backoff;
use waxwing_runtime::{log, net};

use super::config::MembershipError;
use super::seeds::OwnAddresses;

/// The search for seeds waits for this lookup.
const LOOK_UP_WITHIN: Duration = Duration::from_secs(2);
const RETRY_FIRST: Duration = Duration::from_millis(500);
const RETRY_MOST: Duration = Duration::from_secs(5);
/// Time between the first and the last reply that proves a wrong address. In this time, a node that
/// others can reach receives gossip.
const PROVEN_AFTER: Duration = Duration::from_millis(800);
/// Without a reply for this time, the proof is outdated.
const PROVEN_FOR: Duration = Duration::from_secs(5);

/// Resolves the advertised peer address. Waits until a name has an address. The address must have
/// the socket's IP version, and be valid on every host.
pub(super) async fn resolve(
    advertised: &str,
    bound: SocketAddr,
) -> Result<SocketAddr, MembershipError> {
    resolve_with(advertised, || look_up(advertised, bound)).await
}

async fn resolve_with<F: Future<Output = io::Result<SocketAddr>>>(
    advertised: &str,
    mut look_up: impl FnMut() -> F,
) -> Result<SocketAddr, MembershipError> {
    let mut backoff = Backoff::new(RETRY_FIRST, RETRY_MOST);
    let mut tries: u32 = 0;
    loop {
        let source = match look_up().await {
            Ok(address) if address.ip().is_unspecified() || address.port() == 0 => {
                return Err(MembershipError::Unreachable { address });
            }
            Ok(address) => return Ok(address),
            Err(error) => error,
        };
        if is_literal(advertised) {
            return Err(MembershipError::Resolve { address: advertised.to_owned(), source });
        }
        tries += 1;
        // Few lines, even if it takes long.
        if tries.is_power_of_two() {
            log::warn!(
                advertised,
                error = %source,
                tries,
                "cannot resolve this node's advertised peer address; trying again"
            );
        }
        tokio::time::sleep(backoff.next(getrandom::u64().unwrap_or(0))).await;
    }
}

/// Returns the new address of the advertised name, if the known one is outdated. `is_wrong` is true
/// if other nodes cannot reach the known one.
pub(super) async fn changed(
    advertised: &str,
    own: OwnAddresses,
    is_wrong: bool,
) -> Option<SocketAddr> {
    if is_literal(advertised) {
        return None;
    }
    let looked_up = tokio::time::timeout(LOOK_UP_WITHIN, look_up(advertised, own.bound)).await;
    let new = looked_up.ok()?.ok()?;
    // Behind NAT, a host has none of its advertised addresses. Only `is_wrong` shows a change then.
    let is_outdated = is_wrong || net::is_own(new.ip()) && !net::is_own(own.advertised.ip());
    let is_usable = !is_loopback_name(advertised, OwnAddresses { advertised: new, ..own });
    (new != own.advertised && is_outdated && is_usable).then_some(new)
}

/// Whether the advertised address is a name that only this host resolves to loopback.
pub(super) fn is_loopback_name(advertised: &str, own: OwnAddresses) -> bool {
    own.advertised.ip().is_loopback()
        && !own.bound.ip().is_loopback()
        && !is_literal(advertised)
        && !advertised.starts_with("localhost:")
}

/// Returns the address from which this host sends to the first of `others` that is not on loopback.
pub(super) fn towards(others: &[SocketAddr], own: OwnAddresses) -> Option<SocketAddr> {
    let mut others = others.iter().filter(|other| !other.ip().is_loopback());
    let ip = others.find_map(|other| source_address((own.bound.ip(), 0), *other))?;
    log::info!(
        resolved = %own.advertised.ip(), used = %ip,
        "this node's name resolves to loopback, probably by /etc/hosts; gossip uses the host's address"
    );
    Some(SocketAddr::new(ip, own.advertised.port()))
}

fn is_literal(advertised: &str) -> bool {
    advertised.parse::<SocketAddr>().is_ok()
}

/// Prefers an address of this host, if the name has several.
async fn look_up(advertised: &str, bound: SocketAddr) -> io::Result<SocketAddr> {
    let found = tokio::net::lookup_host(advertised).await?;
    let found: Vec<_> = found.filter(|address| address.is_ipv4() == bound.is_ipv4()).collect();
    let own = found.iter().find(|address| found.len() > 1 && net::is_own(address.ip()));
    let none = || io::Error::other("no address of the peer port's IP version");
    own.or_else(|| found.first()).copied().ok_or_else(none)
}

/// Replies of seeds to this node's probes, while it knows no other member. They go to the source of
/// the probe. If they arrive and gossip does not, the advertised address is wrong.
#[derive(Debug, Default)]
pub(super) struct ProbeReplies(Option<Replies>);

#[derive(Debug, Clone, Copy)]
struct Replies {
    source: SocketAddr,
    first: Time,
    last: Time,
}

impl ProbeReplies {
    /// `source` is the address from which the seed received the probe. Returns true for the first
    /// reply, and for the first one after a longer time.
    pub(super) fn add(&mut self, source: SocketAddr, now: Time) -> bool {
        let recent = self.0.filter(|replies| now.since(replies.last) < PROVEN_FOR);
        let first = recent.map_or(now, |replies| replies.first);
        self.0 = Some(Replies { source, first, last: now });
        recent.is_none()
    }

    /// Returns the source of this node's datagrams if its advertised address is wrong.
    pub(super) fn proof(&self, now: Time) -> Option<SocketAddr> {
        let Replies { source, first, last } = self.0?;
        let is_proven = last.since(first) >= PROVEN_AFTER && now.since(last) < PROVEN_FOR;
        is_proven.then_some(source)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    #[test]
    fn only_a_host_name_on_loopback_is_replaced() {
        for (text, resolved, bound, wanted) in [
            ("web-a:7401", "127.0.1.1:7401", "0.0.0.0:7401", true),
            ("web-a:7401", "192.0.2.1:7401", "0.0.0.0:7401", false),
            ("web-a:7401", "127.0.1.1:7401", "127.0.1.1:7401", false),
            ("localhost:7401", "127.0.0.1:7401", "0.0.0.0:7401", false),
            ("127.0.1.1:7401", "127.0.1.1:7401", "0.0.0.0:7401", false),
        ] {
            let own = OwnAddresses { bound: address(bound), advertised: address(resolved) };
            assert_eq!(is_loopback_name(text, own), wanted, "{text} at {resolved}");
            assert_eq!(towards(&[address("127.0.0.1:7411")], own), None);
        }
    }

    #[tokio::test]
    async fn outdated_address_of_a_name_is_replaced() {
        // This address is reserved for documentation, so no host has it.
        let old = address("192.0.2.1:7401");
        let here = address("127.0.0.1:7401");
        let bound = address("0.0.0.0:7401");
        for (advertised, known, is_wrong, expected) in [
            ("localhost:7401", old, false, Some(here)),
            ("localhost:7401", here, true, None),
            // The known address belongs to this host, and may have another name.
            ("localhost:7401", address("127.0.0.9:7401"), false, None),
            ("localhost:7401", address("127.0.0.9:7401"), true, Some(here)),
            ("127.0.0.1:7401", old, true, None),
        ] {
            let own = OwnAddresses { bound, advertised: known };
            let found = changed(advertised, own, is_wrong).await;
            assert_eq!(found, expected, "{advertised}, {known}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn name_without_an_address_is_tried_again() {
        let unknown = || Err(io::Error::other("no such name"));
        let mut answers = vec![Ok(address("10.0.0.5:7401")), unknown(), unknown(), unknown()];
        let look_up = || std::future::ready(answers.pop().unwrap());
        assert_eq!(resolve_with("pod:7401", look_up).await.unwrap(), address("10.0.0.5:7401"));
    }

    #[tokio::test]
    async fn address_that_is_valid_nowhere_is_an_error() {
        let bound = address("0.0.0.0:7401");
        for advertised in ["0.0.0.0:7401", "10.0.0.5:0", "[fd00::5]:7401"] {
            assert!(resolve(advertised, bound).await.is_err(), "{advertised}");
        }
        assert_eq!(resolve("10.0.0.5:7401", bound).await.unwrap(), address("10.0.0.5:7401"));
    }

    #[test]
    fn only_repeated_recent_replies_are_a_proof() {
        let source = address("10.0.0.5:7401");
        let at = Time::from_millis;
        let mut replies = ProbeReplies::default();
        assert!(replies.add(source, at(1_000)));
        assert_eq!(replies.proof(at(2_500)), None);
        assert!(!replies.add(source, at(2_000)));
        assert_eq!(replies.proof(at(6_999)), Some(source));
        assert_eq!(replies.proof(at(7_000)), None);
        assert!(replies.add(source, at(9_000)));
        assert_eq!(replies.proof(at(9_000)), None);
    }
}
