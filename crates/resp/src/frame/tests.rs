//! Tests of the parser. Commands are encoded and parsed again, with any division into reads, and
//! invalid bytes never cause a panic.

use proptest::prelude::*;

use super::{Arguments, FrameError, FrameLimits, Parsed, SkippedCommand, length, short_length};
use crate::replies::encode_command;

const LIMITS: FrameLimits = FrameLimits { arguments: 100, bulk: 1_000 };

/// The arguments of each command.
type Commands = Vec<Vec<Vec<u8>>>;

/// Parses the complete commands at the beginning of `bytes`. Returns them and their size.
fn commands(bytes: &[u8]) -> Result<(Commands, usize), FrameError> {
    let (mut all, mut at) = (Vec::new(), 0);
    let mut arguments = Arguments::default();
    loop {
        match arguments.parse(&bytes[at..], &LIMITS)? {
            Parsed::Partial(len_min) => {
                assert!(len_min > bytes.len() - at, "an incomplete command needs more bytes");
                return Ok((all, at));
            }
            Parsed::TooLong(_) => return Ok((all, at)),
            Parsed::Command(len) => {
                let command = arguments.command(&bytes[at..]);
                all.push(command.from(0).map(<[u8]>::to_vec).collect());
                at += len;
            }
        }
    }
}

fn inline(line: &str) -> Result<Vec<String>, FrameError> {
    let (commands, _) = commands(line.as_bytes())?;
    assert_eq!(commands.len(), 1, "{line:?}");
    let text = |argument: &Vec<u8>| String::from_utf8_lossy(argument).into_owned();
    Ok(commands[0].iter().map(text).collect())
}

fn any_command() -> impl Strategy<Value = Vec<Vec<u8>>> {
    prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 1..6)
}

proptest! {
    #[test]
    fn division_into_reads_does_not_change_commands(
        sent in prop::collection::vec(any_command(), 0..8),
        cuts in prop::collection::vec(0usize..60, 0..12),
    ) {
        let mut stream = Vec::new();
        for command in &sent {
            let arguments: Vec<&[u8]> = command.iter().map(Vec::as_slice).collect();
            stream.extend(encode_command(&arguments));
        }
        let (mut parsed, mut unread) = (Vec::new(), Vec::new());
        let mut rest = &stream[..];
        for cut in cuts.into_iter().chain([usize::MAX]) {
            let (part, more) = rest.split_at(cut.min(rest.len()));
            rest = more;
            unread.extend_from_slice(part);
            let (complete, len) = commands(&unread).unwrap();
            parsed.extend(complete);
            unread.drain(..len);
        }
        prop_assert_eq!(parsed, sent);
        prop_assert!(unread.is_empty());
    }

    #[test]
    fn quoted_inline_arguments_are_unescaped(arguments in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..12), 1..5)) {
        let mut line = String::new();
        for argument in &arguments {
            let escaped: String = argument.iter().map(|byte| format!("\\x{byte:02x}")).collect();
            line.push_str(&format!(" \"{escaped}\""));
        }
        line.push_str("\r\n");
        let (parsed, len) = commands(line.as_bytes()).unwrap();
        prop_assert_eq!(parsed, vec![arguments]);
        prop_assert_eq!(len, line.len());
    }

    #[test]
    fn random_bytes_never_cause_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = commands(&bytes);
        let _ = commands(&[b"*2\r\n$3\r\n", &bytes[..]].concat());
    }

    #[test]
    fn changed_byte_never_causes_a_panic(at in 0usize..60, byte in any::<u8>()) {
        let mut stream = encode_command(&[b"publish", b"channel", b"payload"]);
        stream.extend(encode_command(&[b"ping"]));
        let at = at % stream.len();
        stream[at] = byte;
        let _ = commands(&stream);
    }
}

#[test]
fn inline_commands_are_split_as_in_redis() {
    let check = |line: &str, arguments: &[&str]| {
        assert_eq!(inline(line).unwrap(), arguments, "{line:?}");
    };
    check("ping\r\n", &["ping"]);
    check("  publish\ta  b \n", &["publish", "a", "b"]);
    check("\r\n", &[]);
    check("echo \"a b\\n\\x41\\q\"\r\n", &["echo", "a b\nAq"]);
    check("echo 'a \\' b' c\r\n", &["echo", "a ' b", "c"]);
    check("echo \"\"\r\n", &["echo", ""]);
    check("\"\"\r\n", &[""]);
    for line in ["echo \"a\r\n", "echo 'a\r\n", "echo \"a\"b\r\n"] {
        assert_eq!(inline(line), Err(FrameError::Quotes), "{line:?}");
    }
    for line in ["POST / HTTP/1.1\r\n", "host: a\r\n"] {
        assert_eq!(inline(line), Err(FrameError::Http), "{line:?}");
    }
}

#[test]
fn invalid_commands_give_the_redis_error() {
    let check = |bytes: &[u8], expected| {
        assert_eq!(commands(bytes), Err(expected), "{:?}", String::from_utf8_lossy(bytes));
    };
    check(b"*1000000000\r\n", FrameError::ArrayLength);
    check(b"*101\r\n", FrameError::UnauthenticatedArrayLength);
    check(b"*99999999999999999999999\r\n", FrameError::ArrayLength);
    check(b"*x\r\n", FrameError::ArrayLength);
    check(b"*1\n$4\nping\n", FrameError::ArrayLength);
    check(b"*1\r\n$-5\r\n", FrameError::BulkLength);
    check(b"*1\r\n$9999999999\r\n", FrameError::BulkLength);
    check(b"*1\r\n$\r\n", FrameError::BulkLength);
    check(b"*1\r\n:1\r\n", FrameError::NoBulk(b':'));
    check(b"*1\r\n*1\r\n*1\r\n", FrameError::NoBulk(b'*'));
    check(b"*1\r\n$4\r\npingXX", FrameError::NoLineEnd);
    check(&vec![b'a'; 70_000], FrameError::InlineTooLong);
    assert_eq!(FrameError::NoBulk(7).to_string(), "expected '$', got '?'");
    assert_eq!(commands(b"*0\r\n*-1\r\n").unwrap().0, vec![Vec::<Vec<u8>>::new(); 2]);
}

#[test]
fn unauthenticated_commands_have_lower_limits() {
    let mut arguments = Arguments::default();
    let limits = FrameLimits::unauthenticated();
    let parse = arguments.parse(b"*11\r\n", &limits);
    assert_eq!(parse, Err(FrameError::UnauthenticatedArrayLength));
    let parse = arguments.parse(b"*1\r\n$16385\r\n", &limits);
    assert_eq!(parse, Err(FrameError::UnauthenticatedBulkLength));
}

#[test]
fn command_with_long_argument_is_skipped() {
    let (long, next) = (vec![b'x'; 2_000], encode_command(&[b"ping"]));
    let mut sent = encode_command(&[b"set", b"key", &long, b"ex", b"10"]);
    sent.extend_from_slice(&next);
    let mut arguments = Arguments::default();
    assert_eq!(arguments.parse(&sent, &LIMITS), Ok(Parsed::TooLong(2_000)));
    assert_eq!(arguments.command(&sent).get(0), b"set");
    for read in [1, 7, 2_000, sent.len()] {
        let (mut skipped, mut at) = SkippedCommand::new(&sent).unwrap();
        let mut end = at;
        while !skipped.is_done() {
            end = sent.len().min(end + read);
            at += skipped.advance(&sent[at..end]).unwrap();
        }
        assert_eq!(sent[at..], next[..], "in reads of {read} bytes");
    }
    let (mut skipped, at) = SkippedCommand::new(b"*1\r\n$99999999\r\n").unwrap();
    let advanced = skipped.advance(&b"*1\r\n$99999999\r\n"[at..]);
    assert_eq!(advanced, Err(FrameError::BulkLength));
}

#[test]
fn fuzz_corpus_passes_the_parser_checks() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fuzz/corpus/resp");
    let mut files = 0;
    for file in std::fs::read_dir(folder).expect("the corpus") {
        let bytes = std::fs::read(file.expect("a file").path()).expect("its bytes");
        super::check::check(&bytes);
        files += 1;
    }
    assert!(files > 10, "{files}");
}

proptest! {
    #[test]
    fn short_length_agrees_with_length(
        line in "[-+]?[0-9]{0,22}(\r|\n|\r\n|\r\n1|x)?",
        at in 0usize..4,
    ) {
        let line = line.as_bytes();
        if let Some((short, next)) = short_length(line, at) {
            let errors = (FrameError::BulkLength, FrameError::BulkLine);
            prop_assert_eq!(length(line, at, errors), Ok(Some((i64::from(short), next))));
        }
    }
}

#[test]
fn short_length_accepts_only_complete_short_lines() {
    for (line, expected) in [
        ("0\r\n", Some((0, 3))),
        ("128\r\nx", Some((128, 5))),
        ("007\r\n", Some((7, 5))),
        ("99999999\r\n", Some((99_999_999, 10))),
        ("999999999\r\n", None),
        ("9999999999\r\n", None),
        ("-1\r\n", None),
        ("\r\n", None),
        ("1\r", None),
        ("1\n", None),
        ("", None),
    ] {
        assert_eq!(short_length(line.as_bytes(), 0), expected, "{line:?}");
    }
}
