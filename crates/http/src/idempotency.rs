//! The header `Idempotency-Key`, for each `POST` whose repeat would do harm.
//!
//! A publish takes it as its key. A job, a batch or an event takes it as its member `once`, unless
//! the body has its own `once` or `key`.

use std::collections::BTreeMap;

use axum::http::{HeaderMap, HeaderName};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use waxwing_broker::BrokerError;
use waxwing_pubsub::OnceKey;

use super::error::ApiError;

static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// The key of a publish.
pub(super) fn key_in(headers: &HeaderMap) -> Result<Option<OnceKey>, ApiError> {
    bytes_in(headers)?.map(parse_key).transpose()
}

pub(super) fn parse_key(text: &[u8]) -> Result<OnceKey, ApiError> {
    Ok(OnceKey::parse(text).map_err(BrokerError::Invalid)?)
}

/// The standard of this header puts the key in quotes, and most programs don't.
fn bytes_in(headers: &HeaderMap) -> Result<Option<&[u8]>, ApiError> {
    let Some(value) = headers.get(&IDEMPOTENCY_KEY) else { return Ok(None) };
    if headers.get_all(&IDEMPOTENCY_KEY).iter().any(|other| other != value) {
        let message = "the header Idempotency-Key has two values";
        return Err(ApiError::bad_request("bad_header", message, "send one"));
    }
    match value.as_bytes() {
        [b'"', key @ .., b'"'] | key => Ok(Some(key)),
    }
}

/// The header of a request that writes to the database. Its methods return a body of another shape
/// unchanged, so that the database names the mistake.
pub(super) struct Once(Option<String>);

impl Once {
    pub(super) fn of(headers: &HeaderMap) -> Result<Self, ApiError> {
        let Some(bytes) = bytes_in(headers)? else { return Ok(Self(None)) };
        let text = std::str::from_utf8(bytes).ok().filter(|text| !text.is_empty());
        let text = text.ok_or_else(|| {
            let message = "the header Idempotency-Key is empty, or not UTF-8";
            ApiError::bad_request("bad_header", message, "send a key such as a UUID")
        })?;
        Ok(Self(Some(text.to_owned())))
    }

    pub(super) fn in_object(&self, json: String) -> String {
        self.0.as_ref().and_then(|key| with_once(&json, key)).unwrap_or(json)
    }

    /// Gives the jobs of a list the values `KEY#0`, `KEY#1` and so on.
    pub(super) fn in_list(&self, json: String) -> String {
        self.0.as_ref().and_then(|key| numbered(&json, key)).unwrap_or(json)
    }

    /// Like `in_list`, for the member `jobs` of an addition to a batch. The values name the batch,
    /// because the jobs of two batches can share a queue.
    pub(super) fn in_addition(&self, json: String, batch: &str) -> String {
        let changed = self.0.as_ref().and_then(|key| {
            let mut members: BTreeMap<String, Box<RawValue>> = serde_json::from_str(&json).ok()?;
            let jobs = members.get_mut("jobs")?;
            *jobs = RawValue::from_string(numbered(jobs.get(), &format!("{key}#{batch}"))?).ok()?;
            serde_json::to_string(&members).ok()
        });
        changed.unwrap_or(json)
    }
}

fn numbered(list: &str, key: &str) -> Option<String> {
    let jobs: Vec<&RawValue> = serde_json::from_str(list).ok()?;
    let jobs = jobs.iter().enumerate().map(|(index, job)| {
        with_once(job.get(), &format!("{key}#{index}")).unwrap_or_else(|| job.get().to_owned())
    });
    Some(format!("[{}]", jobs.collect::<Vec<_>>().join(",")))
}

/// Appends the member. If the object has `"once": null`, PostgreSQL reads the later one.
fn with_once(object: &str, key: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Keys {
        once: Option<IgnoredAny>,
        key: Option<IgnoredAny>,
    }
    let members = object.strip_suffix('}').filter(|members| members.contains('"'))?;
    let Keys { once: None, key: None } = serde_json::from_str(object).ok()? else { return None };
    Some(format!(r#"{members},"once":{}}}"#, serde_json::to_string(key).ok()?))
}

#[cfg(test)]
mod tests {
    use super::Once;

    #[test]
    fn header_applies_unless_the_body_has_a_key() {
        let once = Once(Some("a\"b".to_owned()));
        for (body, expected) in [
            (r#"{"kind":"k"}"#, Some(r#"{"kind":"k","once":"a\"b"}"#)),
            (r#"{"once":null }"#, Some(r#"{"once":null ,"once":"a\"b"}"#)),
            (r#"{"payload":{"once":1}}"#, Some(r#"{"payload":{"once":1},"once":"a\"b"}"#)),
            (r#"{"once":"own"}"#, None),
            (r#"{"key":"own"}"#, None),
            ("{ }", None),
            (r#""}""#, None),
        ] {
            assert_eq!(once.in_object(body.to_owned()), expected.unwrap_or(body));
        }
    }

    #[test]
    fn listed_jobs_get_numbered_values() {
        let (once, jobs) = (Once(Some("k".to_owned())), r#"[{"a":1.10}, 7, {"a":2}]"#);
        let list = once.in_list(jobs.to_owned());
        assert_eq!(list, r#"[{"a":1.10,"once":"k#0"},7,{"a":2,"once":"k#2"}]"#);
        let added = once.in_addition(format!(r#"{{"jobs":{jobs}}}"#), "9");
        assert_eq!(added, format!(r#"{{"jobs":{}}}"#, list.replace("k#", "k#9#")));
    }
}
