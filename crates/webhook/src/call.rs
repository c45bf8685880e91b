//! Calls and their ids.
//!
//! Invariant: an id contains no dot, which separates the parts that are signed.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// A call, ready to be sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub id: Box<str>,
    /// The type of the call, which is a label of metrics.
    pub kind: &'static str,
    /// A JSON object.
    pub body: Box<str>,
    /// Whether the body of the answer has a meaning. If not, a status of 200 to 299 is enough.
    pub needs_body: bool,
    /// Whether the call needs a request of its own. A repeated call may have made its last request
    /// fail, and must not harm other calls again.
    pub goes_alone: bool,
    /// Whether the handler may receive the call twice. An event such as a payment must not repeat.
    pub may_repeat: bool,
}

pub fn call_id(kind: &str, bytes: &[u8]) -> Box<str> {
    format!("{kind}_{}", URL_SAFE_NO_PAD.encode(bytes)).into()
}

pub fn random_id(kind: &str) -> Box<str> {
    let mut random = [0; 16];
    getrandom::fill(&mut random).expect("the operating system provides random numbers");
    call_id(kind, &random)
}
