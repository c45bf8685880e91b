//! Parses answers for `fuzz_targets`.

use bytes::Bytes;

use super::answer::parse;

/// A summary of the answer to one call.
pub fn answer(input: &[u8]) -> Option<String> {
    let answers = parse(&Bytes::copy_from_slice(input), 1, false).ok()?;
    Some(format!("{answers:?}"))
}
