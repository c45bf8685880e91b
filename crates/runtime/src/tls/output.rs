//! Bytes that wait for a client's socket. Clients share the encoded messages, and several are
//! written in one call.

use std::cell::RefCell;
use std::io::{self, IoSlice};
use std::task::Context;

use bytes::Bytes;
use smallvec::SmallVec;

use super::client_socket::Io;
use crate::memory::{Holding, UNSENT_BYTES_MIN};

/// Maximum number of runs in one write. More were no faster.
const SLICES_MAX: usize = 64;
/// Longer runs are never copied.
const COPIED_RUN_MAX: usize = 1 << 10;
/// Size limit of the copies for one write.
const JOINED_BYTES_MAX: usize = 64 << 10;

thread_local! {
    static JOINED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// An empty output needs only the memory of a pointer.
#[derive(Debug, Default)]
pub struct Output(Option<Box<Waiting>>);

#[derive(Debug, Default)]
struct Waiting {
    /// A run is one encoded message or several. A few runs need no memory of their own.
    runs: SmallVec<Bytes, 4>,
    /// Index of the first run that is not completely written.
    next: usize,
    /// Number of written bytes of that run.
    written: usize,
    holding: Holding,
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

    /// Writes the runs if the output is empty, and queues what the socket does not accept. Short
    /// runs are copied into one buffer, because the kernel needs longer for a slice than for a copy.
    /// Returns the number of bytes written. After an error, the next `write` finds it again.
    pub fn send(&mut self, io: &Io, runs: &[&Bytes]) -> usize {
        let (mut rest, mut written) = (runs, 0);
        while self.is_empty() && !rest.is_empty() {
            let mut bytes = 0;
            let fits = |run: &&&Bytes| {
                bytes += run.len();
                run.len() <= COPIED_RUN_MAX && bytes <= JOINED_BYTES_MAX
            };
            let short = rest.iter().take_while(fits).count();
            let write = |bytes: &[u8]| io.write(&[IoSlice::new(bytes)]).unwrap_or(0);
            let mut accepted = match rest {
                [run] => write(run),
                // A long run is next, which `write` sends together with the others.
                _ if short < rest.len() && rest[short].len() > COPIED_RUN_MAX => break,
                _ => JOINED.with_borrow_mut(|joined| {
                    joined.clear();
                    rest[..short].iter().for_each(|run| joined.extend_from_slice(run));
                    write(joined)
                }),
            };
            written += accepted;
            for run in rest.split_off(..short.max(1)).unwrap_or_default() {
                if accepted < run.len() {
                    self.push(run.slice(accepted..));
                }
                accepted = accepted.saturating_sub(run.len());
            }
        }
        rest.iter().for_each(|run| self.push(Bytes::clone(run)));
        written
    }

    /// Writes once, and returns the number of bytes written. Frees the buffer when all runs are
    /// written.
    pub fn write(&mut self, io: &Io) -> io::Result<usize> {
        let Some(Waiting { runs, next, written, .. }) = self.0.as_deref() else { return Ok(0) };
        let mut slices: SmallVec<IoSlice<'_>, SLICES_MAX> = SmallVec::new();
        for (i, run) in runs[*next..].iter().take(SLICES_MAX).enumerate() {
            slices.push(IoSlice::new(if i == 0 { &run[*written..] } else { run }));
        }
        let written = io.write(&slices)?;
        drop(slices);
        self.advance(written);
        Ok(written)
    }

    /// Reports the output of a full socket to the memory budget. After an error, drop the socket.
    pub fn hold(&mut self, io: &Io, cx: &Context<'_>) -> io::Result<()> {
        let Some(Waiting { runs, next, written, holding }) = self.0.as_deref_mut() else {
            return Ok(());
        };
        let bytes = runs[*next..].iter().map(Bytes::len).sum::<usize>() - *written;
        holding.check(cx, bytes + UNSENT_BYTES_MIN).inspect_err(|_| io.discard_at_close())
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
        let short = (0..100_000).map(|number| Bytes::from(format!("{number:200}")));
        let runs = Vec::from_iter(short.clone().chain([large]).chain(short.take(3)));
        let mut output = Output::default();
        writable().await;
        let written = output.send(&io, &Vec::from_iter(&runs));
        assert!(written > 0 && !output.is_empty(), "{written} bytes were written");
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
