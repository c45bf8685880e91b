//! The socket of a client as hyper uses it. After an upgrade, the WebSocket takes the socket back.
//!
//! Invariant: a client that doesn't read its responses is disconnected.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use hyper::rt::{Read, ReadBufCursor, Write};
use waxwing_runtime::net::{Guard as _, StallGuard};
use waxwing_runtime::tls::client_socket::Io;

/// Number of bytes that are read at once.
const READ_BYTES: usize = 4096;

#[derive(Debug)]
pub(super) struct HttpIo {
    pub(super) io: Io,
    stall: StallGuard,
    /// Bytes that hyper reads before those of the socket.
    pub(super) unread: Bytes,
}

impl HttpIo {
    pub(super) fn new(io: Io, stall: Duration) -> Self {
        Self { io, stall: StallGuard::new(stall), unread: Bytes::new() }
    }

    /// Reads once. An empty result means the end of the stream.
    pub(super) fn poll_bytes(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Bytes>> {
        self.poll_receive(cx, READ_BYTES, Bytes::copy_from_slice)
    }

    /// Returns if the client closes the connection. If it sends bytes, they become `unread`.
    pub(super) async fn closed(&mut self) {
        self.unread = poll_fn(|cx| self.poll_bytes(cx)).await.unwrap_or_default();
        if !self.unread.is_empty() {
            std::future::pending().await
        }
    }

    /// Reads once, and passes at most `most` bytes to `take`.
    fn poll_receive<T>(
        &mut self,
        cx: &mut Context<'_>,
        most: usize,
        take: impl FnOnce(&[u8]) -> T,
    ) -> Poll<io::Result<T>> {
        self.stall.hold_input(cx, 0)?;
        loop {
            ready!(self.io.poll_read_ready(cx))?;
            let mut bytes = [0; READ_BYTES];
            match self.io.receive(&mut bytes[..most.min(READ_BYTES)]) {
                (Some(read), _) => {
                    let taken = take(&bytes[..read]);
                    return Poll::Ready(self.stall.hold_input(cx, read).map(|()| taken));
                }
                (None, Err(error)) if is_temporary(&error) => {}
                (None, Err(error)) => return Poll::Ready(Err(error)),
                (None, Ok(())) => {}
            }
        }
    }

    pub(super) async fn send(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match poll_fn(|cx| Pin::new(&mut *self).poll_write(cx, bytes)).await? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                written => bytes = &bytes[written..],
            }
        }
        poll_fn(|cx| Pin::new(&mut *self).poll_flush(cx)).await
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
        if most == 0 || !self.unread.is_empty() {
            let len = most.min(self.unread.len());
            buf.put_slice(&self.unread.split_to(len));
            return Poll::Ready(Ok(()));
        }
        self.poll_receive(cx, most, |bytes| buf.put_slice(bytes))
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
