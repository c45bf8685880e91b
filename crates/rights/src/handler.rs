//! The settings of a handler: an address of an application, which decides who joins a topic and
//! answers events.
//!
//! The calls are signed as Standard Webhooks describes, so that applications can check them with
//! published libraries.
//!
//! Invariant: debug output and JSON do not contain the secret.

use std::fmt;
use std::net::Ipv6Addr;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use serde::{Deserialize, Serialize};
use waxwing_base::types::Namespace;

use super::signatures;
use super::topic_rules::check_events;

/// The settings in the access file, on the command line and in the cluster, before validation. A
/// change keeps the settings that it leaves out.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawHandler {
    /// The address. An empty one removes the handler from the rule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// One secret, or the new and the old one with a space between them.
    #[serde(skip)]
    pub secret: Option<String>,
    /// The file with the secret. Only access files name one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_file: Option<String>,
    /// Names of the events that the handler receives, or `*` for all. If unset, it receives those
    /// that `client_events` does not allow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<String>>,
    /// Largest number of calls in one request. If it is more than 1, requests and answers are
    /// lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calls: Option<u32>,
    /// Time limit for an answer, such as `5s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<String>,
}

/// The valid settings of a handler.
#[derive(Clone, PartialEq, Eq)]
pub struct Handler {
    url: Box<str>,
    /// The keys of the signatures, the newest first.
    keys: Vec<Box<[u8]>>,
    events: Option<Vec<String>>,
    calls: usize,
    timeout: Duration,
    /// A limit of the requests at a time, beside `limits.handler_requests`.
    requests: usize,
    /// The key and the secret, if the address receives Pusher's webhooks.
    pusher: Option<(String, String)>,
}

const URL_LEN_MAX: usize = 2_048;
/// Valid characters of a URL besides letters and digits. `#` is invalid, because HTTP does not send
/// it.
const URL_CHARACTERS: &[u8] = b"-._~:/?[]@!$&'()*+,;=%";
/// Largest number of calls in one request.
pub const CALLS_MAX: u32 = 100;
const TIMEOUT: Duration = Duration::from_secs(5);
const TIMEOUT_MIN: Duration = Duration::from_secs(1);
const TIMEOUT_MAX: Duration = Duration::from_secs(8);
const SOCKET_CALLS: usize = 32;
const SOCKET_TIMEOUT: Duration = Duration::from_secs(15);
const SECRET_PREFIX: &str = "whsec_";
/// Lengths that Standard Webhooks allows, in bytes.
const SECRET_LEN: std::ops::RangeInclusive<usize> = 24..=64;
const SECRETS_MAX: usize = 2;

const BAD_SECRET: &str = "the secret must be whsec_ and 24 to 64 bytes in base64; create one with: echo whsec_$(openssl rand -base64 32)";

impl fmt::Debug for RawHandler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RawHandler").field("url", &self.url).finish_non_exhaustive()
    }
}

impl fmt::Debug for Handler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handler").field("url", &self.url).finish_non_exhaustive()
    }
}

impl Handler {
    /// The errors name the setting, and never its value.
    pub fn new(raw: &RawHandler) -> Result<Self, String> {
        let url = raw.url.as_deref().unwrap_or_default();
        check_url(url)?;
        let secret = raw.secret.as_deref();
        let secret = secret.ok_or("the handler has no secret; add --handler-secret-file")?;
        let keys = secret.split_whitespace().map(key).collect::<Option<Vec<_>>>();
        let keys = keys.filter(|keys| (1..=SECRETS_MAX).contains(&keys.len())).ok_or(BAD_SECRET)?;
        check_events(raw.events.as_deref().unwrap_or_default())?;
        let calls = raw.calls.unwrap_or(1);
        if !(1..=CALLS_MAX).contains(&calls) {
            return Err(format!("calls must be 1 to {CALLS_MAX}"));
        }
        let timeout = raw.timeout.as_deref().map_or(Some(TIMEOUT), |text| {
            humantime::parse_duration(text)
                .ok()
                .filter(|it| (TIMEOUT_MIN..=TIMEOUT_MAX).contains(it))
        });
        Ok(Self {
            url: url.into(),
            keys,
            events: raw.events.clone(),
            calls: calls as usize,
            requests: usize::MAX,
            pusher: None,
            timeout: timeout.ok_or("timeout must be 1s to 8s, because browsers wait 10 s")?,
        })
    }

    /// The handler at an app's valid address, with the default settings.
    pub(super) fn of_app(url: &str, keys: &[[u8; 32]]) -> Self {
        Self {
            url: url.into(),
            keys: Vec::new(),
            events: None,
            calls: 1,
            timeout: TIMEOUT,
            requests: usize::MAX,
            pusher: None,
        }
        .signed_with(keys)
    }

    /// Pusher's webhooks use few requests at a time, so that the site's pages find free workers.
    pub(super) fn of_pusher(url: &str, key: String, secret: String, calls: usize) -> Self {
        let requests = if calls == 1 { 3 } else { 1 };
        Self { pusher: Some((key, secret)), calls, requests, ..Self::of_app(url, &[]) }
    }

    /// An app's handler, for the calls of Rails' sockets. Each tenant has its own Rails processes, so
    /// the address names it for a proxy.
    pub(super) fn for_sockets(&self, tenant: Option<&Namespace>, requests: usize) -> Self {
        let separator = if self.url.contains('?') { '&' } else { '?' };
        let url = tenant.map(|tenant| format!("{}{separator}tenant={tenant}", self.url).into());
        let url = url.unwrap_or_else(|| self.url.clone());
        Self { url, calls: SOCKET_CALLS, timeout: SOCKET_TIMEOUT, requests, ..self.clone() }
    }

    /// Largest number of requests at a time.
    pub const fn requests(&self) -> usize {
        self.requests
    }

    pub const fn is_of_pusher(&self) -> bool {
        self.pusher.is_some()
    }

    /// The headers by which the application checks a request.
    pub fn signature_headers(&self, id: &str, at_s: u64, body: &[u8]) -> [(&str, String); 2] {
        match &self.pusher {
            None => [
                ("webhook-timestamp", at_s.to_string()),
                ("webhook-signature", self.sign(id, at_s, body)),
            ],
            Some((key, secret)) => [
                ("x-pusher-key", key.clone()),
                ("x-pusher-signature", signatures::sign(secret, body)),
            ],
        }
    }

    /// The same handler, whose calls these keys sign.
    pub(super) fn signed_with(&self, keys: &[[u8; 32]]) -> Self {
        Self { keys: keys.iter().map(|key| key.as_slice().into()).collect(), ..self.clone() }
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    /// Largest number of calls in one request.
    pub const fn calls(&self) -> usize {
        self.calls
    }

    /// Time limit for the answer to one request.
    pub const fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Whether the handler receives the event. `None` if the settings list no events.
    pub(super) fn takes(&self, event: &str) -> Option<bool> {
        let events = self.events.as_ref()?;
        Some(events.iter().any(|name| name == "*" || name == event))
    }

    /// The value of the header `webhook-signature`, with a signature for each secret. `at_s` is the
    /// Unix time of the header `webhook-timestamp`.
    pub fn sign(&self, id: &str, at_s: u64, body: &[u8]) -> String {
        let signature = |key: &[u8]| {
            let mut context = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, key));
            context.update(format!("{id}.{at_s}.").as_bytes());
            context.update(body);
            format!("v1,{}", STANDARD.encode(context.sign()))
        };
        let signatures: Vec<String> = self.keys.iter().map(|key| signature(key)).collect();
        signatures.join(" ")
    }

    /// The signature of a piece of a live page, for each secret. A call's id has no line break,
    /// so none of these signatures is that of a call.
    pub fn sign_piece(&self, topic: &str, piece: &str) -> impl Iterator<Item = impl AsRef<[u8]>> {
        let signed = format!("waxwing.piece\n{topic}\n{piece}");
        let keys = self.keys.iter().map(|key| hmac::Key::new(hmac::HMAC_SHA256, key));
        keys.map(move |key| hmac::sign(&key, signed.as_bytes()))
    }

    /// One derived key for each secret. Each purpose has keys of its own, so none of them signs a
    /// call.
    pub fn keys_for(&self, purpose: &str) -> impl Iterator<Item = hmac::Key> {
        self.keys.iter().map(move |key| {
            let key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), purpose.as_bytes());
            hmac::Key::new(hmac::HMAC_SHA256, key.as_ref())
        })
    }
}

/// Checks the URL of a handler. When a node connects, it also checks the IP address.
pub fn check_url(url: &str) -> Result<(), String> {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || URL_CHARACTERS.contains(&byte);
    let has_host = rest.and_then(|rest| rest.split(['/', '?']).next()).is_some_and(is_host);
    if !has_host || !url.bytes().all(is_valid) || url.len() > URL_LEN_MAX {
        return Err("the url must be an address such as https://app.example.com/waxwing, without a user name and without #".to_owned());
    }
    Ok(())
}

/// Whether this is a valid host with an optional port.
fn is_host(text: &str) -> bool {
    let (is_host, port) = match text.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((ip, port)) => (ip.parse::<Ipv6Addr>().is_ok(), port),
        None => {
            let (name, port) = text.split_at(text.find(':').unwrap_or(text.len()));
            let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
            (!name.is_empty() && name.bytes().all(is_valid), port)
        }
    };
    let is_port = |port: &str| port.parse::<u16>().is_ok_and(|port| port > 0);
    is_host && (port.is_empty() || port.strip_prefix(':').is_some_and(is_port))
}

fn key(secret: &str) -> Option<Box<[u8]>> {
    let key = STANDARD.decode(secret.strip_prefix(SECRET_PREFIX)?).ok()?;
    SECRET_LEN.contains(&key.len()).then(|| key.into())
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

    use super::{Handler, RawHandler};

    const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

    fn raw(secret: &str) -> RawHandler {
        let url = Some("https://app.example.com/waxwing".to_owned());
        RawHandler { url, secret: Some(secret.to_owned()), ..RawHandler::default() }
    }

    /// The example of the Standard Webhooks specification.
    #[test]
    fn signatures_follow_standard_webhooks() {
        let (id, at_s, body) =
            ("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, br#"{"test": 2432232314}"#);
        let signature = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";
        let handler = Handler::new(&raw(SECRET)).unwrap();
        assert_eq!(handler.sign(id, at_s, body), signature);
        let both = Handler::new(&raw(&format!("{SECRET} {SECRET}"))).unwrap();
        assert_eq!(both.sign(id, at_s, body), format!("{signature} {signature}"));
    }

    #[test]
    fn two_secrets_sign_twice() {
        let secret = |byte: u8| format!("whsec_{}", STANDARD.encode([byte; 32]));
        let sign = |secret: &str| Handler::new(&raw(secret)).unwrap().sign("id", 7, b"{}");
        let (new, old) = (secret(1), secret(2));
        assert_ne!(sign(&new), sign(&old));
        assert_eq!(sign(&format!("{new} {old}")), format!("{} {}", sign(&new), sign(&old)));
        assert_eq!(sign(&format!("{new}\n{old}\n")), sign(&format!("{new} {old}")));
    }

    #[test]
    fn errors_name_the_setting_and_hide_its_value() {
        let secret = |len: usize| format!("whsec_{}", STANDARD.encode("canary".repeat(len)));
        let text = |text: &str| Some(text.to_owned());
        let many = [SECRET; 3].join(" ");
        let url = |url: &str| RawHandler { url: text(url), ..raw(SECRET) };
        let timeout = |time: &str| RawHandler { timeout: text(time), ..raw(SECRET) };
        for (invalid, expected) in [
            (raw(""), "the secret must be"),
            (raw("canary"), "the secret must be"),
            (raw("whsec_canary"), "the secret must be"),
            (raw(&secret(3)), "the secret must be"),
            (raw(&secret(11)), "the secret must be"),
            (raw(&many), "the secret must be"),
            (RawHandler { secret: None, ..raw("") }, "no secret"),
            (RawHandler { url: None, ..raw(SECRET) }, "the url must be"),
            (url("localhost:8000/canary"), "the url must be"),
            (url("ftp://canary/"), "the url must be"),
            (url("https://canary@localhost/"), "the url must be"),
            (url("https://localhost/#canary"), "the url must be"),
            (url("https://localhost/a canary"), "the url must be"),
            (url("https:///canary"), "the url must be"),
            (url("http://:8000/canary"), "the url must be"),
            (url("http://localhost:canary/"), "the url must be"),
            (url("http://localhost:80000/"), "the url must be"),
            (url("http://localhost:0/"), "the url must be"),
            (url("http://::1/"), "the url must be"),
            (url("http://[canary]/"), "the url must be"),
            (url("http://local%68ost/"), "the url must be"),
            (url("http://localhost/<canary>"), "the url must be"),
            (timeout("canary"), "timeout must be"),
            (timeout("900ms"), "timeout must be"),
            (timeout("9s"), "timeout must be"),
            (RawHandler { calls: Some(0), ..raw(SECRET) }, "calls must be"),
            (RawHandler { calls: Some(101), ..raw(SECRET) }, "calls must be"),
            (RawHandler { events: Some(vec!["phx_canary".to_owned()]), ..raw(SECRET) }, "an event"),
        ] {
            let error = Handler::new(&invalid).unwrap_err();
            assert!(error.contains(expected) && !error.contains("canary"), "{expected}: {error}");
        }
        assert!(Handler::new(&raw(&secret(4))).is_ok() && Handler::new(&raw(&secret(10))).is_ok());
        for valid in ["http://[::1]:8000?x=1", "https://my_app.internal", "http://a/b%20@c?d=e/f"] {
            assert!(Handler::new(&url(valid)).is_ok(), "{valid}");
        }
    }

    #[test]
    fn debug_output_and_json_hide_secrets() {
        let raw = raw(SECRET);
        let shown = format!("{raw:?} {:?}", Handler::new(&raw).unwrap());
        assert!(!shown.contains("MfKQ") && shown.contains("app.example.com"), "{shown}");
        assert!(!serde_json::to_string(&raw).unwrap().contains("MfKQ"));
    }
}
