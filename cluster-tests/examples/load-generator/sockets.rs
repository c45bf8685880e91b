//! Many WebSockets that both send and receive, driven by one thread. A socket splits its input
//! into frames, and answers pings.
//!
//! All sockets read into one buffer, and keep only incomplete frames.

use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use memchr::memmem;
use mio::{Events, Interest, Poll, Token};
use socket2::{Domain, Type};

use crate::browsers;

const READ_LEN: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct Socket {
    tcp: mio::net::TcpStream,
    /// The first frame, until the server has accepted the WebSocket.
    join: Option<Vec<u8>>,
    partial: Vec<u8>,
    /// The server has closed its side, so a short read does not empty the socket.
    is_closing: bool,
}

#[derive(Debug)]
pub(crate) struct Sockets {
    all: Vec<Socket>,
    poll: Poll,
    events: Events,
    buffer: Vec<u8>,
}

impl Socket {
    /// Connects from the address `source`, if there is one. Sends `join` after the upgrade.
    pub(crate) fn open(
        address: SocketAddr,
        source: Option<Ipv4Addr>,
        request: &[u8],
        join: Vec<u8>,
    ) -> anyhow::Result<Self> {
        let tcp = socket2::Socket::new(Domain::IPV4, Type::STREAM, None)?;
        if let Some(source) = source {
            tcp.bind(&SocketAddr::from((source, 0)).into())?;
        }
        tcp.connect(&address.into()).with_context(|| format!("connect to {address}"))?;
        tcp.set_tcp_nodelay(true)?;
        // Connections in TIME_WAIT would leave no ports for the next ones.
        tcp.set_linger(Some(Duration::ZERO))?;
        tcp.set_nonblocking(true)?;
        let mut socket = Self {
            tcp: mio::net::TcpStream::from_std(TcpStream::from(tcp)),
            join: Some(join),
            partial: Vec::new(),
            is_closing: false,
        };
        socket.send(request)?;
        Ok(socket)
    }

    /// Fails if the kernel's buffer is full. The loads wait for replies long before that.
    fn send(&mut self, bytes: &[u8]) -> anyhow::Result<()> {
        Ok(self.tcp.write_all(bytes)?)
    }

    /// Reads once. Returns the number of bytes, and whether the socket may have more.
    fn receive(&mut self, buffer: &mut [u8]) -> anyhow::Result<(usize, bool)> {
        match self.tcp.read(buffer) {
            Ok(0) => bail!("the server closed the connection"),
            Ok(read) => Ok((read, read == buffer.len() || self.is_closing)),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok((0, false)),
            Err(error) => Err(error.into()),
        }
    }

    /// Calls `each` with the complete frames, and returns their length.
    fn split(
        &mut self,
        bytes: &[u8],
        each: &mut impl FnMut(&[u8]) -> anyhow::Result<()>,
    ) -> anyhow::Result<usize> {
        let mut rest = bytes;
        if let Some(join) = &self.join {
            let Some(end) = memmem::find(rest, b"\r\n\r\n") else { return Ok(0) };
            let text = String::from_utf8_lossy(rest);
            ensure!(text.starts_with("HTTP/1.1 101 "), "WebSocket refused: {text}");
            self.tcp.write_all(join)?;
            self.join = None;
            rest = &rest[end + 4..];
        }
        while let Some((head, len)) = browsers::frame_len(rest) {
            if rest[0] == browsers::PING[0] {
                self.send(browsers::PONG)?;
            } else {
                each(&rest[head..len])?;
            }
            rest = &rest[len..];
        }
        Ok(bytes.len() - rest.len())
    }
}

impl Sockets {
    pub(crate) fn new() -> anyhow::Result<Self> {
        Ok(Self {
            all: Vec::new(),
            poll: Poll::new()?,
            events: Events::with_capacity(256),
            buffer: vec![0; READ_LEN],
        })
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// Replaces socket `i`, or adds a socket if `i` is their number.
    pub(crate) fn put(&mut self, i: usize, mut socket: Socket) -> anyhow::Result<()> {
        self.poll.registry().register(&mut socket.tcp, Token(i), Interest::READABLE)?;
        match self.all.get_mut(i) {
            Some(old) => *old = socket,
            None => self.all.push(socket),
        }
        Ok(())
    }

    pub(crate) fn send(&mut self, i: usize, bytes: &[u8]) -> anyhow::Result<()> {
        self.all[i].send(bytes).with_context(|| format!("write to client {i}"))
    }

    /// Waits for sockets with input. The caller must read each of them.
    pub(crate) fn ready(&mut self, wait: Duration) -> anyhow::Result<Vec<usize>> {
        match self.poll.poll(&mut self.events, Some(wait)) {
            Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(Vec::new()),
            other => other?,
        }
        for event in &self.events {
            self.all[event.token().0].is_closing |= event.is_read_closed();
        }
        Ok(self.events.iter().map(|event| event.token().0).collect())
    }

    /// Calls `each` with all frames that socket `i` has received.
    pub(crate) fn read(
        &mut self,
        i: usize,
        mut each: impl FnMut(&[u8]) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let socket = &mut self.all[i];
        loop {
            let kept = socket.partial.len();
            ensure!(kept < READ_LEN / 2, "a frame is longer than {kept} bytes");
            self.buffer[..kept].copy_from_slice(&socket.partial);
            let (read, has_more) = socket.receive(&mut self.buffer[kept..])?;
            let bytes = &self.buffer[..kept + read];
            let taken = socket.split(bytes, &mut each)?;
            socket.partial.clear();
            socket.partial.extend_from_slice(&bytes[taken..]);
            if !has_more {
                return Ok(());
            }
        }
    }
}
