//! Forwards one connection. Each direction has a bounded queue, and a cut resets both ends.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::mpsc;
use waxwing_base::types::Time;

use super::{FaultTarget, ProxyInner, add};

/// Maximum number of queued bytes in one direction of a connection. At the limit, the proxy stops
/// reading.
pub(super) const WAITING_MAX: usize = 1 << 20;
const READ_SIZE: usize = 16 << 10;
const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);
/// A cut hits data if the connection had traffic this shortly before.
const RECENT: Duration = Duration::from_millis(10);

/// Traffic of both directions. It determines whether a cut hits data.
#[derive(Debug, Default)]
struct Traffic {
    waiting: AtomicU64,
    moved_at_us: AtomicU64,
}

/// Forwards a connection. `cuts` is the number of cuts when the proxy accepted it. `ended` is
/// notified when the target's side has ended.
pub(super) async fn run(
    shared: Arc<ProxyInner>,
    mut client: TcpStream,
    cuts: u64,
    ended: mpsc::Sender<()>,
) {
    let mut faults = shared.faults.subscribe();
    let cut = async move {
        // `shared` owns the sender, so the channel can't close.
        let _ = faults.wait_for(|faults| faults.connection_cuts() != cuts).await;
    };
    tokio::pin!(cut);

    let connected = tokio::select! {
        () = &mut cut => Err(io::ErrorKind::ConnectionReset.into()),
        () = shared.stop.cancelled() => return,
        tried = tokio::time::timeout(CONNECT_TIME_MAX, TcpStream::connect(shared.target)) => {
            tried.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
        }
    };
    let Ok(mut target) = connected else {
        let _ = ended.try_send(());
        reset(&client);
        return;
    };
    add(&shared.counters.connections, 1);
    for end in [&client, &target] {
        // A failure only adds latency. The first read reports a closed connection.
        let _ = end.set_nodelay(true);
    }

    let traffic = Traffic::default();
    let outcome = {
        let (client_reader, client_writer) = client.split();
        let (target_reader, target_writer) = target.split();
        let upstream = pump(&shared, FaultTarget::Upstream, &traffic, client_reader, target_writer);
        let downstream = async {
            let outcome =
                pump(&shared, FaultTarget::Downstream, &traffic, target_reader, client_writer)
                    .await;
            let _ = ended.try_send(());
            outcome
        };
        tokio::select! {
            both = async { tokio::try_join!(upstream, downstream) } => both.map(|_| ()),
            () = &mut cut => {
                add(&shared.counters.resets, 1);
                add(&shared.counters.cuts_hitting_data, u64::from(traffic.busy(shared.clock.now())));
                Err(io::ErrorKind::ConnectionReset.into())
            }
            () = shared.stop.cancelled() => Ok(()),
        }
    };
    if outcome.is_err() {
        // After an error or a cut, neither side may see a normal end of the stream.
        reset(&client);
        reset(&target);
    }
}

impl Traffic {
    fn busy(&self, now: Time) -> bool {
        let moved_at = self.moved_at_us.load(Ordering::Relaxed);
        self.waiting.load(Ordering::Relaxed) > 0
            || (moved_at > 0 && now.since(Time::from_micros(moved_at)) < RECENT)
    }
}

/// Makes closing the socket send a reset and discard its buffered data.
fn reset(end: &TcpStream) {
    let _ = end.set_zero_linger();
}

/// Forwards data until `from` has ended and everything is written. Then ends the stream to `to`.
async fn pump(
    shared: &ProxyInner,
    fault_target: FaultTarget,
    traffic: &Traffic,
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
) -> io::Result<()> {
    let moved = match fault_target {
        FaultTarget::Downstream => &shared.counters.bytes_downstream,
        FaultTarget::Upstream | FaultTarget::Datagrams => &shared.counters.bytes_upstream,
    };
    let mut faults = shared.faults.subscribe();
    let mut queue: VecDeque<(Time, Bytes)> = VecDeque::new();
    let mut waiting = 0;
    let mut buffer = BytesMut::new();
    let mut open = true;
    loop {
        let (is_stalled, half_open) = {
            let faults = faults.borrow_and_update();
            (faults.of(fault_target).is_stalled(), faults.of(fault_target).half_open)
        };
        if queue.is_empty() && !open && !is_stalled {
            return to.shutdown().await;
        }
        buffer.reserve(READ_SIZE);
        let front = if is_stalled { None } else { queue.front().cloned() };
        tokio::select! {
            _ = faults.changed() => {}
            read = from.read_buf(&mut buffer), if open && !half_open && waiting < WAITING_MAX => {
                let size = read?;
                open = size > 0;
                if open {
                    let now = shared.clock.now();
                    // Reads the delay again, because it may have changed since this iteration
                    // started.
                    let delay = shared.faults.borrow().of(fault_target).delay;
                    traffic.moved_at_us.store(now.as_micros(), Ordering::Relaxed);
                    traffic.waiting.fetch_add(size as u64, Ordering::Relaxed);
                    waiting += size;
                    queue.push_back((now + delay, buffer.split().freeze()));
                }
            }
            wrote = write_when_due(shared, &mut to, front.clone()), if front.is_some() => {
                let size = wrote?;
                traffic.moved_at_us.store(shared.clock.now().as_micros(), Ordering::Relaxed);
                traffic.waiting.fetch_sub(size as u64, Ordering::Relaxed);
                waiting -= size;
                add(moved, size as u64);
                if let Some((_, bytes)) = queue.front_mut() {
                    bytes.advance(size);
                    if bytes.is_empty() {
                        queue.pop_front();
                    }
                }
            }
        }
    }
}

/// Writes the front of the queue when it is due. Cancel safe: a dropped future has written nothing.
async fn write_when_due(
    shared: &ProxyInner,
    to: &mut WriteHalf<'_>,
    front: Option<(Time, Bytes)>,
) -> io::Result<usize> {
    let Some((due, bytes)) = front else { return std::future::pending().await };
    let wait = due.since(shared.clock.now());
    if !wait.is_zero() {
        tokio::time::sleep(wait).await;
    }
    match to.write(&bytes).await? {
        0 => Err(io::ErrorKind::WriteZero.into()),
        size => Ok(size),
    }
}
