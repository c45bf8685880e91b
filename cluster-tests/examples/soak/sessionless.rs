//! Clients without a session: publishers over HTTP and Redis, and Redis subscribers.
//!
//! Redis subscribers receive no gaps, and a reply to SUBSCRIBE does not show which members have
//! confirmed. So their messages are checked for order, duplicates and origin, but not for loss.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use cluster_tests::history::{Actor, Kind, Numbered, Op, Recorder};
use cluster_tests::http;
use cluster_tests::redis::{Redis, Reply, command};
use cluster_tests::rng::Rng;
use cluster_tests::workload::{Phase, RETRY_DELAY, TOPICS, Workload, topic};
use serde_json::{Value, json};
use tokio::time::timeout;

/// Number of messages in each request.
const BURST: usize = 10;
const TIMEOUT: Duration = Duration::from_secs(10);
const READ_TIMEOUT: Duration = Duration::from_millis(300);

pub(crate) async fn publish_by_http(
    workload: Workload,
    node: usize,
    address: SocketAddr,
    mut rng: Rng,
) {
    let mut publisher = Publisher::new(&workload, "h", node);
    while workload.phase() == Phase::Faults {
        let messages = publisher.next_burst(&mut rng);
        let item =
            |message: &Numbered| json!({"topic": message.topic, "payload": message.payload(32)});
        let body = messages.iter().map(item).collect::<Value>().to_string();
        match http::post(address, "/v1/publish", "Content-Type: application/json\r\n", &body).await
        {
            Ok(answer) if answer.status == 200 && !answer.body.contains("\"error\"") => {
                messages.into_iter().for_each(|message| publisher.succeeded(message));
            }
            // Some messages may have been published, so later ones need a new publisher name.
            Ok(_) | Err(_) => publisher.start_attachment(),
        }
        tokio::time::sleep(rng.ms(100..500)).await;
    }
}

pub(crate) async fn publish_by_redis(
    workload: Workload,
    node: usize,
    address: SocketAddr,
    mut rng: Rng,
) {
    let mut publisher = Publisher::new(&workload, "r", node);
    while workload.phase() == Phase::Faults {
        // The publisher connects again, however the connection ended.
        let _ = publish(&workload, address, &mut publisher, &mut rng).await;
        publisher.start_attachment();
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn publish(
    workload: &Workload,
    address: SocketAddr,
    publisher: &mut Publisher,
    rng: &mut Rng,
) -> io::Result<()> {
    let mut redis = timeout(TIMEOUT, Redis::open(address)).await??;
    while workload.phase() == Phase::Faults {
        let messages = publisher.next_burst(rng);
        let publish =
            |it: &Numbered| command(&[b"PUBLISH", it.topic.as_bytes(), it.payload(32).as_bytes()]);
        let commands: Vec<u8> = messages.iter().flat_map(publish).collect();
        timeout(TIMEOUT, redis.write(&commands)).await??;
        for message in messages {
            match timeout(TIMEOUT, redis.read()).await?? {
                Reply::Number(_) => publisher.succeeded(message),
                other => return Err(io::Error::other(format!("{other:?}"))),
            }
        }
        tokio::time::sleep(rng.ms(100..300)).await;
    }
    Ok(())
}

pub(crate) async fn subscribe_by_redis(
    workload: Workload,
    node: usize,
    address: SocketAddr,
    mut rng: Rng,
) {
    let mut connection = 0;
    while workload.phase() < Phase::Quiet {
        let proc = format!("{}-{connection}", workload.name("q", node));
        let actor = Actor { proc, attachment: 0, node: workload.nodes.names[node].clone() };
        if let Ok(Ok(mut redis)) = timeout(TIMEOUT, Redis::open(address)).await {
            let ended = receive(&workload, &mut redis, &actor, &mut rng).await;
            let how = ended.err().map(|error| error.to_string()).unwrap_or_default();
            workload.recorder.add(&actor, Kind::Event, Op::Ended { how });
        }
        connection += 1;
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn receive(
    workload: &Workload,
    redis: &mut Redis,
    actor: &Actor,
    rng: &mut Rng,
) -> io::Result<()> {
    let topics = rng.sample(&Vec::from_iter((0..TOPICS).map(topic)), TOPICS / 2);
    let mut arguments: Vec<&[u8]> = vec![b"SUBSCRIBE"];
    arguments.extend(topics.iter().map(String::as_bytes));
    let op = Op::Subscribe { topics: topics.clone(), patterns: Vec::new(), everywhere: false };
    workload.recorder.add(actor, Kind::Invoke, op.clone());
    timeout(TIMEOUT, redis.write(&command(&arguments))).await??;
    for _ in &topics {
        timeout(TIMEOUT, redis.read()).await??;
    }
    workload.recorder.add(actor, Kind::Ok, op);
    while workload.phase() < Phase::Quiet {
        let Ok(readable) = timeout(READ_TIMEOUT, redis.readable()).await else { continue };
        readable?;
        if let Reply::Array(parts) = timeout(TIMEOUT, redis.read()).await??
            && let [Reply::Bulk(kind), Reply::Bulk(topic), Reply::Bulk(payload)] = &parts[..]
            && kind == b"message"
            && let Some(message) = Numbered::read(&String::from_utf8_lossy(topic), payload)
        {
            let origin = origin(workload, &message).unwrap_or_default();
            workload.recorder.add(
                actor,
                Kind::Event,
                Op::Message { message, origin, id: String::new() },
            );
        }
    }
    Ok(())
}

/// Redis messages don't name their node. A publisher's name has the form `pROUND-NODE.ATTACHMENT`.
fn origin(workload: &Workload, message: &Numbered) -> Option<String> {
    let node: usize = message.publisher.split(['-', '.']).nth(1)?.parse().ok()?;
    workload.nodes.names.get(node).cloned()
}

/// Numbers and records the messages of a publisher.
struct Publisher {
    recorder: Recorder,
    actor: Actor,
    seq: u64,
}

impl Publisher {
    fn new(workload: &Workload, kind: &str, node: usize) -> Self {
        let (proc, node) = (workload.name(kind, node), workload.nodes.names[node].clone());
        Self {
            recorder: workload.recorder.clone(),
            actor: Actor { proc, attachment: 0, node },
            seq: 0,
        }
    }

    /// Returns messages for one random topic.
    fn next_burst(&mut self, rng: &mut Rng) -> Vec<Numbered> {
        let topic = topic(rng.below(TOPICS));
        let publisher = format!("{}.{}", self.actor.proc, self.actor.attachment);
        let next = || {
            self.seq += 1;
            let message =
                Numbered { topic: topic.clone(), publisher: publisher.clone(), seq: self.seq };
            self.recorder.add(&self.actor, Kind::Invoke, Op::Publish(message.clone()));
            message
        };
        std::iter::repeat_with(next).take(BURST).collect()
    }

    fn succeeded(&self, message: Numbered) {
        self.recorder.add(&self.actor, Kind::Ok, Op::Publish(message));
    }

    fn start_attachment(&mut self) {
        self.actor.attachment += 1;
        self.seq = 0;
    }
}
