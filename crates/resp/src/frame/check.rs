//! Properties of the parser for any input. The fuzz target calls `check`, and so does a unit test
//! with the target's corpus.

use super::{Arguments, FrameError, FrameLimits, Parsed, SkippedCommand, last_argument};

/// The arguments of one command.
type OwnedCommand = Vec<Vec<u8>>;

/// Panics if a property does not hold.
pub(crate) fn check(input: &[u8]) {
    // The first byte selects the limits and the size of the reads.
    let Some((&choice, stream)) = input.split_first() else { return };
    let limits =
        if choice & 1 == 0 { FrameLimits::new(1 << 16) } else { FrameLimits::unauthenticated() };
    let expected = parse_in_pieces(stream, stream.len().max(1), &limits);
    let pieces = parse_in_pieces(stream, 1 + usize::from(choice >> 1), &limits);
    assert_eq!(expected, pieces, "the commands depend on the size of the reads");
    for command in &expected.0 {
        let bytes = encode(command);
        let (parsed, error) = parse_in_pieces(&bytes, bytes.len(), &FrameLimits::new(1 << 16));
        let original = (std::slice::from_ref(command), None);
        assert_eq!((parsed.as_slice(), error), original, "parsing the encoded command");
    }
}

/// Parses the stream in reads of `piece` bytes. Returns the complete commands and the error that
/// ended the stream, if any.
fn parse_in_pieces(
    stream: &[u8],
    piece: usize,
    limits: &FrameLimits,
) -> (Vec<OwnedCommand>, Option<FrameError>) {
    let mut arguments = Arguments::default();
    let (mut commands, mut start, mut end) = (Vec::new(), 0, 0);
    let mut beginning: Option<Vec<u8>> = None;
    loop {
        let unread = &stream[start..end];
        let last = beginning.as_ref().and_then(|beginning| last_argument(unread, beginning));
        match arguments.parse(unread, limits) {
            Ok(Parsed::Command(bytes)) => {
                assert!(
                    0 < bytes && bytes <= unread.len(),
                    "the command's size is within the input"
                );
                let command = arguments.command(unread);
                if let Some(last) = last {
                    assert_eq!(bytes, last.end + 2, "the size of a repeated command");
                    assert_eq!(command.from(0).last(), Some(&unread[last]), "its last argument");
                }
                if unread[0] == b'*' && command.len() > 1 {
                    beginning = Some(command.up_to(command.len() - 2).to_vec());
                }
                if command.len() > 0 {
                    commands.push(command.from(0).map(<[u8]>::to_vec).collect());
                }
                start += bytes;
            }
            Ok(Parsed::Partial(bytes)) => {
                assert!(bytes > unread.len(), "an incomplete command needs more bytes");
                assert_eq!(last, None, "an incomplete command has no last argument");
                if end == stream.len() {
                    return (commands, None);
                }
                end = stream.len().min(end + piece);
            }
            Ok(Parsed::TooLong(_)) => {
                let (mut skipped, bytes) =
                    SkippedCommand::new(unread).expect("the first line is complete");
                start += bytes;
                loop {
                    match skipped.advance(&stream[start..end]) {
                        Ok(bytes) => start += bytes,
                        Err(error) => return (commands, Some(error)),
                    }
                    if skipped.is_done() {
                        break;
                    }
                    if end == stream.len() {
                        return (commands, None);
                    }
                    end = stream.len().min(end + piece);
                }
            }
            Err(error) => return (commands, Some(error)),
        }
    }
}

fn encode(command: &OwnedCommand) -> Vec<u8> {
    let mut out = format!("*{}\r\n", command.len()).into_bytes();
    for argument in command {
        out.extend_from_slice(format!("${}\r\n", argument.len()).as_bytes());
        out.extend_from_slice(argument);
        out.extend_from_slice(b"\r\n");
    }
    out
}
