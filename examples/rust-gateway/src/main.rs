//! A WebSocket server whose users join rooms, see who is there, and resume.
//!
//! Set `WAXWING_APP`, run `cargo run -- 127.0.0.1:8000`, and open `/rooms/ROOM?user=ann&tab=1`.
//! To resume, add `&since=` with the last `position`. A real server takes the user from its login.

use std::time::Duration;

use anyhow::{Context as _, Result};
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::extract::{Path, Query};
use serde_json::json;
use waxwing_client::{Confirm, Connection, JoinBuilder, Room, Update};

#[derive(Default, serde::Deserialize)]
#[serde(default)]
struct Visit {
    user: String,
    tab: String,
    since: String,
}

#[tokio::main]
async fn main() -> Result<()> {
    tracing_subscriber::fmt::init();
    let address = std::env::args().nth(1).context("usage: gateway HOST:PORT")?;
    let waxwing = Connection::from_env().await?;
    let enter = async move |Path::<String>(room), Query::<Visit>(visit), ws: WebSocketUpgrade| {
        let join = waxwing.join(room, visit.user).id(visit.tab).since(visit.since);
        ws.read_buffer_size(4096).on_upgrade(async |mut socket| {
            // With the linger, a user who reloads the page does not seem to leave.
            if let Err(error) = relay(join.linger(Duration::from_secs(5)), &mut socket).await {
                let frame = json!({ "type": "error", "text": error.to_string() });
                let _ = socket.send(frame.to_string().into()).await;
            }
        })
    };
    let routes = axum::Router::new().route("/rooms/{room}", axum::routing::get(enter));
    Ok(axum::serve(tokio::net::TcpListener::bind(address).await?, routes).await?)
}

async fn relay(join: JoinBuilder, socket: &mut WebSocket) -> Result<()> {
    let mut room = join.await?;
    let people = |room: &Room| Vec::from_iter(room.people().into_iter().map(|person| person.key));
    let mut next = Some(json!({ "type": "people", "people": people(&room) }));
    loop {
        if let Some(mut frame) = next {
            frame["position"] = room.position().into();
            socket.send(frame.to_string().into()).await?;
        }
        next = tokio::select! {
            update = room.next() => match update.context("the connection is closed")?? {
                Update::Message(it) => Some(json!({ "type": "message", "text": it.text() })),
                Update::Joined(person) => Some(json!({ "type": "joined", "user": person.key })),
                Update::Left(person) => Some(json!({ "type": "left", "user": person.key })),
                Update::Gap(_) => Some(json!({ "type": "gap", "people": people(&room) })),
                _ => None,
            },
            frame = socket.recv() => match frame.transpose()? {
                Some(Message::Text(text)) => {
                    let error = room.publish(text.as_str()).confirm(Confirm::Cluster).await.err();
                    error.map(|error| json!({ "type": "error", "text": error.to_string() }))
                }
                Some(_) => None,
                None => return Ok(()),
            },
        };
    }
}
