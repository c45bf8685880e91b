//! `/v1/waxwing.js`: the client for browsers as one ES module, for pages without a bundler.
//! `npm run bundle` in `clients/typescript` builds it.
//!
//! The file is public, so every page may read it. A page whose origin is refused can then report
//! why it has no connection. Caches check the file at each use, because an upgrade replaces it under
//! the same address.

use std::sync::LazyLock;

use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest as _, Sha256};

use super::refusal::Refusal;

const FILE: &str = include_str!("waxwing.js");

/// The same on all nodes of one version.
static HASH: LazyLock<String> =
    LazyLock::new(|| URL_SAFE_NO_PAD.encode(&Sha256::digest(FILE)[..18]));

pub(super) fn respond(method: &Method, headers: &HeaderMap) -> Response {
    if ![Method::GET, Method::HEAD].contains(method) {
        let message = "this path requires GET";
        let refusal = Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", message);
        return ([(header::ALLOW, "GET, HEAD")], refusal).into_response();
    }
    let common = [
        (header::ETAG, format!("\"{}\"", *HASH)),
        (header::CACHE_CONTROL, "no-cache".to_owned()),
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*".to_owned()),
    ];
    // A proxy that compresses the file adds `W/` or `-gzip` to the tag.
    let mut tags = headers.get_all(header::IF_NONE_MATCH).iter().filter_map(|it| it.to_str().ok());
    if tags.any(|tags| tags == "*" || tags.contains(&*HASH)) {
        return (StatusCode::NOT_MODIFIED, common).into_response();
    }
    (common, [(header::CONTENT_TYPE, "text/javascript; charset=utf-8")], FILE).into_response()
}
