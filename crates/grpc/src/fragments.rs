//! Splits large frames for a client whose gRPC library shows only complete messages. Such a client
//! could not tell a large frame on a slow line from a frozen node.
//!
//! A fragment is a gRPC message with one byte that no protobuf message begins with, and then some
//! bytes of the frame. Invariant: a message above `FIRST_MAX` is at most twice as large as the one
//! before it, so the client knows how long to wait for it.

use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use tonic::Status;
use waxwing_base::grpc::{PREFIX_LEN, messages};
use waxwing_proto::frames::{FrameSource, put_prefix};

/// A client requests fragments with this header, and the node's response repeats it. Older nodes
/// would refuse a name that begins with `waxwing-`.
pub(super) const HEADER: &str = "x-waxwing-fragments";

const FIRST_MAX: usize = 8 << 10;
const FRAGMENT_MAX: usize = 64 << 10;
/// The first byte of a fragment.
const MORE_FOLLOWS: u8 = 0;
const IS_LAST: u8 = 1;

pub(super) struct Fragments<S> {
    source: S,
    /// The rest of the frame that is being split, and the complete messages after it.
    frame: Bytes,
    later: Bytes,
    next_max: usize,
}

impl<S> Fragments<S> {
    pub(super) const fn new(source: S) -> Self {
        Self { source, frame: Bytes::new(), later: Bytes::new(), next_max: FIRST_MAX }
    }

    /// Takes the first messages that need no split, or else begins to split the first one.
    fn take_complete(&mut self) -> Option<Bytes> {
        let (mut end, mut too_large) = (0, None);
        for frame in messages(&self.later) {
            if frame.len() > self.next_max {
                too_large = Some(frame);
                break;
            }
            (end, self.next_max) = (frame.end, max_after(frame.len()));
        }
        let Some(frame) = too_large else { return Some(std::mem::take(&mut self.later)) };
        if end > 0 {
            return Some(self.later.split_to(end));
        }
        self.frame = self.later.split_to(frame.end).slice(frame.start..);
        // Joined frames have twice `FIRST_MAX`. A larger one may be slow enough to need a smaller
        // first fragment.
        if self.next_max == FIRST_MAX && self.frame.len() > 2 * FIRST_MAX {
            self.next_max /= 2;
        }
        None
    }

    fn take_fragment(&mut self) -> Bytes {
        let len = self.frame.len().min(self.next_max);
        let mut fragment = BytesMut::with_capacity(PREFIX_LEN + 1 + len);
        put_prefix(&mut fragment, 1 + len);
        fragment.put_u8(if len < self.frame.len() { MORE_FOLLOWS } else { IS_LAST });
        fragment.put_slice(&self.frame[..len]);
        self.frame.advance(len);
        self.next_max = max_after(len);
        // An empty rest would keep the complete buffer in memory.
        for rest in [&mut self.frame, &mut self.later].into_iter().filter(|it| it.is_empty()) {
            *rest = Bytes::new();
        }
        fragment.freeze()
    }
}

fn max_after(len: usize) -> usize {
    (2 * len).clamp(FIRST_MAX, FRAGMENT_MAX)
}

impl<S: FrameSource> FrameSource for Fragments<S> {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        if self.frame.is_empty() {
            if self.later.is_empty() {
                match ready!(self.source.poll_next(cx)) {
                    Some(Ok(run)) => self.later = run,
                    end => return Poll::Ready(end),
                }
            }
            if let Some(complete) = self.take_complete() {
                return Poll::Ready(Some(Ok(complete)));
            }
        }
        Poll::Ready(Some(Ok(self.take_fragment())))
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    #[test]
    fn fragments_double_and_restore_their_frames() {
        // The sizes of the frames, and those of the gRPC messages, in KiB.
        let rows: [(&[usize], &[usize]); 4] = [
            (&[0, 8, 16, 16, 1], &[0, 8, 16, 16, 1]),
            (&[200], &[4, 8, 16, 32, 64, 64, 12]),
            (&[1, 16, 16, 0, 9], &[1, 8, 8, 16, 0, 8, 1]),
            (&[8, 16, 32, 64, 65], &[8, 16, 32, 64, 64, 1]),
        ];
        for (sizes, expected) in rows {
            let frame = |kib: &usize| (0..kib << 10).map(|at| 10 + (at % 241) as u8).collect();
            let (sent, mut run): (Vec<Vec<u8>>, _) =
                (sizes.iter().map(frame).collect(), BytesMut::new());
            for frame in &sent {
                put_prefix(&mut run, frame.len());
                run.put_slice(frame);
            }
            let (mut fragments, mut stream) = (Fragments::new(Some(run.freeze())), Vec::new());
            let mut cx = Context::from_waker(Waker::noop());
            while let Poll::Ready(Some(bytes)) = fragments.poll_next(&mut cx) {
                stream.extend(bytes.unwrap());
            }
            let (mut received, mut begun) = (Vec::new(), Vec::new());
            for message in messages(&stream).map(|at| &stream[at]) {
                match message {
                    [MORE_FOLLOWS, fragment @ ..] => begun.extend(fragment),
                    [IS_LAST, fragment @ ..] => {
                        received.push([&begun.split_off(0), fragment].concat())
                    }
                    frame => received.push(frame.to_vec()),
                }
            }
            assert_eq!(messages(&stream).map(|at| at.len() >> 10).collect::<Vec<_>>(), expected);
            assert!(received == sent, "{sizes:?}");
        }
    }
}
