//! Pages of unary lists: the items that fit into one response, and the token for the next page.
//!
//! A token holds the key of the last item, in the order of the list. So it stays valid while items
//! come and go, and on every node.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use prost::Message;
use tonic::{Code, Status};

use super::convert::status;

/// gRPC clients reject responses over 4 MiB by default.
pub const ANSWER_LEN_MAX: usize = 7 << 19;
/// Room for the token and the other fields of the response.
const REST_LEN: usize = 16 << 10;
/// The size of the tag and the length before an item.
const ITEM_PREFIX_LEN: usize = 6;

/// The page that a client requests.
#[derive(Debug, PartialEq, Eq)]
pub struct PageRequest {
    list: &'static str,
    size: usize,
    after: Vec<u8>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// Empty on the last page.
    pub next_page_token: String,
}

impl PageRequest {
    /// `list` keeps the tokens of different lists apart. A `size` of 0 means as many items as fit.
    pub fn new(list: &'static str, size: u32, token: &str) -> Result<Self, Status> {
        let size = if size == 0 { usize::MAX } else { size as usize };
        let after = if token.is_empty() {
            Vec::new()
        } else {
            let decoded = URL_SAFE_NO_PAD.decode(token).ok();
            let key = decoded.as_deref().and_then(|token| token.strip_prefix(list.as_bytes()));
            let key = key.and_then(|key| key.strip_prefix(b"\0")).filter(|key| !key.is_empty());
            key.ok_or_else(malformed)?.to_vec()
        };
        Ok(Self { list, size, after })
    }

    /// The key that the page begins after; empty for the first page.
    pub fn after(&self) -> &[u8] {
        &self.after
    }

    /// Like `after`, for keys that are text.
    pub fn after_text(&self) -> Result<&str, Status> {
        std::str::from_utf8(&self.after).map_err(|_| malformed())
    }

    /// Takes as many items as one response may have. `items` come in the order of the list, each
    /// with its key, and start after `after`.
    pub fn fill<K: AsRef<[u8]>, T: Message>(
        &self,
        items: impl IntoIterator<Item = (K, T)>,
    ) -> Page<T> {
        let mut page = Page { items: Vec::new(), next_page_token: String::new() };
        let (mut last, mut len) = (None, 0);
        for (key, item) in items {
            len += item.encoded_len() + ITEM_PREFIX_LEN;
            // One item always fits, or the list would never end.
            let is_full = page.items.len() >= self.size || len > ANSWER_LEN_MAX - REST_LEN;
            if let Some(last) = last.as_ref().filter(|_| is_full) {
                page.next_page_token = self.token(last);
                break;
            }
            page.items.push(item);
            last = Some(key);
        }
        page
    }

    fn token(&self, last: &impl AsRef<[u8]>) -> String {
        URL_SAFE_NO_PAD.encode([self.list.as_bytes(), b"\0", last.as_ref()].concat())
    }
}

pub fn malformed() -> Status {
    let what = "page_token is malformed; send next_page_token of the last response unchanged, or no token for the first page";
    status(Code::InvalidArgument, "bad_page", what)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;
    use waxwing_proto::v1;

    use super::*;

    fn item(name: &str, len: usize) -> v1::TopicInfo {
        v1::TopicInfo {
            topic: name.to_owned(),
            patterns: vec!["x".repeat(len)],
            ..v1::TopicInfo::default()
        }
    }

    fn page(names: &BTreeSet<String>, len: usize, size: u32, token: &str) -> Page<v1::TopicInfo> {
        let request = PageRequest::new("names", size, token).unwrap();
        let after = request.after_text().unwrap().to_owned();
        let rest = names.iter().filter(|name| **name > after);
        request.fill(rest.map(|name| (name, item(name, len))))
    }

    #[test]
    fn answer_stays_below_its_limit() {
        let names: BTreeSet<String> = (0..50).map(|i| format!("{i:02}")).collect();
        for len in [100, 100 << 10, 1 << 20, 5 << 20] {
            let (mut token, mut listed) = (String::new(), Vec::new());
            loop {
                let Page { items, next_page_token } = page(&names, len, 0, &token);
                let answer = v1::ListTopicsResponse {
                    topics: items.clone(),
                    more: true,
                    next_page_token: next_page_token.clone(),
                };
                assert!(answer.encoded_len() <= ANSWER_LEN_MAX || items.len() == 1, "{len}");
                // No page is cut short without need.
                let is_last = next_page_token.is_empty();
                assert!(is_last || (items.len() + 1) * len > ANSWER_LEN_MAX - (64 << 10), "{len}");
                listed.extend(items.into_iter().map(|item| item.topic));
                token = next_page_token;
                if is_last {
                    break;
                }
            }
            assert!(listed.iter().eq(&names), "{len}");
        }
    }

    #[test]
    fn foreign_or_malformed_token_is_refused() {
        let names = ["a", "b"].map(str::to_owned).into();
        let token = page(&names, 0, 1, "").next_page_token;
        assert_eq!(PageRequest::new("names", 0, &token).unwrap().after(), b"a");
        let no_key = URL_SAFE_NO_PAD.encode("names\0");
        for (list, token) in [
            ("keys", &*token),
            ("name", &*token),
            ("names", &token[1..]),
            ("names", "a"),
            ("names", "!"),
            ("names", "YQ=="),
            ("names", &no_key),
        ] {
            let refused = PageRequest::new(list, 0, token).unwrap_err();
            assert_eq!(refused.code(), Code::InvalidArgument, "{list} {token}");
            assert!(refused.message().contains("next_page_token"), "{refused:?}");
        }
    }

    proptest! {
        /// Items that exist from the first page to the last are listed once and in order, even if
        /// others change between pages.
        #[test]
        fn lasting_items_are_listed_once_while_others_change(
            lasting in prop::collection::btree_set("[a-d]{1,4}", 0..20),
            changing in prop::collection::vec(prop::collection::btree_set("[a-d]{1,4}", 0..10), 1..40),
            size in 1..5_u32,
        ) {
            let (mut token, mut listed) = (String::new(), Vec::new());
            for others in changing.iter().cycle() {
                let names = lasting.union(others).cloned().collect();
                let Page { items, next_page_token } = page(&names, 0, size, &token);
                prop_assert!(items.len() <= size as usize);
                listed.extend(items.into_iter().map(|item| item.topic));
                token = next_page_token;
                if token.is_empty() {
                    break;
                }
            }
            prop_assert!(listed.is_sorted_by(|a, b| a < b));
            prop_assert!(lasting.iter().all(|name| listed.contains(name)));
        }
    }
}
