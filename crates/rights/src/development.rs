//! The access policy of a development node, with a public secret. Tokens are checked as in
//! production, so missing rights are noticed before a release. Only topics that begin with
//! `history:` have history, because topics in production have none without a rule.

use super::AccessPolicy;
use super::handler::check_url;
use super::raw::RawRights;
use super::token::{Audience, Claims, Signer};

/// The secret that signs tokens for development.
pub const SECRET: &str = "waxwing-development-secret-known-to-everybody";
/// The secret that signs calls to the handler of a development node.
pub const HANDLER_SECRET: &str = "whsec_d2F4d2luZy1kZXZlbG9wbWVudC1oYW5kbGVyLXNlY3JldA==";
pub const ISSUER: &str = "development";
pub const AUDIENCE: &str = "waxwing";

const FILE: &str = "\
[[issuer]]
name = \"development\"
algorithm = \"HS256\"
secret_file = \"secret\"
audience = \"waxwing\"
namespaces = [\"default\"]

[[namespace]]
name = \"default\"

[[namespace.rule]]
pattern = \"*\"
client_events = [\"*\"]

[[namespace.rule]]
pattern = \"history:*\"
history = \"100 5m\"
";

#[inline] // See `access::file::read`.
pub fn policy() -> AccessPolicy {
    AccessPolicy::parse(FILE, &|_, _| Ok(SECRET.to_owned())).expect("the constant is valid")
}

/// Like `policy`, with a handler that receives the joins and events of all topics.
#[inline] // See `access::file::read`.
pub fn policy_with_handler(url: &str) -> Result<AccessPolicy, String> {
    check_url(url)?;
    let rule = format!(
        "[[namespace.rule]]\npattern = \"*\"\njoin = \"handler\"\nhandler = {{ url = {url:?}, secret_file = \"handler\", events = [\"*\"] }}\n"
    );
    let read = |file: &str, _: bool| -> Result<String, String> {
        let secret = if file == "handler" { HANDLER_SECRET } else { SECRET };
        Ok(secret.to_owned())
    };
    AccessPolicy::parse(&format!("{FILE}\n{rule}"), &read)
        .map_err(|faults| faults.into_iter().map(|(_, what)| what).collect::<Vec<_>>().join("; "))
}

/// A token for a user who may use every topic. `exp_s` is its expiry in Unix time.
pub fn token(subject: &str, exp_s: u64) -> String {
    let all = || vec!["*".to_owned()];
    let rights =
        RawRights { publish: all(), subscribe: all(), presence: all(), ..RawRights::default() };
    let claims = Claims {
        iss: ISSUER.to_owned(),
        aud: Audience::One(AUDIENCE.to_owned()),
        sub: subject.to_owned(),
        exp: exp_s,
        rights,
        ..Claims::default()
    };
    let signer = Signer::read(SECRET).expect("the constant is valid");
    signer.mint(&claims, "").expect("the claims are valid")
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Namespace;

    use crate::{Action, EventRoute, JoinRule};

    #[test]
    fn development_handler_receives_all_joins_and_events() {
        let policy = super::policy_with_handler("http://localhost:8000/waxwing").unwrap();
        let quota = policy.quotas().of(&Namespace::default()).unwrap();
        let rules = quota.rules.as_ref().unwrap();
        assert_eq!(rules.join(b"room:1"), JoinRule::Handler);
        let route = rules.event_route(b"room:1", "typing");
        assert!(
            matches!(route, EventRoute::Handler(it) if it.url() == "http://localhost:8000/waxwing")
        );
        assert!(super::policy_with_handler("localhost").is_err());
    }

    #[test]
    fn development_token_is_checked_and_may_send_events() {
        let (policy, token) = (super::policy(), super::token("ann", 1_000));
        let grant = policy.authenticate(token.as_bytes(), 999).unwrap();
        assert!(grant.rules.allows(Action::Publish(b"room:1")));
        assert!(policy.authenticate(token.as_bytes(), 1_000).is_err());
        assert!(policy.authenticate(b"wx_a_b", 0).is_err());
        let quota = policy.quotas().of(&Namespace::default()).unwrap();
        let rules = quota.rules.as_ref().unwrap();
        for topic in ["room:1", "history:1"] {
            assert_eq!(rules.event_route(topic.as_bytes(), "typing"), EventRoute::Topic, "{topic}");
        }
        assert!(!policy.quotas().history_rules().is_empty());
    }
}
