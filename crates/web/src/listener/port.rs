//! Where the connections of browsers come from.

use std::io;
use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use waxwing_runtime::tls::memory_socket::{MemoryListener, MemorySocket};

/// The port for browsers.
#[derive(Debug)]
pub enum WebPort {
    Tcp(TcpListener),
    Memory(Mutex<MemoryListener>),
}

pub(super) enum Stream {
    Tcp(TcpStream),
    Memory(Box<dyn MemorySocket>),
}

impl WebPort {
    pub(super) async fn accept(&self) -> io::Result<(Stream, SocketAddr)> {
        match self {
            Self::Tcp(port) => port.accept().await.map(|(tcp, from)| (Stream::Tcp(tcp), from)),
            Self::Memory(port) => match port.lock().await.connections.recv().await {
                Some((socket, from)) => Ok((Stream::Memory(socket), from)),
                None => std::future::pending().await,
            },
        }
    }
}
