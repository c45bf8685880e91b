//! Network for the nodes, made of turmoil's sockets. The switchboard controls its faults.

use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use turmoil::net::{TcpListener, TcpStream, UdpSocket};
use waxwing_runtime::net::{Accept, DatagramSocket, Datagrams, Listener, Network, Stream};

use crate::switchboard::{ConnectionEnd, Fate, Protocol, ReadState, Switchboard};

/// Pause after which TCP sends an unanswered SYN again.
const SYN_RETRY: Duration = Duration::from_secs(1);

/// Access of one host to the network.
#[derive(Debug, Clone)]
pub(crate) struct SimulatedNetwork {
    pub(crate) local: IpAddr,
    pub(crate) switchboard: Switchboard,
}

#[async_trait]
impl Network for SimulatedNetwork {
    async fn listen(&self, at: SocketAddr) -> io::Result<Listener> {
        let listener = TcpListener::bind(at).await?;
        Ok(Listener::Other(Box::new(SimulatedListener {
            listener,
            switchboard: self.switchboard.clone(),
        })))
    }

    async fn datagrams(&self, at: SocketAddr) -> io::Result<Datagrams> {
        let socket = UdpSocket::bind(at).await?;
        Ok(Datagrams::Other(Box::new(SimulatedDatagrams {
            socket,
            local: self.local,
            switchboard: self.switchboard.clone(),
        })))
    }

    async fn connect(&self, to: &str) -> io::Result<Stream> {
        Ok(Stream::Other(Box::new(self.dial(to).await?)))
    }
}

impl SimulatedNetwork {
    pub(crate) async fn dial(&self, to: &str) -> io::Result<Connection> {
        let remote: SocketAddr = to.parse().map_err(io::Error::other)?;
        loop {
            while self.switchboard.is_blocked(Protocol::Tcp, self.local, remote.ip()) {
                tokio::time::sleep(SYN_RETRY).await;
            }
            match TcpStream::connect(remote).await {
                // During a partition, turmoil refuses the connection. A real network doesn't
                // answer, and TCP tries again.
                Err(_) if self.switchboard.is_partitioned(self.local, remote.ip()) => {
                    tokio::time::sleep(SYN_RETRY).await;
                }
                Err(error) => return Err(error),
                Ok(tcp) => {
                    let end = self.switchboard.connection_end(self.local, remote.ip(), true);
                    return Ok(Connection {
                        tcp,
                        end,
                        switchboard: self.switchboard.clone(),
                        stall: None,
                    });
                }
            }
        }
    }
}

struct SimulatedListener {
    listener: TcpListener,
    switchboard: Switchboard,
}

#[async_trait]
impl Accept for SimulatedListener {
    async fn accept(&self) -> io::Result<(Stream, SocketAddr)> {
        let (tcp, from) = self.listener.accept().await?;
        let end = self.switchboard.connection_end(tcp.local_addr()?.ip(), from.ip(), false);
        let connection =
            Connection { tcp, end, switchboard: self.switchboard.clone(), stall: None };
        Ok((Stream::Other(Box::new(connection)), from))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

impl fmt::Debug for SimulatedListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimulatedListener").finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct SimulatedDatagrams {
    socket: UdpSocket,
    local: IpAddr,
    switchboard: Switchboard,
}

#[async_trait]
impl DatagramSocket for SimulatedDatagrams {
    async fn send_to(&self, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
        let copies = match self.switchboard.fate() {
            _ if self.switchboard.is_blocked(Protocol::Udp, self.local, to.ip()) => 0,
            Fate::Lost => 0,
            Fate::Once => 1,
            Fate::Twice => 2,
        };
        for _ in 0..copies {
            self.socket.send_to(datagram, to).await?;
        }
        Ok(())
    }

    async fn recv_from(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        self.socket.recv_from(buffer).await
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }
}

/// A connection that the switchboard can break.
#[derive(Debug)]
pub(crate) struct Connection {
    tcp: TcpStream,
    end: Arc<ConnectionEnd>,
    switchboard: Switchboard,
    /// Runs while TCP sends a lost packet again.
    stall: Option<Pin<Box<tokio::time::Sleep>>>,
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.end.read_state(cx) {
            ReadState::Open => {
                if let Some(stall) = &mut self.stall {
                    ready!(stall.as_mut().poll(cx));
                }
                let read = ready!(Pin::new(&mut self.tcp).poll_read(cx, buf));
                self.stall =
                    self.switchboard.stall(&self.end).map(tokio::time::sleep).map(Box::pin);
                Poll::Ready(read)
            }
            ReadState::Silent => Poll::Pending,
            ReadState::Broken => Poll::Ready(Err(io::ErrorKind::ConnectionReset.into())),
        }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        if !self.end.is_writable(cx) {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let written = ready!(Pin::new(&mut self.tcp).poll_write(cx, buf))?;
        self.switchboard.count_write(&buf[..written], &self.end);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}
