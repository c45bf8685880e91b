//! The demo of a development node: a chat that shows who is there, with phoenix.js as published.
//!
//! Invariant: only a node with the public secret for development creates tokens for pages.

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use waxwing_rights::development;

use super::WebInner;
use super::identity::parameter;
use super::refusal::Refusal;

/// Lifetime of a token. The page requests another one when it expires.
const TOKEN_S: u64 = 3_600;
/// The page allows shorter names only.
const USER_LEN_MAX: usize = 200;

/// A file below `/demo/`, with its type and its content. The first one is the page itself.
const FILES: [(&str, &str, &str); 3] = [
    ("", "text/html; charset=utf-8", include_str!("demo/index.html")),
    ("phoenix.js", "text/javascript; charset=utf-8", include_str!("demo/phoenix.min.js")),
    ("phoenix-license.md", "text/plain; charset=utf-8", include_str!("demo/phoenix-license.md")),
];

/// Responds with a file, or with a token for the user in the query.
pub(super) fn respond(
    shared: &WebInner,
    file: &str,
    query: Option<&str>,
) -> Result<Response, Refusal> {
    // A node with an access file accepts no development tokens.
    if !shared.deps.config.development || shared.deps.broker.authenticator().requires_auth() {
        return Err(Refusal::not_found());
    }
    if file == "token" {
        return token(query, shared.deps.clock.unix_ms() / 1_000);
    }
    let (_, kind, content) =
        FILES.iter().find(|(name, ..)| *name == file).ok_or(Refusal::not_found())?;
    Ok(([(header::CONTENT_TYPE, *kind)], *content).into_response())
}

fn token(query: Option<&str>, now_s: u64) -> Result<Response, Refusal> {
    let user = query.and_then(|query| parameter(query, "user")).unwrap_or_default();
    if user.is_empty() || user.len() > USER_LEN_MAX {
        let message = "add ?user=NAME, with a name of 200 bytes at most";
        return Err(Refusal::new(StatusCode::BAD_REQUEST, "bad_user", message));
    }
    Ok(development::token(&user, now_s + TOKEN_S).into_response())
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;

    use super::{FILES, token};

    #[test]
    fn page_requests_only_files_that_exist() {
        let (_, _, page) = FILES[0];
        let requested: Vec<&str> = page
            .split(['"', '`'])
            .filter_map(|text| text.strip_prefix("demo/"))
            .map(|file| file.split('?').next().unwrap_or_default())
            .collect();
        assert_eq!(requested, ["phoenix.js", "token"]);
        assert!(FILES.iter().any(|(name, ..)| *name == requested[0]));
    }

    #[test]
    fn token_needs_a_user() {
        let code = |query| token(query, 0).map_err(|refusal| refusal.status).map(|it| it.status());
        assert_eq!(code(Some("user=Ann%20B")), Ok(StatusCode::OK));
        for query in [None, Some("user="), Some("name=ann")] {
            assert_eq!(code(query), Err(StatusCode::BAD_REQUEST), "{query:?}");
        }
    }
}
