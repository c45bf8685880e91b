//! A TCP proxy that can cut, stall and slow down its connections.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use waxwing_runtime::supervise::{Supervisor, Task};

use super::nodes::Node;

/// The proxy stands in front of a node's peer port.
pub(super) struct Proxy {
    pub address: SocketAddr,
    /// Each change cuts all open connections.
    cuts: watch::Sender<u64>,
    /// While this is `true`, no data passes.
    held: watch::Sender<bool>,
}

impl Proxy {
    pub(super) async fn before(node: &Node, tasks: &Supervisor) -> Self {
        Self::narrow(node, tasks, Duration::ZERO).await
    }

    /// Each byte takes `byte_time`.
    pub(super) async fn narrow(node: &Node, tasks: &Supervisor, byte_time: Duration) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let to = node.address;
        let (cuts, held) = (watch::Sender::new(0), watch::Sender::new(false));
        let (cuts_seen, held_seen) = (cuts.subscribe(), held.subscribe());
        let inner = tasks.clone();
        tasks.spawn(Task::Client("proxy".into()), async move {
            let stopped = inner.shutdown().clone();
            let accept = async {
                loop {
                    let (near, _) = listener.accept().await.unwrap();
                    let Ok(far) = TcpStream::connect(to).await else { continue };
                    let (near_read, near_write) = near.into_split();
                    let (far_read, far_write) = far.into_split();
                    let mut cuts = cuts_seen.clone();
                    cuts.mark_unchanged();
                    let held = held_seen.clone();
                    inner.spawn(Task::Client("proxied".into()), async move {
                        tokio::select! {
                            () = carry(near_read, far_write, held.clone(), byte_time) => {}
                            () = carry(far_read, near_write, held, byte_time) => {}
                            _ = cuts.changed() => {}
                        }
                    });
                }
            };
            tokio::select! {
                () = accept => {}
                () = stopped.cancelled() => {}
            }
        });
        Self { address, cuts, held }
    }

    pub(super) fn cut(&self) {
        self.cuts.send_modify(|cuts| *cuts += 1);
    }

    pub(super) fn hold(&self, held: bool) {
        self.held.send_replace(held);
    }
}

async fn carry(
    mut from: tokio::net::tcp::OwnedReadHalf,
    mut to: tokio::net::tcp::OwnedWriteHalf,
    mut held: watch::Receiver<bool>,
    byte_time: Duration,
) {
    let mut buffer = vec![0; 64 << 10];
    loop {
        if held.wait_for(|held| !held).await.is_err() {
            return;
        }
        match from.read(&mut buffer).await {
            Ok(read @ 1..) => {
                if held.wait_for(|held| !held).await.is_err() {
                    return;
                }
                if !byte_time.is_zero() {
                    tokio::time::sleep(byte_time * read as u32).await;
                }
                if to.write_all(&buffer[..read]).await.is_err() {
                    return;
                }
            }
            Ok(0) | Err(_) => return,
        }
    }
}
