//! 10,000 WebSocket clients with 20 topics each are connected to one of three nodes. The node is
//! killed while messages are on their way. All clients return to the other two nodes at once.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use cluster_tests::client::Client;
use cluster_tests::cluster::Cluster;
use cluster_tests::recovery::{self, Journal, Load, PREFIX, StreamId};
use cluster_tests::rng::Rng;
use cluster_tests::wait;
use cluster_tests::websocket::WebSocket;
use serde_json::Value;
use tokio::sync::Semaphore;
use waxwing_rights::development;

use crate::verdict::Verdict;
use crate::{until_copied, web_options};

const TOPICS: usize = 2_000;
/// Number of clients that join at the same time before the death.
const JOINING: usize = 100;
const JOINED_WITHIN: Duration = Duration::from_secs(300);
const RETURNED_WITHIN: Duration = Duration::from_secs(120);
const GOAL: Duration = Duration::from_secs(10);
const BURST: usize = 200;
/// Pauses between attempts to connect, as in phoenix.js.
const RETRIES_MS: [u64; 9] = [10, 50, 100, 150, 200, 250, 500, 1_000, 2_000];
const READ_TIMEOUT: Duration = Duration::from_secs(1);
const TOKEN_S: u64 = 3_600;
static NULL: Value = Value::Null;

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Number of clients
    #[arg(long, default_value_t = 10_000)]
    clients: usize,
    /// Topics of each client
    #[arg(long, default_value_t = 20)]
    topics: usize,
}

impl Default for Arguments {
    fn default() -> Self {
        Self { clients: 10_000, topics: 20 }
    }
}

/// What all clients share.
struct Crowd {
    journal: Journal,
    /// The first node dies.
    nodes: Vec<SocketAddr>,
    path: String,
    joining: Semaphore,
    joined: AtomicUsize,
    returned: AtomicUsize,
    clients: usize,
    /// Time when half of the clients had returned, in microseconds.
    half_returned_us: AtomicU64,
    /// Time of the last return in microseconds.
    last_return_us: AtomicU64,
}

struct Subscription {
    name: String,
    stream: StreamId,
    position: Option<String>,
}

pub(crate) async fn run(arguments: &Arguments) -> Verdict {
    let limits = ["--limits-web-connections", "100000", "--limits-web-requests", "100000"];
    let (options, nodes) = web_options(3, &limits);
    let cluster = Cluster::start(3, options).await;
    let clock = cluster.clock();
    let journal = Journal::new(cluster.recorder());
    let token = development::token("crowd", clock.unix_ms() / 1_000 + TOKEN_S);
    let crowd = Arc::new(Crowd {
        journal: journal.clone(),
        nodes,
        path: format!("/socket/websocket?vsn=2.0.0&access_token={token}"),
        joining: Semaphore::new(JOINING),
        joined: AtomicUsize::new(0),
        returned: AtomicUsize::new(0),
        clients: arguments.clients,
        half_returned_us: AtomicU64::new(0),
        last_return_us: AtomicU64::new(0),
    });
    let mut rng = Rng::new(1);
    let mut load = Load::new(cluster.as_nodes(), &journal, rng.fork());
    for number in 0..arguments.clients {
        let topics = some_topics(arguments.topics, &mut rng);
        load.receive(client(crowd.clone(), number, topics, load.is_received()));
    }
    let count = |counter: &AtomicUsize| {
        let count = counter.load(Ordering::Relaxed);
        (count == arguments.clients)
            .then_some(())
            .ok_or_else(|| format!("{count} of {}", arguments.clients))
    };
    let joined = wait::poll(clock, JOINED_WITHIN, async || count(&crowd.joined)).await;
    if let Err(why) = joined {
        journal.problem(format!("clients that joined in {JOINED_WITHIN:?}: {why}"));
    }
    until_copied(&cluster, &journal).await;
    let before = cluster.node(1).resident_bytes().max(cluster.node(2).resident_bytes());

    // The last messages of the first node reach only some of its clients.
    publish_everywhere(&cluster, 0, &journal).await;
    let killed_us = journal.now_us();
    cluster.kill9(0);
    // The clients miss all of these.
    publish_everywhere(&cluster, 1, &journal).await;
    let returned = wait::poll(clock, RETURNED_WITHIN, async || count(&crowd.returned)).await;
    let took_us = crowd.last_return_us.load(Ordering::Relaxed).saturating_sub(killed_us);
    let took = Duration::from_micros(took_us);
    let after = cluster.node(1).resident_bytes().max(cluster.node(2).resident_bytes());

    let mut verdict = Verdict::new("crowd", cluster, load.finish().await);
    let mib = |bytes: u64| format!("{} MiB", bytes >> 20);
    verdict.figures.insert("clients", arguments.clients.to_string());
    verdict
        .figures
        .insert("last client has returned after", format!("{:.1} s", took.as_secs_f64()));
    let half_us = crowd.half_returned_us.load(Ordering::Relaxed).saturating_sub(killed_us);
    let half = format!("{:.1} s", Duration::from_micros(half_us).as_secs_f64());
    verdict.figures.insert("half of the clients have returned after", half);
    verdict.figures.insert("memory of a node, before", mib(before));
    verdict.figures.insert("memory of a node, after", mib(after));
    if let Err(why) = returned {
        verdict.broken.push(format!("clients that returned in {RETURNED_WITHIN:?}: {why}"));
    } else if took > GOAL {
        verdict.broken.push(format!("the last client returned after {took:?}, not {GOAL:?}"));
    }
    if !verdict.report.not_recovered.is_empty() {
        verdict.broken.push("a client was not recovered after the death of one node".to_owned());
    }
    verdict
}

fn some_topics(count: usize, rng: &mut Rng) -> Vec<String> {
    let first = rng.below(TOPICS);
    // Steps without a common factor with the number of topics repeat none.
    let step = *rng.pick(&[1, 3, 7, 11, 13, 17, 19, 23]);
    (0..count.min(TOPICS)).map(|i| format!("{PREFIX}{}", (first + i * step) % TOPICS)).collect()
}

/// Publishes one message to each topic.
async fn publish_everywhere(cluster: &Cluster, node: usize, journal: &Journal) {
    let recorder = cluster.recorder().discarding();
    let address = cluster.node(node).ports.grpc.to_string();
    let publishing = async {
        let mut client = Client::open(&address, "publisher", &recorder).await?;
        for topics in recovery::topics(TOPICS).chunks(BURST) {
            recovery::publish(&mut client, journal, topics).await?;
        }
        Ok::<_, cluster_tests::client::ClientError>(())
    };
    if let Err(error) = publishing.await {
        journal.problem(format!("publish through node {node}: {error}"));
    }
}

async fn client(crowd: Arc<Crowd>, number: usize, topics: Vec<String>, is_over: impl Fn() -> bool) {
    let who = format!("client-{number}");
    let subscription = |name: String| {
        let stream = crowd.journal.stream(&who, &name);
        Subscription { name, stream, position: None }
    };
    let mut subscriptions: Vec<Subscription> = topics.into_iter().map(subscription).collect();
    // Each client knows two nodes, as behind a load balancer.
    let other = 1 + number % 2;
    let (mut node, mut attempt, mut has_returned) = (0, 0, false);
    while !is_over() {
        let joined = {
            let _permit = if node == 0 { crowd.joining.acquire().await.ok() } else { None };
            crowd.join(node, &mut subscriptions).await
        };
        if let Ok(mut socket) = joined {
            attempt = 0;
            if node == 0 {
                crowd.joined.fetch_add(1, Ordering::Relaxed);
            } else if !std::mem::replace(&mut has_returned, true) {
                crowd.last_return_us.fetch_max(crowd.journal.now_us(), Ordering::Relaxed);
                if crowd.returned.fetch_add(1, Ordering::Relaxed) == crowd.clients / 2 {
                    crowd.half_returned_us.store(crowd.journal.now_us(), Ordering::Relaxed);
                }
            }
            while !is_over() {
                match tokio::time::timeout(READ_TIMEOUT, socket.text()).await {
                    Ok(Ok(text)) => {
                        crowd.read(&text, &mut subscriptions);
                    }
                    Ok(Err(_)) => break,
                    Err(_) => {}
                }
            }
            node = other;
        } else if subscriptions.iter().all(|one| one.position.is_some()) {
            node = other;
        }
        let pause = RETRIES_MS[attempt.min(RETRIES_MS.len() - 1)];
        attempt += 1;
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
}

impl Crowd {
    /// Connects and joins all topics. Returns when the node has answered all joins.
    async fn join(
        &self,
        node: usize,
        subscriptions: &mut [Subscription],
    ) -> anyhow::Result<WebSocket> {
        let mut socket = WebSocket::connect(self.nodes[node], &self.path).await?;
        let join = |(number, one): (usize, &Subscription)| {
            let mut wishes = serde_json::json!({ "watch": "none" });
            if let Some(position) = &one.position {
                wishes["since"] = position.as_str().into();
            }
            let number = (number + 1).to_string();
            serde_json::json!([number, number, one.name, "phx_join", wishes]).to_string()
        };
        let joins: Vec<String> = subscriptions.iter().enumerate().map(join).collect();
        let mut missing = joins.len();
        socket.send(joins).await?;
        while missing > 0 {
            missing -= usize::from(self.read(&socket.text().await?, subscriptions));
        }
        Ok(socket)
    }

    /// Reads a message of the node. Returns whether it is the reply to a join.
    fn read(&self, text: &str, subscriptions: &mut [Subscription]) -> bool {
        let message: Value = serde_json::from_str(text).unwrap_or_default();
        let [_, reference, topic, event, payload] =
            ["/0", "/1", "/2", "/3", "/4"].map(|at| message.pointer(at).unwrap_or(&NULL));
        let subscription = subscriptions.iter_mut().find(|one| *topic == one.name.as_str());
        let Some(subscription) = subscription else {
            self.journal.problem(format!("unexpected message: {text}"));
            return false;
        };
        let stream = subscription.stream;
        match event.as_str().unwrap_or_default() {
            "phx_reply" => {
                let response = &payload["response"];
                let Some(position) = response["position"].as_str() else {
                    self.journal.problem(format!("a join failed: {text}"));
                    return true;
                };
                let reason = response["reason"].as_str().unwrap_or_default();
                self.journal.subscribed(stream, response["recovered"].as_bool(), reason);
                subscription.position = Some(position.to_owned());
                return true;
            }
            "message" => self.journal.received(stream, payload.to_string().as_bytes()),
            "gap" => self.journal.gap(stream, &payload.to_string()),
            _ => {}
        }
        if let Some(position) = reference.as_str() {
            subscription.position = Some(position.to_owned());
        }
        false
    }
}
