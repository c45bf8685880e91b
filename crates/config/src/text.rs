//! Decodes the text of files, and explains why a file has none.

use super::value::InvalidValue;

/// The byte-order mark of UTF-8, which is the character `MARK`.
pub(super) const MARK_BYTES: &[u8] = b"\xef\xbb\xbf";
pub(super) const MARK: &str = "\u{feff}";

/// Decodes UTF-8 with or without a byte-order mark, and UTF-16 with one. The text has no mark.
pub fn decode(bytes: &[u8]) -> Result<String, InvalidValue> {
    // Every certificate and key in DER starts like this. It is not valid UTF-8.
    if let [0x30, 0x81..=0x84, ..] = bytes {
        return Err("has the format DER; convert it to PEM with openssl".to_owned());
    }
    let (text, invalid) = match waxwing_base::text::decode(bytes) {
        Ok(text) if !text.contains('\0') => return Ok(text),
        // UTF-16 without a mark is valid UTF-8 with many zero bytes.
        Ok(text) => (text, '\0'),
        Err(text) => (text, char::REPLACEMENT_CHARACTER),
    };
    let line = 1 + text.chars().take_while(|c| *c != invalid).filter(|c| *c == '\n').count();
    Err(format!("is not valid UTF-8 in line {line}; save it as UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::{MARK, decode};

    #[test]
    fn text_decodes_as_editors_save_it() {
        let text = "name = \"Zoë 🐦\"\r\n";
        let utf16 = |unit: fn(u16) -> [u8; 2], text: &str| -> Vec<u8> {
            text.encode_utf16().flat_map(unit).collect()
        };
        let marked = format!("{MARK}{text}");
        for bytes in [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf16(u16::to_le_bytes, &marked),
            utf16(u16::to_be_bytes, &marked),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok(text));
        }
        assert_eq!(decode(b"").as_deref(), Ok(""));
        let half = &utf16(u16::to_le_bytes, &marked)[..7];
        for bytes in [utf16(u16::to_le_bytes, "a = 1"), half.to_vec(), b"caf\xe9".to_vec()] {
            assert!(decode(&bytes).unwrap_err().contains("save it as UTF-8"));
        }
        assert!(decode(b"a\nb\n\xe9").unwrap_err().contains("in line 3"));
        assert!(decode(&[0x30, 0x82, 1, 0]).unwrap_err().contains("DER"));
    }
}
