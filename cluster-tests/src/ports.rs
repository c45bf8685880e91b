//! Free ports on loopback, for tests that run at the same time in one or several processes.
//!
//! The ports are below the range that the system uses for port 0 and for outgoing connections. So a
//! killed node finds its port free when it restarts, and its peers never reach another test's node.
//!
//! A process takes ports in blocks. It keeps a UDP socket on the first port of each block until it
//! ends, and other processes skip these blocks. A process returns each port only once.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::ops::Range;

use parking_lot::Mutex;
use socket2::{Domain, Socket, Type};

const LOWEST: u16 = 10_000;
const BLOCK_LEN: u16 = 32;
const BLOCKS: u16 = 680;

/// Addresses on which one node listens.
#[derive(Debug, Clone, Copy)]
pub struct Ports {
    pub grpc: SocketAddr,
    /// Used for TCP and UDP.
    pub peer: SocketAddr,
    pub http: SocketAddr,
}

impl Ports {
    pub fn reserve() -> Self {
        Self { grpc: reserve_tcp(), peer: reserve_tcp(), http: reserve_tcp() }
    }
}

/// Reserves one port.
pub fn reserve_tcp() -> SocketAddr {
    loopback(reserve_row(1))
}

/// Reserves up to 31 consecutive ports, and returns the first one.
pub fn reserve_row(count: u16) -> u16 {
    /// The sockets that hold the blocks, and the unused ports of the last block.
    static TAKEN: Mutex<(Vec<UdpSocket>, Range<u16>)> = Mutex::new((Vec::new(), 0..0));
    assert!(count < BLOCK_LEN, "a block has no {count} ports");
    let (holders, unused) = &mut *TAKEN.lock();
    if unused.len() < usize::from(count) {
        let (holder, ports) = take_block();
        holders.push(holder);
        *unused = ports;
    }
    unused.start += count;
    unused.start - count
}

fn take_block() -> (UdpSocket, Range<u16>) {
    // Processes start at different blocks, so that few of them try the same ones.
    let offset = (std::process::id() % u32::from(BLOCKS)) as u16;
    let take = |block: u16| {
        let first = LOWEST + (block + offset) % BLOCKS * BLOCK_LEN;
        let holder = UdpSocket::bind(loopback(first)).ok()?;
        let ports = first + 1..first + BLOCK_LEN;
        ports.clone().all(is_free).then_some((holder, ports))
    };
    (0..BLOCKS).find_map(take).expect("a block of ports is free")
}

/// The socket does not listen, so a copy of it in a starting child process blocks no node.
fn is_free(port: u16) -> bool {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("create a socket");
    socket.set_reuse_address(true).and_then(|()| socket.bind(&loopback(port).into())).is_ok()
}

fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}
