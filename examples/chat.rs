//! A chat room that survives the loss of nodes.
//!
//! Run it with `cargo run --example chat -- NAME ROOM ADDRESS..`
//!
//! `cargo run --example chat -- --smoke ADDRESS ADDRESS` subscribes on one node, publishes on the
//! other one, and checks the received message.
#![expect(clippy::print_stdout, reason = "the example prints messages")]

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use waxwing::client::{Confirm, Connection, Options, Update};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match args.as_slice() {
        [flag, subscribe_address, publish_address] if flag == "--smoke" => {
            smoke(subscribe_address, publish_address).await
        }
        [name, room, addresses @ ..] if !addresses.is_empty() => chat(name, room, addresses).await,
        _ => bail!("usage: chat NAME ROOM ADDRESS.. | chat --smoke ADDRESS ADDRESS"),
    }
}

async fn chat(name: &str, room: &str, addresses: &[String]) -> anyhow::Result<()> {
    let waxwing = Connection::open(Options::new(addresses)).await?;
    let mut updates = waxwing.subscribe(room).await?;
    println!("in {room} on {}", waxwing.node().unwrap_or_default());
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    loop {
        tokio::select! {
            line = lines.next_line() => {
                let Some(line) = line? else { break };
                if let Err(error) = waxwing.publish(room, line).headers(&[("from", name)]).await {
                    println!("* {error}");
                }
            }
            update = updates.next() => match update.context("the connection is closed")?? {
                Update::Message(message) => {
                    let from = message.headers().find(|(name, _)| *name == "from");
                    println!("{}: {}", from.map_or("?", |(_, from)| from), message.text());
                }
                Update::Gap(gap) => println!("* messages may be missing: {}", gap.reason),
                _ => {}
            },
        }
    }
    Ok(waxwing.close().await?)
}

async fn smoke(subscribe_address: &str, publish_address: &str) -> anyhow::Result<()> {
    let subscriber = Connection::open(Options::new([subscribe_address])).await?;
    let publisher = Connection::open(Options::new([publish_address])).await?;
    let topic = format!("smoke:{}", std::process::id());
    let mut updates = subscriber.subscribe(&topic).await?;
    let published = publisher.publish(&topic, "hello").confirm(Confirm::Cluster).await?;
    ensure!(published.subscriptions == 1, "expected one subscription: {published:?}");
    let update = tokio::time::timeout(Duration::from_secs(5), updates.next()).await?;
    let is_hello = matches!(&update, Some(Ok(Update::Message(it))) if it.text() == "hello");
    ensure!(is_hello, "expected \"hello\", got {update:?}");
    subscriber.close().await?;
    publisher.close().await?;
    println!("ok");
    Ok(())
}
