//! Tests of clients that flood a node with useless HTTP/2 frames or never finish a TLS handshake.
//! The node disconnects them or stops reading, and other clients notice nothing.

mod valid;

use std::net::SocketAddr;
use std::time::Duration;

use cluster_tests::http::Duplex;
use cluster_tests::in_process::{Cluster, TestNode, connect, metrics, publish, texts};
use cluster_tests::wait::{until, within};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use waxwing_client::{Client, Events, Options};
use waxwing_config::Config;
use waxwing_runtime::tls::issue::authority;

use crate::time::Frozen;
use crate::tls::{config, connector, valid};

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const PRIORITY: u8 = 2;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const WINDOW_UPDATE: u8 = 8;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// Most bytes that a node may accept from a flood, including the kernel's buffers at both ends.
const ACCEPTED_MAX: usize = 32 << 20;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let mut frame = (payload.len() as u32).to_be_bytes()[1..].to_vec();
    frame.extend([kind, flags]);
    frame.extend(stream.to_be_bytes());
    frame.extend(payload);
    frame
}

fn literal(name: &[u8], value: &str) -> Vec<u8> {
    [name, &[value.len() as u8], value.as_bytes()].concat()
}

/// Returns the header block of a valid call.
fn call(path: &str) -> Vec<u8> {
    let mut block = vec![0x83, 0x86];
    block.extend(literal(&[0x04], path));
    block.extend(literal(&[0x01], "localhost"));
    block.extend(literal(&[0x0f, 0x10], "application/grpc"));
    block.extend(literal(&[0x00, 2, b't', b'e'], "trailers"));
    block
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Closed,
    /// The node stopped reading.
    Blocked,
    /// The node accepted this many bytes and still reads.
    Accepted(usize),
}

/// Sends `first` and then the frames of `next` for one number after another. Reads nothing.
async fn flood(
    stream: &mut dyn Duplex,
    first: &[u8],
    next: impl Fn(u32) -> Vec<u8>,
    bytes_max: usize,
) -> End {
    let mut bytes = [PREFACE, first].concat();
    let (mut number, mut accepted) = (0, 0);
    while accepted < bytes_max {
        while bytes.len() < 16 << 10 {
            bytes.extend(next(number));
            number += 1;
        }
        match timeout(Duration::from_millis(700), stream.write_all(&bytes)).await {
            Err(_) => return End::Blocked,
            Ok(Err(_)) => return End::Closed,
            Ok(Ok(())) => accepted += bytes.len(),
        }
        bytes.clear();
    }
    End::Accepted(accepted)
}

/// Name, first frames and generator of a flood. The last field is set if the node may accept the
/// flood forever, because the frames need no memory or work.
type Flood = (&'static str, Vec<u8>, Box<dyn Fn(u32) -> Vec<u8> + Send + Sync>, bool);

fn floods() -> Vec<Flood> {
    let settings = frame(SETTINGS, 0, 0, &[]);
    let stream = |number: u32| 2 * number + 1;
    let check = "/grpc.health.v1.Health/Check";
    let open = "/waxwing.v1.Session/Open";
    let started = [settings.clone(), frame(HEADERS, END_HEADERS, 1, &call(open))].concat();
    vec![
        (
            "rapid reset",
            settings.clone(),
            Box::new(move |number| {
                let mut both = frame(HEADERS, END_HEADERS, stream(number), &call(check));
                both.extend(frame(RST_STREAM, 0, stream(number), &8_u32.to_be_bytes()));
                both
            }),
            false,
        ),
        (
            "endless headers",
            [settings.clone(), frame(HEADERS, 0, 1, &call(check))].concat(),
            Box::new(|number| {
                let name = format!("x-{number}");
                let name = [&[0, name.len() as u8], name.as_bytes()].concat();
                frame(CONTINUATION, 0, 1, &literal(&name, "y"))
            }),
            false,
        ),
        (
            "empty continuations",
            [settings.clone(), frame(HEADERS, 0, 1, &call(check))].concat(),
            Box::new(|_| frame(CONTINUATION, 0, 1, &[])),
            false,
        ),
        ("settings", started.clone(), Box::new(|_| frame(SETTINGS, 0, 0, &[])), false),
        ("pings", started.clone(), Box::new(|_| frame(PING, 0, 0, &[7; 8])), false),
        (
            "responses without a window",
            // SETTINGS_INITIAL_WINDOW_SIZE
            frame(SETTINGS, 0, 0, &[0, 4, 0, 0, 0, 0]),
            Box::new(move |number| {
                let mut both = frame(HEADERS, END_HEADERS, stream(number), &call(check));
                both.extend(frame(DATA, END_STREAM, stream(number), &[0; 5]));
                both
            }),
            false,
        ),
        (
            "endless streams",
            settings,
            Box::new(move |number| frame(HEADERS, END_HEADERS, stream(number), &call(open))),
            false,
        ),
        (
            "window overflow",
            started.clone(),
            Box::new(|_| frame(WINDOW_UPDATE, 0, 0, &0x7fff_ffff_u32.to_be_bytes())),
            false,
        ),
        (
            "frames over the limit",
            started.clone(),
            Box::new(|_| frame(DATA, 0, 1, &vec![0; 2 << 20])),
            false,
        ),
        ("empty data", started.clone(), Box::new(|_| frame(DATA, 0, 1, &[])), true),
        ("priorities", started, Box::new(|_| frame(PRIORITY, 0, 3, &[0, 0, 0, 1, 9])), true),
    ]
}

/// Connects with a small receive buffer, so that the node's responses soon block.
async fn connect_slowly(address: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4 << 10).unwrap();
    within("the client connects", socket.connect(address)).await.unwrap()
}

struct Bystander {
    client: Client,
    events: Events,
}

impl Bystander {
    async fn new(options: Options) -> Self {
        let (client, events) = connect(options).await;
        client.subscribe(["room"], [""; 0]).await.unwrap();
        Self { client, events }
    }

    async fn expect_delivery(&mut self, during: &str) {
        for _ in 0..3 {
            publish(&self.client, "room", during).await;
            assert_eq!(texts(&mut self.events, 1).await, [during]);
        }
    }
}

async fn check_flood(stream: &mut dyn Duplex, flood_case: Flood, bystander: &mut Bystander) {
    let (what, first, next, is_harmless) = flood_case;
    let limit = if is_harmless { 1 << 20 } else { ACCEPTED_MAX };
    let (end, ()) =
        tokio::join!(flood(stream, &first, next, limit), bystander.expect_delivery(what));
    match end {
        End::Closed | End::Blocked => {}
        End::Accepted(accepted) => {
            assert!(is_harmless, "{what}: the node accepted {accepted} bytes")
        }
    }
    bystander.expect_delivery(what).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn http2_floods_do_not_affect_other_clients() {
    let cluster = Cluster::start(&["a"]).await;
    let bound = cluster.node("a").bound();
    let mut bystander = Bystander::new(Options::new([bound.grpc.to_string()])).await;
    for flood in floods() {
        check_flood(&mut connect_slowly(bound.grpc).await, flood, &mut bystander).await;
    }
    // The peer port accepts at most 16 KiB from an unauthenticated client.
    for (what, first, next, _) in floods() {
        let end = flood(&mut connect_slowly(bound.peer).await, &first, next, ACCEPTED_MAX).await;
        assert_eq!(end, End::Closed, "{what}");
    }
    bystander.expect_delivery("after all of them").await;
}

#[tokio::test]
async fn guards_end_and_count_connections() {
    let node = TestNode::with_config(|config| {
        (config.listen.web, config.web.development) = (config.listen.http, true);
    })
    .await;
    let bound = node.bound();
    let http2 = |name, count| {
        let (_, first, next, _) = floods().into_iter().find(|flood| flood.0 == name).unwrap();
        [PREFACE.to_vec(), first, (0..count).flat_map(next).collect()].concat()
    };
    let head = format!("GET / HTTP/1.1\r\n{}\r\n", "a: b\r\n".repeat(1_000)).into_bytes();
    for (address, sent, port, guard) in [
        (bound.grpc, http2("rapid reset", 40_000), "grpc", "cancelled_calls"),
        (bound.grpc, http2("empty data", 1_000), "grpc", "frames"),
        (bound.grpc, http2("window overflow", 2), "grpc", "protocol"),
        (bound.peer, http2("priorities", 2_000), "peer", "handshake_bytes"),
        (bound.http.unwrap(), head.clone(), "http", "headers"),
        (bound.web.unwrap(), head, "web", "headers"),
    ] {
        let labels = [("port", port), ("guard", guard)];
        let count = async || metrics(&node).await.sum("waxwing_guard_disconnects_total", &labels);
        let before = count().await;
        let (mut reader, mut writer) = TcpStream::connect(address).await.unwrap().into_split();
        let mut answer = Vec::new();
        let both = async { tokio::join!(writer.write_all(&sent), reader.read_to_end(&mut answer)) };
        // The guard subtracts 1,000 cancelled calls a second, and a busy node handles fewer.
        let frozen = Frozen::new();
        let _ = within(&format!("the guard {guard} closes the connection"), both).await;
        drop(frozen);
        until(&format!("the node counts {labels:?}"), async || count().await > before).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_floods_do_not_affect_other_clients() {
    let ca = authority("test", valid()).unwrap();
    let mut cluster = Cluster::default();
    cluster.add_with(config(&ca, "a")).await;
    let (mut bystander, bound) = bystander(&ca, &cluster).await;
    for flood in floods() {
        let tcp = connect_slowly(bound.grpc).await;
        let host = rustls::pki_types::ServerName::try_from("localhost").unwrap();
        let mut tls =
            within("the TLS handshake succeeds", connector(&ca).connect(host, tcp)).await.unwrap();
        check_flood(&mut tls, flood, &mut bystander).await;
    }
}

async fn bystander(
    ca: &waxwing_runtime::tls::issue::Issued,
    cluster: &Cluster,
) -> (Bystander, waxwing_node::Bound) {
    let bound = cluster.node("a").bound();
    let mut options = Options::new([bound.grpc.to_string()]);
    options.tls = Some(waxwing_client::ClientTls::new(&ca.cert, None).unwrap());
    (Bystander::new(options).await, bound)
}

/// Returns the first TLS message of a valid client.
fn client_hello(ca: &waxwing_runtime::tls::issue::Issued) -> Vec<u8> {
    let host = rustls::pki_types::ServerName::try_from("localhost").unwrap();
    let config = connector(ca).config().clone();
    let mut client = rustls::ClientConnection::new(config, host).unwrap();
    let mut hello = Vec::new();
    client.write_tls(&mut hello).unwrap();
    hello
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_port_closes_incomplete_tls_handshakes() {
    let ca = authority("test", valid()).unwrap();
    let mut cluster = Cluster::default();
    let mut config: Config = config(&ca, "a");
    config.limits.handshake = Duration::from_secs(1);
    cluster.add_with(config).await;
    let (mut bystander, bound) = bystander(&ca, &cluster).await;
    let hello = client_hello(&ca);
    let mut large = [&[0x16, 3, 1, 0x40, 0][..], &[1, 0, 0xff, 0xff]].concat();
    large.resize(64 << 10, 0);
    let ports = [("gRPC", bound.grpc), ("peer", bound.peer)].into_iter().chain(
        [("HTTP", bound.http), ("Redis", bound.redis)].map(|(name, port)| (name, port.unwrap())),
    );
    let mut all = Vec::new();
    for (name, port) in ports {
        for (what, sent, pause) in [
            ("nothing", &[][..], Duration::ZERO),
            ("invalid bytes", &[0xa5; 64 << 10], Duration::ZERO),
            ("half a hello", &hello[..hello.len() / 2], Duration::ZERO),
            ("only a hello", &hello, Duration::ZERO),
            ("an incomplete message", &large, Duration::ZERO),
            // The complete hello takes much longer than the limit for a handshake.
            ("a hello byte by byte", &hello, Duration::from_millis(100)),
        ] {
            all.push(async move {
                let (mut read, mut write) = connect_slowly(port).await.into_split();
                let writing = async {
                    if pause.is_zero() {
                        let _ = write.write_all(sent).await;
                    } else {
                        for byte in sent {
                            tokio::time::sleep(pause).await;
                            if write.write_all(&[*byte]).await.is_err() {
                                break;
                            }
                        }
                    }
                    std::future::pending::<()>().await;
                };
                let mut rest = Vec::new();
                let reading = timeout(Duration::from_secs(12), read.read_to_end(&mut rest));
                tokio::select! {
                    end = reading => assert!(end.is_ok(), "{what} at the {name} port: still open"),
                    () = writing => {}
                }
                // The node sends no more than its answer to a valid handshake.
                assert!(rest.len() < 8 << 10, "{what} at the {name} port: {} bytes", rest.len());
            });
        }
    }
    let all = futures_util::future::join_all(all);
    tokio::join!(all, bystander.expect_delivery("meanwhile"));
    bystander.expect_delivery("afterwards").await;
}
