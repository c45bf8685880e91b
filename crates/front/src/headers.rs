//! The `waxwing-*` headers of a request, and the namespace that the request names.
//!
//! Invariant: a front uses each such header, or refuses the request.

use axum::http::{HeaderMap, HeaderName};
use waxwing_base::types::Namespace;

use super::request::percent_decode;

pub const NAMESPACE: &str = "waxwing-namespace";
pub const EVENT: &str = "waxwing-event";
pub const DEV_TOKEN: &str = "waxwing-dev-token";

// A lookup by a text would parse the name in each request.
static NAMESPACE_HEADER: HeaderName = HeaderName::from_static(NAMESPACE);
pub static EVENT_HEADER: HeaderName = HeaderName::from_static(EVENT);
pub static DEV_TOKEN_HEADER: HeaderName = HeaderName::from_static(DEV_TOKEN);

/// Why the headers or the namespace of a request are invalid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BadRequest {
    pub code: &'static str,
    pub message: String,
}

/// Refuses a `waxwing-*` header that has two values, or that the request does not use. All requests
/// use `NAMESPACE`.
pub fn check(headers: &HeaderMap, uses: impl Fn(&str) -> bool) -> Result<(), BadRequest> {
    for (name, value) in headers.iter().filter(|(name, _)| name.as_str().starts_with("waxwing-")) {
        let fault = match name.as_str() {
            _ if headers.get(name) != Some(value) => "has two values; send one",
            name if name == NAMESPACE || uses(name) => continue,
            EVENT => "is only for POST /v1/topics/TOPIC/publish; remove it",
            _ => "has no meaning in this request; check its spelling, or remove it",
        };
        let message = format!("the header {:.64} {fault}", name.as_str());
        return Err(BadRequest { code: "bad_header", message });
    }
    Ok(())
}

/// The namespace in the header or in the query. `None` if the request names none.
pub fn namespace(
    headers: &HeaderMap,
    query: Option<&str>,
) -> Result<Option<Namespace>, BadRequest> {
    let header =
        headers.get(&NAMESPACE_HEADER).map(|it| parse(&String::from_utf8_lossy(it.as_bytes())));
    let Some(query) = query.filter(|it| it.contains("namespace")) else {
        return header.transpose();
    };
    let parameters = query.split('&').filter_map(|it| it.split_once('='));
    parameters.filter(|(name, _)| matches!(*name, "namespace" | NAMESPACE)).try_fold(
        header.transpose()?,
        |named, (_, value)| {
            same_namespace(named, percent_decode(value).as_deref().unwrap_or(value))
        },
    )
}

/// The namespace of a request that has a second place for it. An empty `other` names none.
pub fn same_namespace(
    named: Option<Namespace>,
    other: &str,
) -> Result<Option<Namespace>, BadRequest> {
    match named {
        _ if other.is_empty() => Ok(named),
        Some(named) if named.as_str() != other => {
            let message = format!(
                "the request is for the namespace {named}, but also names {other:.64}; send one request for each namespace"
            );
            Err(BadRequest { code: "bad_namespace", message })
        }
        _ => parse(other).map(Some),
    }
}

fn parse(name: &str) -> Result<Namespace, BadRequest> {
    Namespace::parse(name)
        .map_err(|bad| BadRequest { code: "bad_namespace", message: bad.to_string() })
}
