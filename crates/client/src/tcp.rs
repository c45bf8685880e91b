//! Opens a TCP connection to the first IP address of a host that accepts one.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::net::{TcpStream, lookup_host};

use crate::round::NEXT_ADDRESS;

/// The step that a try waits for.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) enum Step {
    #[default]
    Lookup,
    Tcp,
    Tls,
    Answer,
}

impl Step {
    pub(crate) const fn too_late(self) -> &'static str {
        match self {
            Self::Lookup => "the name lookup has not finished in time",
            Self::Tcp => "no TCP connection in time",
            Self::Tls => "no TLS handshake in time, although the port accepts connections",
            Self::Answer => "no answer in time, although the port accepts connections",
        }
    }
}

/// Connects to hosts. Clones share the step.
#[derive(Debug, Clone, Default)]
pub(crate) struct TcpDialer {
    /// How many IP addresses move to the end of the list. A repeat starts at another one, because
    /// the kernel of a frozen node still accepts connections.
    pub(crate) skipped: usize,
    /// The time limit of each step after the lookup.
    pub(crate) step_max: Option<Duration>,
    pub(crate) step: Arc<Mutex<Step>>,
}

impl TcpDialer {
    pub(crate) async fn connect(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        let mut ips = Vec::from_iter(lookup_host((without_brackets(host), port)).await?);
        let first = self.skipped % ips.len().max(1);
        ips.rotate_left(first);
        *self.step.lock() = Step::Tcp;
        let tcp = self.in_time(connect_any(ips)).await?;
        tcp.set_nodelay(true)?;
        Ok(tcp)
    }

    pub(crate) async fn in_time<T>(
        &self,
        step: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        let result = tokio::time::timeout(self.step_max.unwrap_or(Duration::MAX), step).await;
        result.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, self.step.lock().too_late()))?
    }
}

pub(crate) fn without_brackets(host: &str) -> &str {
    host.trim_start_matches('[').trim_end_matches(']')
}

async fn connect_any(ips: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let (mut ips, mut tries) = (ips.into_iter(), FuturesUnordered::new());
    let mut failure = io::Error::other("the name has no IP address");
    loop {
        tries.extend(ips.next().map(TcpStream::connect));
        match tokio::time::timeout(NEXT_ADDRESS, tries.next()).await {
            Ok(Some(Ok(tcp))) => return Ok(tcp),
            Ok(Some(Err(error))) => failure = error,
            Ok(None) => return Err(failure),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    #[tokio::test]
    async fn dial_skips_a_silent_first_address() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        // With a full backlog, Linux ignores further tries.
        let dead = socket.listen(0).unwrap();
        let _filler = TcpStream::connect(dead.local_addr().unwrap()).await.unwrap();
        let healthy = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ips = [&dead, &healthy].map(|it| it.local_addr().unwrap());
        let tcp = tokio::time::timeout(Duration::from_secs(20), connect_any(ips.to_vec())).await;
        assert!(tcp.unwrap().is_ok());
    }
}
