//! A WebSocket client. It returns errors and has no time limits, so that workloads can use it under
//! faults. `browser` has the client for tests. The buffers are small enough for 10,000 clients.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::SocketAddr;

use anyhow::{bail, ensure};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
pub use tungstenite::protocol::Message;
use tungstenite::protocol::{Role, WebSocketConfig};

use crate::http::{Duplex, Incoming};

/// The headers of a request for a WebSocket.
pub const UPGRADE: &str = "Connection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n\
    Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

#[derive(Debug)]
pub struct WebSocket {
    io: BufReader<Box<dyn Duplex>>,
    frames: tungstenite::WebSocket<Pipe>,
}

impl WebSocket {
    /// Fails if the node refuses the request. `path` includes the query.
    pub async fn connect(address: SocketAddr, path: &str) -> anyhow::Result<Self> {
        let io = TcpStream::connect(address).await?;
        io.set_nodelay(true)?;
        let (head, socket) = Self::request(io, path, UPGRADE).await?;
        ensure!(head.starts_with("HTTP/1.1 101 "), "{head}");
        Ok(socket)
    }

    /// Sends a request with any headers, and returns the head of the response.
    pub async fn request(
        io: impl Duplex,
        path: &str,
        headers: &str,
    ) -> anyhow::Result<(String, Self)> {
        let Incoming { head, io, .. } =
            Incoming::request(io, &format!("GET {path}"), headers, "").await?;
        let config = Some(WebSocketConfig::default().read_buffer_size(4 << 10));
        let frames = tungstenite::WebSocket::from_raw_socket(Pipe::default(), Role::Client, config);
        Ok((head, Self { io, frames }))
    }

    /// Sends messages in one write, so that the node reads them together.
    pub async fn send<M: Into<Message>>(
        &mut self,
        messages: impl IntoIterator<Item = M>,
    ) -> anyhow::Result<()> {
        for message in messages {
            self.frames.write(message.into())?;
        }
        self.frames.flush()?;
        Ok(self.flush().await?)
    }

    /// Sends bytes that need not be valid frames.
    pub async fn send_bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.frames.get_mut().unsent.extend(bytes);
        self.flush().await
    }

    async fn flush(&mut self) -> io::Result<()> {
        let unsent = &mut self.frames.get_mut().unsent;
        unsent.make_contiguous();
        self.io.write_all_buf(unsent).await?;
        self.io.flush().await
    }

    /// Returns the next message that is no ping, and answers pings. Dropping the future loses
    /// nothing.
    pub async fn next(&mut self) -> anyhow::Result<Message> {
        loop {
            match self.frames.read() {
                Ok(Message::Ping(_)) => continue,
                Ok(message) => return Ok(message),
                Err(tungstenite::Error::Io(error)) if error.kind() == io::ErrorKind::WouldBlock => {
                }
                Err(error) => bail!("the node broke the protocol: {error}"),
            }
            // A node that has closed the connection reads no answer. Its last frames still count.
            let _ = self.flush().await;
            let bytes = self.io.fill_buf().await?;
            let count = bytes.len();
            ensure!(count > 0, "the node closed the connection without a close frame");
            self.frames.get_mut().unread.extend(bytes);
            self.io.consume(count);
        }
    }

    /// Returns the next message, and fails if it is no text. Dropping the future loses nothing.
    pub async fn text(&mut self) -> anyhow::Result<String> {
        match self.next().await? {
            Message::Text(text) => Ok(text.as_str().to_owned()),
            other => bail!("{other:?} is no text"),
        }
    }
}

/// The bytes that `tungstenite` reads and writes.
#[derive(Debug, Default)]
struct Pipe {
    unread: VecDeque<u8>,
    unsent: VecDeque<u8>,
}

impl Read for Pipe {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.unread.is_empty() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        self.unread.read(into)
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.unsent.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
