//! The time limit for writes of the HTTP servers. A client that sends requests but does not read
//! the responses would otherwise keep them in memory forever.

use std::io;
use std::pin::Pin;
use std::task::Context;
use std::time::Duration;

use tokio::time::Sleep;

use super::Guard;

/// Fails when a write makes no progress for `within`.
#[derive(Debug)]
pub struct StallGuard {
    within: Duration,
    /// Set while a write is pending.
    waiting: Option<Pin<Box<Sleep>>>,
}

impl StallGuard {
    pub const fn new(within: Duration) -> Self {
        Self { within, waiting: None }
    }
}

impl Guard for StallGuard {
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
