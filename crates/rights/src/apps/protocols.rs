//! The tables `[app.pusher]` and `[app.turbo]`, and the field `occupancy`.
//!
//! Invariant: a secret comes only from a variable, and neither errors nor debug output show it.

use std::fmt;

use serde::Deserialize;
use toml::Spanned;
use waxwing_base::glob::matches;

use super::{App, Reader, variables};
use crate::handler::{CALLS_MAX, check_url};
use crate::topic_rules::RawTopicRule;

const PATTERNS_MAX: usize = 100;
const KEY_LEN_MAX: usize = 64;
/// Pusher and Reverb create secrets of 20 characters.
const SECRET_LEN_MIN: usize = 16;
const REFRESH_RATE: u32 = 25;
const RAILS_REQUESTS: u32 = 3;
/// The names of Pusher's cache channels begin with one of these.
pub(super) const CACHE_PREFIXES: [&str; 4] =
    ["cache-", "private-cache-", "private-encrypted-cache-", "presence-cache-"];

/// The settings of Pusher's protocol or of Turbo for one app.
#[derive(Clone, Default)]
pub(crate) struct ProtocolSettings {
    /// The key and the secret that the application had before. The derived ones are valid, too.
    pub(crate) key: Option<String>,
    pub(crate) secret: Option<String>,
    pub(super) secret_variable: Option<String>,
    /// Patterns of the channels that need no signature.
    pub(crate) public: Vec<String>,
    pub(crate) webhook: Option<String>,
    /// Patterns of the channels that cause webhooks. `None` stands for all.
    webhook_channels: Option<Vec<String>>,
    /// The most events in one request.
    pub(crate) webhook_batch: usize,
    /// Whether Turbo's pages refresh themselves after a loss.
    pub(crate) refresh: bool,
    /// The most pages that a node reports a loss to in a second.
    pub(crate) refresh_rate: u32,
    /// The most requests for sockets that a node sends to Rails at a time.
    pub(crate) requests: usize,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawPusher {
    key: Option<Spanned<String>>,
    secret: Option<Spanned<String>>,
    #[serde(default)]
    public: Vec<Spanned<String>>,
    webhook: Option<Spanned<String>>,
    webhook_channels: Option<Spanned<Vec<Spanned<String>>>>,
    webhook_batch: Option<Spanned<u32>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawTurbo {
    #[serde(default)]
    refresh: bool,
    refresh_rate: Option<Spanned<u32>>,
    requests: Option<Spanned<u32>>,
    secret: Option<Spanned<String>>,
}

impl fmt::Debug for ProtocolSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProtocolSettings").field("key", &self.key).finish_non_exhaustive()
    }
}

impl App {
    /// The names of the variables that hold secrets.
    pub fn secret_variables(&self) -> impl Iterator<Item = &str> {
        self.pusher.iter().chain(&self.turbo).filter_map(|it| it.secret_variable.as_deref())
    }

    /// Whether the app receives Pusher's webhooks.
    pub fn has_pusher_webhook(&self) -> bool {
        self.pusher.as_ref().is_some_and(|pusher| pusher.webhook.is_some())
    }

    pub fn has_pusher_webhook_for(&self, channel: &str) -> bool {
        let listed = self.pusher.as_ref().and_then(|pusher| pusher.webhook_channels.as_ref());
        let is_match = |glob: &String| matches(glob.as_bytes(), channel.as_bytes());
        self.has_pusher_webhook() && listed.is_none_or(|globs| globs.iter().any(is_match))
    }

    /// The keys with which Pusher's clients reach this app.
    fn pusher_keys(&self) -> impl Iterator<Item = &String> {
        self.pusher.iter().flat_map(|pusher| pusher.key.iter().chain([&self.name]))
    }
}

impl Reader<'_> {
    pub(super) fn pusher(&mut self, raw: &RawPusher) -> ProtocolSettings {
        for pattern in &raw.public {
            self.check(pattern, check_public(pattern.get_ref()));
        }
        let (channels, batch) = (raw.webhook_channels.as_ref(), raw.webhook_batch.as_ref());
        for pattern in channels.into_iter().flat_map(Spanned::get_ref) {
            self.check(pattern, check_channels(pattern.get_ref()));
        }
        let option = channels.map(Spanned::span).or(batch.map(Spanned::span));
        if let Some(span) = option.filter(|_| raw.webhook.is_none()) {
            let what = "this field needs an address; add webhook to [app.pusher]";
            self.errors.push((self.lines.at(&span), what.to_owned()));
        }
        if let Some(batch) = batch.filter(|it| !(1..=CALLS_MAX).contains(it.get_ref())) {
            self.check::<_, ()>(batch, Err(format!("webhook_batch must be 1 to {CALLS_MAX}")));
        }
        let check_webhook = |url: &str| check_url(url).map_err(|what| format!("webhook: {what}"));
        ProtocolSettings {
            key: self.expanded(raw.key.as_ref(), check_key),
            public: self.patterns(&raw.public),
            webhook: self.expanded(raw.webhook.as_ref(), check_webhook),
            webhook_channels: channels.map(|it| self.patterns(it.get_ref())),
            webhook_batch: batch.map_or(1, |it| *it.get_ref()) as usize,
            ..self.with_secret(raw.secret.as_ref())
        }
    }

    pub(super) fn turbo(&mut self, raw: &RawTurbo) -> ProtocolSettings {
        let mut positive = |name: &str, raw: Option<&Spanned<u32>>| {
            let value = Some(*raw?.get_ref()).filter(|value| *value > 0);
            self.check(raw?, value.ok_or_else(|| format!("{name} must be at least 1")))
        };
        let refresh_rate = positive("refresh_rate", raw.refresh_rate.as_ref());
        let requests = positive("requests", raw.requests.as_ref());
        ProtocolSettings {
            refresh: raw.refresh,
            refresh_rate: refresh_rate.unwrap_or(REFRESH_RATE),
            requests: requests.unwrap_or(RAILS_REQUESTS) as usize,
            ..self.with_secret(raw.secret.as_ref())
        }
    }

    pub(super) fn occupancy(&mut self, raw: &[Spanned<String>], has_handler: bool) -> Vec<String> {
        if let Some(first) = raw.first().filter(|_| !has_handler) {
            let what = "occupancy calls the app's handler; add a handler";
            self.check::<_, ()>(first, Err(what.to_owned()));
        }
        self.patterns(raw)
    }

    pub(super) fn check_pusher_keys(&self, app: &App) -> Result<(), String> {
        let mut earlier = self.apps.iter().flat_map(|other| other.pusher_keys());
        let taken = earlier.find(|key| app.pusher_keys().any(|own| own == *key));
        taken.map_or(Ok(()), |key| Err(format!("two apps have the Pusher key {key}; change one")))
    }

    fn with_secret(&mut self, raw: Option<&Spanned<String>>) -> ProtocolSettings {
        let secret_variable = raw.and_then(|it| self.check(it, secret_variable(it.get_ref())));
        let secret = self.expanded(raw.filter(|_| secret_variable.is_some()), check_secret);
        ProtocolSettings { secret, secret_variable, ..ProtocolSettings::default() }
    }

    fn expanded(
        &mut self,
        raw: Option<&Spanned<String>>,
        check: impl Fn(&str) -> Result<(), String>,
    ) -> Option<String> {
        let (raw, variables) = raw.zip(self.variables)?;
        let value = variables::expand(raw.get_ref(), variables).and_then(|value| {
            check(&value).map(|()| value).map_err(|what| what + &variables::advice(raw.get_ref()))
        });
        self.check(raw, value)
    }

    fn patterns(&mut self, raw: &[Spanned<String>]) -> Vec<String> {
        let checked = raw.iter().enumerate().filter_map(|(at, pattern)| {
            let text = pattern.get_ref();
            let result = if at == PATTERNS_MAX {
                Err(format!("the list has more than {PATTERNS_MAX} patterns; use broader ones"))
            } else if text.is_empty() || text.trim() != text || text.contains(", ") {
                Err(format!("{text:?} is not one pattern; write a list such as [\"a\", \"b.*\"]"))
            } else {
                Ok(text.clone())
            };
            self.check(pattern, result)
        });
        checked.collect()
    }
}

pub fn is_cache_channel(name: &[u8]) -> bool {
    CACHE_PREFIXES.iter().any(|prefix| name.starts_with(prefix.as_bytes()))
}

/// The rules that keep the last event of each cache channel for as long as Pusher does.
pub(super) fn cache_rules() -> impl Iterator<Item = RawTopicRule> {
    CACHE_PREFIXES.into_iter().map(|prefix| RawTopicRule {
        pattern: format!("{prefix}*"),
        history: Some("1 30m".to_owned()),
        history_events: Some(vec!["*".to_owned()]),
        ..RawTopicRule::default()
    })
}

fn secret_variable(text: &str) -> Result<String, String> {
    let name = text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    let name = name.filter(|name| !name.contains([':', '}'])).map(str::to_owned);
    name.ok_or_else(|| {
        "this file must hold no secret; write secret = \"${NAME}\", and set that variable".into()
    })
}

fn check_secret(secret: &str) -> Result<(), String> {
    if secret.len() < SECRET_LEN_MIN {
        return Err(format!("the secret must have at least {SECRET_LEN_MIN} characters"));
    }
    Ok(())
}

fn check_key(key: &str) -> Result<(), String> {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if !(1..=KEY_LEN_MAX).contains(&key.len()) || !key.bytes().all(is_valid) {
        return Err(format!("the key must have 1 to {KEY_LEN_MAX} letters, digits, - or _"));
    }
    Ok(())
}

fn check_public(pattern: &str) -> Result<(), String> {
    if pattern.starts_with("private-") || pattern.starts_with("presence-") {
        return Err(format!("{pattern:?} always needs a signature; delete it from public"));
    }
    check_channels(pattern)
}

fn check_channels(pattern: &str) -> Result<(), String> {
    if pattern.contains(['{', ':']) {
        return Err(format!(
            "no channel of Pusher matches {pattern:?}; write it like \"orders.*\""
        ));
    }
    Ok(())
}
