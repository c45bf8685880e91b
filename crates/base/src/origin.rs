//! Origins of web pages, as settings list them and as browsers send them.

use std::fmt;

/// The origin of web pages. Without a scheme or port, it includes all of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AllowedOrigin {
    scheme: Option<Box<str>>,
    /// In lower case. An IPv6 address has its brackets.
    host: Box<str>,
    port: Option<u16>,
    /// Whether subdomains of `host` are meant, and not the host itself.
    is_for_subdomains: bool,
}

/// Scheme, host and port of a page, as its browser sends them.
pub type OriginParts<'a> = (&'a str, &'a str, Option<u16>);

impl AllowedOrigin {
    /// Parses `https://app.example.com`, `app.example.com:8443` or `*.example.com`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.strip_suffix('/').unwrap_or(text);
        let (scheme, rest) = match text.split_once("://") {
            Some((scheme, rest)) => (Some(scheme.to_ascii_lowercase().into()), rest),
            None => (None, text),
        };
        let (is_for_subdomains, rest) = match rest.strip_prefix("*.") {
            Some(rest) => (true, rest),
            None => (false, rest),
        };
        let (host, port) = host_and_port(rest)?;
        let is_valid =
            |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | '[' | ']' | ':');
        if host.is_empty() || !host.chars().all(is_valid) {
            return None;
        }
        Some(Self { scheme, host: host.to_ascii_lowercase().into(), port, is_for_subdomains })
    }

    /// Whether a page with this `Origin` header is meant.
    pub fn includes(&self, origin: &str) -> bool {
        let Some((scheme, host, port)) = parts(origin) else { return false };
        let host = host.to_ascii_lowercase();
        let is_host = if self.is_for_subdomains {
            host.strip_suffix(&*self.host).is_some_and(|sub| sub.len() > 1 && sub.ends_with('.'))
        } else {
            *host == *self.host
        };
        is_host
            && self.scheme.as_ref().is_none_or(|wanted| scheme.eq_ignore_ascii_case(wanted))
            && (self.port.is_none() || self.port == port.or_else(|| default_port(scheme)))
    }
}

impl fmt::Display for AllowedOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(scheme) = &self.scheme {
            write!(f, "{scheme}://")?;
        }
        f.write_str(if self.is_for_subdomains { "*." } else { "" })?;
        f.write_str(&self.host)?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

fn default_port(scheme: &str) -> Option<u16> {
    match scheme {
        "http" => Some(80),
        "https" => Some(443),
        _ => None,
    }
}

/// The parts of an `Origin` header. `None` for `null`, which sandboxed pages and files send.
pub fn parts(origin: &str) -> Option<OriginParts<'_>> {
    let (scheme, rest) = origin.split_once("://")?;
    let (host, port) = host_and_port(rest)?;
    Some((scheme, host, port))
}

/// Splits `HOST[:PORT]`. An IPv6 address keeps its brackets. `None` if the port is invalid.
pub fn host_and_port(text: &str) -> Option<(&str, Option<u16>)> {
    match text.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => Some((host, Some(port.parse().ok()?))),
        _ => Some((text, None)),
    }
}
