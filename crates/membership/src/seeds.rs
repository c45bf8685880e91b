//! Resolves the addresses of seeds. Every attempt resolves them again, because DNS records change.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use waxwing_runtime::log;

const RESOLVE_WITHIN: Duration = Duration::from_secs(2);

/// The addresses of this node.
#[derive(Debug, Clone, Copy)]
pub(super) struct OwnAddresses {
    pub(super) bound: SocketAddr,
    pub(super) advertised: SocketAddr,
}

/// The result of resolving one seed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Lookup {
    pub(super) seed: String,
    /// Addresses that the socket can send to, without this node's own.
    pub(super) addresses: Vec<SocketAddr>,
    /// Why the seed has no address. `None` for a seed that is this node itself.
    pub(super) failed: Option<String>,
    /// The seed is a DNS name that leads neither to this node nor to this machine's loopback.
    pub(super) lacks_own: bool,
}

impl Lookup {
    /// Whether the seed may be another node than this one.
    pub(super) const fn may_be_other(&self) -> bool {
        self.failed.is_some() || !self.addresses.is_empty()
    }
}

/// Returns every address of every seed once, without this node's own. A seed that does not resolve
/// is left out, and may resolve at the next attempt.
pub(super) async fn resolve(seeds: &[String], own: OwnAddresses) -> Vec<SocketAddr> {
    addresses(&look_up(seeds, own).await)
}

pub(super) async fn look_up(seeds: &[String], own: OwnAddresses) -> Vec<Lookup> {
    join_all(seeds.iter().map(|seed| look_up_one(seed, own))).await
}

pub(super) fn addresses(lookups: &[Lookup]) -> Vec<SocketAddr> {
    let mut addresses: Vec<_> =
        lookups.iter().flat_map(|lookup| lookup.addresses.iter().copied()).collect();
    addresses.sort_unstable();
    addresses.dedup();
    addresses
}

async fn look_up_one(seed: &str, own: OwnAddresses) -> Lookup {
    let looked_up = tokio::time::timeout(RESOLVE_WITHIN, tokio::net::lookup_host(seed)).await;
    let mut lacks_own = seed.parse::<SocketAddr>().is_err();
    let (addresses, failed) = match looked_up {
        Ok(Ok(found)) => {
            let found: Vec<_> = found.collect();
            lacks_own &= !found.iter().any(|it| own.is(*it) || it.ip().is_loopback());
            let others: Vec<_> = found.iter().copied().filter(|it| own.other(*it)).collect();
            let wrong = others.is_empty() && !found.iter().any(|it| own.is(*it));
            let why = "has no address of the peer port's IP version";
            (others, wrong.then(|| why.to_owned()))
        }
        Ok(Err(error)) => (Vec::new(), Some(error.to_string())),
        Err(_) => (Vec::new(), Some(format!("the DNS lookup took longer than {RESOLVE_WITHIN:?}"))),
    };
    if let Some(why) = &failed {
        log::debug!(seed, why, "cannot resolve a seed");
    }
    Lookup { seed: seed.to_owned(), addresses, failed, lacks_own }
}

/// Describes the seeds if none of them was heard. Returns `None` if one was heard, or if this node
/// is its own only seed.
pub(super) fn unanswered(lookups: &[Lookup], heard: impl Fn(SocketAddr) -> bool) -> Option<String> {
    const SHOWN: usize = 5;
    let others: Vec<_> = lookups.iter().filter(|lookup| lookup.may_be_other()).collect();
    if others.is_empty() || others.iter().any(|it| it.addresses.iter().any(|at| heard(*at))) {
        return None;
    }
    let mut names: Vec<_> = others
        .iter()
        .take(SHOWN)
        .map(|Lookup { seed, failed, .. }| match failed {
            Some(why) => format!("{seed} ({why})"),
            None => seed.clone(),
        })
        .collect();
    if others.len() > SHOWN {
        names.push(format!("{} more", others.len() - SHOWN));
    }
    Some(names.join(", "))
}

impl OwnAddresses {
    /// Whether a datagram to this address comes back to this node.
    pub(super) fn is(&self, address: SocketAddr) -> bool {
        let any_own = self.bound.ip().is_unspecified()
            && address.port() == self.bound.port()
            && (address.ip().is_loopback() || address.ip().is_unspecified());
        address == self.bound || address == self.advertised || any_own
    }

    fn other(&self, address: SocketAddr) -> bool {
        !self.is(address) && address.is_ipv4() == self.bound.is_ipv4()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_seeds_are_named() {
        let at = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        let seed = |seed: &str, addresses: &[SocketAddr], failed: Option<&str>| Lookup {
            lacks_own: false,
            seed: seed.to_owned(),
            addresses: addresses.to_vec(),
            failed: failed.map(str::to_owned),
        };
        let (own, b) = (seed("own:1", &[], None), seed("b:2", &[at(2)], None));
        let lost = seed("lost:3", &[], Some("no such name"));
        for (lookups, heard, expected) in [
            (vec![], None, None),
            (vec![own.clone()], None, None),
            (vec![own, b.clone()], None, Some("b:2")),
            (vec![b.clone(), lost.clone()], None, Some("b:2, lost:3 (no such name)")),
            (vec![b.clone(), lost], Some(at(2)), None),
            (vec![b; 7], None, Some("b:2, b:2, b:2, b:2, b:2, 2 more")),
        ] {
            let text = unanswered(&lookups, |address| Some(address) == heard);
            assert_eq!(text.as_deref(), expected);
        }
    }

    #[tokio::test]
    async fn resolved_addresses_are_unique_and_exclude_this_node() {
        let seeds = |seeds: &[&str]| seeds.iter().map(|&seed| seed.to_owned()).collect::<Vec<_>>();
        let own = OwnAddresses {
            advertised: "10.0.0.5:7401".parse().unwrap(),
            bound: "0.0.0.0:7401".parse().unwrap(),
        };
        for (given, expected) in [
            (seeds(&[]), vec![]),
            (seeds(&["127.0.0.1:7411", "127.0.0.1:7411"]), vec!["127.0.0.1:7411"]),
            (seeds(&["10.0.0.5:7401", "127.0.0.1:7401", "10.0.0.6:7401"]), vec!["10.0.0.6:7401"]),
            (seeds(&["no port", "127.0.0.1:99999", ""]), vec![]),
            (seeds(&["[::1]:7401"]), vec![]),
        ] {
            let expected: Vec<SocketAddr> =
                expected.into_iter().map(|address| address.parse().unwrap()).collect();
            assert_eq!(resolve(&given, own).await, expected, "{given:?}");
        }
    }
}
