//! The time limit for writes of the HTTP servers. A client that sends requests but does not read
//! the responses would otherwise keep them in memory forever.
//!
//! The guard also reports unread responses and incomplete requests to the memory budget, and
//! notices a host that has vanished during an event stream.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead as _, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Sleep;

use super::{AckWatch, Guard, Stream};
use crate::memory::{Holding, UNSENT_BYTES_MIN};

/// Fails when a write makes no progress for `within`.
#[derive(Debug)]
pub struct StallGuard {
    within: Duration,
    /// Set while a write is pending.
    waiting: Option<Pin<Box<Sleep>>>,
    /// Bytes that have arrived since the last response.
    received: usize,
    input: Holding,
    output: Holding,
    acks: AckWatch,
}

impl StallGuard {
    pub fn new(within: Duration) -> Self {
        let (input, output, acks) = Default::default();
        Self { within, waiting: None, received: 0, input, output, acks }
    }

    /// Call this after each attempt to read.
    #[inline]
    pub fn hold_input(&mut self, cx: &Context<'_>, read: usize) -> io::Result<()> {
        self.received += read;
        self.input.check(cx, self.received)
    }

    /// Fails if the client's host acknowledges nothing. Call this before each attempt to read.
    #[inline]
    pub fn check_host(&mut self, cx: &mut Context<'_>, tcp: Option<&TcpStream>) -> io::Result<()> {
        if self.acks.poll_lost(cx, tcp, || self.within) {
            return Err(io::Error::new(io::ErrorKind::TimedOut, "the client's host has vanished"));
        }
        Ok(())
    }
}

impl Guard for StallGuard {
    fn poll_read(
        &mut self,
        stream: &mut Stream,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check_host(cx, stream.tcp())?;
        let before = buf.filled().len();
        let read = Pin::new(stream).poll_read(cx, buf);
        self.hold_input(cx, buf.filled().len() - before)?;
        read
    }

    #[inline]
    fn hold_output(&mut self, cx: &Context<'_>, bytes: usize) -> io::Result<()> {
        self.received = 0;
        self.acks.note_write(|| self.within);
        self.input.check(cx, 0)?;
        self.output.check(cx, if bytes == 0 { 0 } else { bytes + UNSENT_BYTES_MIN })
    }

    #[inline]
    fn check_write(&mut self, cx: &mut Context<'_>, is_pending: bool) -> io::Result<()> {
        if !is_pending {
            self.waiting = None;
            return Ok(());
        }
        let waiting = self.waiting.get_or_insert_with(|| Box::pin(tokio::time::sleep(self.within)));
        if waiting.as_mut().poll(cx).is_ready() {
            let what = "the client does not read the response";
            return Err(io::Error::new(io::ErrorKind::TimedOut, what));
        }
        Ok(())
    }

    fn check_shutdown(&mut self, cx: &mut Context<'_>, is_pending: bool) -> io::Result<()> {
        self.check_write(cx, is_pending)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;
    use crate::net::{Guarded, Stream};
    use crate::supervise::Clock;

    #[tokio::test(start_paused = true)]
    async fn write_fails_only_without_progress() {
        let (server, mut client) = tokio::io::duplex(1);
        let guard = StallGuard::new(Duration::from_secs(10));
        let mut server = Guarded::new(Stream::Other(Box::new(server)), guard);
        let clock = Clock::new();
        let slow_reads = async {
            for _ in 0..3 {
                tokio::time::sleep(Duration::from_secs(9)).await;
                client.read_u8().await.unwrap();
            }
        };
        let (written, ()) = tokio::join!(server.write_all(&[0; 8]), slow_reads);
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(clock.now().as_millis() / 1_000, 3 * 9 + 10);
    }
}
