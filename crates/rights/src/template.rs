//! Patterns with claims of a token, such as `user:{sub}`. Tokens of login services have no claims
//! about topics, so the issuer's entry grants rights with such patterns.
//!
//! Invariant: a claim matches only itself. Its wildcards are escaped, so a user who is called `*`
//! gets the topic `user:*` and no other.

use serde_json::{Map, Value};

use super::raw::RawRights;

/// Replaces each `{claim}` by the claim's text. `None` if the token lacks a claim, or if the claim
/// is no text, number or boolean.
pub fn expand(template: &str, claims: &Map<String, Value>) -> Option<String> {
    let mut out = String::with_capacity(template.len());
    let mut rest = template;
    while let Some(start) = rest.find('{') {
        let (before, after) = rest.split_at(start);
        let end = after.find('}')?;
        out.push_str(before);
        match claims.get(&after[1..end])? {
            Value::String(text) if !text.is_empty() => push_escaped(&mut out, text),
            value @ (Value::Number(_) | Value::Bool(_)) => out.push_str(&value.to_string()),
            _ => return None,
        }
        rest = &after[end + 1..];
    }
    out.push_str(rest);
    Some(out)
}

/// Whether each opening brace is followed by the name of a claim and a closing brace.
pub fn is_template(text: &str) -> bool {
    let mut parts = text.split('{').skip(1);
    parts.all(|part| part.split_once('}').is_some_and(|(name, _)| !name.is_empty()))
}

fn push_escaped(out: &mut String, text: &str) {
    for character in text.chars() {
        if matches!(character, '*' | '?' | '[' | ']' | '\\') {
            out.push('\\');
        }
        out.push(character);
    }
}

/// Expands all patterns. A permission with a missing claim grants nothing. A denial with one denies
/// everything, because a part of it would be lost otherwise.
pub fn expand_rights(templates: &RawRights, claims: &Map<String, Value>) -> RawRights {
    let permissions =
        |globs: &[String]| globs.iter().filter_map(|glob| expand(glob, claims)).collect::<Vec<_>>();
    let denials = |globs: &[String]| {
        let all = || "*".to_owned();
        globs.iter().map(|glob| expand(glob, claims).unwrap_or_else(all)).collect::<Vec<_>>()
    };
    RawRights {
        publish: permissions(&templates.publish),
        subscribe: permissions(&templates.subscribe),
        presence: permissions(&templates.presence),
        lease: permissions(&templates.lease),
        serve: permissions(&templates.serve),
        deny_publish: denials(&templates.deny_publish),
        deny_subscribe: denials(&templates.deny_subscribe),
        deny_presence: denials(&templates.deny_presence),
        deny_lease: denials(&templates.deny_lease),
        observe: false,
        admin: false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Map, Value, json};

    use super::{expand, expand_rights, is_template};
    use crate::raw::RawRights;
    use crate::{Action, Right};

    fn claims() -> Map<String, Value> {
        let claims = json!({ "sub": "ann", "team": 7, "star": "a*b", "empty": "", "roles": ["x"] });
        claims.as_object().unwrap().clone()
    }

    #[test]
    fn claims_replace_their_names() {
        for (template, expected) in [
            ("user:{sub}", Some("user:ann")),
            ("team:{team}:*", Some("team:7:*")),
            ("{sub}{sub}", Some("annann")),
            ("room:*", Some("room:*")),
            ("user:{star}", Some("user:a\\*b")),
            ("user:{empty}", None),
            ("user:{roles}", None),
            ("user:{other}", None),
            ("user:{sub", None),
        ] {
            assert_eq!(expand(template, &claims()).as_deref(), expected, "{template}");
        }
        for invalid in ["user:{sub", "{}", "{a{b}}"] {
            assert!(!is_template(invalid), "{invalid}");
        }
        assert!(["room:*", "{a}:{b}", "a}"].iter().all(|template| is_template(template)));
    }

    #[test]
    fn claim_with_wildcard_grants_one_topic() {
        let raw = RawRights { subscribe: vec!["user:{star}".to_owned()], ..RawRights::default() };
        let rules = expand_rights(&raw, &claims()).rules().unwrap();
        assert!(rules.allows(Action::Subscribe(b"user:a*b")));
        assert!(!rules.allows(Action::Subscribe(b"user:axb")));
    }

    #[test]
    fn denial_without_claim_denies_everything() {
        let raw = RawRights {
            publish: vec!["*".to_owned(), "{other}".to_owned()],
            deny_publish: vec!["secret:{other}".to_owned()],
            ..RawRights::default()
        };
        let rules = expand_rights(&raw, &claims()).rules().unwrap();
        assert!(rules.has_any(Right::Publish) && !rules.allows(Action::Publish(b"room:1")));
    }
}
