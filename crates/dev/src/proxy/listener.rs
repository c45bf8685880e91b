//! Accepts the connections of a proxy. While the listener is closed, the kernel refuses
//! connections.
//!
//! The listener is closed during a cut, and while the target refuses connections. So a killed node
//! also looks killed through its proxy.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Supervisor, Task};

use super::{ProxyInner, stream};

/// How often to check whether the target accepts connections again.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);
/// Pause after an error, so that the task does not spin when no file descriptors are left.
const PAUSE: Duration = Duration::from_millis(20);
const BACKLOG: i32 = 1_024;

/// Binds a socket without listening, so that the kernel refuses connections. Several sockets can
/// share a port number if only one of them listens.
pub(super) fn bind(addr: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(addr), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.bind(&addr.into())?;
    Ok(socket)
}

pub(super) fn listen(addr: SocketAddr) -> io::Result<TcpListener> {
    let socket = bind(addr)?;
    socket.listen(BACKLOG)?;
    socket.set_nonblocking(true)?;
    TcpListener::from_std(socket.into())
}

/// Accepts connections. `_reservation` reserves the port number while the listener is closed.
pub(super) async fn run(
    supervisor: Supervisor,
    shared: Arc<ProxyInner>,
    _reservation: Socket,
    first: TcpListener,
) {
    let mut faults = shared.faults.subscribe();
    let mut listener = Some(first);
    let mut target_refuses = false;
    let mut cuts = 0;
    // Reports that a connection to the target has ended, so the target may be down. One queued
    // report is enough.
    let (ended, mut endings) = mpsc::channel::<()>(1);
    loop {
        let (cut, cuts_now) = {
            let faults = faults.borrow_and_update();
            (faults.connections_cut(), faults.connection_cuts())
        };
        if cut || target_refuses || cuts != cuts_now {
            // Dropping the listener also closes the connections in its backlog.
            listener = None;
        }
        cuts = cuts_now;
        if !cut && !target_refuses && listener.is_none() {
            match listen(shared.addr) {
                Ok(open) => listener = Some(open),
                Err(error) => {
                    log::warn!(%error, addr = %shared.addr, "the proxy can't listen; retrying");
                    tokio::time::sleep(PAUSE).await;
                    continue;
                }
            }
        }
        tokio::select! {
            () = shared.stop.cancelled() => return,
            _ = faults.changed() => {}
            Some(()) = endings.recv() => target_refuses = refuses(shared.target).await,
            () = tokio::time::sleep(PROBE_INTERVAL), if target_refuses => {
                target_refuses = refuses(shared.target).await;
            }
            accepted = accept(listener.as_ref()), if listener.is_some() => match accepted {
                Ok(client) => {
                    let task = Task::Client(format!("proxy {} connection", shared.addr));
                    let run = stream::run(shared.clone(), client, cuts, ended.clone());
                    supervisor.spawn(task, run);
                }
                Err(error) => {
                    log::debug!(%error, "the proxy can't accept a connection; retrying");
                    tokio::time::sleep(PAUSE).await;
                }
            },
        }
    }
}

async fn accept(listener: Option<&TcpListener>) -> io::Result<TcpStream> {
    match listener {
        Some(listener) => listener.accept().await.map(|(client, _)| client),
        None => std::future::pending().await,
    }
}

/// Returns whether the target refuses connections. A slow or frozen target does not count, because
/// its clients must notice that themselves.
async fn refuses(target: SocketAddr) -> bool {
    let tried = tokio::time::timeout(PROBE_INTERVAL, TcpStream::connect(target)).await;
    matches!(tried, Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused)
}
