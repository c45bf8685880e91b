//! What development nodes accept: tokens with a public secret, and default rules beside those that
//! a developer sets.
//!
//! Invariant: a token of the demo's issuer opens only the demo's namespace. So this issuer is safe
//! beside an application's file.

use std::sync::Arc;

use waxwing_base::types::Namespace;

use super::cluster::ClusterQuotas;
use super::cover::covers;
use super::handler::RawHandler;
use super::raw::RawRights;
use super::token::{Audience, Claims, Signer};
use super::topic_rules::RawTopicRule;
use super::{AccessPolicy, JoinRule, Quota, TopicRules};

/// The secret that signs tokens for development.
pub const SECRET: &str = "waxwing-development-secret-known-to-everybody";
/// The secret that signs calls to the handler of a development node.
pub const HANDLER_SECRET: &str = "whsec_d2F4d2luZy1kZXZlbG9wbWVudC1oYW5kbGVyLXNlY3JldA==";
pub const ISSUER: &str = "development";
pub const AUDIENCE: &str = "waxwing";

/// No app can have this name.
pub const DEMO_ISSUER: &str = "waxwing.demo";
pub const DEMO_NAMESPACE: &str = "waxwing-demo";
/// The file that holds `SECRET`, beside `demo_access_file`.
pub const SECRET_FILE: &str = "development.secret";

const DEMO_RULES: &str = r#"rule = [
  { pattern = "room", client_events = ["chat", "cursor"], history = "2000 1h", history_events = ["chat"] },
  { pattern = "count:*", client_events = ["number"], history = "1500 5m" },
]"#;

fn issuer_entry(name: &str, namespaces: &str) -> String {
    format!(
        "[[issuer]]\nname = {name:?}\nalgorithm = \"HS256\"\nsecret_file = {SECRET_FILE:?}\n\
         audience = {AUDIENCE:?}\nnamespaces = [{namespaces:?}]\nlive = true\n"
    )
}

/// An access file with the issuer and the namespace of the demo.
pub fn demo_access_file() -> String {
    let issuer = issuer_entry(DEMO_ISSUER, DEMO_NAMESPACE);
    format!("{issuer}[[namespace]]\nname = {DEMO_NAMESPACE:?}\n{DEMO_RULES}\n")
}

#[inline] // See `access::file::read`.
fn parse(file: &str) -> AccessPolicy {
    AccessPolicy::parse(file, &|_, _| Ok(SECRET.to_owned())).expect("the constants are valid")
}

/// The issuers of a development node that requires no keys.
#[inline] // See `access::file::read`.
pub fn policy() -> AccessPolicy {
    parse(&(issuer_entry(ISSUER, "*") + &issuer_entry(DEMO_ISSUER, DEMO_NAMESPACE)))
}

/// What a development node without keys adds to the namespaces of the cluster. Every namespace
/// exists, pages may send all events, and topics that begin with `history:` have history.
#[derive(Debug)]
pub struct Defaults {
    rules: Arc<TopicRules>,
    demo: Arc<Quota>,
}

impl Defaults {
    /// `handler` is the address of a handler that receives the joins and events of all topics.
    #[inline] // See `access::file::read`.
    pub fn new(handler: Option<&str>) -> Result<Self, String> {
        let rule = |pattern: &str| RawTopicRule { pattern: pattern.into(), ..Default::default() };
        let of_all = match handler {
            Some(url) => {
                let (url, secret) = (Some(url.to_owned()), Some(HANDLER_SECRET.to_owned()));
                let handler = Some(RawHandler { url, secret, ..RawHandler::default() });
                RawTopicRule { join: Some(JoinRule::Handler), handler, ..rule("*") }
            }
            None => RawTopicRule { client_events: Some(vec!["*".to_owned()]), ..rule("*") },
        };
        let history = RawTopicRule { history: Some("100 5m".to_owned()), ..rule("history:*") };
        let rules = Arc::new(TopicRules::new(vec![of_all, history])?);
        let namespace = Namespace::parse(DEMO_NAMESPACE).map_err(|bad| bad.to_string())?;
        let demo = parse(&demo_access_file()).quotas().of(&namespace).cloned();
        Ok(Self { rules, demo: demo.ok_or("the demo has no namespace")? })
    }

    /// Adds the defaults to the namespaces that a developer has set. Those settings come first.
    pub fn add_to(&self, quotas: &mut ClusterQuotas) {
        for (name, quota) in quotas.clone().iter() {
            let rules = quota.rules.as_ref().map_or(self.rules.clone(), |set| self.behind(set));
            quotas.set(name, Some(Arc::new(Quota { rules: Some(rules), ..Quota::clone(quota) })));
        }
        let of_others = Quota { rules: Some(self.rules.clone()), ..Quota::NONE };
        for (name, quota) in [(DEMO_NAMESPACE, self.demo.clone()), ("*", of_others.into())] {
            if quotas.get(name).is_none() {
                quotas.set(name, Some(quota));
            }
        }
    }

    fn behind(&self, set: &Arc<TopicRules>) -> Arc<TopicRules> {
        let names_events = |pattern: &str| {
            let mut naming = set.raw().filter(|rule| rule.client_events.is_some());
            naming.any(|rule| covers(rule.pattern.as_bytes(), pattern.as_bytes()))
        };
        let rules = set.raw().cloned().map(|mut rule| {
            // A handler receives the events that no rule allows, and the default allows all.
            if rule.handler.is_some() && !names_events(&rule.pattern) {
                rule.client_events = Some(Vec::new());
            }
            rule
        });
        // A namespace with the maximum of rules has no room for the defaults.
        TopicRules::new(rules.chain(self.rules.raw().cloned()).collect())
            .map_or_else(|_| set.clone(), Arc::new)
    }
}

/// The claims of a user who may use every topic. `exp_s` is their expiry in Unix time.
pub fn claims(issuer: &str, subject: &str, exp_s: u64) -> Claims {
    let all = || vec!["*".to_owned()];
    let rights =
        RawRights { publish: all(), subscribe: all(), presence: all(), ..RawRights::default() };
    Claims {
        iss: issuer.to_owned(),
        aud: Audience::One(AUDIENCE.to_owned()),
        sub: subject.to_owned(),
        exp: exp_s,
        rights,
        ..Claims::default()
    }
}

/// Signs with the public secret.
pub fn sign(claims: &Claims) -> String {
    let signer = Signer::read(SECRET).expect("the constant is valid");
    signer.mint(claims, "").expect("the claims are valid")
}

/// A token with `claims`, for the namespace `default`.
pub fn token(subject: &str, exp_s: u64) -> String {
    sign(&claims(ISSUER, subject, exp_s))
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Namespace;

    use super::{DEMO_ISSUER, DEMO_NAMESPACE, Defaults, ISSUER, claims, sign};
    use crate::cluster::ClusterQuotas;
    use crate::token::Claims;
    use crate::{EventRoute, JoinRule};

    #[test]
    fn set_rules_precede_the_defaults() {
        use JoinRule::{Handler, Off, Token};
        let (flag, own) = ("http://localhost/flag", "http://localhost/own");
        let set = format!(
            "[[namespace]]\nname = \"shop\"\nrule = [{{ pattern = \"off\", join = \"off\" }}, \
             {{ pattern = \"room\", client_events = [\"typing\"] }}, \
             {{ pattern = \"game\", handler = {{ url = {own:?}, secret_file = \"s\" }} }}]"
        );
        let set = crate::AccessPolicy::parse(&set, &|_, _| Ok(super::HANDLER_SECRET.to_owned()));
        let set = set.unwrap().quotas().of(&Namespace::parse("shop").unwrap()).unwrap().clone();
        for (handler, topic, event, join, receiver) in [
            (None, "other", "chat", Token, "topic"),
            (None, "off", "chat", Off, "topic"),
            (None, "room", "typing", Token, "topic"),
            (None, "room", "chat", Token, "refused"),
            (None, "game", "move", Token, own),
            (Some(flag), "other", "chat", Handler, flag),
            (Some(flag), "room", "typing", Handler, "topic"),
            (Some(flag), "room", "chat", Handler, flag),
            (Some(flag), "game", "move", Handler, own),
        ] {
            let mut quotas = ClusterQuotas::from_iter([("shop", set.clone())]);
            Defaults::new(handler).unwrap().add_to(&mut quotas);
            let rules = quotas.get("shop").unwrap().rules.as_ref().unwrap();
            let found = match rules.event_route(topic.as_bytes(), event) {
                EventRoute::Topic => "topic",
                EventRoute::Refused => "refused",
                EventRoute::Handler(handler) => handler.url(),
            };
            let case = format!("{handler:?} {topic} {event}");
            assert_eq!((rules.join(topic.as_bytes()), found), (join, receiver), "{case}");
        }
        assert!(Defaults::new(Some("localhost")).is_err());
    }

    #[test]
    fn token_of_demo_opens_only_its_namespace() {
        for (issuer, named, expected) in [
            (ISSUER, None, Some("default")),
            (ISSUER, Some("tenant-7"), Some("tenant-7")),
            (DEMO_ISSUER, None, Some(DEMO_NAMESPACE)),
            (DEMO_ISSUER, Some("default"), None),
        ] {
            let namespace = named.map(str::to_owned);
            let token = sign(&Claims { namespace, ..claims(issuer, "ann", 1_000) });
            let grant = super::policy().authenticate(token.as_bytes(), 999).ok();
            let found = grant.as_ref().map(|grant| grant.namespace.as_str());
            assert_eq!(found, expected, "{issuer} {named:?}");
        }
    }
}
