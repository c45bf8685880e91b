//! The demo of a development node: its files, and tokens for pages.
//!
//! Invariant: only a development node creates tokens. If it requires keys, they open only the
//! namespace of the demo.

use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use waxwing_front::headers;
use waxwing_rights::development::{self, DEMO_ISSUER, DEMO_NAMESPACE};
use waxwing_rights::token::Claims;

use super::WebInner;
use super::client_file::{CLIENT_TEXT, ClientFile};
use super::identity::parameter;
use super::refusal::Refusal;
use super::route::Route;

/// Lifetime of a token. The page requests another one when it expires.
const TOKEN_S: u64 = 3_600;
/// The page allows shorter names only.
const USER_LEN_MAX: usize = 200;

const SCRIPT: &str = "text/javascript; charset=utf-8";
/// A file below `/demo/`, with its type and its content. The first one is the page itself.
const FILES: [(&str, &str, &str); 9] = [
    ("", "text/html; charset=utf-8", include_str!("demo/index.html")),
    ("style.css", "text/css; charset=utf-8", include_str!("demo/style.css")),
    ("main.js", SCRIPT, include_str!("demo/main.js")),
    ("count.js", SCRIPT, include_str!("demo/count.js")),
    ("cursors.js", SCRIPT, include_str!("demo/cursors.js")),
    ("elements.js", SCRIPT, include_str!("demo/elements.js")),
    ("nodes.js", SCRIPT, include_str!("demo/nodes.js")),
    ("phoenix.js", SCRIPT, include_str!("demo/phoenix.min.js")),
    ("phoenix-license.md", "text/plain; charset=utf-8", include_str!("demo/phoenix-license.md")),
];

/// Responds with a file, or with a token for the user in the query.
pub(super) fn respond(
    shared: &WebInner,
    file: &str,
    headers: &HeaderMap,
    query: Option<&str>,
) -> Result<Response, Refusal> {
    let now_s = shared.deps.clock.unix_ms() / 1_000;
    if !has_demo(shared, now_s) {
        return Err(Refusal::not_found());
    }
    if file == "token" {
        let requires_keys = shared.deps.broker.authenticator().requires_auth();
        let claims = claims(headers, query.unwrap_or_default(), requires_keys, now_s)?;
        return Ok(development::sign(&claims).into_response());
    }
    let (_, kind, content) =
        FILES.iter().find(|(name, ..)| *name == file).ok_or(Refusal::not_found())?;
    Ok(([(header::CONTENT_TYPE, *kind)], *content).into_response())
}

/// The type and the content of a file that the demo's page loads, by its path.
pub fn demo_file(path: &str) -> Option<(&'static str, &'static str)> {
    match Route::of(path)? {
        Route::Demo(file) => FILES.iter().find(|it| it.0 == file).map(|it| (it.1, it.2)),
        Route::ClientFile(ClientFile::Client) => Some((SCRIPT, CLIENT_TEXT)),
        _ => None,
    }
}

/// Whether the node accepts the demo's tokens. With keys, it needs the demo's access file for that.
fn has_demo(shared: &WebInner, now_s: u64) -> bool {
    let token = || development::sign(&development::claims(DEMO_ISSUER, "", now_s + TOKEN_S));
    let policy = shared.deps.authenticator.policy().filter(|_| shared.deps.config.development);
    policy.is_some_and(|policy| policy.authenticate(token().as_bytes(), now_s).is_ok())
}

fn claims(
    headers: &HeaderMap,
    query: &str,
    requires_keys: bool,
    now_s: u64,
) -> Result<Claims, Refusal> {
    let user = parameter(query, "user").unwrap_or_default();
    if user.is_empty() || user.len() > USER_LEN_MAX {
        let message = "add ?user=NAME, with a name of 200 bytes at most";
        return Err(Refusal::new(StatusCode::BAD_REQUEST, "bad_user", message));
    }
    let namespace = headers::namespace(headers, Some(query))?.map(|name| name.to_string());
    let issuer = match namespace.as_deref() {
        Some(DEMO_NAMESPACE) => DEMO_ISSUER,
        _ if requires_keys => {
            let message = "with an application's file, only your backend creates tokens for its \
                           namespaces; to create one yourself, run: waxwing token mint";
            return Err(Refusal::new(StatusCode::FORBIDDEN, "forbidden", message));
        }
        Some(name) if name.starts_with('_') => {
            let message = "namespace is not a valid name; use one such as tenant-7";
            return Err(Refusal::new(StatusCode::BAD_REQUEST, "bad_namespace", message));
        }
        _ => development::ISSUER,
    };
    let claims = development::claims(issuer, &user, now_s + TOKEN_S);
    Ok(Claims { namespace, iat: Some(now_s), ..claims })
}

#[cfg(test)]
mod tests {
    use super::claims;

    #[test]
    fn token_needs_a_user_and_an_open_namespace() {
        for (query, requires_keys, expected) in [
            ("user=Ann%20B", false, Ok(None)),
            ("user=ann&namespace=tenant-7", false, Ok(Some("tenant-7"))),
            ("user=ann&namespace=waxwing-demo", true, Ok(Some("waxwing-demo"))),
            ("user=ann&namespace=a%20b", false, Err("bad_namespace")),
            ("user=ann&namespace=tenant-7", true, Err("forbidden")),
            ("user=ann", true, Err("forbidden")),
            ("user=", false, Err("bad_user")),
            ("", false, Err("bad_user")),
        ] {
            let found =
                claims(&super::HeaderMap::new(), query, requires_keys, 0).map(|it| it.namespace);
            let found = found.as_ref().map(Option::as_deref).map_err(|refusal| refusal.code);
            assert_eq!(found, expected, "{query} {requires_keys}");
        }
    }
}
