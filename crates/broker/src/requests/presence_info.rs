//! The member `info` of a presence's metadata: the user's data in the token, such as a name and a
//! picture.
//!
//! Invariant: no client with a token chooses its own `info`. Clients with an access key are
//! backends, which track presences for others. Their metadata stays as it is.

use bytes::Bytes;
use waxwing_presence::RawMembers;

use crate::{AuthContext, BrokerError};

const INFO: &str = "info";

impl AuthContext {
    /// The metadata that others see of this client's presence.
    pub(crate) fn visible_meta(&self, meta: Bytes) -> Result<Bytes, BrokerError> {
        if self.is_token() { with_info(meta, self.info()) } else { Ok(meta) }
    }
}

/// Replaces the member `info` by this JSON, or removes it. Metadata that is not a JSON object stays
/// as it is. Empty metadata counts as an empty object.
pub fn with_info(meta: Bytes, info: Option<&str>) -> Result<Bytes, BrokerError> {
    // A name in JSON can have escapes, so `info` can be written without these letters.
    let may_have_info = || meta.contains(&b'\\') || meta.windows(4).any(|part| part == b"info");
    let begin = meta.trim_ascii_start().first();
    if !matches!(begin, None | Some(b'{')) || (info.is_none() && !may_have_info()) {
        return Ok(meta);
    }
    let invalid = |error: serde_json::Error| {
        BrokerError::Invalid(format!("the metadata is not valid JSON: {error}"))
    };
    let mut members: RawMembers<'_> = match begin {
        None => RawMembers::default(),
        Some(_) => serde_json::from_slice(&meta).map_err(invalid)?,
    };
    if !members.remove(INFO) && info.is_none() {
        return Ok(meta);
    }
    let info = info.map(|info| format!("\"{INFO}\":{info}"));
    Ok(members.encode(&info.unwrap_or_default()).into())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::with_info;

    #[test]
    fn info_of_token_replaces_that_of_client() {
        let ann = Some(r#"{"name":"Ann"}"#);
        for (meta, info, expected) in [
            ("", ann, r#"{"info":{"name":"Ann"}}"#),
            (r#"{"seat":1}"#, ann, r#"{"info":{"name":"Ann"},"seat":1}"#),
            (r#"{"seat":1,"info":"me"}"#, ann, r#"{"info":{"name":"Ann"},"seat":1}"#),
            (r#"{"info":1,"info":2}"#, ann, r#"{"info":{"name":"Ann"}}"#),
            (r#"{"info":"me","n":1e99}"#, None, r#"{"n":1e99}"#),
            (r#"{"\u0069nfo":"me"}"#, None, "{}"),
            (r#"{"z":1e999,"info":1,"\ud83c":"\ud83c"}"#, None, r#"{"z":1e999,"\ud83c":"\ud83c"}"#),
            // Without a change, each byte stays.
            ("", None, ""),
            (r#"{ "of": {"info": 1} }"#, None, r#"{ "of": {"info": 1} }"#),
            ("[\"info\"]", ann, "[\"info\"]"),
            ("\u{1}info", None, "\u{1}info"),
        ] {
            let visible = with_info(Bytes::from(meta), info).unwrap();
            assert_eq!(visible, expected, "{meta} {info:?}");
        }
    }

    #[test]
    fn invalid_json_with_info_is_refused() {
        // Some JSON parsers of other languages accept these objects.
        for meta in [r#"{"info":"me","n":NaN}"#, r#"{"info":1}}"#] {
            assert!(with_info(Bytes::from(meta), None).is_err(), "{meta}");
        }
    }
}
