//! Counts what the nodes write to each other's sockets. It decodes the bytes, so the nodes need no
//! counters of their own.

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Write as _};

use bytes::{Buf as _, Bytes, BytesMut};
use prost::Message as _;
use waxwing_proto::frames::PREFIX_LEN;
use waxwing_proto::peer as pb;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const HEADER_LEN: usize = 9;
const DATA: u8 = 0;
/// The HTTP/2 stream of a link, or of the handshake before calls.
const LINK_STREAM: u32 = 1;

#[derive(Debug, Default, Clone)]
pub(crate) struct Traffic {
    pub(crate) writes: u64,
    pub(crate) bytes: u64,
    /// By kind, with the names of `proto/waxwing/peer`.
    pub(crate) frames: BTreeMap<String, u64>,
}

/// The bytes of one connection that are not a complete frame yet.
#[derive(Debug, Default)]
pub(crate) struct Undecoded {
    http2: BytesMut,
    link: BytesMut,
}

impl Traffic {
    pub(crate) fn add_write(&mut self, bytes: &[u8], Undecoded { http2, link }: &mut Undecoded) {
        self.writes += 1;
        self.bytes += bytes.len() as u64;
        http2.extend_from_slice(bytes.strip_prefix(PREFACE).unwrap_or(bytes));
        while let Some(mut frame) = take(http2, HEADER_LEN, |mut head| head.get_uint(3)) {
            let (kind, stream) = (frame[3], (&frame[5..]).get_u32());
            frame.advance(HEADER_LEN);
            match (kind, stream) {
                (DATA, LINK_STREAM) => link.extend_from_slice(&frame),
                (DATA, _) if !frame.is_empty() => self.add(&"Call or its answer"),
                _ => {}
            }
        }
        while let Some(message) = take(link, PREFIX_LEN, |head| (&head[1..]).get_uint(4)) {
            self.add_frame(message.slice(PREFIX_LEN..)).expect("nodes send valid frames");
        }
    }

    fn add_frame(&mut self, message: Bytes) -> Option<()> {
        match pb::Frame::decode(message).ok()?.kind? {
            pb::frame::Kind::Control(it) => self.add(&pb::Control::decode(it).ok()?.kind?),
            pb::frame::Kind::State(it) => self.add(&pb::StateFrame::decode(it).ok()?.kind?),
            pb::frame::Kind::Content(content) => {
                for item in content.items {
                    self.add(&pb::Item::decode(item).ok()?.kind?);
                }
            }
            other => self.add(&other),
        }
        Some(())
    }

    fn add(&mut self, kind: &dyn Debug) {
        let mut name = VariantName::default();
        let _ = write!(name, "{kind:?}");
        *self.frames.entry(name.0.replace('"', "")).or_default() += 1;
    }
}

/// Removes a complete frame from `buffer`. `len` returns the length that follows its head.
fn take(buffer: &mut BytesMut, head_len: usize, len: impl Fn(&[u8]) -> u64) -> Option<Bytes> {
    let end = head_len + len(buffer.get(..head_len)?) as usize;
    (end <= buffer.len()).then(|| buffer.split_to(end).freeze())
}

/// Ends the formatting of a variant before its fields.
#[derive(Default)]
struct VariantName(String);

impl fmt::Write for VariantName {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if text.starts_with('(') { Err(fmt::Error) } else { self.0.write_str(text) }
    }
}
