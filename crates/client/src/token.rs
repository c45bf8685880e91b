//! Signs tokens for pages with the secret of `WAXWING_APP`. This needs no connection.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use serde_json::{Value, json};
use waxwing_base::app::AppVariable;
use waxwing_base::clock::Clock;

use crate::Error;
use crate::app::app_value;

/// Nodes refuse tokens beyond these limits.
const TOKEN_BYTES_MAX: usize = 8_192;
const PATTERNS_MAX: usize = 256;

/// The content of `WAXWING_APP`.
#[derive(Debug, Clone)]
pub struct App(AppVariable);

/// The claims of a token. Rights are patterns, so pass text from a user through [`literal`].
#[derive(Debug, Clone)]
#[must_use = "call `sign` to get the token"]
pub struct TokenBuilder<'a> {
    app: &'a App,
    claims: Value,
    patterns: usize,
    expires: Duration,
}

impl App {
    /// Reads the variable, or else its line in the file `.env`.
    pub fn from_env() -> Result<Self, Error> {
        Self::parse(&app_value()?)
    }

    pub fn parse(value: &str) -> Result<Self, Error> {
        AppVariable::parse(value).map(Self).map_err(|bad| Error::new("invalid", bad.to_string()))
    }

    /// The addresses that pages connect to.
    pub fn pages(&self) -> &[String] {
        &self.0.pages
    }

    /// Begins a token for this user, without rights. It expires after an hour.
    pub fn token(&self, user: &str) -> TokenBuilder<'_> {
        let claims = json!({ "iss": self.0.name, "aud": "waxwing", "sub": user });
        TokenBuilder { app: self, claims, patterns: 0, expires: Duration::from_secs(3_600) }
    }
}

impl TokenBuilder<'_> {
    pub fn subscribe(self, pattern: &str) -> Self {
        self.allow("subscribe", pattern)
    }

    pub fn publish(self, pattern: &str) -> Self {
        self.allow("publish", pattern)
    }

    pub fn presence(self, pattern: &str) -> Self {
        self.allow("presence", pattern)
    }

    fn allow(mut self, right: &str, pattern: &str) -> Self {
        match &mut self.claims[right] {
            Value::Array(patterns) => patterns.push(pattern.into()),
            unset => *unset = json!([pattern]),
        }
        self.patterns += 1;
        self
    }

    /// Sets any other claim, such as `info` or `namespace`.
    pub fn claim(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.claims[name] = value.into();
        self
    }

    pub fn expires(self, expires: Duration) -> Self {
        Self { expires, ..self }
    }

    pub fn sign(mut self) -> Result<String, Error> {
        let now = Clock::new().unix_ms() / 1_000;
        for (name, time) in [("iat", now), ("exp", now.saturating_add(self.expires.as_secs()))] {
            if self.claims[name].is_null() {
                self.claims[name] = time.into();
            }
        }
        let parts = [r#"{"alg":"HS256","typ":"JWT"}"#, &self.claims.to_string()];
        let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.app.0.secret.token_secret().as_bytes());
        let token =
            format!("{signed}.{}", URL_SAFE_NO_PAD.encode(hmac::sign(&key, signed.as_bytes())));
        if token.len() > TOKEN_BYTES_MAX || self.patterns > PATTERNS_MAX {
            let limits = format!("{TOKEN_BYTES_MAX} bytes or {PATTERNS_MAX} patterns");
            return Err(Error::new(
                "invalid",
                format!("the token has over {limits}; use wider patterns"),
            ));
        }
        Ok(token)
    }
}

/// Returns the pattern that matches only this text.
pub fn literal(text: &str) -> String {
    let escaped = |char| r"*?[]\".contains(char).then_some('\\').into_iter().chain([char]);
    text.chars().flat_map(escaped).collect()
}
