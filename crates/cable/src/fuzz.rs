//! Parses the commands of pages for `fuzz_targets`.

use crate::stream::decode_name;
use crate::wire::{Identifier, Message};

/// A summary of a command, with its stream. The signature is not checked.
pub fn command(input: &[u8]) -> Option<String> {
    let message: Message = serde_json::from_slice(input).ok()?;
    let signed = Identifier::parse(&message.identifier)?.signed_stream_name;
    let stream = signed.and_then(|signed| decode_name(signed.rsplit_once("--")?.0));
    Some(format!("{message:?} {stream:?}"))
}
