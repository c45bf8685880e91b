//! Invalid bytes on every port, over TCP and UDP.

use std::net::SocketAddr;
use std::time::Duration;

use cluster_tests::client::TIMEOUT;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::rng::Rng;
use cluster_tests::{gate, witness::Witness};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;
use waxwing_runtime::metrics::names;

/// Pseudorandom bytes, derived from a seed.
fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut rng = Rng::new(seed);
    (0..length).map(|_| rng.draw() as u8).collect()
}

/// Sends `junk`, even if the node stops reading. Then reads until the node closes the connection or
/// sends nothing for 200 ms.
async fn send_junk(address: SocketAddr, junk: &[u8]) -> usize {
    let Ok(mut stream) = TcpStream::connect(address).await else { return 0 };
    let _ = timeout(Duration::from_secs(1), stream.write_all(junk)).await;
    let (mut total, mut buffer) = (0, vec![0; 64 << 10]);
    while let Ok(Ok(read @ 1..)) =
        timeout(Duration::from_millis(200), stream.read(&mut buffer)).await
    {
        total += read;
    }
    total
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_bytes_do_not_affect_other_clients() {
    const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    let cluster = Cluster::start(2, Options::default().patient()).await;
    let mut witness = Witness::start(&cluster, 1, 0).await;
    let ports = cluster.node(0).ports;
    let with_preface = |rest: &[u8]| [PREFACE, rest].concat();
    let junk: Vec<(&str, Vec<u8>)> = vec![
        ("nothing", Vec::new()),
        ("one byte", vec![0]),
        ("noise", noise(1, 256 << 10)),
        ("zeros", vec![0; 256 << 10]),
        ("a line without end", vec![b'A'; 256 << 10]),
        ("HTTP/1", b"GET / HTTP/1.1\r\nHost: x\r\n\r\n".to_vec()),
        ("HTTP/1 with endless headers", {
            let mut text = b"GET /status HTTP/1.1\r\n".to_vec();
            (0..20_000).for_each(|i| text.extend(format!("x-{i}: y\r\n").bytes()));
            text
        }),
        ("HTTP/1 with two lengths", {
            b"POST /v1/publish HTTP/1.1\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\nhello"
                .to_vec()
        }),
        ("Redis", b"*1000000000\r\n$-5\r\nPING\r\n".to_vec()),
        ("TLS", [&[0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3][..], &noise(2, 500)].concat()),
        ("HTTP/2 and noise", with_preface(&noise(3, 64 << 10))),
        ("HTTP/2 and a giant frame", with_preface(&[0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1])),
        ("HTTP/2 and DATA on no stream", with_preface(&[0, 0, 4, 0, 0, 0, 0, 0, 9, 1, 2, 3, 4])),
        ("HTTP/2 and a flood of settings", {
            with_preface(&[0, 0, 0, 4, 0, 0, 0, 0, 0].repeat(5_000))
        }),
        ("HTTP/2 and a flood of pings", {
            with_preface(&[0, 0, 8, 6, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8].repeat(5_000))
        }),
    ];
    for (name, bytes) in &junk {
        for address in [ports.grpc, ports.peer, ports.http] {
            send_junk(address, bytes).await;
        }
        witness.expect_undisturbed(name).await;
    }
    // Many connections at once.
    let connections = (0..100).map(|seed| {
        let address = [ports.grpc, ports.peer, ports.http][seed as usize % 3];
        async move { send_junk(address, &noise(seed, 16 << 10)).await }
    });
    let all = futures_util::future::join_all(connections);
    tokio::join!(all, witness.expect_undisturbed("a hundred at once"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_datagrams_are_counted_and_not_answered() {
    const DATAGRAMS: u32 = 500;
    let secret = Some("a secret that other nodes do not know".to_owned());
    let cluster = Cluster::start(2, Options { secret, ..Options::default() }.patient()).await;
    let mut witness = Witness::start(&cluster, 1, 0).await;
    let rejected = async || cluster.metrics(0).await.sum(names::GOSSIP_REJECTED, &[]);
    let before = rejected().await;
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.connect(cluster.node(0).ports.peer).await.unwrap();
    for number in 0..DATAGRAMS {
        let length = [0, 1, 16, 41, 100, 1_200, 9_000, 65_507][number as usize % 8];
        let mut bytes = noise(u64::from(number), length);
        if let (Some(first), true) = (bytes.first_mut(), number % 2 == 0) {
            // A valid protocol version.
            *first = 1;
        }
        let _ = socket.send(&bytes).await;
        if number % 50 == 0 {
            witness.expect_undisturbed("junk datagrams").await;
        }
    }
    // The system drops datagrams if the socket's buffer is full, so not all are counted.
    cluster
        .eventually("the rejections are counted", TIMEOUT, async || {
            let count = rejected().await - before;
            (count > f64::from(DATAGRAMS / 4)).then_some(()).ok_or_else(|| format!("{count}"))
        })
        .await;
    let mut buffer = [0; 64];
    let answer = socket.try_recv(&mut buffer);
    assert!(answer.is_err(), "the node answered with {answer:?} bytes");
    cluster.eventually_all_see("both members are ready", TIMEOUT, &["a", "b"]).await;
}

/// A valid datagram that is captured and sent again from another address.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replayed_datagrams_are_counted_and_not_answered() {
    const REPLAYS: u32 = 100;
    let listener = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let secret = Some("a secret that other nodes do not know".to_owned());
    let mut cluster =
        Cluster::start(1, Options { secret: secret.clone(), ..Options::default() }).await;
    // Node b gossips with a seed, which is the listener.
    let seed = listener.local_addr().unwrap().to_string();
    cluster.add(&Options { secret, seeds: vec![seed], ..Options::default() });
    let mut captured = vec![0; 65_536];
    let (length, _) = timeout(TIMEOUT, listener.recv_from(&mut captured)).await.unwrap().unwrap();
    captured.truncate(length);

    let rejected = async || cluster.metrics(0).await.sum(names::GOSSIP_REJECTED, &[]);
    let before = rejected().await;
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.connect(cluster.node(0).ports.peer).await.unwrap();
    for _ in 0..REPLAYS {
        socket.send(&captured).await.unwrap();
    }
    cluster
        .eventually("the replays are counted", TIMEOUT, async || {
            let count = rejected().await - before;
            // The first replay may be accepted, because the node has not seen the datagram before.
            (count >= f64::from(REPLAYS / 2)).then_some(()).ok_or_else(|| format!("{count}"))
        })
        .await;
    let mut buffer = [0; 64];
    assert!(socket.try_recv(&mut buffer).is_err(), "the node answered");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_connections_are_closed() {
    let options = Options::with_flags(&["--limits-handshake", "1s"]);
    let cluster = Cluster::start(2, options).await;
    let ports = cluster.node(0).ports;
    let silent =
        [("client port", ports.grpc), ("peer port", ports.peer)].map(async |(name, port)| {
            let start = cluster.clock().now();
            let mut stream = TcpStream::connect(port).await.unwrap();
            let mut all = Vec::new();
            let end = timeout(TIMEOUT, stream.read_to_end(&mut all)).await;
            assert!(end.is_ok(), "the {name} is still open after {TIMEOUT:?}");
            let took = cluster.clock().now().since(start);
            assert!(took > Duration::from_millis(500), "the {name} was closed after {took:?}");
        });
    futures_util::future::join_all(silent).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_recovers_from_lack_of_file_descriptors() {
    const CLIENTS: usize = 400;
    let _alone = gate::flooding().await;
    let options = Options { descriptors: Some(200), ..Options::default() };
    let cluster = Cluster::start(1, options).await;
    let mut before = cluster.client(0, "before").await;
    before.subscribe_everywhere(&["t"], &[]).await.unwrap();
    let address = cluster.node(0).ports.grpc;
    let mut crowd = Vec::new();
    for _ in 0..CLIENTS {
        // The system accepts some connections that the node can't.
        if let Ok(Ok(mut stream)) =
            timeout(Duration::from_millis(200), TcpStream::connect(address)).await
        {
            let _ = stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await;
            crowd.push(stream);
        }
    }
    assert!(crowd.len() > 200, "only {} connected", crowd.len());
    // Existing clients are served in the meantime.
    before.publish_text("t", "during").await.unwrap();
    assert_eq!(before.message().await.unwrap().text(), "during");
    drop(crowd);
    cluster
        .eventually("new clients are served", Duration::from_secs(20), async || {
            let client = cluster.try_client(0, "after").await;
            client.map(drop).map_err(|error| error.to_string())
        })
        .await;
    before.publish_text("t", "after").await.unwrap();
    assert_eq!(before.message().await.unwrap().text(), "after");
    let log = cluster.node(0).log_text();
    assert!(log.len() < 1 << 20, "the log has {} bytes", log.len());
}
