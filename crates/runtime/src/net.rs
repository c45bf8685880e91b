//! The network that a node listens on, sends datagrams through and dials its peers over.
//!
//! `node` chooses the network. [`Host`] is the operating system's network, and its sockets are used
//! without dynamic dispatch. Any other network, such as a simulated one, provides boxed sockets.
//! The HTTP and Redis fronts write to raw sockets, so they always use the operating system's
//! network.

mod accept;
mod acknowledgements;
mod datagrams;
mod guarded;
mod listener;
mod stall;
mod stream;
mod violation;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::{fmt, io};

use async_trait::async_trait;
use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};

pub use accept::AcceptLoop;
pub use acknowledgements::AckWatch;
pub use datagrams::{DatagramSocket, Datagrams};
pub use guarded::{Guard, Guarded};
pub use listener::{Accept, Listener};
pub use stall::StallGuard;
pub use stream::{Duplex, Stream};
pub use violation::Violation;

pub type SharedNetwork = Arc<dyn Network>;

#[async_trait]
pub trait Network: fmt::Debug + Send + Sync + 'static {
    async fn listen(&self, at: SocketAddr) -> io::Result<Listener>;
    async fn datagrams(&self, at: SocketAddr) -> io::Result<Datagrams>;
    /// `to` is `host:port`, where the host is an address or a name.
    async fn connect(&self, to: &str) -> io::Result<Stream>;
}

/// Length of the kernel's accept queue. It holds the clients that reconnect all at once after
/// another node was killed. The kernel may lower it (`net.core.somaxconn`).
const BACKLOG: u32 = 4096;

/// Binds a TCP listener of the operating system.
pub fn bind_tcp(at: SocketAddr) -> io::Result<TcpListener> {
    let socket = if at.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // A restarted node can bind its port while old connections are in TIME_WAIT.
    socket.set_reuseaddr(true)?;
    if at.is_ipv6() {
        // `[::]` accepts IPv4, too, even if the system's default differs.
        SockRef::from(&socket).set_only_v6(false)?;
    }
    allow_missing_loopback(&SockRef::from(&socket), at)?;
    socket.bind(at)?;
    socket.listen(BACKLOG)
}

fn bind_udp(at: SocketAddr) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(at), Type::DGRAM, None)?;
    socket.set_nonblocking(true)?;
    allow_missing_loopback(&SockRef::from(&socket), at)?;
    socket.bind(&at.into())?;
    UdpSocket::from_std(socket.into())
}

/// Every host has the loopback addresses, but a node may start before their interface is up.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn allow_missing_loopback(socket: &SockRef<'_>, at: SocketAddr) -> io::Result<()> {
    match at.ip() {
        IpAddr::V4(ip) if ip.is_loopback() => socket.set_freebind_v4(true),
        IpAddr::V6(ip) if ip.is_loopback() => socket.set_freebind_v6(true),
        _ => Ok(()),
    }
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn allow_missing_loopback(_: &SockRef<'_>, _: SocketAddr) -> io::Result<()> {
    Ok(())
}

/// Whether this host has the address. Binding a socket sends nothing.
pub fn is_own(ip: IpAddr) -> bool {
    std::net::UdpSocket::bind((ip, 0)).is_ok()
}

/// The operating system's network.
#[derive(Debug, Clone, Copy, Default)]
pub struct Host;

#[async_trait]
impl Network for Host {
    async fn listen(&self, at: SocketAddr) -> io::Result<Listener> {
        Ok(bind_tcp(at)?.into())
    }

    async fn datagrams(&self, at: SocketAddr) -> io::Result<Datagrams> {
        Ok(bind_udp(at)?.into())
    }

    async fn connect(&self, to: &str) -> io::Result<Stream> {
        let tcp = TcpStream::connect(to).await?;
        tcp.set_nodelay(true)?;
        Ok(tcp.into())
    }
}

#[cfg(test)]
mod tests;
