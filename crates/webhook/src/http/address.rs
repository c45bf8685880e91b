//! Checks the IP addresses of handlers.
//!
//! An operator configures a name, whose IP address can change. The node must not call services that
//! trust every request from its host, such as the metadata service of a cloud. It also must not
//! send users' data over the internet without TLS.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Metadata services of clouds without a link-local address.
const METADATA: [IpAddr; 3] = [
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
    IpAddr::V6(Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254)),
];

/// Returns an error if a handler must not have this IP address. Public addresses need TLS. The
/// error completes the sentence "the address …".
pub(super) fn check(address: IpAddr, is_tls: bool) -> Result<(), &'static str> {
    let address = address.to_canonical();
    let (is_of_host, is_private) = match address {
        IpAddr::V4(ip) => {
            let [first, second, ..] = ip.octets();
            let is_of_host =
                first != 0 && !ip.is_link_local() && !ip.is_multicast() && !ip.is_broadcast();
            // 100.64.0.0/10 connects the machines of a provider.
            let is_shared = first == 100 && second & 0xc0 == 64;
            (is_of_host, ip.is_loopback() || ip.is_private() || is_shared)
        }
        IpAddr::V6(ip) => {
            let is_of_host =
                !ip.is_unspecified() && !ip.is_unicast_link_local() && !ip.is_multicast();
            (is_of_host, ip.is_loopback() || ip.is_unique_local())
        }
    };
    if METADATA.contains(&address) || !is_of_host {
        return Err(
            "can't be a handler: it is link-local, multicast, unspecified or a metadata service",
        );
    }
    if !is_tls && !is_private {
        return Err("is public, so the url of the handler must begin with https://");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::check;

    #[test]
    fn address_needs_tls_or_is_refused() {
        let (never, tls, always) = ((false, false), (true, false), (true, true));
        for (addresses, expected) in [
            (
                &[
                    "0.0.0.0",
                    "0.1.2.3",
                    "169.254.0.1",
                    "169.254.169.254",
                    "224.0.0.1",
                    "255.255.255.255",
                    "100.100.100.200",
                    "::",
                    "fe80::1",
                    "febf::1",
                    "ff02::1",
                    "fd00:ec2::254",
                    "::ffff:0.0.0.0",
                    "::ffff:169.254.169.254",
                ][..],
                never,
            ),
            (
                &[
                    "9.255.255.255",
                    "11.0.0.0",
                    "172.15.255.255",
                    "172.32.0.0",
                    "192.167.255.255",
                    "192.169.0.0",
                    "100.63.255.255",
                    "100.128.0.0",
                    "203.0.113.1",
                    "::ffff:203.0.113.1",
                    "2001:db8::1",
                    "fbff::1",
                ],
                tls,
            ),
            (
                &[
                    "127.0.0.1",
                    "127.9.9.9",
                    "10.0.0.1",
                    "10.255.255.255",
                    "172.16.0.1",
                    "172.31.255.255",
                    "192.168.1.1",
                    "100.64.0.0",
                    "100.127.255.255",
                    "::1",
                    "fc00::1",
                    "fdff::1",
                    "::ffff:10.0.0.1",
                ],
                always,
            ),
        ] {
            for address in addresses {
                let allows = |is_tls| check(address.parse().unwrap(), is_tls).is_ok();
                assert_eq!((allows(true), allows(false)), expected, "{address}");
            }
        }
    }
}
