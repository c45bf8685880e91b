//! Finds names and patterns with a stray space, lists that were typed as one text, and a `store`
//! without anything to store.
//!
//! Invariant: such texts are valid, so tokens and the cluster's stored rules never fail for them.

use crate::topic_rules::{RawTopicRule, TopicRules};

#[derive(Debug)]
pub struct Typo {
    pub message: String,
    /// False for a star, or a comma without a space, which can be a part of a name.
    pub(crate) is_certain: bool,
}

pub(crate) fn in_name(name: &str) -> Option<Typo> {
    find(name, name, name.contains(','), "")
}

fn in_event(name: &str) -> Option<Typo> {
    in_name(name).or_else(|| {
        let what = "is the name of one event, not a pattern; list each event, or \"*\" for all";
        (name != "*" && name.contains('*'))
            .then(|| Typo { message: format!("{name:?} {what}"), is_certain: false })
    })
}

/// A comma is normal in a pattern such as `tile:*,*`.
pub fn in_pattern(pattern: &str) -> Option<Typo> {
    let plain = pattern.replace(r"\\", "_").replace(r"\,", "_").replace(r"\ ", "_");
    let is_item = |it: &str| it.is_empty() || it.starts_with(char::is_alphabetic);
    let has_items = plain.split(',').skip(1).any(is_item);
    find(pattern, &plain, has_items, ", or escape the character with a backslash")
}

pub fn in_rule(rule: &RawTopicRule) -> impl Iterator<Item = Typo> {
    let of_handler = rule.handler.as_ref().and_then(|handler| handler.events.as_ref());
    let lists = [rule.client_events.as_ref(), rule.history_events.as_ref(), of_handler];
    let in_events = lists.into_iter().flatten().flatten().filter_map(|name| in_event(name));
    in_pattern(&rule.pattern).into_iter().chain(in_events)
}

pub(crate) fn in_rules(rules: &TopicRules) -> impl Iterator<Item = Typo> {
    let what =
        "has store, but no rule keeps its messages; add history = \"100 1h\" or latest = true";
    let unkept = rules
        .stored_without_history()
        .map(move |it| Typo { message: format!("{it:?} {what}"), is_certain: false });
    rules.raw().flat_map(in_rule).chain(unkept)
}

/// `plain` is the text without its escaped characters.
fn find(text: &str, plain: &str, has_items: bool, other_step: &str) -> Option<Typo> {
    let (what, is_certain) = if plain.trim() != plain {
        ("begins or ends with a space; delete the space", true)
    } else if has_items || plain.contains(", ") {
        ("is one entry, not a list; write each item as its own entry", plain.contains(", "))
    } else {
        return None;
    };
    Some(Typo { message: format!("{text:?} {what}{other_step}"), is_certain })
}

#[cfg(test)]
mod tests {
    use super::in_pattern;
    use crate::AccessPolicy;
    use crate::apps::Apps;
    use crate::key::KeyHash;

    #[test]
    fn only_stray_spaces_and_lists_are_typos() {
        for (pattern, expected) in [
            ("room:* ", Some(true)),
            ("\u{a0}room:*", Some(true)),
            ("room:*, chat:*", Some(true)),
            ("room:*,chat:*", Some(false)),
            ("room:*,", Some(false)),
            ("tile:*,*", None),
            ("tile:1,-2", None),
            ("my room", None),
            (r"city:Paris\, Texas\ ", None),
        ] {
            assert_eq!(in_pattern(pattern).map(|it| it.is_certain), expected, "{pattern}");
        }
    }

    #[test]
    fn app_file_accepts_comma_inside_a_name() {
        let text =
            "[[app]]\nname = 'a'\n[[app.rule]]\npattern = 'x:*,y:*'\nclient_events = ['a,b']";
        Apps::parse(text, None).unwrap();
    }

    #[test]
    fn access_file_with_typos_loads_with_warnings() {
        let key = format!("[[key]]\nid = 'k'\nhash = '{}'", KeyHash::of(b""));
        let issuer =
            "[[issuer]]\nname = 'i'\nalgorithm = 'HS256'\nsecret_file = 's'\naudience = 'a'";
        let rule = "[[namespace]]\nname = 'n'\n[[namespace.rule]]\npattern = '*'";
        for (entry, field, expected) in [
            (&*key, "deny_publish = ['a:*, b:*']", "key k: \"a:*, b:*\" is one entry"),
            (issuer, "namespaces = ['a,b']", "issuer i: \"a,b\" is one entry"),
            (issuer, "namespaces = ['a']\nsubscribe = ['b ']", "issuer i: \"b \" begins or ends"),
            (rule, "client_events = ['*', 'a-*']", "namespace n: \"a-*\" is the name of one"),
            (rule, "client_events = ['a,b']", "namespace n: \"a,b\" is one entry"),
        ] {
            let text = format!("{entry}\n{field}");
            let warnings =
                AccessPolicy::parse(&text, &|_, _| Ok("s".repeat(32))).unwrap().warnings();
            assert!(matches!(&warnings[..], [it] if it.starts_with(expected)), "{warnings:?}");
        }
    }
}
