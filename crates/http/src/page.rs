//! The status page: one document that loads nothing else. It needs no build step.
//!
//! Invariants:
//!
//! - A browser uses only the style and the script in this folder, because the policy has their
//!   hashes.
//! - Text of users and nodes stays text. The policy forbids the script to create HTML from text.
//! - The page contains no data. It requests the data with the operator's key.

use std::sync::LazyLock;

use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use sha2::{Digest as _, Sha256};

/// The document, with an empty style and an empty script.
const DOCUMENT: &str = include_str!("page/index.html");
const STYLE: &str = include_str!("page/style.css");
/// These files become one script, in this order.
const SCRIPTS: [&str; 12] = [
    include_str!("page/dom.js"),
    include_str!("page/figures.js"),
    include_str!("page/requests.js"),
    include_str!("page/headline.js"),
    include_str!("page/cluster.js"),
    include_str!("page/jobs.js"),
    include_str!("page/search.js"),
    include_str!("page/why.js"),
    include_str!("page/answer.js"),
    include_str!("page/directory.js"),
    include_str!("page/topic.js"),
    include_str!("page/main.js"),
];

struct Page {
    document: Bytes,
    policy: HeaderValue,
}

static PAGE: LazyLock<Page> = LazyLock::new(Page::build);

impl Page {
    fn build() -> Self {
        let script = SCRIPTS.concat();
        let document = DOCUMENT
            .replace("<style></style>", &format!("<style>{STYLE}</style>"))
            .replace("<script></script>", &format!("<script>{script}</script>"));
        let hash = |text: &str| format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)));
        let policy = format!(
            "default-src 'none'; style-src {}; script-src {}; connect-src 'self'; img-src data:; \
             base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
             require-trusted-types-for 'script'; trusted-types 'none'",
            hash(STYLE),
            hash(&script),
        );
        let policy = HeaderValue::try_from(policy).expect("a policy of ASCII characters");
        Self { document: document.into(), policy }
    }
}

pub(super) fn response() -> Response {
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")),
        (header::CONTENT_SECURITY_POLICY, PAGE.policy.clone()),
        (header::REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
    ];
    (headers, PAGE.document.clone()).into_response()
}

#[cfg(test)]
mod tests {
    use super::{DOCUMENT, PAGE, SCRIPTS, STYLE};

    #[test]
    fn page_is_complete_and_loads_nothing_else() {
        for place in ["<style></style>", "<script></script>"] {
            assert_eq!(DOCUMENT.matches(place).count(), 1, "{place}");
        }
        let page = std::str::from_utf8(&PAGE.document).unwrap();
        // The name of a namespace. Browsers request nothing there.
        let page = page.replace("http://www.w3.org/2000/svg", "");
        assert!(page.contains(STYLE) && page.ends_with("</html>\n"));
        // The policy would block attributes with a style or a script.
        for outside in ["http://", "https://", " src=", " style=", " onclick=", "@import", "url("] {
            assert!(!page.contains(outside), "{outside}");
        }
        assert!(!SCRIPTS.iter().any(|script| script.contains("innerHTML")), "text must stay text");
    }
}
