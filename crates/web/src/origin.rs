//! Decides which web pages may connect, and answers CORS preflight requests.
//!
//! A node reads no cookies, so a page can't act as a user whose token it lacks. Rails receives the
//! cookies of its sockets, and checks their origin itself.
//!
//! On a node that requires no keys, any page could act as its visitor. Only pages of this machine may
//! connect there, and only under a name of this machine. The owner of a foreign page can let its name
//! lead to this machine. `waxwing dev` also admits the pages that the application's file names.
//!
//! A proxy in front of the node may use cookies. So only listed pages may send theirs, and pages of
//! this machine if the node requires no keys.
//!
//! Only a credential shows which app a page uses. So `check_origin` admits the pages of all apps,
//! and `check_app_origin` follows each authentication.

use std::borrow::Cow;
use std::net::IpAddr;

use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use waxwing_base::types::Namespace;
use waxwing_config::web::{AllowedOrigin, host_and_port, is_loopback_host, is_loopback_origin};
use waxwing_runtime::log;

use super::WebInner;
use super::refusal::Refusal;

/// Time in seconds for which a browser may remember an answer.
const MAX_AGE_S: &str = "86400";
/// A page may send every header but this one, which the node believes if a load balancer sends it.
const FORWARDED_FOR: &str = "x-forwarded-for";

pub(super) const OTHER_ORIGIN: &str = "the app does not allow this page; add the page's origin to \
                                       own_origins or origins of the app in the application's file";

/// Why a page may not connect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum OriginRefused {
    Origin(String),
    Host(String),
}

impl WebInner {
    /// Checks the page that sends a request, and logs a refusal. `is_app` returns whether the request
    /// comes from no page, despite its origin.
    pub(super) fn check_origin(
        &self,
        headers: &HeaderMap,
        is_app: impl FnOnce() -> bool,
    ) -> Result<(), OriginRefused> {
        // Every program on the network may use such a node, so a page gains nothing.
        if self.deps.config.open_development {
            return Ok(());
        }
        // On a development node, any page can create a valid token, because the secret is public.
        let requires_keys = self.is_protected();
        if requires_keys && is_app() || origin_of(headers).is_some_and(|it| self.is_own_origin(it))
        {
            return Ok(());
        }
        check(headers, &self.origins(), requires_keys).inspect_err(|refused| {
            let is_of_dev = self.deps.config.development_token.is_some();
            if is_of_dev || self.origin_log.allows(self.deps.clock.now()) {
                refused.log(is_of_dev);
            }
        })
    }

    /// Checks that a page which has passed `check_origin` may use the namespace of its credential.
    pub(super) fn check_app_origin(
        &self,
        origin: Option<&str>,
        namespace: &Namespace,
    ) -> Result<(), Refusal> {
        let Some(origin) = origin.filter(|_| self.is_protected()) else { return Ok(()) };
        let Some(policy) = self.deps.authenticator.policy() else { return Ok(()) };
        let is_in = |list: &[AllowedOrigin]| list.iter().any(|allowed| allowed.includes(origin));
        let own = policy.app_of(namespace.as_str()).and_then(|app| app.own_origins.as_deref());
        let is_shared = || {
            let shared = self.origins();
            shared.is_empty() || is_in(&shared)
        };
        if own.map_or_else(is_shared, is_in) {
            return Ok(());
        }
        if self.origin_log.allows(self.deps.clock.now()) {
            log::warn!(?origin, %namespace, "refused a web page: {OTHER_ORIGIN}");
        }
        Err(Refusal::new(StatusCode::FORBIDDEN, "other_origin", OTHER_ORIGIN))
    }

    /// Whether an app admits this page beside the shared list. In `waxwing dev`, that is each page
    /// that the application's file names.
    fn is_own_origin(&self, origin: &str) -> bool {
        let Some(policy) = self.deps.broker.authenticator().policy() else { return false };
        if self.is_protected() {
            return policy.has_own_origin(origin);
        }
        let mut named = policy.origins().iter().chain(policy.own_origins());
        self.deps.config.development_token.is_some() && named.any(|it| it.includes(origin))
    }

    /// Whether the node requires keys and is no development node.
    fn is_protected(&self) -> bool {
        self.deps.broker.authenticator().requires_auth() && !self.deps.config.development
    }

    /// The shared origins, of settings and apps. An app's file also serves production, so it
    /// opens no development node under another host name.
    fn origins(&self) -> Cow<'_, [AllowedOrigin]> {
        let listed = &self.deps.config.origins[..];
        match self.deps.broker.authenticator().policy() {
            Some(policy) if !policy.origins().is_empty() && !self.deps.config.development => {
                [listed, policy.origins()].concat().into()
            }
            _ => listed.into(),
        }
    }

    /// Lets the page read the response. The page was checked before.
    pub(super) fn allow_origin(&self, response: &mut Response, origin: Option<HeaderValue>) {
        let Some(origin) = origin else { return };
        let headers = response.headers_mut();
        let is_known = origin.to_str().is_ok_and(|origin| {
            self.origins().iter().any(|allowed| allowed.includes(origin))
                || self.is_own_origin(origin)
                || !self.is_protected() && is_loopback_origin(origin)
        });
        // htmx 2 requests each stream with credentials.
        if is_known {
            let allowed = HeaderValue::from_static("true");
            headers.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, allowed);
        }
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.append(header::VARY, HeaderValue::from_static("origin"));
    }
}

/// The origin of a request. One that is not text matches no list.
pub(super) fn origin_of(headers: &HeaderMap) -> Option<&str> {
    headers.get(header::ORIGIN).map(|origin| origin.to_str().unwrap_or_default())
}

/// Whether the origin of a WebSocket is the address that it connects to, as React Native sends it.
///
/// A foreign page sends the same if its owner lets its name lead to this node. That is impossible for
/// an IP address, for `localhost`, and with TLS, because the node has no certificate for the name.
pub(super) fn is_of_app(headers: &HeaderMap, is_encrypted: bool) -> bool {
    let text = |name: HeaderName| headers.get(name)?.to_str().ok();
    let compare = || {
        let (scheme, origin) = text(header::ORIGIN)?.split_once("://")?;
        let default = match scheme {
            "http" => 80,
            "https" => 443,
            _ => return None,
        };
        let (name, port) = host_and_port(origin)?;
        let (host, host_port) = host_and_port(text(header::HOST)?)?;
        let is_same = name.eq_ignore_ascii_case(host)
            && port.unwrap_or(default) == host_port.unwrap_or(default);
        let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        Some(is_same && (is_address || is_loopback_host(host) || scheme == "https" && is_encrypted))
    };
    compare().unwrap_or(false)
}

/// Programs send no origin.
fn check(
    headers: &HeaderMap,
    allowed: &[AllowedOrigin],
    requires_keys: bool,
) -> Result<(), OriginRefused> {
    let text = |name: HeaderName| {
        headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
    };
    let (origin, host) = (text(header::ORIGIN), text(header::HOST));
    let is_listed = |origin: &str| allowed.iter().any(|allowed| allowed.includes(origin));
    if requires_keys {
        return match origin {
            Some(origin) if !allowed.is_empty() && !is_listed(&origin) => {
                Err(OriginRefused::Origin(origin))
            }
            _ => Ok(()),
        };
    }
    // A listed page can use its own host. It then sends no origin with some requests.
    let is_own_host = |host: &str| {
        host_and_port(host).is_some_and(|(host, _)| is_loopback_host(host))
            || ["http", "https"].iter().any(|scheme| is_listed(&format!("{scheme}://{host}")))
    };
    match (origin, host) {
        (Some(origin), _) if is_listed(&origin) => Ok(()),
        (Some(origin), _) if !is_loopback_origin(&origin) => Err(OriginRefused::Origin(origin)),
        (_, Some(host)) if !is_own_host(&host) => Err(OriginRefused::Host(host)),
        _ => Ok(()),
    }
}

impl OriginRefused {
    /// Logs the refusal with the setting that would allow it.
    fn log(&self, is_of_dev: bool) {
        match self {
            // `waxwing dev` finds these two in the log, and prints them with its advice.
            Self::Origin(origin) if is_of_dev => {
                log::warn!("refused the origin {}; no app lists it", origin.escape_debug());
            }
            Self::Host(host) if is_of_dev => {
                log::warn!("refused the host name {}; it is not local", host.escape_debug());
            }
            Self::Origin(origin) => log::warn!(
                ?origin,
                "refused a web page; if it is yours, add its origin to origins in the application's file, or to web.origins"
            ),
            Self::Host(host) => log::warn!(
                ?host,
                "refused a request for another host name; use localhost, require keys, or add the name to web.origins"
            ),
        }
    }
}

/// The answer to a CORS preflight request. Libraries and tracing add headers of their own.
pub(super) fn preflight(request: &HeaderMap) -> Response {
    let methods = [Method::GET, Method::POST, Method::PUT, Method::DELETE].map(|it| it.to_string());
    let lines = request.get_all(header::ACCESS_CONTROL_REQUEST_HEADERS).iter();
    let names = lines.filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(','));
    // In an answer, `*` would allow all headers.
    let is_allowed = |name: &&str| *name != "*" && !name.eq_ignore_ascii_case(FORWARDED_FOR);
    let allowed: Vec<&str> = names.map(str::trim).filter(is_allowed).collect();
    let headers = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, methods.join(", ")),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, allowed.join(", ")),
        (header::ACCESS_CONTROL_MAX_AGE, MAX_AGE_S.to_owned()),
    ];
    (StatusCode::NO_CONTENT, headers).into_response()
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests {
    use axum::http::{HeaderMap, HeaderValue, header};
    use waxwing_config::web::AllowedOrigin;
    use waxwing_config::{Config, Sources};

    use super::{OriginRefused, check, is_of_app};

    fn origins(text: &str) -> Vec<AllowedOrigin> {
        let env = vec![("WAXWING_WEB_ORIGINS".to_owned(), text.into())];
        let sources = Sources { env, ..Sources::default() };
        Config::load(sources).unwrap().config.web.origins
    }

    #[test]
    fn rebound_name_is_no_app() {
        for (origin, host, is_encrypted, expected) in [
            ("https://push.example.com", "push.example.com", true, true),
            ("https://push.example.com:443", "PUSH.example.com", true, true),
            ("http://192.0.2.7:7404", "192.0.2.7:7404", false, true),
            ("http://[2001:db8::7]:7404", "[2001:db8::7]:7404", false, true),
            ("http://localhost:7404", "localhost:7404", false, true),
            ("http://evil.test:7404", "evil.test:7404", false, false),
            ("http://evil.test", "evil.test", true, false),
            ("https://evil.test:7404", "evil.test:7404", false, false),
            ("https://evil.test", "push.example.com", true, false),
            ("https://push.example.com:8443", "push.example.com", true, false),
            ("http://192.0.2.7", "192.0.2.7:7404", false, false),
            ("null", "null", true, false),
        ] {
            let headers = [(header::ORIGIN, origin), (header::HOST, host)];
            let headers = headers.map(|(name, value)| (name, HeaderValue::from_static(value)));
            let found = is_of_app(&HeaderMap::from_iter(headers), is_encrypted);
            assert_eq!(found, expected, "{origin} {host}");
        }
    }

    #[test]
    fn pages_of_other_sites_are_refused() {
        let page = "https://app.example.com";
        let (local, name) = (Some("localhost:7404"), Some("app.example.com"));
        let (foreign, foreign_name) = (Some("https://evil.test"), Some("evil.test"));
        // Whether the node requires keys, the listed origins, the headers, and what is refused.
        for (requires_keys, listed, origin, host, expected) in [
            (true, "", foreign, name, None),
            (true, page, Some(page), name, None),
            (true, page, None, name, None),
            (true, page, foreign, name, foreign),
            (true, page, Some("null"), name, Some("null")),
            (false, "", None, local, None),
            (false, "", None, None, None),
            (false, "", Some("http://localhost:3000"), local, None),
            (false, "", Some("http://localhost:3000"), foreign_name, foreign_name),
            (false, "", foreign, local, foreign),
            (false, "", None, foreign_name, foreign_name),
            (false, page, Some(page), name, None),
            (false, page, None, name, None),
            (false, page, None, foreign_name, foreign_name),
            (false, page, foreign, name, foreign),
        ] {
            let mut headers = HeaderMap::new();
            for (name, value) in [(header::ORIGIN, origin), (header::HOST, host)] {
                if let Some(value) = value {
                    headers.insert(name, HeaderValue::from_static(value));
                }
            }
            let refused = check(&headers, &origins(listed), requires_keys).err();
            let refused = refused.map(|refused| match refused {
                OriginRefused::Origin(text) | OriginRefused::Host(text) => text,
            });
            assert_eq!(refused.as_deref(), expected, "{listed:?} {headers:?}");
        }
    }
}
