//! A non-blocking socket of a client, with or without TLS. The Redis front and the port for browsers
//! use it.
//!
//! Without TLS, calls go directly to the socket. With TLS, a lock protects the TLS state, so that
//! all calls need only a shared reference.

use std::future::poll_fn;
use std::io::{self, IoSlice, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use rustls::{ServerConfig, ServerConnection};
use socket2::SockRef;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::HANDSHAKE_BYTES_MAX;
use super::memory_socket::MemorySocket;

/// Maximum number of reads while a connection closes.
const CLOSE_READS_MAX: usize = 256;

#[derive(Debug)]
pub enum Io {
    Plain(TcpStream),
    Tls(Box<TlsSocket>),
    Memory(Box<dyn MemorySocket>),
}

/// A socket with TLS.
#[derive(Debug)]
pub struct TlsSocket {
    tcp: TcpStream,
    state: Mutex<ServerConnection>,
}

/// A socket that moves from one runtime to another.
#[derive(Debug)]
pub struct Detached {
    tcp: std::net::TcpStream,
    state: Option<ServerConnection>,
}

/// The number of bytes received, and the state of the socket. `None` means that nothing was
/// received. `WouldBlock` means that the task is woken when more bytes arrive.
pub type Received = (Option<usize>, io::Result<()>);

impl Io {
    /// Without `tls`, the socket is plain.
    pub fn new(tcp: TcpStream, tls: Option<Arc<ServerConfig>>) -> io::Result<Self> {
        let Some(tls) = tls else { return Ok(Self::Plain(tcp)) };
        let state = ServerConnection::new(tls).map_err(io::Error::other)?;
        Ok(Self::Tls(Box::new(TlsSocket { tcp, state: Mutex::new(state) })))
    }

    pub fn tcp(&self) -> Option<&TcpStream> {
        match self {
            Self::Plain(tcp) => Some(tcp),
            Self::Tls(tls) => Some(&tls.tcp),
            Self::Memory(_) => None,
        }
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.tcp().ok_or(io::ErrorKind::Unsupported)?.local_addr()
    }

    pub fn detach(self) -> io::Result<Detached> {
        match self {
            Self::Plain(tcp) => Ok(Detached { tcp: tcp.into_std()?, state: None }),
            Self::Tls(tls) => {
                let TlsSocket { tcp, state } = *tls;
                Ok(Detached { tcp: tcp.into_std()?, state: Some(state.into_inner()) })
            }
            Self::Memory(_) => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    /// Registers the socket with the current runtime.
    pub fn attach(Detached { tcp, state }: Detached) -> io::Result<Self> {
        let tcp = TcpStream::from_std(tcp)?;
        Ok(match state {
            None => Self::Plain(tcp),
            Some(state) => Self::Tls(Box::new(TlsSocket { tcp, state: Mutex::new(state) })),
        })
    }

    /// Completes the TLS handshake. Without TLS, it returns at once.
    pub async fn handshake(&self) -> io::Result<()> {
        match self {
            Self::Plain(_) | Self::Memory(_) => Ok(()),
            Self::Tls(tls) => tls.handshake().await,
        }
    }

    /// Reads once.
    pub fn receive(&self, free: &mut [u8]) -> Received {
        match self {
            Self::Plain(tcp) => receive(tcp, free),
            Self::Tls(tls) => tls.receive(free),
            Self::Memory(socket) => match socket.read(free) {
                Ok(read) => (Some(read), Ok(())),
                Err(error) => (None, Err(error)),
            },
        }
    }

    /// Waits until there are bytes to read or the connection has ended.
    pub async fn readable(&self) -> io::Result<()> {
        match (self, self.tcp()) {
            (Self::Tls(tls), _) if tls.has_plaintext() => Ok(()),
            (_, Some(tcp)) => tcp.readable().await,
            (_, None) => poll_fn(|cx| self.poll_read_ready(cx)).await,
        }
    }

    pub fn poll_read_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Self::Plain(tcp) => tcp.poll_read_ready(cx),
            Self::Tls(tls) if tls.has_plaintext() => Poll::Ready(Ok(())),
            Self::Tls(tls) => tls.tcp.poll_read_ready(cx),
            Self::Memory(socket) => socket.poll_read_ready(cx).map(Ok),
        }
    }

    pub fn poll_write_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.tcp().map_or(Poll::Ready(Ok(())), |tcp| tcp.poll_write_ready(cx))
    }

    /// Writes once, and returns the number of bytes accepted. With TLS, some of them may still wait
    /// in records, which `flush` sends.
    #[inline]
    pub fn write(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match self {
            // The kernel does less for `send` than for `writev`.
            Self::Plain(tcp) if slices.len() == 1 => tcp.try_write(&slices[0]),
            Self::Plain(tcp) => tcp.try_write_vectored(slices),
            Self::Tls(tls) => tls.write(slices),
            Self::Memory(socket) => Ok(socket.write(slices)),
        }
    }

    /// Sends waiting TLS records. Returns `WouldBlock` if some still wait for the socket.
    #[inline]
    pub fn flush(&self) -> io::Result<()> {
        match self {
            Self::Plain(_) | Self::Memory(_) => Ok(()),
            Self::Tls(tls) => tls.flush(&mut tls.state.lock()),
        }
    }

    /// Sends the TLS `close_notify` alert, which shows the client that no data is missing.
    pub fn send_close_notify(&self) {
        if let Self::Tls(tls) = self {
            let mut state = tls.state.lock();
            state.send_close_notify();
            // Best effort: the socket closes in any case.
            let _ = tls.flush(&mut state);
        }
    }

    /// Makes the kernel free the unsent bytes when the socket closes.
    pub fn discard_at_close(&self) {
        // Otherwise the kernel frees them when it gives up sending.
        let _ = self.tcp().map(|tcp| SockRef::from(tcp).set_linger(Some(Duration::ZERO)));
    }

    /// Shuts down the sending side. Bytes written before still arrive.
    pub fn shut_writing(&self) -> io::Result<()> {
        self.send_close_notify();
        self.tcp().map_or(Ok(()), |tcp| SockRef::from(tcp).shutdown(Shutdown::Write))
    }

    /// Shuts down the sending side and waits until the client closes the connection. Closing a
    /// socket with unread input would reset the connection, and the client would lose the last
    /// messages. A client that keeps sending is disconnected after `CLOSE_READS_MAX` reads.
    pub async fn close_gracefully(&self) {
        let Some(tcp) = self.tcp() else { return };
        let mut discarded = [0; 4096];
        let mut is_shut = false;
        let mut reads = 0;
        while reads < CLOSE_READS_MAX {
            // The bytes are ignored, so they need not be decrypted.
            match tcp.try_read(&mut discarded) {
                Ok(0) => return,
                Ok(_) => reads += 1,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if !std::mem::replace(&mut is_shut, true) && self.shut_writing().is_err() {
                        return;
                    }
                    if tcp.readable().await.is_err() {
                        return;
                    }
                }
                Err(_) => return,
            }
        }
    }
}

fn receive(tcp: &TcpStream, free: &mut [u8]) -> Received {
    let mut got = None;
    let tried = tcp.try_io(Interest::READABLE, || {
        let read = (&*SockRef::from(tcp)).read(free)?;
        got = Some(read);
        if 0 < read && read < free.len() {
            // The socket is empty. Telling Tokio so saves a read that would find nothing.
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(())
    });
    (got, tried)
}

impl TlsSocket {
    async fn handshake(&self) -> io::Result<()> {
        let mut left = HANDSHAKE_BYTES_MAX;
        loop {
            let wants_write = {
                let mut state = self.state.lock();
                let flushed = self.flush(&mut state);
                match flushed {
                    Ok(()) if !state.is_handshaking() => return Ok(()),
                    Ok(()) => {
                        let read = match state.read_tls(&mut Socket(&self.tcp)) {
                            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                            Ok(read) => read,
                            Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
                            Err(error) => return Err(error),
                        };
                        left = left.checked_sub(read).ok_or_else(|| {
                            io::Error::new(
                                io::ErrorKind::InvalidData,
                                "the TLS handshake is too long",
                            )
                        })?;
                        self.decrypt(&mut state)?;
                        if read > 0 {
                            continue;
                        }
                        false
                    }
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => true,
                    Err(error) => return Err(error),
                }
            };
            if wants_write {
                self.tcp.writable().await?;
            } else {
                self.tcp.readable().await?;
            }
        }
    }

    /// Decrypts the received records.
    fn decrypt(&self, state: &mut ServerConnection) -> io::Result<()> {
        let decrypted = state.process_new_packets();
        // Send the alert if it failed, or the reply to a key update.
        let _ = self.flush(state);
        decrypted.map(|_| ()).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    fn receive(&self, free: &mut [u8]) -> Received {
        let mut state = self.state.lock();
        let mut got = 0;
        while got < free.len() {
            match state.reader().read(&mut free[got..]) {
                // The client has sent `close_notify`.
                Ok(0) => return (Some(got), Ok(())),
                Ok(read) => {
                    got += read;
                    continue;
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                // The connection ended without `close_notify`.
                Err(_) => return (Some(got), Ok(())),
            }
            let read = match state.read_tls(&mut Socket(&self.tcp)) {
                Ok(read) => read,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock && got > 0 => break,
                Err(error) => return (None, Err(error)),
            };
            if let Err(error) = self.decrypt(&mut state) {
                return (None, Err(error));
            }
            if read == 0 && got > 0 {
                break;
            }
        }
        (Some(got), Ok(()))
    }

    /// Whether decrypted bytes are waiting to be read.
    fn has_plaintext(&self) -> bool {
        let mut state = self.state.lock();
        // This call only returns the state, because no packets have arrived since the last one.
        state.process_new_packets().is_ok_and(|state| state.plaintext_bytes_to_read() > 0)
    }

    fn write(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let mut state = self.state.lock();
        self.flush(&mut state)?;
        let taken = state.writer().write_vectored(slices)?;
        match self.flush(&mut state) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
            _ => Ok(taken),
        }
    }

    fn flush(&self, state: &mut ServerConnection) -> io::Result<()> {
        while state.wants_write() {
            state.write_tls(&mut Socket(&self.tcp))?;
        }
        Ok(())
    }
}

/// Adapts the socket to the traits that rustls uses. Calls never block.
struct Socket<'a>(&'a TcpStream);

impl io::Read for Socket<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(into)
    }
}

impl io::Write for Socket<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
