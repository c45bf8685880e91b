//! Parses commands of Redis clients.

use std::hint::black_box;

#[allow(dead_code, unreachable_pub, unused_imports, reason = "the node uses these items")]
#[rustfmt::skip]
#[path = "../../resp/src/frame.rs"]
mod frame;

use frame::{Arguments, FrameLimits, Parsed, last_argument};

const COMMANDS: usize = 100;

/// A pipeline of `PUBLISH` commands to one channel.
fn pipeline() -> Vec<u8> {
    let payload = "x".repeat(100);
    let command = format!("*3\r\n$7\r\nPUBLISH\r\n$6\r\nroom:1\r\n$100\r\n{payload}\r\n");
    command.repeat(COMMANDS).into_bytes()
}

/// Parses the first command, and finds only the payloads of the others, as the node does.
pub(super) fn parse_repeated() -> Box<dyn FnMut()> {
    let (input, limits) = (pipeline(), FrameLimits::new(1 << 20));
    let mut arguments = Arguments::default();
    Box::new(move || {
        let Ok(Parsed::Command(mut at)) = arguments.parse(&input, &limits) else {
            panic!("the pipeline starts with a command");
        };
        let beginning = arguments.command(&input).up_to(1);
        let mut commands = 1;
        while let Some(payload) = last_argument(&input[at..], beginning) {
            (at, commands) = (at + black_box(payload).end + 2, commands + 1);
        }
        assert_eq!(commands, COMMANDS);
    })
}

/// Parses all commands in the same way.
pub(super) fn parse() -> Box<dyn FnMut()> {
    let input = pipeline();
    let (limits, mut arguments) = (FrameLimits::new(1 << 20), Arguments::default());
    Box::new(move || {
        let (mut at, mut commands) = (0, 0);
        while let Ok(Parsed::Command(len)) = arguments.parse(&input[at..], &limits) {
            let command = arguments.command(&input[at..]);
            black_box([command.get(0), command.get(1), command.get(2)]);
            (at, commands) = (at + len, commands + 1);
        }
        assert_eq!(commands, COMMANDS);
    })
}
