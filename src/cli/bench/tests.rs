//! Runs every benchmark against a small cluster. The figures mean nothing, but the checks must
//! pass.

use std::net::SocketAddr;

use clap::Parser;
use socket2::{Domain, Socket, Type};
use waxwing_client::testing::Hub;

use super::*;

#[derive(Debug, Parser)]
struct CommandLine {
    #[command(flatten)]
    globals: Globals,
    #[command(flatten)]
    bench: BenchArgs,
}

async fn bench(words: &str) -> anyhow::Result<()> {
    let hub = Hub::new();
    let (a, b) = (hub.node("a").await, hub.node("b").await);
    let nodes = format!("{},{}", a.address, b.address);
    let line = format!("waxwing --quiet -o json --timeout 30s --node {nodes} {words}");
    let line = CommandLine::parse_from(line.split(' '));
    run(line.bench, &line.globals).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pubsub_accounts_for_every_message() {
    for words in [
        "pubsub --publishers 3 --subscribers 5 --topics 2 --window 50 --duration 300ms --warmup 20ms",
        "pubsub --across --rate 2000 --payload 24 --subscribers 3 --connections 2 --duration 300ms --warmup 0s",
    ] {
        bench(words).await.unwrap_or_else(|err| panic!("{words}: {err:#}"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn latency_is_measured() {
    bench("latency --rate 1000 --subscribers 3 --duration 300ms --warmup 50ms").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fanout_waits_for_the_last_subscriber() {
    bench("fanout --across --subscribers 50 --rounds 3").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_sessions_are_opened() {
    bench("idle --sessions 50 --connections 2 --duration 50ms").await.unwrap();
}

#[tokio::test]
async fn unreachable_node_fails_with_a_hint() {
    // This port refuses connections, because nothing listens on the socket.
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).unwrap();
    let node = socket.local_addr().unwrap().as_socket().unwrap().to_string();
    let line = CommandLine::parse_from(["waxwing", "--node", &node, "idle", "--sessions", "1"]);
    let err = run(line.bench, &line.globals).await.unwrap_err();
    assert!(format!("{err:#}").contains("refused"), "{err:#}");
    assert!(err.is::<crate::cli::failure::Hinted>());
    let line = CommandLine::parse_from(["waxwing", "--node", &node, "idle", "--across"]);
    let err = run(line.bench, &line.globals).await.unwrap_err();
    assert!(err.is::<Usage>(), "{err:#}");
}
