//! Splits HTTP/2 data into gRPC messages. A message that arrives in one piece is not copied.

use std::ops::Range;

use bytes::{Buf, Bytes, BytesMut};

/// Length of the gRPC prefix: one byte with flags and a big-endian length.
pub const PREFIX_LEN: usize = 5;

/// The HTTP/2 connection window for a trusted sender, whose stream windows bound the memory.
///
/// h2 charges up to 256 bytes for each unread frame against half of this window, and then ends the
/// connection. So it has room for 4 million frames, and a stream's window stops the sender first.
pub const TRUSTED_CONNECTION_WINDOW: u32 = i32::MAX as u32;

/// Why the rest of a stream is unusable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPrefix {
    /// The flags of a compressed message are 1. Other data than gRPC has any value here.
    #[error("unexpected compressed message")]
    Flags(u8),
    #[error("message of {0} bytes exceeds the size limit")]
    TooLong(usize),
}

/// Memory that is reserved at most for a message whose rest has not arrived.
const RESERVE_MAX: usize = 8 << 20;

/// Splits a stream of chunks at message boundaries.
///
/// The methods that return messages take the size limit, because it can change during the stream.
/// They return `None` when the next chunk is needed. The splitter buffers at most one message.
#[derive(Debug, Default)]
pub struct MessageSplitter {
    /// Starts with a new message, unless `partial` contains the start of one.
    chunk: Bytes,
    /// The start of a message that continues in the next chunk.
    partial: BytesMut,
}

impl MessageSplitter {
    /// Adds a chunk. All messages of the previous one must have been returned.
    #[inline]
    pub fn push(&mut self, chunk: Bytes) {
        debug_assert!(self.chunk.is_empty(), "the previous chunk has unread data");
        self.chunk = chunk;
    }

    /// Returns the next message, without its prefix.
    #[inline]
    pub fn next_message(&mut self, len_max: usize) -> Result<Option<Bytes>, InvalidPrefix> {
        let mut message = if self.partial.is_empty() {
            match message_len(&self.chunk, len_max)? {
                Some(len) if len <= self.chunk.len() => self.chunk.split_to(len),
                len => {
                    self.fill_partial(len.unwrap_or(PREFIX_LEN));
                    return Ok(None);
                }
            }
        } else {
            let Some(message) = self.complete_partial(len_max)? else { return Ok(None) };
            message.freeze()
        };
        message.advance(PREFIX_LEN);
        Ok(Some(message))
    }

    /// Returns the next run, which is one or more complete messages with their prefixes. A message
    /// that spans several chunks is a run of its own.
    pub fn next_run(&mut self, len_max: usize) -> Result<Option<Bytes>, InvalidPrefix> {
        if self.chunk.is_empty() {
            return Ok(None);
        }
        if !self.partial.is_empty() {
            return Ok(self.complete_partial(len_max)?.map(BytesMut::freeze));
        }
        let run = self.chunk.split_to(complete_len(&self.chunk, len_max)?);
        if !self.chunk.is_empty() {
            let len = message_len(&self.chunk, len_max)?;
            self.fill_partial(len.unwrap_or(PREFIX_LEN));
        }
        Ok(Some(run).filter(|run| !run.is_empty()))
    }

    fn complete_partial(&mut self, len_max: usize) -> Result<Option<BytesMut>, InvalidPrefix> {
        self.fill_partial(PREFIX_LEN);
        let Some(len) = message_len(&self.partial, len_max)? else { return Ok(None) };
        self.fill_partial(len);
        Ok((self.partial.len() == len).then(|| std::mem::take(&mut self.partial)))
    }

    /// Moves data from `chunk` to `partial`, until `partial` has `len` bytes or `chunk` is empty.
    fn fill_partial(&mut self, len: usize) {
        let missing = len.saturating_sub(self.partial.len());
        let moved = missing.min(self.chunk.len());
        if moved > 0 {
            self.partial.reserve(missing.min(RESERVE_MAX));
            self.partial.extend_from_slice(&self.chunk.split_to(moved));
        }
    }
}

/// Length of the first message, including its prefix. `None`: the prefix is incomplete.
#[inline]
fn message_len(bytes: &[u8], len_max: usize) -> Result<Option<usize>, InvalidPrefix> {
    let Some(&[flags, a, b, c, d]) = bytes.first_chunk::<PREFIX_LEN>() else { return Ok(None) };
    if flags != 0 {
        return Err(InvalidPrefix::Flags(flags));
    }
    let len = u32::from_be_bytes([a, b, c, d]) as usize;
    if len > len_max {
        return Err(InvalidPrefix::TooLong(len));
    }
    Ok(Some(PREFIX_LEN + len))
}

/// Length of all complete messages at the start of `bytes`, including their prefixes.
pub fn complete_len(bytes: &[u8], len_max: usize) -> Result<usize, InvalidPrefix> {
    let mut end = 0;
    while let Some(len) = message_len(&bytes[end..], len_max)? {
        if len > bytes.len() - end {
            break;
        }
        end += len;
    }
    Ok(end)
}

/// Positions of the messages in a run, without their prefixes.
#[inline]
pub fn messages(run: &[u8]) -> impl Iterator<Item = Range<usize>> + '_ {
    let mut at = 0;
    std::iter::from_fn(move || {
        // The splitter has validated the run, so errors can't occur.
        let len = message_len(&run[at..], usize::MAX).ok()?.filter(|len| *len <= run.len() - at)?;
        let message = at + PREFIX_LEN..at + len;
        at += len;
        Some(message)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LEN_MAX: usize = 64;

    /// Splits `chunks` and returns the messages, read one by one or in runs.
    fn split(in_runs: bool, chunks: &[Bytes]) -> Result<Vec<Bytes>, InvalidPrefix> {
        let mut splitter = MessageSplitter::default();
        let mut out = Vec::new();
        for chunk in chunks {
            splitter.push(chunk.clone());
            if in_runs {
                while let Some(run) = splitter.next_run(LEN_MAX)? {
                    out.extend(messages(&run).map(|at| run.slice(at)));
                }
            } else {
                while let Some(message) = splitter.next_message(LEN_MAX)? {
                    out.push(message);
                }
            }
        }
        Ok(out)
    }

    proptest! {
        #[test]
        fn messages_survive_any_split_of_stream(
            in_runs in any::<bool>(),
            sent in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..20),
            cuts in prop::collection::vec(1usize..60, 1..40),
        ) {
            let mut stream = Vec::new();
            for message in &sent {
                stream.extend([0, 0, 0, 0, message.len() as u8]);
                stream.extend(message);
            }
            let mut stream = Bytes::from(stream);
            let mut chunks = Vec::new();
            let mut cuts = cuts.iter().cycle();
            while !stream.is_empty() {
                let len = (*cuts.next().unwrap()).min(stream.len());
                chunks.push(stream.split_to(len));
            }
            prop_assert_eq!(split(in_runs, &chunks).unwrap(), sent);
        }

        #[test]
        fn junk_never_panics(
            in_runs in any::<bool>(),
            chunks in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..20),
        ) {
            let chunks: Vec<Bytes> = chunks.into_iter().map(Bytes::from).collect();
            let _ = split(in_runs, &chunks);
        }
    }

    #[test]
    fn oversized_or_compressed_message_is_rejected() {
        for in_runs in [false, true] {
            for (bytes, expected) in [
                ([0, 255, 255, 255, 255], InvalidPrefix::TooLong(u32::MAX as usize)),
                ([0, 0, 0, 0, 65], InvalidPrefix::TooLong(65)),
                ([1, 0, 0, 0, 0], InvalidPrefix::Flags(1)),
            ] {
                let bytes = Bytes::copy_from_slice(&bytes);
                assert_eq!(split(in_runs, std::slice::from_ref(&bytes)), Err(expected));
                assert_eq!(split(in_runs, &[bytes.slice(..3), bytes.slice(3..)]), Err(expected));
            }
        }
    }
}
