//! Shows who is in a room, with two tabs for each person.
//!
//! Run it with `cargo run --example room -- NAME ROOM ADDRESS..`
//!
//! `cargo run --example room -- --smoke ADDRESS ADDRESS` simulates a browser that reloads a tab.
//! The new connection reaches another application server, which uses another node. The program
//! checks that watchers don't see the reload.
#![expect(clippy::print_stdout, reason = "the example prints changes")]

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use waxwing::client::{Connection, Options, Room, Update};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match args.as_slice() {
        [flag, watcher_address, other_address] if flag == "--smoke" => {
            smoke(watcher_address, other_address).await
        }
        [name, room, addresses @ ..] if !addresses.is_empty() => {
            show_room(name, room, addresses).await
        }
        _ => bail!("usage: room NAME ROOM ADDRESS.. | room --smoke ADDRESS ADDRESS"),
    }
}

async fn show_room(name: &str, topic: &str, addresses: &[String]) -> anyhow::Result<()> {
    let waxwing = Connection::open(Options::new(addresses)).await?;
    // The client keeps both presences listed. If its node fails, it continues on another one, and
    // watchers see no change.
    let _other_tab = waxwing.track(topic, name).id("tab1").await?;
    let mut room = waxwing.join(topic, name).id("tab2").await?;
    room.people().iter().for_each(|person| println!("+ {}", person.key));
    loop {
        tokio::select! {
            change = next_change(&mut room) => println!("{}", change?),
            _ = tokio::signal::ctrl_c() => return Ok(waxwing.close().await?),
        }
    }
}

async fn next_change(room: &mut Room) -> anyhow::Result<String> {
    Ok(match room.next().await.context("the connection is closed")?? {
        Update::Joined(person) => format!("+ {}", person.key),
        Update::Changed(person) => format!("~ {}, tabs: {}", person.key, person.presences.len()),
        Update::Left(person) => format!("- {}", person.key),
        other => format!("* {other:?}"),
    })
}

async fn smoke(watcher_address: &str, other_address: &str) -> anyhow::Result<()> {
    let watcher = Connection::open(Options::new([watcher_address])).await?;
    let first = Connection::open(Options::new([other_address])).await?;
    let second = Connection::open(Options::new([watcher_address])).await?;
    let topic = format!("smoke:{}", std::process::id());
    let mut room = watcher.watch(&topic).await?;
    let mut expect = async |expected: &str| {
        let change =
            tokio::time::timeout(Duration::from_secs(10), next_change(&mut room)).await??;
        ensure!(change == expected, "expected {expected:?}, got {change:?}");
        Ok(())
    };

    let phone = first.track(&topic, "alice").id("phone").await?;
    expect("+ alice").await?;
    let desk = first.track(&topic, "alice").id("desk").await?;
    expect("~ alice, tabs: 2").await?;

    // The phone reloads its page. The first application server closes the old socket, and the
    // second one accepts the new socket.
    phone.end(Duration::from_secs(5)).await?;
    let _phone = second.track(&topic, "alice").id("phone").await?;

    desk.update(r#"{"typing":true}"#).await?;
    expect("~ alice, tabs: 2").await?;
    first.close().await?;
    expect("~ alice, tabs: 1").await?;
    second.close().await?;
    expect("- alice").await?;
    watcher.close().await?;
    println!("ok");
    Ok(())
}
