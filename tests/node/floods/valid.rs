//! Valid traffic that resembles a flood. It arrives in one write, as after a pause of the node.

use cluster_tests::{grpc, stream};
use tokio::io::BufReader;
use waxwing_proto::v1::Hello;
use waxwing_proto::v1::request::Kind;
use waxwing_runtime::supervise::Clock;

use super::*;

const GOAWAY: u8 = 7;
const ACK: u8 = 1;

/// An HTTP/2 connection that sends frames exactly as the test writes them.
struct Connection(BufReader<TcpStream>);

impl Connection {
    async fn open(node: &TestNode) -> Self {
        let mut this = Self(BufReader::new(TcpStream::connect(node.bound().grpc).await.unwrap()));
        this.send([PREFACE.to_vec(), frame(SETTINGS, 0, 0, &[])]).await;
        this.read_until(WINDOW_UPDATE).await;
        this.send([frame(SETTINGS, ACK, 0, &[])]).await;
        this
    }

    async fn send(&mut self, frames: impl IntoIterator<Item = Vec<u8>>) {
        let bytes = Vec::from_iter(frames).concat();
        within("the node reads", self.0.write_all(&bytes)).await.expect("the connection is open");
    }

    async fn read_until(&mut self, kind: u8) {
        loop {
            let mut head = [0; 9];
            within("a frame arrives", self.0.read_exact(&mut head)).await.unwrap();
            let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
            self.0.read_exact(&mut payload).await.unwrap();
            assert_ne!(head[3], GOAWAY, "{}", String::from_utf8_lossy(&payload));
            if head[3] == kind {
                return;
            }
        }
    }

    async fn expect_open(&mut self) {
        self.send([frame(PING, 0, 0, &[0; 8])]).await;
        self.read_until(PING).await;
    }
}

/// Starts a node that waits an hour for a [`Connection`], which answers no pings.
async fn patient_node() -> TestNode {
    let hour = Duration::from_secs(3_600);
    TestNode::with_config(|config| (config.limits.handshake, config.limits.idle) = (hour, hour))
        .await
}

fn request(stream: u32, kind: Kind) -> Vec<u8> {
    let message = stream::frame(vec![(0, kind)]);
    frame(DATA, 0, stream, &[&[0, 0, 0, 0, message.len() as u8], &*message].concat())
}

fn streams(count: usize) -> impl Iterator<Item = u32> {
    (1..).step_by(2).take(count)
}

#[tokio::test]
async fn backlog_of_small_frames_arrives_in_order() {
    let node = patient_node().await;
    let mut subscriber = node.session().await;
    subscriber.subscribe(&["t"], &[]).await;
    let mut publisher = Connection::open(&node).await;
    let open = frame(HEADERS, END_HEADERS, 1, &call("/waxwing.v1.Session/Open"));
    publisher.send([open, request(1, Kind::Hello(Hello::default()))]).await;
    let texts: Vec<_> = (0..20_000).map(|number| number.to_string()).collect();
    publisher.send(texts.iter().map(|text| request(1, grpc::publish("t", text)))).await;
    publisher.expect_open().await;
    assert!(subscriber.texts_until("19999").await == texts);
}

#[tokio::test]
async fn calls_that_timed_out_keep_their_connection() {
    let node = patient_node().await;
    let mut client = Connection::open(&node).await;
    let publish = call("/waxwing.v1.PubSub/Publish");
    let timed_out = |stream| {
        let cancel = frame(RST_STREAM, 0, stream, &8_u32.to_be_bytes());
        [frame(HEADERS, END_HEADERS, stream, &publish), cancel]
    };
    client.send(streams(5_000).flat_map(timed_out)).await;
    client.expect_open().await;
}

#[tokio::test]
async fn late_bodies_of_refused_calls_keep_connection() {
    const CALLS: usize = 900;
    let node = patient_node().await;
    let mut client = Connection::open(&node).await;
    let clock = Clock::new();
    let unknown = call("/waxwing.v1.PubSub/Unknown");
    client.send(streams(CALLS).map(|stream| frame(HEADERS, END_HEADERS, stream, &unknown))).await;
    for _ in 0..CALLS {
        client.read_until(RST_STREAM).await;
        // After an early reset, a proxy would replace the refusal by `CANCELLED`.
        assert!(clock.now().as_millis() >= 1_000);
    }
    client.send(streams(CALLS).map(|stream| frame(DATA, END_STREAM, stream, &[0; 5]))).await;
    client.expect_open().await;
}
