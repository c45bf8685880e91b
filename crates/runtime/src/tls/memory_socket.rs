//! Connections that exist only in memory. A benchmark needs them for more clients than a process
//! may have open files. The program `waxwing` has none.

use std::fmt::Debug;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::task::{Context, Poll};

use tokio::sync::mpsc;

use crate::supervise::descriptors::Descriptors;

/// The node's end of a plain connection. Dropping it closes the connection.
pub trait MemorySocket: Debug + Send + Sync {
    /// Ready if `read` has bytes, or if the client has closed the connection.
    fn poll_read_ready(&self, cx: &Context<'_>) -> Poll<()>;
    /// Like a read from a non-blocking socket.
    fn read(&self, free: &mut [u8]) -> io::Result<usize>;
    /// Accepts all bytes, and returns their number.
    fn write(&self, slices: &[IoSlice<'_>]) -> usize;
}

/// A port whose connections are in memory.
#[derive(Debug)]
pub struct MemoryListener {
    /// Each with the address of its client.
    pub connections: mpsc::UnboundedReceiver<(Box<dyn MemorySocket>, SocketAddr)>,
    /// These connections don't count against the limit of the process.
    pub descriptors: Descriptors,
}
