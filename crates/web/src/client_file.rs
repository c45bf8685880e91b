//! The scripts that nodes serve to pages. `npm run bundle` in `clients/typescript` builds them.
//!
//! The files are public, so every page may read them. A page whose origin is refused can then
//! report why it has no connection. Caches check a file at each use, because an upgrade replaces it
//! under the same address.

use std::sync::LazyLock;

use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest as _, Sha256};

use super::refusal::Refusal;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientFile {
    /// `/v1/waxwing.js`: the client for browsers as one ES module, for pages without a bundler.
    Client,
    /// `/v1/live.js`: the script of live pages.
    Live,
    /// `/v1/renew.js`: renews the tokens of event streams.
    Renew,
}

struct Content {
    plain: &'static [u8],
    gzip: Option<&'static [u8]>,
    /// The same on all nodes of one version.
    hash: String,
}

impl Content {
    fn new(plain: &'static [u8], gzip: Option<&'static [u8]>) -> Self {
        Self { plain, gzip, hash: URL_SAFE_NO_PAD.encode(&Sha256::digest(plain)[..18]) }
    }
}

pub(super) static CLIENT_TEXT: &str = include_str!("waxwing.js");
static CLIENT: LazyLock<Content> = LazyLock::new(|| Content::new(CLIENT_TEXT.as_bytes(), None));
static LIVE: LazyLock<Content> =
    LazyLock::new(|| Content::new(include_bytes!("live.js"), Some(include_bytes!("live.js.gz"))));
static RENEW: LazyLock<Content> = LazyLock::new(|| Content::new(include_bytes!("renew.js"), None));

impl ClientFile {
    pub(super) fn respond(self, method: &Method, headers: &HeaderMap) -> Response {
        if ![Method::GET, Method::HEAD].contains(method) {
            let (status, message) = (StatusCode::METHOD_NOT_ALLOWED, "this path requires GET");
            let refusal = Refusal::new(status, "method_not_allowed", message);
            return ([(header::ALLOW, "GET, HEAD")], refusal).into_response();
        }
        let Content { plain, gzip, hash } = match self {
            Self::Client => &*CLIENT,
            Self::Live => &*LIVE,
            Self::Renew => &*RENEW,
        };
        let mut common = HeaderMap::new();
        common.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        common.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
        if gzip.is_some() {
            common.insert(header::VARY, HeaderValue::from_static("accept-encoding"));
        }
        let gzip = gzip.filter(|_| accepts_gzip(headers));
        let tag = [(header::ETAG, format!("\"{hash}{}\"", gzip.map_or("", |_| "-gzip")))];
        // A proxy that compresses the file adds `W/` or `-gzip` to the tag.
        if values(headers, header::IF_NONE_MATCH).any(|tag| tag == "*" || tag.contains(hash)) {
            return (StatusCode::NOT_MODIFIED, common, tag).into_response();
        }
        if gzip.is_some() {
            common.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        }
        let kind = [(header::CONTENT_TYPE, "text/javascript; charset=utf-8")];
        (common, tag, kind, gzip.unwrap_or(plain)).into_response()
    }
}

/// The items of a header that is a list.
fn values(headers: &HeaderMap, name: header::HeaderName) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}

fn accepts_gzip(headers: &HeaderMap) -> bool {
    values(headers, header::ACCEPT_ENCODING).any(|item| {
        let (coding, weight) = item.split_once(';').unwrap_or((item, "q=1"));
        let weight = weight.split_once('=').and_then(|(_, it)| it.trim().parse::<f32>().ok());
        coding.trim_end().eq_ignore_ascii_case("gzip") && weight.is_some_and(|it| it > 0.0)
    })
}
