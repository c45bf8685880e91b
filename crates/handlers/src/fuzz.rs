//! Parses answers for `fuzz_targets`.

use waxwing_webhook::Call;

use super::answer::parse;

/// A summary of the answer to one call.
pub fn answer(input: &[u8]) -> Option<String> {
    let call = Call {
        id: "".into(),
        kind: "join",
        body: "{}".into(),
        needs_body: true,
        goes_alone: false,
        may_repeat: true,
    };
    let answers = parse(input, &[call], false).ok()?;
    Some(format!("{answers:?}"))
}
