//! Decodes text files as editors save them. Some editors on Windows write UTF-16, or begin a file
//! with a byte-order mark.

/// Decodes UTF-8 with or without a byte-order mark, and UTF-16 with one. The text has no mark.
/// Invalid input returns `Err` with the text, in which U+FFFD replaces the invalid bytes.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    if has_errors { Err(text.into_owned()) } else { Ok(text.into_owned()) }
}
