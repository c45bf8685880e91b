//! The reading half of a stream. It returns all complete gRPC messages of an HTTP/2 data frame
//! together, in one shared buffer.
//!
//! tonic's reader copies every frame into a buffer that it keeps. This reader copies only small
//! frames and messages that span several frames. Without the copy, a small frame would keep the
//! much larger receive buffer in memory. The reader holds no memory while the client is idle. An
//! incomplete message exceeds the limit by one data frame at most.

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;
use http_body::Body as _;
use tonic::body::Body;
use waxwing_base::grpc::{self, InvalidPrefix};
use waxwing_runtime::memory::Holding;
use waxwing_runtime::supervise::Shutdown;

/// Smaller reads are copied. So a message in a slow mailbox occupies no more memory than it counts
/// for.
pub(super) const COPIED_BELOW: usize = 8 << 10;
/// `with_arrived` stops appending at this size.
const JOINED_MAX: usize = 256 << 10;

#[derive(Debug)]
pub(super) struct FrameReader {
    body: Body,
    /// The start of a message whose rest has not arrived.
    tail: BytesMut,
    held_tail: Holding,
    connection: Shutdown,
}

/// Why the rest of the stream is unusable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum ReadError {
    #[error("a message of {size} bytes is larger than limits.frame, {max}")]
    TooLarge { size: usize, max: usize },
    #[error("a message has an unsupported compression; use grpc-encoding gzip, or no compression")]
    Compressed,
    #[error("a compressed message is not valid gzip")]
    BadGzip,
    #[error("the stream has the byte {0:#04x} instead of a gRPC message")]
    BadPrefix(u8),
    #[error("the stream ended within a message")]
    Cut,
    /// The client reset the stream, or its connection broke.
    #[error("the stream broke")]
    Broken,
}

impl FrameReader {
    pub(super) fn new(body: Body, connection: Shutdown) -> Self {
        Self { body, tail: BytesMut::new(), held_tail: Holding::default(), connection }
    }

    /// Whether the client has closed its side, and all its messages are read.
    pub(super) fn is_at_end(&self) -> bool {
        self.tail.is_empty() && self.body.is_end_stream()
    }

    /// Returns one or more complete messages with their prefixes, or `None` if the client has
    /// closed its side. The future can be dropped at any `await`.
    pub(super) async fn read(&mut self, frame_max: usize) -> Result<Option<Bytes>, ReadError> {
        loop {
            if !self.tail.is_empty() && self.connection.is_cancelled() {
                return Err(ReadError::Broken);
            }
            self.held_tail.set(self.tail.len(), &self.connection);
            let body = &mut self.body;
            let frame =
                std::future::poll_fn(|cx| std::pin::Pin::new(&mut *body).poll_frame(cx)).await;
            let data = match frame {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => data,
                    Err(_trailers) => continue,
                },
                // HTTP/2 has no error with this code, so it comes from `gzip`.
                Some(Err(status)) if status.code() == tonic::Code::InvalidArgument => {
                    return Err(ReadError::BadGzip);
                }
                Some(Err(_)) => return Err(ReadError::Broken),
                None if self.tail.is_empty() => return Ok(None),
                None => return Err(ReadError::Cut),
            };
            if let Some(messages) = self.take(&data, frame_max)? {
                self.held_tail.set(0, &self.connection);
                return Ok(Some(messages));
            }
        }
    }

    /// Appends the messages that have arrived to those of the last read. Does not wait. Also
    /// returns the error that follows them, in a box to keep the task of a session small.
    pub(super) fn with_arrived(
        &mut self,
        messages: Bytes,
        frame_max: usize,
    ) -> (Bytes, Option<Box<ReadError>>) {
        let mut all = BytesMut::from(messages);
        while all.len() < JOINED_MAX {
            match self.read(frame_max).now_or_never() {
                Some(Ok(Some(more))) => all.extend_from_slice(&more),
                Some(Err(error)) => return (all.freeze(), Some(Box::new(error))),
                Some(Ok(None)) => {
                    // A body must not be polled after its end.
                    self.body = Body::empty();
                    break;
                }
                None => break,
            }
        }
        (all.freeze(), None)
    }

    /// Reads to the end of the stream. Meanwhile, the memory budget counts `held` more bytes.
    /// Returns whether the stream had another message.
    pub(super) async fn discard_rest(
        &mut self,
        held: usize,
        frame_max: usize,
    ) -> Result<bool, ReadError> {
        let mut holding = Holding::default();
        holding.set(held, &self.connection);
        let mut had_more = false;
        while self.read(frame_max).await?.is_some() {
            had_more = true;
        }
        Ok(had_more)
    }

    fn take(&mut self, data: &Bytes, frame_max: usize) -> Result<Option<Bytes>, ReadError> {
        if self.tail.is_empty() {
            let end = complete_len(data, frame_max)?;
            self.tail = BytesMut::from(&data[end..]);
            return Ok(match end {
                0 => None,
                1..COPIED_BELOW => Some(Bytes::copy_from_slice(&data[..end])),
                _ => Some(data.slice(..end)),
            });
        }
        self.tail.extend_from_slice(data);
        let end = complete_len(&self.tail, frame_max)?;
        if end == 0 {
            return Ok(None);
        }
        let messages = self.tail.split_to(end).freeze();
        // Copied, because the rest would keep the complete buffer in memory.
        self.tail = BytesMut::from(&self.tail[..]);
        Ok(Some(messages))
    }
}

/// The length of all complete messages at the start of `data`.
fn complete_len(data: &[u8], frame_max: usize) -> Result<usize, ReadError> {
    grpc::complete_len(data, frame_max).map_err(|invalid| match invalid {
        InvalidPrefix::Flags(1) => ReadError::Compressed,
        InvalidPrefix::Flags(other) => ReadError::BadPrefix(other),
        InvalidPrefix::TooLong(size) => ReadError::TooLarge { size, max: frame_max },
    })
}

#[cfg(test)]
mod tests {
    use bytes::{Bytes, BytesMut};
    use futures_util::FutureExt as _;
    use http_body::Frame;
    use http_body_util::StreamBody;
    use proptest::prelude::*;
    use tokio_stream::wrappers::ReceiverStream;
    use tonic::body::Body;
    use waxwing_proto::frames::put_prefix;
    use waxwing_runtime::memory::holders;

    use super::{FrameReader, ReadError, Shutdown};

    fn reader(parts: Vec<Bytes>) -> FrameReader {
        let frames = parts.into_iter().map(|part| Ok::<_, tonic::Status>(Frame::data(part)));
        FrameReader::new(Body::new(StreamBody::new(tokio_stream::iter(frames))), Shutdown::new())
    }

    fn messages(sizes: &[usize]) -> Bytes {
        let mut out = BytesMut::new();
        for (n, size) in sizes.iter().enumerate() {
            put_prefix(&mut out, *size);
            out.resize(out.len() + size, n as u8);
        }
        out.freeze()
    }

    fn split(mut all: Bytes, at: &[usize]) -> Vec<Bytes> {
        let mut parts = Vec::new();
        for at in at {
            parts.push(all.split_to((*at).min(all.len())));
        }
        parts.push(all);
        parts
    }

    #[tokio::test]
    async fn arrived_messages_precede_their_error() {
        let all = messages(&[3, 4, 5]);
        let mut reader = reader(split(all.slice(..20), &[8, 4]));
        let first = reader.read(100).await.unwrap().unwrap();
        let expected = (all.slice(..17), Some(Box::new(ReadError::Cut)));
        assert_eq!(reader.with_arrived(first, 100), expected);
    }

    #[tokio::main(flavor = "current_thread")]
    async fn read_all(parts: Vec<Bytes>, frame_max: usize) -> (BytesMut, Result<(), ReadError>) {
        let mut reader = reader(parts);
        let mut read = BytesMut::new();
        loop {
            match reader.read(frame_max).await {
                Ok(Some(messages)) => read.extend_from_slice(&messages),
                Ok(None) => return (read, Ok(())),
                Err(error) => return (read, Err(error)),
            }
        }
    }

    proptest! {
        #[test]
        fn splits_do_not_change_messages(
            sizes in prop::collection::vec(0..40_usize, 0..12),
            at in prop::collection::vec(0..30_usize, 0..20),
        ) {
            let all = messages(&sizes);
            let (read, result) = read_all(split(all.clone(), &at), 64);
            prop_assert_eq!(result, Ok(()));
            prop_assert_eq!(read.freeze(), all);
        }

        #[test]
        fn accepted_junk_is_unchanged(
            junk in prop::collection::vec(any::<u8>(), 0..80),
            at in prop::collection::vec(0..10_usize, 0..10),
        ) {
            let junk = Bytes::from(junk);
            let (read, _) = read_all(split(junk.clone(), &at), 64);
            prop_assert!(junk.starts_with(&read));
        }
    }

    #[tokio::test]
    async fn small_reads_release_receive_buffer() {
        for (size, shared) in [(100, false), (20_000, true)] {
            let sent = messages(&[size]);
            let mut reader = reader(vec![sent.clone()]);
            let read = reader.read(64 << 10).await.unwrap().unwrap();
            assert_eq!(read, sent);
            assert_eq!(read.as_ptr() == sent.as_ptr(), shared, "{size} bytes");
        }
    }

    #[tokio::test]
    async fn budget_counts_request_until_its_stream_ends() {
        const HELD: usize = 123_457;
        let is_counted = || holders().iter().any(|holder| holder.bytes() == HELD);
        let (sender, frames) = tokio::sync::mpsc::channel::<Result<Frame<Bytes>, tonic::Status>>(1);
        let body = Body::new(StreamBody::new(ReceiverStream::new(frames)));
        let mut reader = FrameReader::new(body, Shutdown::new());
        let mut rest = Box::pin(reader.discard_rest(HELD, 64));
        assert!(rest.as_mut().now_or_never().is_none() && is_counted());
        drop(sender);
        assert_eq!(rest.await, Ok(false));
        assert!(!is_counted());
    }

    #[test]
    fn invalid_message_returns_its_cause() {
        let check = |bytes: &'static [u8], expected| {
            assert_eq!(read_all(vec![Bytes::from_static(bytes)], 64).1, Err(expected));
        };
        check(&[0, 0, 0, 0, 65], ReadError::TooLarge { size: 65, max: 64 });
        check(&[1, 0, 0, 0, 1, 7], ReadError::Compressed);
        check(b"GET / HTTP/1.1\r\n", ReadError::BadPrefix(b'G'));
        check(&[0, 0, 0, 0, 2, 7], ReadError::Cut);
        check(&[0, 0], ReadError::Cut);
    }
}
