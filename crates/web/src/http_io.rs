//! The socket of a client as hyper uses it. After an upgrade, the WebSocket takes the socket back.
//!
//! Invariant: a client that doesn't read its responses is disconnected.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::rt::{Read, ReadBufCursor, Write};
use waxwing_runtime::net::{Guard as _, StallGuard};
use waxwing_runtime::tls::client_socket::Io;

/// Number of bytes that are read at once.
const READ_BYTES: usize = 4096;

#[derive(Debug)]
pub(super) struct HttpIo {
    pub(super) io: Io,
    stall: StallGuard,
}

impl HttpIo {
    pub(super) fn new(io: Io, stall: Duration) -> Self {
        Self { io, stall: StallGuard::new(stall) }
    }

    /// Waits until the socket accepts bytes.
    fn poll_writable(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let writable = self.io.poll_write_ready(cx);
        self.stall.check_write(cx, writable.is_pending())?;
        writable
    }
}

impl Read for HttpIo {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        mut buf: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let most = buf.remaining();
        if most == 0 {
            return Poll::Ready(Ok(()));
        }
        let Self { io, stall } = &mut *self;
        stall.check_host(cx, io.tcp())?;
        stall.hold_input(cx, 0)?;
        loop {
            ready!(self.io.poll_read_ready(cx))?;
            let mut bytes = [0; READ_BYTES];
            match self.io.receive(&mut bytes[..most.min(READ_BYTES)]) {
                (Some(read), _) => {
                    buf.put_slice(&bytes[..read]);
                    return Poll::Ready(self.stall.hold_input(cx, read));
                }
                (None, Err(error)) if is_temporary(&error) => {}
                (None, Err(error)) => return Poll::Ready(Err(error)),
                (None, Ok(())) => {}
            }
        }
    }
}

impl Write for HttpIo {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        loop {
            let writable = self.poll_writable(cx);
            let waiting = if writable.is_pending() { slices } else { &[] };
            let held = self.stall.hold_output(cx, waiting.iter().map(|slice| slice.len()).sum());
            held.inspect_err(|_| self.io.discard_at_close())?;
            ready!(writable)?;
            match self.io.write(slices) {
                Err(error) if is_temporary(&error) => {}
                written => return Poll::Ready(written),
            }
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            match self.io.flush() {
                Err(error) if is_temporary(&error) => ready!(self.poll_writable(cx))?,
                flushed => return Poll::Ready(flushed),
            }
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.as_mut().poll_flush(cx))?;
        Poll::Ready(self.io.shut_writing())
    }
}

fn is_temporary(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted)
}
