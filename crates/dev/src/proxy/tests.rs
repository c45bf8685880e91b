//! Tests each fault with a target that echoes all data.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::AbortHandle;
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor, Task};

use super::{FaultTarget, Proxy, ProxyHandle, datagrams, stream};

/// Time limit for all conditions, which is sufficient on a busy machine.
const PATIENCE: Duration = Duration::from_secs(20);
/// How long a test waits before it concludes that no data arrives.
const SILENCE: Duration = Duration::from_millis(150);

struct Fixture {
    supervisor: Supervisor,
    clock: Clock,
    target: SocketAddr,
    datagrams: UdpSocket,
    echo: AbortHandle,
    proxy: ProxyHandle,
}

/// Sends back all data, and ends each stream when the client ends it.
async fn echo(listener: TcpListener) {
    let mut connections = tokio::task::JoinSet::new();
    while let Ok((mut socket, _)) = listener.accept().await {
        connections.spawn(async move {
            let (mut reader, mut writer) = socket.split();
            let _ = tokio::io::copy(&mut reader, &mut writer).await;
            let _ = writer.shutdown().await;
        });
    }
}

impl Fixture {
    async fn start() -> Self {
        let supervisor = Supervisor::new(Shutdown::new());
        let clock = Clock::new();
        let (listener, datagrams) = loop {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let addr = listener.local_addr().unwrap();
            if let Ok(datagrams) = UdpSocket::bind(addr).await {
                break (listener, datagrams);
            }
        };
        let target = listener.local_addr().unwrap();
        let echo = spawn_echo(listener);
        let proxy = Proxy::start(&supervisor, clock, target).unwrap();
        Self { supervisor, clock, target, datagrams, echo, proxy }
    }

    async fn connect(&self) -> TcpStream {
        within(TcpStream::connect(self.proxy.addr())).await.unwrap()
    }

    async fn send(&self, datagrams: impl IntoIterator<Item = u16>) {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        for number in datagrams {
            socket.send_to(&number.to_be_bytes(), self.proxy.addr()).await.unwrap();
        }
    }

    async fn receive(&self) -> u16 {
        let mut bytes = [0; 2];
        within(self.datagrams.recv_from(&mut bytes)).await.unwrap();
        u16::from_be_bytes(bytes)
    }

    async fn eventually(&self, what: &str, condition: impl Fn(&ProxyHandle) -> bool) {
        let wait = async {
            while !condition(&self.proxy) {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        };
        if tokio::time::timeout(PATIENCE, wait).await.is_err() {
            panic!("timed out: {what}; {:?}", self.proxy.report());
        }
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        self.supervisor.shutdown().cancel();
        self.echo.abort();
    }
}

#[expect(clippy::disallowed_methods, reason = "stands for another process")]
fn spawn_echo(listener: TcpListener) -> AbortHandle {
    tokio::spawn(echo(listener)).abort_handle()
}

async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("timed out")
}

async fn echoes(socket: &mut TcpStream, text: &str) {
    within(socket.write_all(text.as_bytes())).await.unwrap();
    let mut back = vec![0; text.len()];
    within(socket.read_exact(&mut back)).await.unwrap();
    assert_eq!(back, text.as_bytes());
}

async fn is_silent(socket: &mut TcpStream) {
    let mut byte = [0];
    let read = tokio::time::timeout(SILENCE, socket.read(&mut byte)).await;
    assert!(read.is_err(), "unexpected data: {read:?}");
}

async fn read_error(socket: &mut TcpStream) -> io::ErrorKind {
    let mut byte = [0];
    within(socket.read(&mut byte)).await.expect_err("an error").kind()
}

async fn refused(addr: SocketAddr) -> bool {
    match within(TcpStream::connect(addr)).await {
        Err(error) => error.kind() == io::ErrorKind::ConnectionRefused,
        Ok(_) => false,
    }
}

#[tokio::test]
async fn proxy_without_faults_forwards_in_order() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    let sent: Vec<u8> = (0..3 << 20).map(|i| (i % 251) as u8).collect();
    let mut back = vec![0; sent.len()];
    let (mut reader, mut writer) = socket.split();
    let (wrote, read) =
        within(async { tokio::join!(writer.write_all(&sent), reader.read_exact(&mut back)) }).await;
    wrote.unwrap();
    read.unwrap();
    assert!(back == sent, "the bytes differ");
    let report = fixture.proxy.report();
    assert_eq!(report.connections, 1);
    assert_eq!((report.bytes_upstream, report.bytes_downstream), (3 << 20, 3 << 20));

    fixture.send(0..100).await;
    for number in 0..100 {
        assert_eq!(fixture.receive().await, number);
    }
    fixture.eventually("all datagrams are counted", |proxy| proxy.report().datagrams == 100).await;
}

#[tokio::test]
async fn end_of_stream_is_forwarded() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    within(socket.write_all(b"last words")).await.unwrap();
    socket.shutdown().await.unwrap();
    let mut back = String::new();
    within(socket.read_to_string(&mut back)).await.unwrap();
    assert_eq!(back, "last words");
}

#[tokio::test]
async fn cut_resets_and_refuses_until_healed() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    echoes(&mut socket, "before").await;
    fixture.proxy.cut();
    assert!(fixture.proxy.is_cut());
    assert_eq!(read_error(&mut socket).await, io::ErrorKind::ConnectionReset);
    fixture.eventually("the reset is counted", |proxy| proxy.report().resets == 1).await;
    assert!(refused(fixture.proxy.addr()).await);
    fixture.send([1]).await;
    fixture.eventually("the datagram is lost", |p| p.report().datagrams_dropped == 1).await;

    fixture.proxy.heal();
    assert!(!fixture.proxy.is_cut());
    let mut socket = reconnect(fixture.proxy.addr()).await;
    echoes(&mut socket, "after").await;
    fixture.send([2]).await;
    assert_eq!(fixture.receive().await, 2);
}

/// Retries, because the listener opens shortly after the heal.
async fn reconnect(addr: SocketAddr) -> TcpStream {
    within(async {
        loop {
            if let Ok(socket) = TcpStream::connect(addr).await {
                return socket;
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    })
    .await
}

#[tokio::test]
async fn cut_healed_at_once_still_resets() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    echoes(&mut socket, "before").await;
    fixture.proxy.cut();
    fixture.proxy.heal();
    assert_eq!(read_error(&mut socket).await, io::ErrorKind::ConnectionReset);
    echoes(&mut reconnect(fixture.proxy.addr()).await, "after").await;
}

#[tokio::test]
async fn cut_with_queued_bytes_hits_data() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    fixture.proxy.only(&[FaultTarget::Downstream]).hold();
    within(socket.write_all(b"held on the way back")).await.unwrap();
    fixture
        .eventually("the data reached the target", |proxy| proxy.report().bytes_upstream == 20)
        .await;
    // All tasks share one thread. So the echo reaches the proxy while these datagrams pass.
    for number in 0..2 {
        fixture.send([number]).await;
        fixture.receive().await;
    }
    is_silent(&mut socket).await;
    fixture.proxy.cut();
    assert_eq!(read_error(&mut socket).await, io::ErrorKind::ConnectionReset);
    fixture.eventually("the cut hit data", |proxy| proxy.report().cuts_hitting_data == 1).await;
}

#[tokio::test]
async fn half_open_keeps_connections_without_traffic() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    echoes(&mut socket, "before").await;
    fixture.proxy.half_open();
    within(socket.write_all(b"into the void")).await.unwrap();
    is_silent(&mut socket).await;
    let mut other = fixture.connect().await;
    is_silent(&mut other).await;
    fixture.send([1]).await;
    fixture.eventually("the datagram is lost", |p| p.report().datagrams_dropped == 1).await;
    assert_eq!(fixture.proxy.report().bytes_upstream, 6);

    fixture.proxy.heal();
    let mut back = [0; 13];
    within(socket.read_exact(&mut back)).await.unwrap();
    assert_eq!(&back, b"into the void");
}

#[tokio::test]
async fn delay_applies_to_each_direction() {
    let fixture = Fixture::start().await;
    let delay = Duration::from_millis(60);
    let mut socket = fixture.connect().await;
    fixture.proxy.delay(delay);
    let sent_at = fixture.clock.now();
    echoes(&mut socket, "there and back").await;
    assert!(fixture.clock.now() - sent_at >= 2 * delay);

    let sent_at = fixture.clock.now();
    fixture.send([7, 8]).await;
    assert_eq!((fixture.receive().await, fixture.receive().await), (7, 8));
    assert!(fixture.clock.now() - sent_at >= delay);

    fixture.proxy.only(&[FaultTarget::Upstream, FaultTarget::Datagrams]).delay(Duration::ZERO);
    let sent_at = fixture.clock.now();
    echoes(&mut socket, "back only").await;
    assert!(fixture.clock.now() - sent_at >= delay);
}

#[tokio::test]
async fn release_sends_held_data_in_order() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    fixture.proxy.hold();
    within(socket.write_all(b"one two ")).await.unwrap();
    within(socket.write_all(b"three")).await.unwrap();
    fixture.send(0..50).await;
    is_silent(&mut socket).await;
    assert_eq!(fixture.proxy.report().bytes_upstream, 0);
    assert_eq!(fixture.proxy.report().datagrams, 0);

    fixture.proxy.release();
    let mut back = [0; 13];
    within(socket.read_exact(&mut back)).await.unwrap();
    assert_eq!(&back, b"one two three");
    for number in 0..50 {
        assert_eq!(fixture.receive().await, number);
    }
}

#[tokio::test]
async fn held_data_is_bounded() {
    let fixture = Fixture::start().await;
    fixture.proxy.hold();
    let mut socket = fixture.connect().await;
    // More data than the proxy and the kernel can buffer. The proxy must stop the sender instead of
    // using more memory.
    let flood = vec![0; stream::WAITING_MAX + (64 << 20)];
    let flooding = tokio::time::timeout(Duration::from_millis(500), socket.write_all(&flood)).await;
    assert!(flooding.is_err(), "the proxy read all data");

    let sender = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    within(async {
        while fixture.proxy.report().datagrams_dropped == 0 {
            for _ in 0..64 {
                sender.send_to(b"x", fixture.proxy.addr()).await.unwrap();
            }
            tokio::task::yield_now().await;
        }
    })
    .await;
    fixture.proxy.release();
    fixture
        .eventually("held datagrams are sent", |proxy| {
            proxy.report().datagrams >= datagrams::WAITING_MAX as u64
        })
        .await;
}

#[tokio::test]
async fn datagram_faults_follow_their_seeds() {
    let fixture = Fixture::start().await;
    fixture.proxy.datagram_loss(0.5, 42);
    let first = survivors(&fixture).await;
    assert!((20..=80).contains(&first.len()), "{} of 100 at 0.5", first.len());
    fixture.proxy.heal();
    fixture.proxy.datagram_loss(0.5, 42);
    assert_eq!(survivors(&fixture).await, first, "the same seed must drop the same datagrams");

    fixture.proxy.heal();
    fixture.proxy.datagram_duplication(1.0, 1);
    fixture.send([5, 6]).await;
    let mut got = [0; 4];
    for number in &mut got {
        *number = fixture.receive().await;
    }
    assert_eq!(got, [5, 5, 6, 6]);
    assert_eq!(fixture.proxy.report().datagrams_doubled, 2);

    fixture.proxy.heal();
    fixture.proxy.datagram_reordering(0.5, 3);
    fixture.send(0..100).await;
    let mut got = Vec::new();
    for _ in 0..100 {
        got.push(fixture.receive().await);
    }
    assert!(!got.is_sorted(), "no datagram was reordered");
    assert_eq!(got.iter().copied().collect::<BTreeSet<_>>(), (0..100).collect());
    assert!(fixture.proxy.report().datagrams_late > 20);
}

/// Sends 100 datagrams and returns those that arrive.
async fn survivors(fixture: &Fixture) -> BTreeSet<u16> {
    let seen = |proxy: &ProxyHandle| proxy.report().datagrams + proxy.report().datagrams_dropped;
    let (before, passed) = (seen(&fixture.proxy), fixture.proxy.report().datagrams);
    fixture.send(0..100).await;
    fixture.eventually("all 100 datagrams are counted", |proxy| seen(proxy) == before + 100).await;
    let mut got = BTreeSet::new();
    for _ in passed..fixture.proxy.report().datagrams {
        got.insert(fixture.receive().await);
    }
    got
}

#[tokio::test]
async fn fault_affects_only_its_target() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    fixture.proxy.only(&[FaultTarget::Datagrams]).cut();
    echoes(&mut socket, "streams continue").await;
    fixture.proxy.heal();
    fixture.proxy.only(&[FaultTarget::Upstream]).cut();
    assert_eq!(read_error(&mut socket).await, io::ErrorKind::ConnectionReset);
    fixture.send([1]).await;
    assert_eq!(fixture.receive().await, 1);
}

#[tokio::test]
async fn proxy_refuses_while_target_refuses() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    echoes(&mut socket, "alive").await;
    fixture.echo.abort();
    // The echo task ends its connections, with or without an error.
    let _ = within(socket.read(&mut [0])).await;
    within(async {
        while !refused(fixture.proxy.addr()).await {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    })
    .await;

    let again = TcpListener::bind(fixture.target).await.unwrap();
    let echo = spawn_echo(again);
    echoes(&mut reconnect(fixture.proxy.addr()).await, "back").await;
    echo.abort();
}

#[tokio::test]
async fn stop_closes_port_and_connections() {
    let fixture = Fixture::start().await;
    let mut socket = fixture.connect().await;
    echoes(&mut socket, "open").await;
    fixture.proxy.stop();
    assert_eq!(within(socket.read(&mut [0])).await.unwrap_or(0), 0);
    let gone = async {
        while fixture
            .supervisor
            .report()
            .iter()
            .any(|row| row.kind == Task::Client(String::new()).kind())
        {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    within(gone).await;
    assert!(refused(fixture.proxy.addr()).await);
}
