//! Tests of the access file and of authentication with keys.

use waxwing_base::types::Namespace;

use super::{AccessPolicy, AuthError, InvalidValue};
use crate::development::HANDLER_SECRET;
use crate::key::{KeyHash, RANDOM_LEN, generate};
use crate::rules::Action;

fn parse(text: &str) -> Result<AccessPolicy, Vec<InvalidValue>> {
    AccessPolicy::parse(text, &|_, _| Err("no files here".to_owned()))
}

fn entry(id: &str, text: &str, more: &str) -> String {
    format!("[[key]]\nid = \"{id}\"\nhash = \"{}\"\n{more}\n", KeyHash::of(text.as_bytes()))
}

#[test]
fn key_authenticates_until_it_expires() {
    let (id, text) = generate(&[1; RANDOM_LEN]);
    let more = "namespace = \"acme\"\nnote = \"chat\"\nexpires = 2001-09-09T01:46:40Z\npublish = [\"room:*\"]\ndeny_publish = [\"room:x\"]";
    let file = entry(&id, &text, more);
    let access = parse(&file).unwrap();
    let grant = access.authenticate(text.as_bytes(), 999_999_999).unwrap();
    assert_eq!(grant.namespace.as_str(), "acme");
    assert!(grant.rules.allows(Action::Publish(b"room:1")));
    assert!(!grant.rules.allows(Action::Publish(b"room:x")));
    assert!(
        !grant.rules.allows(Action::Subscribe(b"room:1")) && !grant.rules.allows(Action::Observe)
    );
    assert_eq!(access.authenticate(text.as_bytes(), 1_000_000_000), Err(AuthError::Expired));
    let mut altered = text.clone();
    altered.pop();
    for shown in [&*altered, "wx_x_y", &generate(&[2; RANDOM_LEN]).1, &format!("{text} x")] {
        assert_eq!(access.authenticate(shown.as_bytes(), 0), Err(AuthError::Unknown));
    }
    for shown in ["", "Unauthorized", r#"{"error":"sign in"}"#] {
        assert_eq!(access.authenticate(shown.as_bytes(), 0), Err(AuthError::Malformed));
    }
    assert_eq!(access.authenticate(format!(" {text}\r\n").as_bytes(), 0), Ok(grant.clone()));
    let hash = KeyHash::of(text.as_bytes());
    let shown = format!("{grant:?} {access:?}");
    assert!(!shown.contains(&hash.to_string()[10..]) && !shown.contains(&text), "{shown}");
    assert!(!shown.contains(&format!("{}, {}", hash.bytes()[3], hash.bytes()[4])), "{shown}");
    // Any change of the key revokes its grants.
    assert!(parse(&format!("# new\n{file}")).unwrap().still_grants(&grant));
    for changed in [
        String::new(),
        file.replace("room:*", "room:?"),
        file.replace("acme", "shop"),
        file.replace("2001", "2002"),
        entry(&id, "another", more),
    ] {
        let still_grants = parse(&changed).is_ok_and(|access| access.still_grants(&grant));
        assert!(!still_grants, "{changed}");
    }
}

#[test]
fn errors_have_line_numbers_and_hide_secrets() {
    let good = entry("a", "one", "subscribe = [\"*\"]");
    let check = |text: &str, expected: &[(usize, &str)]| {
        let errors = parse(text).unwrap_err();
        assert_eq!(errors.len(), expected.len(), "{errors:?}");
        for ((line, what), (at, raw)) in errors.iter().zip(expected) {
            assert!(line == at && what.contains(raw), "{line} {what}");
            assert!(!what.contains("canary"), "{what}");
        }
    };
    check(&format!("{good}{good}"), &[(5, "twice")]);
    check(&format!("{good}[[key]]\nid = \"b\"\nhash = \"canary\"\n"), &[(5, "hash")]);
    check("[[key]]\nid = \"b\"\n", &[(1, "hash")]);
    check(&good.replace("id = \"a\"", "id = \"a b\""), &[(1, "id")]);
    check(&good.replace("subscribe", "subscrib"), &[(4, "subscrib")]);
    check(&good.replace("[\"*\"]", "\"*\""), &[(4, "subscribe must be a list")]);
    check(&good.replace("\"*\"", "\"\""), &[(1, "pattern")]);
    check(&format!("{good}namespace = \"a/shard\"\n"), &[(1, "namespace")]);
    check(&format!("{good}namespace = \"_waxwing\"\n"), &[(1, "start with _")]);
    check(&format!("{good}expires = 2027-01-01\n"), &[(1, "UTC")]);
    check(&format!("{good}expires = 2027-01-01T00:00:00+02:00\n"), &[(1, "UTC")]);
    check("[[kee]]\n", &[(1, "kee")]);
    check(&good.replace("[\"*\"]", "\"canary, expected\""), &[(4, "subscribe must be a list")]);
    check(&good.replace("\"a\"", "[\"canary\"]"), &[(2, "id must be text")]);
    check(&format!("{good}\"wx_a_canary\" = 1\n"), &[(5, "unknown field (not shown)")]);
    check(&format!("{good}\"canary\" = wx_a_canary\n"), &[(5, "")]);
    check(&format!("{good}[[issuer]]\nname = 3\nsecret = \"canary\"\n"), &[(6, "")]);
    check(&format!("{good}wx_a_canary\n"), &[(5, "")]);
    check("key = canary\n", &[(1, "")]);
    check(&format!("{good}[[namespace]]\nname = \"acme\"\n"), &[(1, "no [[namespace]]")]);
    check("[[namespace]]\nname = \"a b\"\n", &[(1, "name")]);
    check("[[namespace]]\nname = \"a\"\npublish_burst = 5\n", &[(1, "burst")]);
    check("[[namespace]]\nname = \"a\"\npublish_rate = 0\n", &[(1, "greater than 0")]);
    check("[[namespace]]\nname = \"a\"\nsesions = 5\n", &[(3, "sesions")]);
    let twice = "[[namespace]]\nname = \"a\"\n";
    check(&format!("{twice}{twice}"), &[(3, "twice")]);
    assert!(parse(&format!("{good}[[namespace]]\nname = \"*\"\n")).is_ok());
    let both = good.replace("id = \"a\"", "id = \"\"") + &good.replace("sha256:", "");
    check(&both, &[(1, "id"), (5, "hash")]);
}

const HANDLER_RULE: &str = "[[namespace]]\nname = \"a\"\n\n[[namespace.rule]]\npattern = \"room:*\"\njoin = \"handler\"\n\
     handler = { url = \"https://app.example.com/waxwing\", secret_file = \"chat.secret\" }\n";

#[test]
fn handler_reads_its_secret_from_a_file() {
    let read = |file: &str, is_secret: bool| {
        assert!(is_secret, "the node must refuse a file that other users can read");
        match file.rsplit('/').next() {
            Some("chat.secret") => Ok(format!("{HANDLER_SECRET}\n")),
            Some("bad.secret") => Ok("canary".to_owned()),
            _ => Err("the file can't be read".to_owned()),
        }
    };
    let parse = |text: &str| AccessPolicy::parse(text, &read);
    let access = parse(HANDLER_RULE).unwrap();
    let quota = access.quotas().of(&Namespace::parse("a").unwrap()).unwrap();
    let handler = quota.rules.as_ref().unwrap().handler(b"room:1").unwrap();
    assert_eq!(handler.url(), "https://app.example.com/waxwing");
    // The path of the secret can differ between nodes.
    let elsewhere = parse(&HANDLER_RULE.replace("chat.secret", "/etc/chat.secret")).unwrap();
    assert_eq!(elsewhere.quotas().rules_digest(), access.quotas().rules_digest());
    let other = parse(&HANDLER_RULE.replace("app.", "www.")).unwrap();
    assert_ne!(other.quotas().rules_digest(), access.quotas().rules_digest());
    let no_file = HANDLER_RULE.replace(", secret_file = \"chat.secret\"", "");
    for (text, expected) in [
        (no_file.clone(), "needs a secret_file"),
        (HANDLER_RULE.replace("chat.secret", "missing"), "can't be read"),
        (HANDLER_RULE.replace("chat.secret", "bad.secret"), "the secret must be"),
        (HANDLER_RULE.replace("secret_file = \"chat.secret\"", "secret = \"canary\""), "secret"),
    ] {
        let errors = parse(&text).unwrap_err();
        assert!(errors.len() == 1 && errors[0].1.contains(expected), "{text}: {errors:?}");
        assert!(!errors[0].1.contains("canary"), "{errors:?}");
    }
    // Listing the keys does not read secrets.
    assert_eq!(AccessPolicy::rows(&no_file), Ok(Vec::new()));
}

#[test]
fn rule_with_state_needs_a_handler() {
    let with_state = |pattern: &str| {
        format!("{HANDLER_RULE}[[namespace.rule]]\npattern = \"{pattern}\"\nstate = true\n")
    };
    let parse = |text: &str| AccessPolicy::parse(text, &|_, _| Ok(HANDLER_SECRET.to_owned()));
    let digest = |text: &str| parse(text).unwrap().quotas().rules_digest();
    let valid = with_state("room:1*");
    assert_ne!(digest(&valid), digest(&valid.replace("state = true", "")));
    assert_eq!(AccessPolicy::rows(&valid), Ok(Vec::new()));
    let errors = parse(&with_state("game:*")).unwrap_err();
    assert!(errors[0].1.contains("rule \"game:*\": state needs a handler"), "{errors:?}");
}

#[test]
fn errors_name_the_field_and_the_right_form() {
    let namespace = "[[namespace]]\nname = \"a\"\n";
    let key = entry("a", "one", "");
    for (text, expected) in [
        (
            format!("{namespace}sessions = \"1000\"\n"),
            "sessions is text; write the number without quotes: 1000",
        ),
        (
            format!("{namespace}publish_rate = '50'\n"),
            "publish_rate is text; write the number without quotes: 50",
        ),
        (
            "namespace = [{ name = \"a\", topics = \"7\" }]\n".to_owned(),
            "topics is text; write the number without quotes: 7",
        ),
        (format!("{namespace}payload = \"64KiB\"\n"), "payload must be a whole number"),
        (format!("{namespace}topics = 1e3\n"), "topics must be a whole number"),
        (format!("{namespace}patterns = \"false\"\n"), "patterns must be true or false"),
        (format!("{key}expires = \"2027-01-31T00:00:00Z\"\n"), "expires must be a time without"),
        (format!("{key}subscribe = [\"*\", 1]\n"), "subscribe must be text in quotes"),
        (format!("{key}subscribe = [\n  1\n]\n"), "a value must be text in quotes"),
        ("[namespace]\nname = \"a\"\n".to_owned(), "[[key]]"),
    ] {
        let errors = parse(&text).unwrap_err();
        assert!(errors.len() == 1 && errors[0].1.contains(expected), "{text}: {errors:?}");
    }
}
