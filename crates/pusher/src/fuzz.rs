//! Parses the messages of pages and the requests of backends for `fuzz_targets`.

use crate::api::SignedRequest;
use crate::socket::Message;

/// A summary of a page's message.
pub fn message(input: &[u8]) -> Option<String> {
    let message: Message<'_> = serde_json::from_slice(input).ok()?;
    let arguments = message.arguments();
    Some(format!("{message:?} {arguments:?} {:?}", arguments.unverified_member()))
}

/// A summary of a request: its method, path, query and body, with a line break between them.
pub fn request(input: &[u8]) -> Option<String> {
    let mut lines = input.splitn(4, |byte| *byte == b'\n');
    let mut text = || std::str::from_utf8(lines.next()?).ok();
    let request = SignedRequest::of(text()?, text()?, text()?)?;
    Some(format!("{:?}", request.route(lines.next()?).ok()?))
}
