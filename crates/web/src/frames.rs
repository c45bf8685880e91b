//! Frames that a WebSocket client sends. `tungstenite` checks and unmasks them, joins the fragments
//! of a message, and answers pings and closes.
//!
//! The library keeps a buffer for each connection. So this module gives it complete frames only,
//! and drops it when no message is incomplete. An idle connection then has no buffer at all.
//!
//! Invariant: a frame that is longer than the limit is refused before its payload arrives, and a
//! compressed message inflates to the limit at most.

use std::cell::RefCell;
use std::io::{self, Cursor, Read, Write};

use bytes::Bytes;
use flate2::{Decompress, FlushDecompress, Status};
use tungstenite::protocol::frame::FrameHeader;
use tungstenite::protocol::frame::coding::{Control, Data, OpCode};
use tungstenite::protocol::{Message, Role, WebSocketConfig, WebSocketContext};

/// The bit of a frame's first byte that marks a compressed message.
pub(super) const COMPRESSED: u8 = 0x40;
/// The end of each flush, which the protocol leaves out.
pub(super) const TAIL: [u8; 4] = [0, 0, 0xFF, 0xFF];
/// The bits of a frame's first byte that have its opcode.
const OPCODE: u8 = 0x0F;
/// Largest buffer that the library gets at first. Messages share it, so short ones get less.
const BUFFER_BYTES: usize = 4096;

thread_local! {
    static DECOMPRESSOR: RefCell<Decompress> = RefCell::new(Decompress::new(false));
}

/// A message from the client, or the end of the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Received {
    /// The payload is UTF-8.
    Text(Bytes),
    Binary(Bytes),
    /// The client is still there.
    Ping,
    /// The payload is that of the node's ping.
    Pong(Bytes),
    /// The client has closed the connection. `Frames::answers` has the reply.
    Close,
}

/// Why a connection must end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum FrameError {
    /// Close code 1009.
    #[error("a message of {0} bytes is too large")]
    TooLarge(u64),
    /// Close code 1009.
    #[error("a message inflates to more than {0} bytes")]
    InflatesPast(usize),
    /// Close code 1002.
    #[error("the frame violates the WebSocket protocol")]
    Protocol,
    /// Close code 1007.
    #[error("a text is not UTF-8")]
    NotUtf8,
}

/// Decodes the frames of one connection.
#[derive(Debug, Default)]
pub(super) struct Frames {
    /// Present while frames are decoded, and between the fragments of a message.
    context: Option<Box<WebSocketContext>>,
    /// Size of the frames of an incomplete message.
    fragment_bytes: usize,
    answers: Vec<u8>,
    /// Whether both sides may compress messages.
    pub(super) deflates: bool,
    /// The kind of the incomplete message, if it is compressed.
    compressed: Option<Data>,
}

impl Frames {
    pub(super) fn new(deflates: bool) -> Self {
        Self { deflates, ..Self::default() }
    }

    /// Decodes the first frame of `unread`. Returns its length, and the message if it is complete.
    /// `None` if more bytes have to arrive.
    pub(super) fn next(
        &mut self,
        unread: &[u8],
        message_max: usize,
    ) -> Result<Option<(usize, Option<Received>)>, FrameError> {
        let mut cursor = Cursor::new(unread);
        let parsed = FrameHeader::parse(&mut cursor).map_err(|_| FrameError::Protocol)?;
        let Some((header, payload_len)) = parsed else { return Ok(None) };
        if payload_len > message_max as u64 {
            return Err(FrameError::TooLarge(payload_len));
        }
        let head_len = usize::try_from(cursor.position()).unwrap_or(usize::MAX);
        let len = head_len.saturating_add(usize::try_from(payload_len).unwrap_or(usize::MAX));
        let Some(frame) = unread.get(..len) else { return Ok(None) };
        let mut first = [frame[0]];
        if self.deflates
            && header.rsv1
            && let OpCode::Data(data @ (Data::Text | Data::Binary)) = header.opcode
        {
            // The library knows no compression, so it gets a binary message.
            first[0] = first[0] & !(COMPRESSED | OPCODE) | u8::from(OpCode::Data(Data::Binary));
            self.compressed = Some(data);
        }
        match header.opcode {
            OpCode::Data(data) => {
                let continues = !header.is_final && !matches!(data, Data::Reserved(_));
                self.fragment_bytes = if continues { self.fragment_bytes + len } else { 0 };
            }
            // Only the last ping needs an answer. So a client that reads nothing costs no memory.
            OpCode::Control(Control::Ping) => self.answers.clear(),
            OpCode::Control(_) => {}
        }
        let context = self.context.get_or_insert_with(|| {
            let config = WebSocketConfig::default()
                // The library reserves room for the payload once more.
                .read_buffer_size(BUFFER_BYTES.min(2 * len))
                .write_buffer_size(0)
                .max_message_size(Some(message_max))
                .max_frame_size(Some(message_max));
            Box::new(WebSocketContext::new(Role::Server, Some(config)))
        });
        let mut pipe = Pipe { frame: first.chain(&frame[1..]), answers: &mut self.answers };
        let read = context.read(&mut pipe);
        let received = match read {
            Ok(Message::Text(text)) => Some(Received::Text(text.into())),
            Ok(Message::Binary(bytes)) => Some(match self.compressed.take() {
                None => Received::Binary(bytes),
                Some(Data::Text) => {
                    let text = inflate(&bytes, message_max)?;
                    std::str::from_utf8(&text).map_err(|_| FrameError::NotUtf8)?;
                    Received::Text(text)
                }
                Some(_) => Received::Binary(inflate(&bytes, message_max)?),
            }),
            Ok(Message::Ping(_)) => Some(Received::Ping),
            Ok(Message::Pong(payload)) => Some(Received::Pong(payload)),
            Ok(Message::Close(_)) | Err(tungstenite::Error::ConnectionClosed) => {
                Some(Received::Close)
            }
            // The fragment was taken, and others follow.
            Err(tungstenite::Error::Io(error)) if error.kind() == io::ErrorKind::WouldBlock => None,
            Err(tungstenite::Error::Capacity(_)) => return Err(FrameError::TooLarge(payload_len)),
            Err(tungstenite::Error::Utf8(_)) => return Err(FrameError::NotUtf8),
            Ok(Message::Frame(_)) | Err(_) => return Err(FrameError::Protocol),
        };
        if matches!(received, Some(Received::Ping | Received::Close)) {
            // Writes the answer. After a close, the library reports the end as an error.
            let _ = context.flush(&mut pipe);
        }
        if self.fragment_bytes == 0 {
            self.context = None;
        }
        Ok(Some((len, received)))
    }

    pub(super) const fn fragment_bytes(&self) -> usize {
        self.fragment_bytes
    }

    /// Takes the encoded answer to the last ping or to a close.
    pub(super) fn take_answers(&mut self) -> Option<Bytes> {
        (!self.answers.is_empty()).then(|| std::mem::take(&mut self.answers).into())
    }
}

pub(super) fn inflate(payload: &[u8], bytes_max: usize) -> Result<Bytes, FrameError> {
    // The last block shows whether the message is complete.
    let input = [payload, &TAIL, &[1], &TAIL].concat();
    DECOMPRESSOR.with_borrow_mut(|decompressor| {
        decompressor.reset(false);
        let mut out = Vec::new();
        loop {
            let (read, written) = (decompressor.total_in(), out.len());
            out.reserve_exact(written.max(4 * input.len()).min(bytes_max + 1 - written));
            let status = decompressor.decompress_vec(
                &input[read as usize..],
                &mut out,
                FlushDecompress::None,
            );
            match status {
                _ if out.len() > bytes_max => return Err(FrameError::InflatesPast(bytes_max)),
                Ok(Status::StreamEnd) => return Ok(out.into()),
                Ok(_) if (decompressor.total_in(), out.len()) != (read, written) => {}
                _ => return Err(FrameError::Protocol),
            }
        }
    })
}

/// Gives the library one frame, and keeps what it writes.
struct Pipe<'a> {
    frame: io::Chain<&'a [u8], &'a [u8]>,
    answers: &'a mut Vec<u8>,
}

impl Read for Pipe<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let first = self.frame.read(into)?;
        if first == 0 {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(first + self.frame.read(&mut into[first..])?)
    }
}

impl Write for Pipe<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.answers.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{FrameError, Frames, Received};

    /// A frame of a client, whose mask is zero and changes nothing.
    fn frame(first: u8, payload: &[u8]) -> Vec<u8> {
        let mut frame = vec![first];
        match u8::try_from(payload.len()) {
            Ok(len) if len < 126 => frame.push(0x80 | len),
            _ => {
                frame.push(0x80 | 126);
                frame.extend_from_slice(&(payload.len() as u16).to_be_bytes());
            }
        }
        frame.extend_from_slice(&[0; 4]);
        frame.extend_from_slice(payload);
        frame
    }

    #[test]
    fn frames_in_pieces_and_fragments_become_messages() {
        let long = "x".repeat(5_000);
        let bytes = [
            frame(0x81, b"one"),
            frame(0x01, b"t"),
            frame(0x89, b"first"),
            frame(0x89, b"ping"),
            frame(0x80, b"wo"),
            frame(0x82, long.as_bytes()),
        ]
        .concat();
        for step in [1, 7, bytes.len()] {
            let (mut frames, mut unread, mut received) =
                (Frames::default(), Vec::new(), Vec::new());
            for part in bytes.chunks(step) {
                unread.extend_from_slice(part);
                while let Some((len, message)) = frames.next(&unread, 10_000).unwrap() {
                    unread.drain(..len);
                    received.extend(message);
                }
            }
            let text = |text: &'static str| Received::Text(text.into());
            let binary = Received::Binary(long.clone().into());
            let ping = Received::Ping;
            let expected = [text("one"), ping.clone(), ping, text("two"), binary];
            assert_eq!(received, expected, "{step}");
            assert_eq!(frames.take_answers().as_deref(), Some(&b"\x8a\x04ping"[..]));
            assert!(frames.context.is_none(), "an idle connection has no buffer");
        }
    }

    /// Returns the messages in bytes that arrive in pieces of this size, and the first error.
    fn decode(bytes: &[u8], step: usize) -> (Vec<Received>, Option<FrameError>) {
        let (mut frames, mut unread, mut received) = (Frames::default(), Vec::new(), Vec::new());
        for part in bytes.chunks(step) {
            unread.extend_from_slice(part);
            loop {
                match frames.next(&unread, 100) {
                    Ok(None) => break,
                    Ok(Some((len, message))) => {
                        unread.drain(..len);
                        received.extend(message);
                    }
                    Err(error) => return (received, Some(error)),
                }
            }
        }
        (received, None)
    }

    proptest! {
        #[test]
        fn any_bytes_give_the_same_messages_in_pieces(
            frames in prop::collection::vec((any::<u8>(), prop::collection::vec(any::<u8>(), 0..60)), 0..8),
            rest in prop::collection::vec(any::<u8>(), 0..20),
        ) {
            let frames = frames.iter().map(|(first, payload)| frame(*first, payload));
            let bytes = [frames.collect::<Vec<_>>().concat(), rest].concat();
            prop_assert_eq!(decode(&bytes, 1), decode(&bytes, bytes.len().max(1)));
        }
    }

    #[test]
    fn invalid_and_large_frames_end_the_connection() {
        let unmasked = b"\x81\x01x".to_vec();
        let too_large = frame(0x81, &[b'x'; 200])[..8].to_vec();
        for (bytes, expected) in [
            (unmasked, FrameError::Protocol),
            (frame(0x83, b""), FrameError::Protocol),
            (frame(0xC1, b"x"), FrameError::Protocol),
            (frame(0x80, b"x"), FrameError::Protocol),
            (frame(0x81, b"\xff"), FrameError::NotUtf8),
            (frame(0x88, b"\x03\xe8\xff"), FrameError::NotUtf8),
            (too_large, FrameError::TooLarge(200)),
        ] {
            assert_eq!(Frames::default().next(&bytes, 100), Err(expected), "{bytes:?}");
        }
    }

    #[test]
    fn close_is_answered_with_its_code() {
        let mut frames = Frames::default();
        let close = frame(0x88, &1000_u16.to_be_bytes());
        assert_eq!(frames.next(&close, 100), Ok(Some((8, Some(Received::Close)))));
        assert_eq!(frames.take_answers().as_deref(), Some(&b"\x88\x02\x03\xe8"[..]));
    }
}
