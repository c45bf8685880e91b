//! Reads the headers of the HTTP/2 frames that a connection receives. hyper shows neither a GOAWAY,
//! nor the bytes of an incomplete frame.
//!
//! The answer to a ping can wait behind the answers to earlier queries, so their bytes count as the
//! session's. Later queries don't, because a proxy may send them to another node. A shared
//! connection leads to one node, so all its bytes count for each stream.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::task::Context;

use futures_util::task::AtomicWaker;

const HEADER_LEN: usize = 9;
const DATA: u8 = 0;
const GOAWAY: u8 = 7;

/// What a connection has received.
#[derive(Debug, Default)]
pub(crate) struct Arrivals {
    /// Changes whenever bytes of the session arrive.
    session_reads: AtomicU32,
    /// The queries of the connection, and those before the oldest unanswered ping.
    queries: AtomicU32,
    earlier_queries: AtomicU32,
    /// The session's own stream has received bytes since the last ping.
    has_answer: AtomicBool,
    has_go_away: AtomicBool,
    reader: AtomicWaker,
}

impl Arrivals {
    /// Whether bytes of the session have arrived since the call that has set `seen`.
    pub(crate) fn has_session_bytes(&self, seen: &mut u32) -> bool {
        let reads = self.session_reads.load(Ordering::Relaxed);
        std::mem::replace(seen, reads) != reads
    }

    pub(crate) fn note_query(&self) {
        self.queries.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn note_ping(&self) {
        if self.has_answer.swap(false, Ordering::Relaxed) {
            self.earlier_queries.store(self.queries.load(Ordering::Relaxed), Ordering::Relaxed);
        }
    }

    /// The session has the stream 1, and queries have 3, 5 and so on.
    fn note_data(&self, stream: u32) {
        if stream == 1 {
            self.has_answer.store(true, Ordering::Relaxed);
        }
        if stream / 2 <= self.earlier_queries.load(Ordering::Relaxed) {
            self.session_reads.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// A later GOAWAY wakes `cx`.
    pub(crate) fn has_go_away(&self, cx: &Context<'_>) -> bool {
        self.reader.register(cx.waker());
        self.has_go_away.load(Ordering::Acquire)
    }
}

#[derive(Debug, Default)]
pub(crate) struct FrameWatch {
    pub(crate) arrivals: Arc<Arrivals>,
    header: [u8; HEADER_LEN],
    header_len: usize,
    payload_left: usize,
}

impl FrameWatch {
    pub(crate) fn shared() -> Self {
        let all = || AtomicU32::new(u32::MAX);
        let arrivals = Arrivals { queries: all(), earlier_queries: all(), ..Arrivals::default() };
        Self { arrivals: Arc::new(arrivals), ..Self::default() }
    }

    pub(crate) fn read(&mut self, mut bytes: &[u8]) {
        while let [first, rest @ ..] = bytes {
            if self.payload_left > 0 {
                let len = self.payload_left.min(bytes.len());
                (self.payload_left, bytes) = (self.payload_left - len, &bytes[len..]);
                if let [_, _, _, DATA, _, stream @ ..] = self.header {
                    self.arrivals.note_data(u32::from_be_bytes(stream));
                }
                continue;
            }
            (self.header[self.header_len], bytes) = (*first, rest);
            self.header_len = (self.header_len + 1) % HEADER_LEN;
            if let (0, [high, middle, low, kind, ..]) = (self.header_len, self.header) {
                self.payload_left = u32::from_be_bytes([0, high, middle, low]) as usize;
                if kind == GOAWAY {
                    self.arrivals.has_go_away.store(true, Ordering::Release);
                    self.arrivals.reader.wake();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    #[test]
    fn only_queries_before_the_unanswered_ping_count() {
        let arrivals = Arrivals::default();
        arrivals.note_data(1);
        for _ in 0..2 {
            arrivals.note_query();
            arrivals.note_ping();
        }
        let mut seen = 0;
        arrivals.has_session_bytes(&mut seen);
        for (stream, counts) in [(3, true), (5, false)] {
            arrivals.note_data(stream);
            assert_eq!(arrivals.has_session_bytes(&mut seen), counts);
        }
    }

    #[test]
    fn watch_reports_only_session_data_and_goaway() {
        const PING: u8 = 6;
        let frame =
            |kind, stream| [&[0, 1, 4, kind, 0, 0, 0, 0, stream][..], &[GOAWAY; 260]].concat();
        let others = [frame(PING, 0), frame(DATA, 3), frame(8, 1)].concat();
        for (last, expected) in [
            (Vec::new(), (false, false)),
            (frame(DATA, 1)[..10].to_vec(), (true, false)),
            (frame(GOAWAY, 0), (false, true)),
        ] {
            for size in [1, 7, 100, 2_000] {
                let mut watch = FrameWatch::default();
                [&others[..], &last].concat().chunks(size).for_each(|bytes| watch.read(bytes));
                let (arrivals, cx) = (watch.arrivals, Context::from_waker(Waker::noop()));
                assert_eq!(
                    (arrivals.has_session_bytes(&mut 0), arrivals.has_go_away(&cx)),
                    expected
                );
            }
        }
    }
}
