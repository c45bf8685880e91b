//! Accepts requests that change something from the status page, and from no other web page.
//!
//! - Browsers send the page's host in `Origin`. It must be the host of the request.
//! - If the node requires no keys, this is not enough (DNS rebinding): the owner of a foreign page
//!   can point its name to this node, and the page then has the same host. So the host must be an
//!   IP address or a name that can have no owner.
//! - If the node requires keys, a foreign page does not have the key. Browsers keep it for the
//!   origin of the status page.

use std::net::IpAddr;

use axum::http::{HeaderMap, header};
use waxwing_config::web::{host_and_port, is_loopback_host};

/// The status page may change something only at paths with this prefix.
const PATHS: &str = "/status/";

/// Whether the status page of this node has sent the request.
pub(crate) fn is_own_page(path: &str, headers: &HeaderMap, requires_keys: bool) -> bool {
    path.starts_with(PATHS)
        && is_same_origin(headers)
        && (requires_keys || has_unowned_host(headers))
}

/// Whether a program or the status page has sent the request, to a host without an owner. Browsers
/// send no `Origin` when a page reads from its own host.
pub(crate) fn is_local_request(headers: &HeaderMap) -> bool {
    has_unowned_host(headers) && (!headers.contains_key(header::ORIGIN) || is_same_origin(headers))
}

/// Whether the request comes from a program, or from a page of this machine. Containers reach their
/// host under a name with the reserved ending `.internal`.
pub(crate) fn is_of_this_machine(headers: &HeaderMap) -> bool {
    let is_known = |host: &str| is_unowned(host) || host.ends_with(".internal");
    let is_local = |origin: &str| {
        let page = origin.split_once("://").and_then(|(_, page)| host_and_port(page));
        page.is_some_and(|(host, _)| is_loopback_host(host))
    };
    let host = text(headers, "host").and_then(host_and_port);
    (!headers.contains_key(header::HOST) || host.is_some_and(|(name, _)| is_known(name)))
        && (!headers.contains_key(header::ORIGIN) || text(headers, "origin").is_some_and(is_local))
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

fn is_same_origin(headers: &HeaderMap) -> bool {
    let origin = text(headers, "origin").and_then(|origin| origin.split_once("://"));
    let (Some((_, page)), Some(host)) = (origin, text(headers, "host")) else { return false };
    // Some browsers send this only over TLS and to this machine.
    let is_same_site = text(headers, "sec-fetch-site").is_none_or(|site| site == "same-origin");
    is_same_site && page.eq_ignore_ascii_case(host)
}

fn has_unowned_host(headers: &HeaderMap) -> bool {
    text(headers, "host").and_then(host_and_port).is_some_and(|(name, _)| is_unowned(name))
}

/// Whether this host always means the same address: an IP address, a name of this machine, or
/// a name without a domain.
fn is_unowned(host: &str) -> bool {
    let address = host.trim_start_matches('[').trim_end_matches(']');
    is_loopback_host(host) || address.parse::<IpAddr>().is_ok() || !host.contains('.')
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderMap, HeaderName, HeaderValue};

    use super::is_own_page;

    #[test]
    fn only_the_status_page_may_change_something() {
        let (keys, open) = (true, false);
        for (requires_keys, path, origin, host, site, expected) in [
            (keys, "/status/test", "https://ops.test", "ops.test", "same-origin", true),
            (keys, "/status/test", "https://ops.test", "ops.test", "", true),
            (keys, "/status/test", "https://ops.test", "ops.test", "cross-site", false),
            (keys, "/status/test", "https://evil.test", "ops.test", "", false),
            (keys, "/status/test", "null", "ops.test", "", false),
            (keys, "/v1/publish", "https://ops.test", "ops.test", "", false),
            (open, "/status/test", "http://127.0.0.1:7402", "127.0.0.1:7402", "", true),
            (open, "/status/test", "http://localhost:7402", "localhost:7402", "", true),
            (open, "/status/test", "http://[fd00::1]:7402", "[fd00::1]:7402", "", true),
            (open, "/status/test", "http://node-a:7402", "node-a:7402", "", true),
            (open, "/status/test", "http://localhost:3000", "localhost:7402", "", false),
            (open, "/status/test", "http://evil.test:7402", "evil.test:7402", "same-origin", false),
        ] {
            let mut headers = HeaderMap::new();
            for (name, value) in [("origin", origin), ("host", host), ("sec-fetch-site", site)] {
                if !value.is_empty() {
                    headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
                }
            }
            assert_eq!(is_own_page(path, &headers, requires_keys), expected, "{path} {headers:?}");
        }
    }
}
