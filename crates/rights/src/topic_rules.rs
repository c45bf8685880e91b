//! Rules for the topics of a namespace: who may join, which events clients may send, which handler
//! answers them, whether they have a state, and which messages are kept.
//!
//! Each setting of a topic has its own rule. If several rules match, the strictest `join` counts.
//! For every other setting, the rule with the longest fixed beginning counts, and then the first.
//!
//! Invariant: without a matching rule, rights alone decide who joins, and clients may send no
//! events.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use waxwing_base::glob::matches;
use waxwing_base::types::topic::TOPIC_LEN_CEILING;

use super::cover::{covers, intersects};
use super::handler::{Handler, RawHandler};
use super::token::ReadFile;
pub use waxwing_base::history_rules::Keep;
use waxwing_base::history_rules::{NamespaceHistory, PatternHistory};

/// Largest number of rules of a namespace. Each join is compared with all of them.
pub const TOPIC_RULES_MAX: usize = 100;
/// Largest number of event names in a rule.
const EVENTS_MAX: usize = 256;
const EVENT_LEN_MAX: usize = 255;

/// Who may join a topic, the strictest last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JoinRule {
    /// The rights of the key or token decide.
    #[default]
    Token,
    /// The topic's handler decides, too. Nodes call it only for clients of Phoenix Channels. Other
    /// clients need the right `serve`.
    Handler,
    /// The topic is the channel of a live part, which the topic's handler renders. No client may
    /// subscribe to it.
    Live,
    /// No client may subscribe to the topic or see its presence.
    Off,
}

impl JoinRule {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Token => "token",
            Self::Handler => "handler",
            Self::Live => "live",
            Self::Off => "off",
        }
    }

    /// The rule with this name.
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Token, Self::Handler, Self::Live, Self::Off]
            .into_iter()
            .find(|rule| rule.as_str() == name)
    }
}

/// A rule as the access file, the command line and the cluster list it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawTopicRule {
    pub pattern: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join: Option<JoinRule>,
    /// Names of events, or `*` for all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_events: Option<Vec<String>>,
    /// A client in a channel chooses the key of its presence, and so can appear as any user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_presence_keys: Option<bool>,
    /// What nodes keep of each topic, such as `100 5m 1MB`, or `off`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<String>,
    /// Names of the events that `history` and `latest` keep, or `*` for all, which is the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history_events: Option<Vec<String>>,
    /// Subscribers first receive the newest message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest: Option<bool>,
    /// What `history` and `latest` keep survives the stop of all nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store: Option<bool>,
    /// Each topic has a state in the database, and its handler receives one event at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handler: Option<RawHandler>,
}

/// The valid rules of a namespace.
#[derive(Clone, PartialEq, Eq)]
pub struct TopicRules {
    rules: Box<[TopicRule]>,
    /// The result of `raw` as JSON, for the digest of all namespaces.
    json: Box<[u8]>,
}

impl Default for TopicRules {
    fn default() -> Self {
        Self::of_parsed(Box::default())
    }
}

impl fmt::Debug for TopicRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // `json` is left out, because it has the secrets of handlers.
        f.debug_tuple("TopicRules").field(&self.rules).finish()
    }
}

/// Who receives an event that a client sends to a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventRoute<'a> {
    /// The subscribers of the topic.
    Topic,
    Handler(&'a Arc<Handler>),
    /// The event is refused, because no rule allows it.
    Refused,
}

/// Events that clients may send to some topics, and that history keeps. Frequent ones, such as
/// `typing`, push other messages out of the history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptClientEvents<'a> {
    pub pattern: &'a str,
    /// Names of events, or `*` for all.
    pub events: Vec<&'a str>,
    /// Whether `history_events` selects them. Otherwise, they may be kept by mistake.
    pub is_chosen: bool,
}

impl fmt::Display for KeptClientEvents<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the history of {} keeps ", self.pattern)?;
        if self.events.contains(&"*") {
            f.write_str("all events that clients send")?;
        } else {
            write!(f, "events that clients send ({})", self.events.join(", "))?;
        }
        if self.is_chosen { Ok(()) } else { f.write_str(", and they push other messages out") }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct TopicRule {
    raw: RawTopicRule,
    fixed_len: usize,
    /// `raw.history`, with the inner `None` for `off`.
    history: Option<Option<Keep>>,
    handler: Option<Arc<Handler>>,
}

impl RawTopicRule {
    /// Reads the secret of the handler. Without `files`, this removes the handler.
    pub(super) fn read_secret(&mut self, files: Option<ReadFile<'_>>) -> Result<(), String> {
        let (Some(handler), Some(read)) = (&mut self.handler, files) else {
            self.handler = None;
            return Ok(());
        };
        let error = |what: &str| format!("rule {:?}: {what}", self.pattern);
        let path = handler.secret_file.take();
        let path = path.ok_or_else(|| error("the handler needs a secret_file"))?;
        let secret = read(&path, true).map_err(|what| error(&what))?;
        handler.secret = Some(secret.trim().to_owned());
        Ok(())
    }

    fn validate(&self) -> Result<(), String> {
        if self.pattern.is_empty() || self.pattern.len() > TOPIC_LEN_CEILING {
            let what = "the pattern is empty or too long; \"*\" matches every topic";
            return Err(format!("rule {:?}: {what}", self.pattern));
        }
        let mut lists = [&self.client_events, &self.history_events].into_iter().flatten();
        lists
            .try_for_each(|events| check_events(events))
            .map_err(|what| format!("rule {:?}: {what}", self.pattern))
    }
}

/// Checks names of events in a rule.
pub(super) fn check_events(events: &[String]) -> Result<(), String> {
    if events.len() > EVENTS_MAX {
        return Err("has more than 256 events; use \"*\" for all".to_owned());
    }
    let is_reserved = |event: &str| event.starts_with("phx_") || event.starts_with("presence_");
    let is_invalid =
        |event: &String| event.is_empty() || event.len() > EVENT_LEN_MAX || is_reserved(event);
    if events.iter().any(is_invalid) {
        return Err("an event must have 1 to 255 bytes, and must not start with phx_ or presence_"
            .to_owned());
    }
    Ok(())
}

impl TopicRules {
    pub fn new(rules: Vec<RawTopicRule>) -> Result<Self, String> {
        if rules.len() > TOPIC_RULES_MAX {
            return Err(format!("has more than {TOPIC_RULES_MAX} rules; use broader patterns"));
        }
        let parsed = rules.into_iter().map(|raw| {
            raw.validate()?;
            let error = |what: String| format!("rule {:?}: {what}", raw.pattern);
            let history = raw.history.as_deref().map(Keep::parse).transpose().map_err(error)?;
            let handler = raw.handler.as_ref().map(Handler::new).transpose().map_err(error)?;
            let (fixed_len, handler) = (fixed_len(raw.pattern.as_bytes()), handler.map(Arc::new));
            Ok(TopicRule { fixed_len, history, handler, raw })
        });
        let mut rules = parsed.collect::<Result<Vec<_>, String>>()?;
        // A stable sort, so that the first of two equally long rules counts.
        rules.sort_by_key(|rule| std::cmp::Reverse(rule.fixed_len));
        Ok(Self::of_parsed(rules.into()))
    }

    fn of_parsed(rules: Box<[TopicRule]>) -> Self {
        let raw = Vec::from_iter(rules.iter().map(|rule| &rule.raw));
        let json = serde_json::to_vec(&raw).unwrap_or_default().into();
        Self { rules, json }
    }

    pub(super) fn json(&self) -> &[u8] {
        &self.json
    }

    /// The same rules, whose handlers' calls these keys sign.
    pub(super) fn signed_with(&self, keys: &[[u8; 32]]) -> Self {
        let mut rules = self.rules.clone();
        for rule in &mut rules {
            rule.handler = rule.handler.as_ref().map(|it| Arc::new(it.signed_with(keys)));
            rule.raw.handler.iter_mut().for_each(|raw| raw.secret = None);
        }
        Self::of_parsed(rules)
    }

    /// The rules in the order in which they count.
    pub fn raw(&self) -> impl ExactSizeIterator<Item = &RawTopicRule> {
        self.rules.iter().map(|rule| &rule.raw)
    }

    /// The rules that concern history.
    pub fn history(&self) -> NamespaceHistory {
        let concerned = self
            .rules
            .iter()
            .filter(|rule| rule.history.is_some() || rule.raw.latest.or(rule.raw.store).is_some());
        let patterns = concerned.map(|rule| PatternHistory {
            glob: rule.raw.pattern.as_bytes().into(),
            history: rule.history,
            latest: rule.raw.latest,
            store: rule.raw.store,
        });
        NamespaceHistory(patterns.collect())
    }

    /// The events that the topic keeps if it has history. `None` for all.
    pub fn history_events(&self, topic: &[u8]) -> Option<&[String]> {
        let mut naming = self.raw().filter(|raw| raw.history_events.is_some());
        let rule = naming.find(|raw| matches(raw.pattern.as_bytes(), topic))?;
        rule.history_events.as_deref().filter(|names| !has_name(names, "*"))
    }

    /// The patterns with `store` that match no topic with history. The rule for `*` may wait for
    /// later rules.
    pub(crate) fn stored_without_history(&self) -> impl Iterator<Item = &str> {
        let keeps =
            |rule: &&TopicRule| rule.history.flatten().is_some() || rule.raw.latest == Some(true);
        let storing = self.raw().filter(|raw| raw.store == Some(true) && raw.pattern != "*");
        storing.map(|raw| raw.pattern.as_str()).filter(move |pattern| {
            !self
                .rules
                .iter()
                .filter(keeps)
                .any(|it| intersects(it.raw.pattern.as_bytes(), pattern.as_bytes()))
        })
    }

    /// Where history keeps events that clients send.
    pub fn kept_client_events(&self) -> Vec<KeptClientEvents<'_>> {
        let mut all = Vec::new();
        let keeping = self.raw().filter(|raw| raw.history.is_some() || raw.latest.is_some());
        for keeps in keeping {
            let allowing = self.raw().filter(|raw| raw.client_events.is_some());
            for kept in allowing.filter_map(|allows| self.kept_by_both(keeps, allows)) {
                if !all.contains(&kept) {
                    all.push(kept);
                }
            }
        }
        all
    }

    /// The client events that are kept in the topics that match both rules.
    fn kept_by_both<'a>(
        &'a self,
        one: &'a RawTopicRule,
        other: &'a RawTopicRule,
    ) -> Option<KeptClientEvents<'a>> {
        let [first, second] = [one, other].map(|raw| raw.pattern.as_bytes());
        if !intersects(first, second) {
            return None;
        }
        let applies = |rule: &&TopicRule| {
            [first, second].iter().any(|glob| covers(rule.raw.pattern.as_bytes(), glob))
        };
        let rules: Vec<&TopicRule> = self.rules.iter().filter(applies).collect();
        let latest = rules.iter().find_map(|rule| rule.raw.latest).unwrap_or_default();
        if !rules.iter().find_map(|rule| rule.history).map_or(latest, |keep| keep.is_some()) {
            return None;
        }
        let allowed = rules.iter().find_map(|rule| rule.raw.client_events.as_deref())?;
        let chosen = rules.iter().find_map(|rule| rule.raw.history_events.as_deref());
        let handler = rules.iter().find_map(|rule| rule.handler.as_ref());
        let names = chosen.filter(|_| has_name(allowed, "*")).unwrap_or(allowed);
        let is_kept = |event: &&str| {
            chosen.is_none_or(|chosen| has_name(chosen, event))
                && handler.is_none_or(|handler| handler.takes(event) != Some(true))
        };
        let events: Vec<&str> = names.iter().map(String::as_str).filter(is_kept).collect();
        let pattern = if covers(first, second) { &other.pattern } else { &one.pattern };
        let is_chosen = chosen.is_some();
        (!events.is_empty()).then_some(KeptClientEvents { pattern, events, is_chosen })
    }

    /// Whether a rule closes topics to some clients.
    pub fn close_topics(&self) -> bool {
        self.raw().any(|raw| raw.join.is_some_and(|join| join > JoinRule::Token))
    }

    pub fn have_handlers(&self) -> bool {
        self.rules.iter().any(|rule| rule.handler.is_some())
    }

    pub(crate) fn have_state(&self) -> bool {
        self.raw().any(|raw| raw.state == Some(true))
    }

    /// Returns an error if a rule has `state`, and none of its topics has a handler.
    pub(super) fn check_state_handlers(&self) -> Result<(), String> {
        let lacks_handler = |rule: &&RawTopicRule| {
            let mut of_handlers = self.raw().filter(|other| other.handler.is_some());
            !of_handlers.any(|other| intersects(other.pattern.as_bytes(), rule.pattern.as_bytes()))
        };
        let lacking = self.raw().filter(|raw| raw.state == Some(true)).find(lacks_handler);
        let what = "state needs a handler; add handler = { url = \"...\", secret_file = \"...\" }";
        lacking.map_or(Ok(()), |rule| Err(format!("rule {:?}: {what}", rule.pattern)))
    }

    fn of<'a>(&'a self, topic: &'a [u8]) -> impl Iterator<Item = &'a RawTopicRule> {
        self.raw().filter(move |raw| matches(raw.pattern.as_bytes(), topic))
    }

    /// Who may join the topic.
    pub fn join(&self, topic: &[u8]) -> JoinRule {
        self.of(topic).filter_map(|raw| raw.join).max().unwrap_or_default()
    }

    /// Whether clients choose the keys of their presences in the topic.
    pub fn client_presence_keys(&self, topic: &[u8]) -> bool {
        self.of(topic).find_map(|raw| raw.client_presence_keys).unwrap_or(false)
    }

    /// Whether the topic has a state in the database.
    pub fn has_state(&self, topic: &[u8]) -> bool {
        self.of(topic).find_map(|raw| raw.state).unwrap_or(false)
    }

    /// Who may subscribe to the pattern. The strictest topic that it can match decides. The HTML of
    /// parts is no message, so their channels don't count.
    pub fn join_pattern(&self, glob: &[u8]) -> JoinRule {
        let met = self.raw().filter(|raw| intersects(raw.pattern.as_bytes(), glob));
        met.filter_map(|raw| raw.join)
            .filter(|join| *join != JoinRule::Live)
            .max()
            .unwrap_or_default()
    }

    /// The patterns with `join = handler` that can match the same topics as `glob`.
    pub fn handler_patterns<'a>(&'a self, glob: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
        let of_handlers = self.raw().filter(|raw| raw.join == Some(JoinRule::Handler));
        let patterns = of_handlers.map(|raw| raw.pattern.as_bytes());
        patterns.filter(move |pattern| intersects(pattern, glob))
    }

    /// The handler of the topic.
    pub fn handler(&self, topic: &[u8]) -> Option<&Arc<Handler>> {
        let mut of_handlers = self.rules.iter().filter(|rule| rule.handler.is_some());
        let rule = of_handlers.find(|rule| matches(rule.raw.pattern.as_bytes(), topic));
        rule?.handler.as_ref()
    }

    /// The events that the topic's rules name. They treat all other events alike.
    pub fn named_events<'a>(&'a self, topic: &'a [u8]) -> BTreeSet<&'a str> {
        let lists = self.of(topic).flat_map(|raw| {
            let of_handler = raw.handler.as_ref().and_then(|handler| handler.events.as_ref());
            [raw.client_events.as_ref(), raw.history_events.as_ref(), of_handler]
        });
        lists.flatten().flatten().map(String::as_str).filter(|name| *name != "*").collect()
    }

    /// Who receives this event of a client. A handler without a list of events receives those that
    /// `client_events` does not allow.
    pub fn event_route(&self, topic: &[u8], event: &str) -> EventRoute<'_> {
        let allowed = self.of(topic).find_map(|raw| raw.client_events.as_ref());
        let is_allowed = allowed.is_some_and(|names| has_name(names, event));
        match self.handler(topic) {
            Some(handler) if handler.takes(event).unwrap_or(!is_allowed) => {
                EventRoute::Handler(handler)
            }
            _ if is_allowed => EventRoute::Topic,
            _ => EventRoute::Refused,
        }
    }
}

/// Whether a list of events has this one, or `*`.
fn has_name(names: &[String], event: &str) -> bool {
    names.iter().any(|name| name == "*" || name == event)
}

/// Number of characters before the first wildcard.
fn fixed_len(glob: &[u8]) -> usize {
    let (mut at, mut len) = (0, 0);
    while let Some(byte) = glob.get(at) {
        match byte {
            b'*' | b'?' | b'[' => break,
            b'\\' if at + 1 < glob.len() => at += 2,
            _ => at += 1,
        }
        len += 1;
    }
    len
}

#[cfg(test)]
mod tests {
    use super::{EventRoute, JoinRule, Keep, RawHandler, RawTopicRule, TopicRules};
    use crate::development::HANDLER_SECRET;

    fn rule(pattern: &str, join: Option<JoinRule>, events: Option<&[&str]>) -> RawTopicRule {
        let client_events =
            events.map(|names| names.iter().map(|name| (*name).to_owned()).collect());
        let pattern = pattern.to_owned();
        RawTopicRule { pattern, join, client_events, ..RawTopicRule::default() }
    }

    #[test]
    fn longest_fixed_beginning_decides_events() {
        let rules = TopicRules::new(vec![
            rule("*", None, Some(&["*"])),
            rule("room:*", None, Some(&["typing", "cursor"])),
            rule("room:\\*", None, Some(&[])),
            rule("room:vip*", Some(JoinRule::Token), None),
        ])
        .unwrap();
        for (topic, event, expected) in [
            ("lobby", "anything", EventRoute::Topic),
            ("room:1", "typing", EventRoute::Topic),
            ("room:1", "message", EventRoute::Refused),
            ("room:vip", "cursor", EventRoute::Topic),
            ("room:*", "typing", EventRoute::Refused),
        ] {
            assert_eq!(rules.event_route(topic.as_bytes(), event), expected, "{topic} {event}");
        }
        assert_eq!(TopicRules::default().event_route(b"lobby", "typing"), EventRoute::Refused);
    }

    #[test]
    fn strictest_join_counts() {
        let rules = TopicRules::new(vec![
            rule("room:1*", Some(JoinRule::Token), None),
            rule("room:*", Some(JoinRule::Handler), None),
            rule("room:*2", Some(JoinRule::Off), None),
        ])
        .unwrap();
        assert_eq!(rules.join(b"room:11"), JoinRule::Handler);
        assert_eq!(rules.join(b"room:12"), JoinRule::Off);
        assert_eq!(rules.join(b"lobby"), JoinRule::Token);
        for (glob, expected) in
            [("*", JoinRule::Off), ("room:?1", JoinRule::Handler), ("lobby*", JoinRule::Token)]
        {
            assert_eq!(rules.join_pattern(glob.as_bytes()), expected, "{glob}");
        }
    }

    fn with_handler(pattern: &str, host: &str, events: Option<&[&str]>) -> RawTopicRule {
        let handler = RawHandler {
            url: Some(format!("http://{host}/")),
            secret: Some(HANDLER_SECRET.to_owned()),
            events: events.map(|names| names.iter().map(|name| (*name).to_owned()).collect()),
            ..RawHandler::default()
        };
        RawTopicRule { handler: Some(handler), ..rule(pattern, None, None) }
    }

    #[test]
    fn handler_receives_the_events_of_its_rule() {
        let rules = TopicRules::new(vec![
            with_handler("*", "all", None),
            with_handler("room:*", "room", Some(&["vote", "typing"])),
            with_handler("bot:*", "bot", Some(&["*"])),
            rule("*", None, Some(&["typing"])),
            rule("room:vip*", Some(JoinRule::Handler), None),
        ])
        .unwrap();
        for (topic, event, expected) in [
            // Without a list, a handler receives what `client_events` does not allow.
            ("lobby", "message", "http://all/"),
            ("lobby", "typing", "topic"),
            ("room:1", "vote", "http://room/"),
            ("room:1", "typing", "http://room/"),
            ("room:1", "message", "refused"),
            ("room:vip", "vote", "http://room/"),
            ("bot:1", "typing", "http://bot/"),
        ] {
            let route = match rules.event_route(topic.as_bytes(), event) {
                EventRoute::Handler(handler) => handler.url(),
                EventRoute::Topic => "topic",
                EventRoute::Refused => "refused",
            };
            assert_eq!(route, expected, "{topic} {event}");
        }
        assert!(rules.have_handlers() && !TopicRules::default().have_handlers());
    }

    #[test]
    fn pattern_finds_handlers_of_its_topics() {
        let rules = TopicRules::new(vec![
            rule("room:*", Some(JoinRule::Handler), None),
            rule("club:*", Some(JoinRule::Handler), None),
            rule("*", Some(JoinRule::Token), None),
            with_handler("lobby", "all", None),
        ])
        .unwrap();
        let met = |glob: &str| -> Vec<String> {
            let patterns = rules.handler_patterns(glob.as_bytes());
            patterns.map(|pattern| String::from_utf8_lossy(pattern).into_owned()).collect()
        };
        assert_eq!(met("*"), ["room:*", "club:*"]);
        assert_eq!(met("room:1*"), ["room:*"]);
        assert!(met("lobby*").is_empty());
    }

    fn with_history(pattern: &str, history: &str, latest: Option<bool>) -> RawTopicRule {
        RawTopicRule { history: Some(history.to_owned()), latest, ..rule(pattern, None, None) }
    }

    #[test]
    fn history_has_the_rules_that_concern_it() {
        let rules = TopicRules::new(vec![
            with_history("*", "off", None),
            rule("room:*", Some(JoinRule::Off), None),
            with_history("room:1*", "7", Some(true)),
        ])
        .unwrap();
        let patterns = rules.history().0;
        let keep = Keep { messages: 7, ..Keep::DEFAULT };
        assert_eq!(patterns.len(), 2);
        assert_eq!((&*patterns[0].glob, patterns[0].latest), (&b"room:1*"[..], Some(true)));
        assert_eq!((patterns[0].history, patterns[1].history), (Some(Some(keep)), Some(None)));
    }

    fn keeping(pattern: &str, events: &[&str]) -> RawTopicRule {
        let history_events = rule(pattern, None, Some(events)).client_events;
        RawTopicRule { history_events, ..rule(pattern, None, None) }
    }

    #[test]
    fn longest_fixed_beginning_decides_kept_events() {
        let rules = vec![keeping("room:*", &["chat"]), keeping("room:all*", &["*"])];
        let rules = TopicRules::new(rules).unwrap();
        assert_eq!(rules.history_events(b"room:1"), Some(&["chat".to_owned()][..]));
        assert_eq!(rules.history_events(b"room:all"), None);
        assert_eq!(rules.history_events(b"lobby"), None);
    }

    #[test]
    fn longest_fixed_beginning_decides_state() {
        let with = |pattern, state| RawTopicRule { state, ..rule(pattern, None, None) };
        let rules =
            vec![with("game:*", Some(true)), with("game:old*", Some(false)), with("game:1", None)];
        let rules = TopicRules::new(rules).unwrap();
        for (topic, expected) in [("game:1", true), ("game:old1", false), ("lobby", false)] {
            assert_eq!(rules.has_state(topic.as_bytes()), expected, "{topic}");
        }
    }

    #[test]
    fn store_without_history_is_found() {
        let stored = |pattern| RawTopicRule { store: Some(true), ..rule(pattern, None, None) };
        let rules =
            [with_history("room:*", "100", None), stored("room:1"), stored("orders"), stored("*")];
        let rules = TopicRules::new(rules.into()).unwrap();
        assert_eq!(rules.stored_without_history().collect::<Vec<_>>(), ["orders"]);
    }

    #[test]
    fn kept_client_events_are_found_across_rules() {
        let sending = |pattern, events| rule(pattern, None, Some(events));
        let both = &["chat", "typing"];
        let latest = RawTopicRule { latest: Some(true), ..rule("room:1", None, None) };
        for (more, expected) in [
            (vec![sending("room:*", both)], &["room:* chat,typing false"][..]),
            (vec![sending("*", &["*"])], &["room:* * false"]),
            (vec![sending("room:1", both)], &["room:1 chat,typing false"]),
            (vec![sending("*:1", both)], &["room:* chat,typing false"]),
            (vec![sending("*", both), keeping("*", &["chat"])], &["room:* chat true"]),
            (vec![sending("*", &["*"]), keeping("room:*", &["chat"])], &["room:* chat true"]),
            (vec![sending("*", &["typing"]), keeping("room:*", &["chat"])], &[]),
            (vec![sending("lobby", both)], &[]),
            (vec![sending("*", both), sending("room:*", &[])], &[]),
            (vec![sending("room:1", both), with_history("room:1", "off", None), latest], &[]),
            (vec![sending("*", both), with_handler("*", "all", Some(&["*"]))], &[]),
        ] {
            let rules = [vec![with_history("room:*", "100", None)], more].concat();
            let rules = TopicRules::new(rules).unwrap();
            let found = rules.kept_client_events().into_iter();
            let found: Vec<String> = found
                .map(|kept| {
                    format!("{} {} {}", kept.pattern, kept.events.join(","), kept.is_chosen)
                })
                .collect();
            assert_eq!(found, expected, "{rules:?}");
        }
    }

    #[test]
    fn invalid_rules_are_refused() {
        for (invalid, expected) in [
            (rule("", None, None), "pattern is empty"),
            (rule("a", None, Some(&["phx_join"])), "must not start with phx_"),
            (rule("a", None, Some(&[""])), "1 to 255 bytes"),
            (keeping("a", &[""]), "1 to 255 bytes"),
            (rule("a", None, Some(&["x"; 257])), "more than 256"),
            (with_history("a", "1 2", None), "rule \"a\": history: \"1 2\" has two parts"),
        ] {
            let error = TopicRules::new(vec![invalid]).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
        assert!(TopicRules::new(vec![rule("a", None, None); 101]).is_err());
    }
}
