//! Parses addresses. An address to listen on needs an IP address and a port. An address to connect
//! to needs a host and a port.

use std::net::{IpAddr, SocketAddr};

use waxwing_base::types::address::check;

use super::value::{InvalidValue, quoted};

/// Parses `127.0.0.1:7400`, `[::1]:7400` or `localhost:7400`. Port 0 selects a free port.
pub(super) fn listen(text: &str) -> Result<SocketAddr, InvalidValue> {
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    if let Some(port) = text.strip_prefix("localhost:").and_then(|port| port.parse().ok()) {
        return Ok(SocketAddr::new(IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), port));
    }
    if let Ok(port) = text.strip_prefix(':').unwrap_or(text).parse::<u16>() {
        return Err(format!(
            "is {}, a port without an address; write \"127.0.0.1:{port}\", or \"0.0.0.0:{port}\" for all addresses",
            quoted(text)
        ));
    }
    if text.parse::<IpAddr>().is_ok() {
        return Err(format!("is {}; add a port, as in \"127.0.0.1:7400\"", quoted(text)));
    }
    Err(format!(
        "is {}; must be IP:PORT, such as \"127.0.0.1:7400\" or \"[::1]:7400\"",
        quoted(text)
    ))
}

/// Parses the `HOST:PORT` of another node.
pub fn dial(text: &str) -> Result<String, InvalidValue> {
    check(text).map_err(|misread| misread.to_string())?;
    let wrong = |why: &str| Err(format!("{} is not an address; {why}", quoted(text)));
    let Some((host, port)) = text.rsplit_once(':') else {
        return wrong("must be HOST:PORT, such as \"10.0.0.5:7401\"");
    };
    match port.parse::<u16>() {
        Ok(0) | Err(_) => return wrong("the port must be 1 to 65535"),
        Ok(_) => {}
    }
    if let Some(inner) = host.strip_prefix('[') {
        let valid =
            inner.strip_suffix(']').is_some_and(|ip| ip.parse::<std::net::Ipv6Addr>().is_ok());
        return if valid {
            Ok(text.to_owned())
        } else {
            wrong("the text in brackets must be an IPv6 address")
        };
    }
    if host.contains(':') {
        return wrong("write an IPv6 address in brackets, as in \"[::1]:7401\"");
    }
    let valid = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    if host.is_empty() || 253 < host.len() || !host.chars().all(valid) {
        return wrong("the host must be a name or an IP address");
    }
    Ok(text.to_owned())
}

/// Like `dial`, but for the address that other hosts receive. They cannot connect to 0.0.0.0.
pub(super) fn advertise(text: &str) -> Result<String, InvalidValue> {
    let unspecified = text.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified());
    if unspecified {
        return Err(format!(
            "is {}; other hosts cannot connect to it, so set an address that they can reach",
            quoted(text)
        ));
    }
    dial(text)
}

/// Whether a connection to this address stays on this host. A host name other than `localhost` may
/// lead anywhere.
pub fn is_near(dialed: &str) -> bool {
    let host = dialed.rsplit_once(':').map_or(dialed, |(host, _)| host);
    let ip = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || ip.parse().is_ok_and(is_loopback)
}

pub(super) fn is_loopback(ip: IpAddr) -> bool {
    ip.to_canonical().is_loopback()
}

#[cfg(test)]
mod tests {
    #[test]
    fn misread_addresses_are_refused_everywhere() {
        for (text, expected) in [
            ("7401", "write 127.0.0.1:7401"),
            (":7401", "write 127.0.0.1:7401"),
            ("1.2:7401", "means the IPv4 address 1.0.0.2"),
            ("0x7f.1:7401", "means the IPv4 address 127.0.0.1"),
        ] {
            for parse in [super::dial, super::advertise] {
                let error = parse(text).unwrap_err();
                assert!(error.contains(expected), "{text}: {error}");
            }
            assert!(super::listen(text).is_err(), "{text}");
        }
        for text in ["7401", ":7401"] {
            let error = super::listen(text).unwrap_err();
            assert!(error.contains("write \"127.0.0.1:7401\""), "{error}");
        }
        assert_eq!(super::dial("app_waxwing_1:7401").as_deref(), Ok("app_waxwing_1:7401"));
    }

    #[test]
    fn loopback_addresses_stay_on_this_host() {
        for (dialed, is_near) in [
            ("127.0.0.1:7400", true),
            ("127.8.0.1:7400", true),
            ("[::1]:7400", true),
            ("[::ffff:127.0.0.1]:7400", true),
            ("localhost:7400", true),
            ("10.0.0.5:7400", false),
            ("[fe80::1]:7400", false),
            ("localhost.example.com:7400", false),
            ("a:7400", false),
        ] {
            assert_eq!(super::is_near(dialed), is_near, "{dialed}");
        }
    }
}
