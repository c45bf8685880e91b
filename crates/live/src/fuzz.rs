//! Checks that fuzzers run on deltas, and on what pages and backends send.

use serde_json::value::RawValue;
use waxwing_rights::Handler;
use waxwing_rights::handler::RawHandler;
use waxwing_webhook::Call;

use super::call::RENDER;
use super::seal::Sealer;
use super::{Claim, PageEvent, answer, delta};

/// The input has two texts, with a zero byte between them. Each delta between them must give the
/// other text, and be hardly longer than that text as JSON.
pub fn delta(input: &[u8]) -> Option<String> {
    let input = String::from_utf8_lossy(input);
    let (one, other) = input.split_once('\0')?;
    let sizes = [(one, other), (other, one), ("", &input)].map(|(old, new)| {
        let delta = delta::encode(old, new);
        assert_eq!(delta::apply(old, &delta), new);
        let complete = serde_json::to_string(new).expect("a text can be encoded").len();
        assert!(delta.len() <= complete + complete / 2 + 32, "{delta}");
        delta.len()
    });
    Some(format!("{sizes:?}"))
}

/// The members of the calls for an event with this payload, and for an address with this query.
pub fn event(input: &[u8]) -> Option<String> {
    let members = |event: &PageEvent| {
        let members = serde_json::to_string(event).expect("an event can be encoded");
        RawValue::from_string(members).expect("a call is valid JSON")
    };
    PageEvent::address(&String::from_utf8_lossy(input))
        .iter()
        .for_each(|address| _ = members(address));
    Some(members(&PageEvent::parse(input).ok()?).to_string())
}

/// The claim `live` of a token.
pub fn claim(input: &[u8]) -> Option<String> {
    Some(format!("{:?}", Claim::parse(input, "lv:a", &handler()).ok()?))
}

/// The answer to a render, to an event, or to a list of both.
pub fn answer(input: &[u8]) -> Option<String> {
    let call = |kind| Call {
        id: "".into(),
        kind,
        body: "{}".into(),
        needs_body: true,
        goes_alone: false,
        may_repeat: true,
    };
    let calls = [RENDER, "live_event"].map(call);
    let answers = [&calls[..1], &calls[1..], &calls]
        .map(|calls| answer::parse(input, calls, calls.len() > 1).ok());
    answers.iter().any(Option::is_some).then(|| format!("{answers:?}"))
}

/// The state in a seal. A seal opens only for its own user.
pub fn seal(input: &[u8]) -> Option<String> {
    let handler = &handler();
    let sealer = Sealer { handler, namespace: "shop", user: Some("ann"), name: "A", args: "{}" };
    let other = Sealer { user: Some("bob"), ..sealer };
    let input = std::str::from_utf8(input).ok()?;

    let own_state = format!("{{{input}");
    for own_seal in [sealer.encrypt(&own_state), sealer.sign(&own_state)] {
        assert_eq!(sealer.open(&own_seal), Ok(Some(own_state.clone())));
        assert_eq!(other.open(&own_seal), Ok(None));
    }

    let state = sealer.open(input).ok()??;
    assert_eq!(other.open(input), Ok(None));
    Some(state)
}

fn handler() -> Handler {
    let (url, secret) = (Some("http://a/".into()), Some(format!("whsec_{}", "a".repeat(32))));
    Handler::new(&RawHandler { url, secret, ..RawHandler::default() }).expect("a valid handler")
}
