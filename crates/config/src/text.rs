//! Decodes text files as editors save them. Some editors on Windows write UTF-16, or begin a file
//! with a byte-order mark.

use super::value::InvalidValue;

/// The byte-order mark of UTF-8, which is the character `MARK`.
pub(super) const MARK_BYTES: &[u8] = b"\xef\xbb\xbf";
pub(super) const MARK: &str = "\u{feff}";

/// Decodes UTF-8 with or without a byte-order mark, and UTF-16 with one. The text has no mark.
pub fn decode(bytes: Vec<u8>) -> Result<String, InvalidValue> {
    let decoded = match bytes.as_slice() {
        [0xff, 0xfe, units @ ..] => decode_utf16(units, u16::from_le_bytes),
        [0xfe, 0xff, units @ ..] => decode_utf16(units, u16::from_be_bytes),
        // Every certificate and key in DER starts like this. It is not valid UTF-8.
        [0x30, 0x81..=0x84, ..] => {
            return Err("has the format DER; convert it to PEM with openssl".to_owned());
        }
        _ => match String::from_utf8(bytes) {
            Ok(text) => match text.strip_prefix(MARK) {
                Some(rest) => Some(rest.to_owned()),
                None => Some(text),
            },
            Err(error) => {
                let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
                let line = 1 + valid.iter().filter(|byte| **byte == b'\n').count();
                return Err(format!("is not valid UTF-8 in line {line}; save it as UTF-8"));
            }
        },
    };
    // UTF-16 without a mark is valid UTF-8 with many zero bytes.
    let decoded = decoded.filter(|text| !text.contains('\0'));
    decoded.ok_or_else(|| "is not valid UTF-8; save it as UTF-8".to_owned())
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let units = pairs.iter().map(|pair| unit(*pair));
    let text = char::decode_utf16(units).collect::<Result<_, _>>();
    text.ok().filter(|_| rest.is_empty())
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
            assert_eq!(decode(bytes).as_deref(), Ok(text));
        }
        assert_eq!(decode(Vec::new()).as_deref(), Ok(""));
        let half = &utf16(u16::to_le_bytes, &marked)[..7];
        for bytes in [utf16(u16::to_le_bytes, "a = 1"), half.to_vec(), b"caf\xe9".to_vec()] {
            assert!(decode(bytes).unwrap_err().contains("save it as UTF-8"));
        }
        assert!(decode(b"a\nb\n\xe9".to_vec()).unwrap_err().contains("in line 3"));
        assert!(decode(vec![0x30, 0x82, 1, 0]).unwrap_err().contains("DER"));
    }
}
