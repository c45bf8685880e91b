//! An application in Rust. `measurements/clients.py` describes its arguments and its output.

use std::sync::atomic::{AtomicUsize, Ordering};

use async_nats::{RequestErrorKind, Subject};
use bytes::Bytes;
use futures_util::StreamExt as _;
use waxwing_client::{Confirm, Connection, Options, Update};

const TOPICS: usize = 1_000;
const PAYLOAD: &[u8] = &[b'x'; 128];
static COUNTED: AtomicUsize = AtomicUsize::new(1);

fn count(payload: &[u8]) {
    assert_eq!(payload.len(), PAYLOAD.len(), "a message has changed");
    if COUNTED.fetch_add(1, Ordering::Relaxed).is_multiple_of(TOPICS) {
        println!();
    }
}

#[derive(Clone)]
enum Client {
    Waxwing(Connection),
    Nats(async_nats::Client),
}

impl Client {
    async fn publish(&self, topic: &Subject, waits: bool) {
        let payload = Bytes::from_static(PAYLOAD);
        match self {
            Self::Waxwing(client) => {
                let confirm = if waits { Confirm::Node } else { Confirm::None };
                client.publish(topic, PAYLOAD).confirm(confirm).await.unwrap();
            }
            // `flush` does not wait for the server. The server answers a request without receivers.
            Self::Nats(client) if waits => {
                let error = client.request(topic.clone(), payload).await.unwrap_err();
                assert_eq!(error.kind(), RequestErrorKind::NoResponders);
            }
            Self::Nats(client) => client.publish(topic.clone(), payload).await.unwrap(),
        }
    }

    async fn subscribe(&self, topic: &Subject) {
        match self {
            Self::Waxwing(client) => {
                let mut updates = client.subscribe(topic.as_str()).await.unwrap();
                tokio::spawn(async move {
                    while let Some(Ok(Update::Message(message))) = updates.next().await {
                        count(message.payload());
                    }
                });
            }
            Self::Nats(client) => {
                let messages = client.subscribe(topic.clone()).await.unwrap();
                tokio::spawn(messages.for_each(async |message| count(&message.payload)));
            }
        }
    }
}

#[tokio::main]
async fn main() {
    let [_, system, port, mode] = &std::env::args().collect::<Vec<_>>()[..] else {
        panic!("usage: app SYSTEM PORT MODE");
    };
    let address = format!("127.0.0.1:{port}");
    let client = match system.as_str() {
        "nats" => Client::Nats(async_nats::connect(address).await.unwrap()),
        _ => Client::Waxwing(Connection::open(Options::new([address])).await.unwrap()),
    };
    let topics: Vec<Subject> = (0..TOPICS).map(|number| format!("user:{number}").into()).collect();
    for topic in topics.iter().filter(|_| mode.starts_with("receive")) {
        client.subscribe(topic).await;
    }
    client.publish(&"start".into(), true).await;
    println!();
    let (senders, waits_every) = match mode.as_str() {
        "publish" => (1, 1),
        "publish-64" => (64, 1),
        "pipeline" => (1, TOPICS),
        _ => (0, 1),
    };
    for _ in 0..senders {
        let (client, topics) = (client.clone(), topics.clone());
        tokio::spawn(async move {
            for (number, topic) in (1_usize..).zip(topics.iter().cycle()) {
                client.publish(topic, number.is_multiple_of(waits_every)).await;
                count(PAYLOAD);
            }
        });
    }
    std::future::pending().await
}
