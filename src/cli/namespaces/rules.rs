//! `waxwing namespace rule`: sets who may join topics, which events clients may send, which handler
//! answers them, and which messages are kept.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use waxwing_admin::raw_topic_rule;
use waxwing_config::secrets::read_private;
use waxwing_proto::v1;
use waxwing_rights::JoinRule;
use waxwing_rights::cover::{covers, intersects};
use waxwing_rights::development::HANDLER_SECRET;
use waxwing_rights::topic_rules::{Keep, KeptClientEvents, RawTopicRule, TopicRules};
use waxwing_rights::{handler, typos};

use super::super::Globals;
use super::super::control::client::Control;
use super::super::control::warn_if_not_on_disk;
use super::super::failure::Usage;
use super::super::output::{json, print_notice};
use super::rows::to_json;

/// Minimum timeout for a change of the topic rules. The node waits until all nodes apply them.
const RULE_TIMEOUT_MIN: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
#[command(
    after_help = "A rule keeps the settings that you don't give. If several rules match a topic, the strictest --join counts: off, then live, then handler, then token. For every other setting, \
                  only the rule with the longest text before its first wildcard counts. Without a rule, rights decide who joins, clients may send no events, and nothing is kept.\n\n\
                  Examples:\n  waxwing namespace rule default 'room:*' --client-events typing,cursor\n  \
                  waxwing namespace rule acme 'room:*' --history '100 5m' --history-events chat\n  waxwing namespace rule acme 'room:old*' --join off\n  waxwing namespace rule acme 'room:old*' --remove\n  \
                  waxwing namespace rule acme 'chat:*' --join handler --handler https://app.example.com/waxwing --handler-secret-file chat.secret\n  \
                  waxwing namespace rule acme 'lv:*' --join live --handler https://app.example.com/waxwing --handler-secret-file app.secret"
)]
pub(super) struct RuleArgs {
    /// Name of the namespace or template.
    #[arg(value_name = "NAME", value_parser = super::template)]
    name: String,
    /// Topics of the rule, such as 'room:*'.
    #[arg(value_name = "PATTERN")]
    pattern: String,
    /// Who may subscribe to the topics and see their presences.
    #[arg(long, value_name = "WHO", value_enum)]
    join: Option<JoinArg>,
    /// Events that clients may send without the right to publish, such as typing,cursor; '*' for
    /// all, or none.
    #[arg(long, value_name = "EVENTS", value_parser = events)]
    client_events: Option<v1::ClientEvents>,
    /// Let clients in channels choose the keys of their presences, as with Supabase. A client can
    /// then appear as any user.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    client_presence_keys: Option<bool>,
    /// What to keep of each topic: a number of messages, an age and a size, such as '100 5m 1MB';
    /// or off.
    #[arg(long, value_name = "LIMITS", value_parser = history)]
    history: Option<String>,
    /// Events that --history and --latest keep, such as chat,message; or '*' for all, which is the
    /// default.
    #[arg(long, value_name = "EVENTS", value_parser = events)]
    history_events: Option<v1::ClientEvents>,
    /// Send the newest message to new subscribers first.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    latest: Option<bool>,
    /// Store the messages of --history and --latest, so that they survive a restart of all nodes.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    store: Option<bool>,
    /// Keep a state for each topic in the database. The handler receives it with each event, one
    /// event at a time.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    state: Option<bool>,
    #[command(flatten)]
    of_handler: HandlerArgs,
    /// Remove the rule for this pattern.
    #[arg(long, conflicts_with_all = ["join", "client_events", "client_presence_keys", "history", "history_events", "latest", "store", "state", "HandlerArgs"])]
    remove: bool,
}

#[derive(Debug, Args)]
struct HandlerArgs {
    /// Address of a handler in your application, which decides who joins and answers events; or
    /// none to remove it.
    #[arg(long, value_name = "URL", value_parser = url)]
    handler: Option<String>,
    /// File with the secret that signs the calls to the handler.
    #[arg(long, value_name = "FILE")]
    handler_secret_file: Option<PathBuf>,
    /// Events that the handler receives, such as message,vote; or '*' for all. Default: the events
    /// that --client-events does not allow.
    #[arg(long, value_name = "EVENTS", value_parser = events)]
    handler_events: Option<v1::ClientEvents>,
    /// Largest number of calls in one request. If it is more than 1, requests and answers are
    /// lists.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(handler::CALLS_MAX)))]
    handler_calls: Option<u32>,
    /// Time limit for an answer of the handler, such as 5s.
    #[arg(long, value_name = "TIME")]
    handler_timeout: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum JoinArg {
    /// Clients whose key or token allows it.
    Token,
    /// Of these, browsers that the handler accepts, and keys with the right serve.
    Handler,
    /// No client; the topics are the channels of live pages, which the handler renders.
    Live,
    /// No client.
    Off,
}

fn events(text: &str) -> Result<v1::ClientEvents, String> {
    let names: Vec<String> = match text {
        "none" => Vec::new(),
        text => text.split(',').map(|name| name.trim().to_owned()).collect(),
    };
    if names.iter().any(String::is_empty) {
        return Err("must be names with commas between them, '*', or none".to_owned());
    }
    Ok(v1::ClientEvents { names })
}

/// Returns the URL, or an empty text for `none`.
fn url(text: &str) -> Result<String, String> {
    match text {
        "none" => Ok(String::new()),
        text => handler::check_url(text).map(|()| text.to_owned()),
    }
}

fn history(text: &str) -> Result<String, String> {
    Keep::parse(text).map(|_| text.to_owned())
}

impl HandlerArgs {
    fn read(&self) -> anyhow::Result<Option<v1::TopicHandler>> {
        let secret = self.handler_secret_file.as_deref().map(read_private).transpose();
        let secret = secret.map_err(anyhow::Error::msg)?;
        let handler = v1::TopicHandler {
            url: self.handler.clone(),
            secret: secret.map(|text| text.trim().to_owned()),
            events: self.handler_events.clone(),
            calls: self.handler_calls,
            timeout: self.handler_timeout.clone(),
        };
        Ok(Some(handler).filter(|handler| *handler != v1::TopicHandler::default()))
    }
}

impl RuleArgs {
    fn rule(&self) -> anyhow::Result<v1::TopicRule> {
        let join = self.join.map(|join| match join {
            JoinArg::Token => JoinRule::Token,
            JoinArg::Handler => JoinRule::Handler,
            JoinArg::Live => JoinRule::Live,
            JoinArg::Off => JoinRule::Off,
        });
        Ok(v1::TopicRule {
            pattern: self.pattern.clone(),
            join: join.map(|join| join.as_str().to_owned()),
            client_events: self.client_events.clone(),
            client_presence_keys: self.client_presence_keys,
            history: self.history.clone(),
            history_events: self.history_events.clone(),
            latest: self.latest,
            store: self.store,
            state: self.state,
            handler: self.of_handler.read()?,
        })
    }
}

pub(super) async fn run(args: &RuleArgs, globals: &Globals) -> anyhow::Result<()> {
    let rule = args.rule()?;
    let nothing = v1::TopicRule { pattern: args.pattern.clone(), ..v1::TopicRule::default() };
    if !args.remove && rule == nothing {
        let what = "nothing to set; add --join, --client-events, --client-presence-keys, --history, --history-events, --latest, --store, --state, --handler or --remove";
        return Err(Usage(what.to_owned()).into());
    }
    if let Some(typo) = typos::in_pattern(&args.pattern).filter(|_| !args.remove) {
        print_notice(globals, &format!("warning: {}", typo.message));
    }
    let control = Control::connect(globals).await?;
    let request = v1::SetTopicRuleRequest {
        namespace: args.name.clone(),
        rule: Some(rule),
        remove: args.remove,
    };
    let slow = control.with_min_timeout(RULE_TIMEOUT_MIN);
    let changed = slow.call("change a topic rule", slow.client().set_topic_rule(request)).await?;
    let (row, not_applied) = (changed.namespace.unwrap_or_default(), changed.not_applied);
    if globals.wants_json() {
        json(&serde_json::json!({ "namespace": to_json(&row), "not_applied": not_applied }))?;
    } else {
        let done = if args.remove { "removed" } else { "set" };
        let text = format!("rule {done}; see: waxwing namespace show {}", row.name);
        print_notice(globals, &text);
    }
    if !not_applied.is_empty() {
        let text = format!(
            "warning: these nodes do not apply the rules of this namespace: {}. A node ignores them if its access file has an entry \
             for the namespace, or if it requires no keys; otherwise, see: waxwing status",
            not_applied.join(", ")
        );
        print_notice(globals, &text);
    }
    let rules = rules_of(&row);
    for pattern in without_handler(&rules) {
        let is_closed = rules.iter().any(|rule| rule.pattern == pattern && closes(rule));
        let what = if is_closed { "pages can't join" } else { "no event changes the state of" };
        let text = format!(
            "warning: {what} the topics of {pattern} that have no handler; to set one: \
             waxwing namespace rule {} '{pattern}' --handler URL --handler-secret-file FILE",
            row.name
        );
        print_notice(globals, &text);
    }
    for text in kept_client_events(&row.name, &rules, &args.pattern) {
        print_notice(globals, &text);
    }
    warn_if_not_on_disk(&control, globals).await;
    Ok(())
}

pub(super) fn rules_of(namespace: &v1::NamespaceInfo) -> Vec<RawTopicRule> {
    namespace.rules.iter().cloned().map(raw_topic_rule).collect()
}

/// Describes where history keeps the events of clients, in the topics of a changed rule.
fn kept_client_events(namespace: &str, rules: &[RawTopicRule], changed: &str) -> Vec<String> {
    // A handler is invalid without its secret, which no response has.
    let with_secret = |mut rule: RawTopicRule| {
        rule.handler.iter_mut().for_each(|it| it.secret = Some(HANDLER_SECRET.to_owned()));
        rule
    };
    let rules = TopicRules::new(rules.iter().cloned().map(with_secret).collect());
    let rules = rules.unwrap_or_default();
    let mut all = rules.kept_client_events();
    all.retain(|kept| intersects(kept.pattern.as_bytes(), changed.as_bytes()));
    let describe = |kept: &KeptClientEvents<'_>| {
        if kept.is_chosen {
            return kept.to_string();
        }
        format!(
            "warning: {kept}; name the events to keep: waxwing namespace rule {namespace} '{}' --history-events EVENTS",
            kept.pattern
        )
    };
    all.iter().map(describe).collect()
}

fn closes(rule: &RawTopicRule) -> bool {
    matches!(rule.join, Some(JoinRule::Handler | JoinRule::Live))
}

/// The patterns with `join = handler`, `join = live` or `state` that have topics without a handler.
fn without_handler(rules: &[RawTopicRule]) -> impl Iterator<Item = &str> {
    let has_handler = |rule: &RawTopicRule| {
        let url = rule.handler.as_ref().and_then(|handler| handler.url.as_deref());
        url.is_some_and(|url| !url.is_empty())
    };
    let is_served = move |pattern: &str| {
        let mut of_handlers = rules.iter().filter(|rule| has_handler(rule));
        of_handlers.any(|rule| covers(rule.pattern.as_bytes(), pattern.as_bytes()))
    };
    let needing = rules.iter().filter(|rule| closes(rule) || rule.state == Some(true));
    needing.map(|rule| &*rule.pattern).filter(move |pattern| !is_served(pattern))
}

/// A rule in one line.
pub(super) fn describe(rule: &RawTopicRule) -> String {
    let join = rule.join.map(|join| format!("join {}", join.as_str()));
    let list = |kind: &str, names: &[String]| match names {
        [] => format!("no {kind} events"),
        names => format!("{kind} events {}", names.join(",")),
    };
    let events = rule.client_events.as_deref().map(|names| list("client", names));
    let keys = rule.client_presence_keys.map(|keys| format!("client presence keys {keys}"));
    let kept = rule.history_events.as_deref().map(|names| list("history", names));
    let history = rule.history.as_ref().map(|history| format!("history {history}"));
    let latest = rule.latest.map(|latest| format!("latest {latest}"));
    let store = rule.store.map(|store| format!("store {store}"));
    let state = rule.state.map(|state| format!("state {state}"));
    let handler = rule.handler.as_ref().and_then(|handler| handler.url.as_ref());
    let handler = handler.map(|url| format!("handler {url}"));
    let settings = [join, events, keys, history, kept, latest, store, state, handler];
    let settings: Vec<String> = settings.into_iter().flatten().collect();
    format!("{}: {}", rule.pattern, settings.join(", "))
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use waxwing_rights::handler::RawHandler;

    use super::{
        JoinRule, RawTopicRule, RuleArgs, describe, kept_client_events, raw_topic_rule,
        without_handler,
    };

    #[derive(Debug, clap::Parser)]
    struct CommandLine {
        #[command(flatten)]
        args: RuleArgs,
    }

    #[test]
    fn closed_topics_need_a_handler() {
        let rule = |pattern: &str, join, url: Option<&str>| RawTopicRule {
            pattern: pattern.to_owned(),
            join,
            handler: url
                .map(|url| RawHandler { url: Some(url.to_owned()), ..RawHandler::default() }),
            ..RawTopicRule::default()
        };
        let url = Some("http://localhost/");
        let rules = [
            rule("room:*", Some(JoinRule::Handler), None),
            rule("chat:*", Some(JoinRule::Handler), url),
            rule("chat:vip", Some(JoinRule::Handler), None),
            rule("room:vip", None, url),
            rule("lv:*", Some(JoinRule::Live), None),
            rule("lobby", Some(JoinRule::Token), None),
            rule("club", Some(JoinRule::Handler), Some("")),
            RawTopicRule { state: Some(true), ..rule("game:*", None, None) },
            RawTopicRule { state: Some(false), ..rule("old:*", None, None) },
        ];
        let found: Vec<&str> = without_handler(&rules).collect();
        assert_eq!(found, ["room:*", "lv:*", "club", "game:*"]);
    }

    #[test]
    fn rule_that_keeps_client_events_is_reported() {
        let base =
            "x acme room:* --history 100 --client-events chat,typing --handler http://localhost/";
        let warning = "warning: the history of room:* keeps events that clients send (chat, typing), and they push other messages out; \
                       name the events to keep: waxwing namespace rule acme 'room:*' --history-events EVENTS";
        for (more, expected) in [
            ("", &[warning][..]),
            (
                " --history-events chat",
                &["the history of room:* keeps events that clients send (chat)"],
            ),
            (" --history-events message", &[]),
        ] {
            let line = CommandLine::try_parse_from(format!("{base}{more}").split(' ')).unwrap();
            let rules = [raw_topic_rule(line.args.rule().unwrap())];
            assert_eq!(kept_client_events("acme", &rules, "room:*"), expected, "{more}");
            assert!(kept_client_events("acme", &rules, "lobby").is_empty());
        }
    }

    #[test]
    fn arguments_become_a_rule() {
        let parse = |line: &str| {
            let parsed = CommandLine::try_parse_from(std::iter::once("x").chain(line.split(' ')));
            parsed.map(|line| describe(&raw_topic_rule(line.args.rule().unwrap()))).map_err(drop)
        };
        for (line, expected) in [
            ("acme room:* --join off", Ok("room:*: join off")),
            ("acme lv:* --join live", Ok("lv:*: join live")),
            ("acme * --client-events typing,cursor", Ok("*: client events typing,cursor")),
            ("a-* x --join token --client-events none", Ok("x: join token, no client events")),
            ("acme x --history 9 --history-events a,b", Ok("x: history 9, history events a,b")),
            ("acme x --history 100 --latest", Ok("x: history 100, latest true")),
            ("acme x --latest --store", Ok("x: latest true, store true")),
            (
                "acme x --join handler --handler http://localhost:8000/waxwing",
                Ok("x: join handler, handler http://localhost:8000/waxwing"),
            ),
            ("acme x --state", Ok("x: state true")),
            ("acme x --state false", Ok("x: state false")),
            ("acme x --state --remove", Err(())),
            ("acme x --handler localhost:8000", Err(())),
            ("acme x --history forever", Err(())),
            ("acme room:* --client-events a,,b", Err(())),
            ("acme room:* --join friends", Err(())),
            ("acme room:* --join off --remove", Err(())),
            ("acme", Err(())),
        ] {
            assert_eq!(parse(line), expected.map(str::to_owned), "{line}");
        }
    }
}
