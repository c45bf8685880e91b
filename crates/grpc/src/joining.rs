//! Joins the events that wait for a client into few `ServerFrame`s. Most gRPC libraries spend much
//! more time on a frame than on an event.
//!
//! A frame is a list, so its encoded events can follow those of another frame under one prefix.
//! Invariant: the events and their order don't change, and no frame is split.

use bytes::{Bytes, BytesMut};
use waxwing_base::grpc::{PREFIX_LEN, messages};
use waxwing_proto::frames::put_prefix;

/// The size limit of a joined frame. A client sees no event before the frame's end, which takes
/// 130 ms at 1 Mbit/s.
const JOINED_BYTES_MAX: usize = 16 << 10;

/// Copies runs of complete frames into one buffer, with as few prefixes as the limit allows.
pub(super) fn join_frames(runs: &[Bytes]) -> Bytes {
    let mut joined = BytesMut::with_capacity(runs.iter().map(Bytes::len).sum());
    // Where the events of the last frame begin in `joined`.
    let mut start = 0;
    for run in runs {
        for events in messages(run) {
            let len = joined.len() - start + events.len();
            if joined.is_empty() || len > JOINED_BYTES_MAX {
                put_prefix(&mut joined, events.len());
                start = joined.len();
            } else {
                joined[start - (PREFIX_LEN - 1)..start]
                    .copy_from_slice(&(len as u32).to_be_bytes());
            }
            joined.extend_from_slice(&run[events]);
        }
    }
    joined.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_join_up_to_the_limit() {
        const MAX: usize = JOINED_BYTES_MAX;
        let rows: [(&[&[usize]], &[usize]); 5] = [
            (&[&[3], &[4, 5], &[], &[0]], &[12]),
            (&[&[MAX - 1], &[1], &[1], &[2]], &[MAX, 3]),
            (&[&[1], &[MAX + 1], &[1]], &[1, MAX + 1, 1]),
            (&[&[0], &[0]], &[0]),
            (&[&[], &[]], &[]),
        ];
        for (sizes, expected) in rows {
            let mut sent = Vec::new();
            let mut run_of = |sizes: &&[usize]| {
                let mut run = BytesMut::new();
                for &size in *sizes {
                    let events: Vec<u8> = (sent.len()..).take(size).map(|at| at as u8).collect();
                    put_prefix(&mut run, size);
                    run.extend_from_slice(&events);
                    sent.extend(events);
                }
                run.freeze()
            };
            let joined = join_frames(&sizes.iter().map(&mut run_of).collect::<Vec<_>>());
            let frames: Vec<&[u8]> = messages(&joined).map(|at| &joined[at]).collect();
            assert_eq!(frames.iter().map(|frame| frame.len()).collect::<Vec<_>>(), expected);
            assert_eq!(frames.concat(), sent, "{sizes:?}");
        }
    }
}
