//! Subscriptions to patterns: a map that compares a topic with few of many globs.
//! `waxwing_base::glob` has the syntax.

mod map;

use waxwing_base::glob::{matches, wildcard_len};

pub use map::PatternMap;

#[cfg(test)]
thread_local! {
    /// Number of glob comparisons on this thread. Tests measure the cost of look-ups with it.
    pub(super) static COMPARISONS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// Whether a subscription to `glob` receives the messages of the topic `name`. As in Redis, `*`
/// does not match an empty name.
pub fn matches_topic(glob: &[u8], name: &[u8]) -> bool {
    #[cfg(test)]
    COMPARISONS.set(COMPARISONS.get() + 1);
    glob.is_empty() == name.is_empty() && matches(glob, name)
}

/// The literal bytes of a glob, without escapes. Every name that matches has all of them, in this
/// order.
#[derive(Debug, PartialEq, Eq)]
struct Literals {
    /// The bytes before the first wildcard.
    start: Vec<u8>,
    /// The bytes between each two wildcards. Some of these parts may be empty.
    middle: Vec<Vec<u8>>,
    /// The bytes after the last wildcard. Empty if the glob has no wildcard.
    end: Vec<u8>,
}

impl Literals {
    fn of(glob: &[u8]) -> Self {
        let (start, mut rest) = split_literal(glob);
        let mut middle = Vec::new();
        while !rest.is_empty() {
            let (literal, after) = split_literal(&rest[wildcard_len(rest)..]);
            middle.push(literal);
            rest = after;
        }
        let end = middle.pop().unwrap_or_default();
        Self { start, middle, end }
    }
}

/// The bytes that every name matching `glob` starts with.
pub(super) fn literal_start(glob: &[u8]) -> Vec<u8> {
    split_literal(glob).0
}

/// Splits a glob before its first wildcard. The first part has no escapes.
fn split_literal(mut glob: &[u8]) -> (Vec<u8>, &[u8]) {
    let mut literal = Vec::new();
    while let [b'\\', byte, after @ ..] | [byte, after @ ..] = glob {
        if matches!(glob[0], b'*' | b'?' | b'[') {
            break;
        }
        literal.push(*byte);
        glob = after;
    }
    (literal, glob)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_are_found_between_wildcards() {
        for (glob, start, middle, end) in [
            ("", "", &[][..], ""),
            ("room:7", "room:7", &[], ""),
            ("room:*", "room:", &[], ""),
            ("*:7", "", &[], ":7"),
            ("a*b?c[de]f", "a", &["b", "c"], "f"),
            ("a**b", "a", &[""], "b"),
            (r"\*a\", r"*a\", &[], ""),
            (r"a[\]*]b[^", "a", &["b"], ""),
            ("a[b*", "a", &[], ""),
        ] {
            let bytes = |text: &str| text.as_bytes().to_vec();
            let middle = middle.iter().copied().map(bytes).collect();
            let expected = Literals { start: bytes(start), middle, end: bytes(end) };
            assert_eq!(Literals::of(glob.as_bytes()), expected, "{glob:?}");
        }
    }
}
