//! Bytes that wait for a client's socket. Clients share the encoded messages, and several are
//! written in one call without copying.

use std::io::{self, IoSlice};

use bytes::Bytes;
use smallvec::SmallVec;

use super::client_socket::Io;

/// Maximum number of runs in one write. More were no faster.
const SLICES_MAX: usize = 64;

/// An empty output needs only the memory of a pointer.
#[derive(Debug, Default)]
pub struct Output(Option<Box<Waiting>>);

#[derive(Debug, Default)]
struct Waiting {
    /// A run is one encoded message or several. A few runs need no memory of their own.
    runs: SmallVec<[Bytes; 4]>,
    /// Index of the first run that is not completely written.
    next: usize,
    /// Number of written bytes of that run.
    written: usize,
}

impl Output {
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub fn push(&mut self, run: Bytes) {
        if !run.is_empty() {
            self.0.get_or_insert_default().runs.push(run);
        }
    }

    /// Writes `run` if the output is empty, and queues the rest. Allocates nothing if the socket
    /// accepts all of `run`. Returns whether the output and the TLS records are all written.
    #[inline]
    pub fn write_run(&mut self, io: &Io, run: &Bytes) -> bool {
        // After an error, the next `write` finds it again.
        let written = if self.is_empty() { io.write(&[IoSlice::new(run)]).unwrap_or(0) } else { 0 };
        if written < run.len() {
            self.push(run.slice(written..));
        }
        self.is_empty() && io.flush().is_ok()
    }

    /// Writes once, and returns the number of bytes written. Frees the buffer when all runs are
    /// written.
    pub fn write(&mut self, io: &Io) -> io::Result<usize> {
        let Some(Waiting { runs, next, written }) = self.0.as_deref() else { return Ok(0) };
        let mut slices: SmallVec<[IoSlice<'_>; SLICES_MAX]> = SmallVec::new();
        for (i, run) in runs[*next..].iter().take(SLICES_MAX).enumerate() {
            slices.push(IoSlice::new(if i == 0 { &run[*written..] } else { run }));
        }
        let written = io.write(&slices)?;
        drop(slices);
        self.advance(written);
        Ok(written)
    }

    fn advance(&mut self, mut written: usize) {
        let Some(waiting) = &mut self.0 else { return };
        while let Some(run) = waiting.runs.get_mut(waiting.next) {
            let left = run.len() - waiting.written;
            if written < left {
                waiting.written += written;
                return;
            }
            written -= left;
            waiting.written = 0;
            // Free the run now, not when the rest is written.
            *run = Bytes::new();
            waiting.next += 1;
        }
        self.0 = None;
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::time::Duration;

    use bytes::Bytes;
    use tokio::io::AsyncReadExt as _;
    use tokio::net::{TcpListener, TcpStream};

    use super::{Io, Output};

    #[tokio::test]
    async fn runs_keep_order_if_socket_is_full() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let io = Io::new(listener.accept().await.unwrap().0, None).unwrap();
        let writable = async || std::future::poll_fn(|cx| io.poll_write_ready(cx)).await.unwrap();
        // More than the buffers of both sockets take.
        let large = Bytes::from(Vec::from_iter(0..251).repeat(128 << 10));
        let runs = [Bytes::from_static(b"first"), large, Bytes::from_static(b"last")];
        let mut output = Output::default();
        writable().await;
        for (run, is_left) in runs.iter().zip([false, true, true]) {
            assert_eq!(!output.write_run(&io, run), is_left);
            assert_eq!(!output.is_empty(), is_left);
        }
        let write_rest = async {
            while !output.is_empty() {
                writable().await;
                let error = output.write(&io).err();
                assert!(error.is_none_or(|error| error.kind() == ErrorKind::WouldBlock));
            }
            io.shut_writing().unwrap();
        };
        let mut received = Vec::new();
        let both = async { tokio::join!(write_rest, client.read_to_end(&mut received)).1 };
        tokio::time::timeout(Duration::from_secs(60), both).await.unwrap().unwrap();
        assert!(received == runs.concat(), "{} bytes arrived", received.len());
    }

    #[test]
    fn written_runs_are_freed() {
        let mut output = Output::default();
        for text in ["", "one", "two", "three", "four", "five", "six"] {
            output.push(Bytes::from_static(text.as_bytes()));
        }
        output.advance(7);
        let waiting = output.0.as_ref().expect("the last runs wait");
        assert_eq!(&waiting.runs[waiting.next][waiting.written..], b"hree");
        assert!(waiting.runs[..waiting.next].iter().all(Bytes::is_empty));
        output.advance(4 + 4 + 4 + 3);
        assert!(output.is_empty());
    }
}
