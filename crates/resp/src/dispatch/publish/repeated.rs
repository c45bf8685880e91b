//! Adds publishes that start with the same bytes as the first one of their run. They need no search
//! for the command and no comparison of the channel.

use waxwing_config::Limits;

use super::Run;
use crate::frame::last_argument;
use crate::session::Session;

impl Run {
    /// Adds the publishes at the start of `unread` that differ from the first one only in their
    /// payload. Returns their size. Stops at any other command, and at one that is incomplete,
    /// invalid or too large.
    pub(super) fn add_repeated(
        &mut self,
        unread: &[u8],
        limits: &Limits,
        session: &mut Session,
    ) -> usize {
        // The parser joins the arguments of an inline publish without separators. So the unknown
        // command `PUBLISHc` would start like `PUBLISH c`.
        if !self.beginning.starts_with(b"*") || !session.may_publish() {
            return 0;
        }
        let mut at = 0;
        while let Some(payload) = last_argument(&unread[at..], &self.beginning) {
            let bytes = payload.end + b"\r\n".len();
            if payload.len() > limits.payload || bytes > limits.frame {
                break;
            }
            let payload = &unread[at..][payload];
            at += bytes;
            let wants_reply = session.begin();
            self.add(payload, wants_reply, unread.len() - at);
        }
        at
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;
    use crate::command::Verb;
    use crate::dispatch::publish::Publish;
    use crate::frame::{Arguments, FrameError, FrameLimits, Parsed};
    use crate::replies::encode_command;

    /// What the node does with a client's commands.
    #[derive(Debug, PartialEq)]
    enum Step {
        Publish { sharded: bool, channel: Vec<u8>, payloads: Vec<Vec<u8>>, replies: usize },
        Other(Vec<Vec<u8>>),
        Refuse(Result<Parsed, FrameError>),
    }

    impl Step {
        fn of(run: Run) -> Self {
            let (sharded, channel, replies) = (run.sharded, run.channel().to_vec(), run.replies);
            let messages = run.messages.finish();
            let payloads = messages.iter().map(|(payload, _)| payload.to_vec()).collect();
            Self::Publish { sharded, channel, payloads, replies }
        }
    }

    fn limits() -> Limits {
        Limits { payload: 15, topic: 30, frame: 48, ..Limits::default() }
    }

    /// Executes the commands of a client as `CommandBatch` does, up to one that it refuses. `reads`
    /// has the size of each read but the last.
    fn steps(stream: &[u8], reads: &[usize], has_fast_path: bool) -> Vec<Step> {
        let (limits, mut session) = (limits(), Session::new(false));
        let frame_limits = FrameLimits::new(limits.payload.max(limits.topic));
        let mut arguments = Arguments::default();
        let (mut steps, mut start, mut end) = (Vec::new(), 0, 0);
        for read in reads.iter().copied().chain([stream.len()]) {
            end = stream.len().min(end + read);
            let mut run: Option<Run> = None;
            loop {
                if has_fast_path && let Some(run) = &mut run {
                    start += run.add_repeated(&stream[start..end], &limits, &mut session);
                }
                let unread = &stream[start..end];
                let bytes = match arguments.parse(unread, &frame_limits) {
                    Ok(Parsed::Command(bytes)) if bytes <= limits.frame => bytes,
                    Ok(Parsed::Partial(_)) => break,
                    refused => {
                        steps.extend(run.map(Step::of));
                        steps.push(Step::Refuse(refused));
                        return steps;
                    }
                };
                start += bytes;
                let command = arguments.command(unread);
                let verb = Verb::of(command.get(0));
                if let Some(run) = &mut run
                    && run.try_add(verb, command, end - start, &limits, &mut session)
                {
                    continue;
                }
                steps.extend(run.take().map(Step::of));
                match Publish::of(verb, command) {
                    Some(publish) if publish.payload.len() <= limits.payload => {
                        run = Some(Run::new(publish, session.begin()));
                    }
                    _ => steps.push(Step::Other(command.from(0).map(<[u8]>::to_vec).collect())),
                }
            }
            steps.extend(run.map(Step::of));
        }
        steps
    }

    /// Commands that start almost like `PUBLISH c`.
    const UNUSUAL: &[&[u8]] = &[
        b"*4\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$1\r\na\r\n$1\r\nb\r\n",
        b"*2\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n",
        b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$003\r\nabc\r\n",
        b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$0000000001\r\na\r\n",
        b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$+1\r\na\r\n",
        b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$-1\r\n",
        b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$1\r\nabc",
        b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n:1\r\n",
        b"*3\r\n$7\r\nPUBLISH\r\n$01\r\nc\r\n$1\r\na\r\n",
        b"PUBLISH c abc\r\n",
        b"PUBLISHc\r\n$1\r\na\r\n",
        b"*1\r\n$4\r\nPING\r\n",
        b"\r\n",
    ];

    fn any_command() -> impl Strategy<Value = Vec<u8>> {
        let name = prop_oneof![8 => Just("PUBLISH"), 1 => Just("publish"), 1 => Just("SPUBLISH")];
        let channel = prop_oneof![8 => Just("c"), 1 => Just("cc"), 1 => Just("")];
        let byte = || select(b"\r\n$1x".to_vec());
        let payload = prop_oneof![
            30 => prop::collection::vec(byte(), 0..16),
            1 => prop::collection::vec(byte(), 16..40),
        ];
        let publish = (name, channel, payload).prop_map(|(name, channel, payload)| {
            encode_command(&[name.as_bytes(), channel.as_bytes(), &payload])
        });
        prop_oneof![15 => publish, 1 => select(UNUSUAL).prop_map(<[u8]>::to_vec)]
    }

    proptest! {
        #[test]
        fn fast_path_changes_no_step(
            commands in prop::collection::vec(any_command(), 0..30),
            reads in prop::collection::vec(0usize..300, 0..8),
        ) {
            let stream = commands.concat();
            prop_assert_eq!(steps(&stream, &reads, true), steps(&stream, &reads, false));
        }
    }

    /// Returns how many bytes of the second command the fast path executes.
    fn repeated_bytes(first: &[u8], second: &[u8]) -> usize {
        let (mut arguments, mut session) = (Arguments::default(), Session::new(false));
        let parsed = arguments.parse(first, &FrameLimits::new(30));
        assert_eq!(parsed, Ok(Parsed::Command(first.len())));
        let command = arguments.command(first);
        let publish = Publish::of(Verb::of(command.get(0)), command).expect("a publish");
        Run::new(publish, true).add_repeated(second, &limits(), &mut session)
    }

    #[test]
    fn only_equal_beginnings_take_fast_path() {
        let first = encode_command(&[b"PUBLISH", b"c", b"first"]);
        for payload in [&b""[..], b"1", b"\r\n$1\r\n", b"fifteen bytes !"] {
            let second = encode_command(&[b"PUBLISH", b"c", payload]);
            assert_eq!(repeated_bytes(&first, &second), second.len(), "{payload:?}");
            assert_eq!(repeated_bytes(&first, &second.repeat(2)), 2 * second.len(), "{payload:?}");
            assert_eq!(repeated_bytes(&first, &second[..second.len() - 1]), 0, "{payload:?}");
        }
        for other in [
            [&b"publish"[..], b"c", b"x"],
            [b"SPUBLISH", b"c", b"x"],
            [b"PUBLISH", b"cc", b"x"],
            [b"PUBLISH", b"c", b"sixteen bytes !!"],
        ] {
            assert_eq!(repeated_bytes(&first, &encode_command(&other)), 0, "{other:?}");
        }
        // The beginning of the inline publish is `PUBLISHc`, which is also an unknown command.
        assert_eq!(repeated_bytes(b"PUBLISH c x\r\n", b"PUBLISHc\r\n$1\r\nx\r\n"), 0);
    }
}
