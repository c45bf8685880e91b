//! Tests of the scripts that the node recognises, and of what they publish.

use super::{Script, ScriptCall, ScriptPublish};
use crate::frame::{Arguments, FrameLimits, Parsed};
use crate::replies::encode_command;

/// The script with which all versions of Laravel since 6 broadcast an event.
const LARAVEL: &str = "for i = 2, #ARGV do\n  redis.call('publish', ARGV[i], ARGV[1])\nend";

/// Returns what an `EVAL` publishes. The first `keys` values are keys.
fn publishes(source: &str, keys: usize, values: &[&str]) -> Vec<Option<(String, String)>> {
    let script = Script::parse(source.as_bytes()).expect("the node knows the script");
    let key_count = keys.to_string();
    let mut arguments = vec![&b"eval"[..], source.as_bytes(), key_count.as_bytes()];
    arguments.extend(values.iter().map(|value| value.as_bytes()));
    let bytes = encode_command(&arguments);
    let mut parsed = Arguments::default();
    let complete = parsed.parse(&bytes, &FrameLimits::new(1_000));
    assert_eq!(complete, Ok(Parsed::Command(bytes.len())));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let texts = |(channel, payload): ScriptPublish<'_>| (text(channel), text(payload));
    let call = ScriptCall { script, keys };
    call.publishes(parsed.command(&bytes)).map(|publish| publish.map(texts)).collect()
}

/// Script, number of keys, arguments, and the published channels with their messages.
type Case<'a> = (&'a str, usize, &'a [&'a str], &'a [(&'a str, &'a str)]);

#[test]
fn scripts_publish_their_arguments() {
    let single = "return redis.call(\"PUBLISH\", KEYS[1], ARGV[1])";
    let by_key = "for n=1,#KEYS do redis.call('publish',KEYS[n],ARGV[n]); end";
    let cases: &[Case<'_>] = &[
        (LARAVEL, 0, &["event", "a", "b"], &[("a", "event"), ("b", "event")]),
        (LARAVEL, 0, &["event"], &[]),
        (LARAVEL, 0, &[], &[]),
        (single, 1, &["a", "event"], &[("a", "event")]),
        (by_key, 2, &["a", "b", "1", "2"], &[("a", "1"), ("b", "2")]),
    ];
    for (source, keys, values, expected) in cases {
        let expected: Vec<_> = expected
            .iter()
            .map(|(channel, payload)| Some(((*channel).to_owned(), (*payload).to_owned())))
            .collect();
        assert_eq!(publishes(source, *keys, values), expected, "{source} {values:?}");
    }
}

#[test]
fn missing_argument_is_no_publish() {
    let cases: [(&str, usize, &[&str]); 4] = [
        ("redis.call('publish', KEYS[1], ARGV[1])", 1, &["a"]),
        ("redis.call('publish', KEYS[1], ARGV[1])", 0, &["a"]),
        ("redis.call('publish', ARGV[0], ARGV[1])", 0, &["a"]),
        ("for i = 0, #KEYS do redis.call('publish', KEYS[i], ARGV[1]) end", 0, &["a"]),
    ];
    for (source, keys, values) in cases {
        assert_eq!(publishes(source, keys, values), [None], "{source}");
    }
}

#[test]
fn only_scripts_that_publish_are_known() {
    let indented = LARAVEL.replace('\n', "\r\n\t    ");
    let long = format!("{LARAVEL}{}", " ".repeat(2_000));
    for (source, is_known) in [
        (LARAVEL, true),
        (&*indented, true),
        ("redis.call('spublish', KEYS[1], ARGV[1]);", true),
        (&*long, false),
        ("", false),
        ("return 1", false),
        ("redis.call('publish', KEYS[1], ARGV[1]) return 1", false),
        ("redis.call('publish', KEYS[i], ARGV[1])", false),
        ("redis.call('publish', KEYS[1] .. 'x', ARGV[1])", false),
        ("redis.call('publish', 'a', 'b')", false),
        ("redis.call('set', KEYS[1], ARGV[1])", false),
        ("redis.call('publish\", KEYS[1], ARGV[1])", false),
        ("for i = 2, #ARGV do redis.call('del', ARGV[i]) end", false),
        ("for i = 2, #ARGV, 2 do redis.call('publish', ARGV[i], ARGV[1]) end", false),
    ] {
        assert_eq!(Script::parse(source.as_bytes()).is_some(), is_known, "{source:?}");
    }
}
