//! Fuzz target for configuration files.

pub fn file(bytes: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(bytes).ok()?;
    Some(if super::load::text_is_valid(text) { "valid" } else { "faults" }.to_owned())
}
