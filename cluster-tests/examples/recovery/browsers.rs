//! Clients for browsers: phoenix.js and Server-Sent Events. They run in Node.js, and report each
//! event as a line of JSON.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use cluster_tests::recovery::{Journal, Load, StreamId, payload};
use serde::Deserialize;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

const SCRIPT: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/checks/web-clients/returning.mjs");
const JOINED_WITHIN: Duration = Duration::from_secs(60);
const READ_TIMEOUT: Duration = Duration::from_millis(200);

/// What a client observed.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Line {
    /// All clients have joined their topics.
    Ready,
    Joined {
        client: String,
        topic: String,
        recovered: Option<bool>,
        reason: String,
    },
    Message {
        client: String,
        topic: String,
        n: u64,
    },
    Gap {
        client: String,
        topic: String,
        reason: String,
    },
}

struct Clients {
    /// Ends with this value.
    _process: Child,
    lines: Lines<BufReader<ChildStdout>>,
    journal: Journal,
    streams: BTreeMap<(String, String), StreamId>,
}

/// Starts the clients, and waits until they have joined. Fails if they can't run on this machine.
pub(crate) async fn start(
    load: &mut Load,
    journal: &Journal,
    nodes: &[SocketAddr],
    topics: usize,
) -> Result<(), String> {
    if !Path::new(SCRIPT).exists() {
        return Err(format!("{SCRIPT} is missing"));
    }
    let nodes: Vec<String> = nodes.iter().map(SocketAddr::to_string).collect();
    let mut process = Command::new("node")
        .args([SCRIPT, &nodes.join(","), &topics.to_string()])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| format!("node: {error}"))?;
    let stdout = process.stdout.take().ok_or("no output")?;
    let lines = BufReader::new(stdout).lines();
    let journal = journal.clone();
    let mut clients = Clients { _process: process, lines, journal, streams: BTreeMap::new() };
    let joining = async {
        while !clients.read().await? {}
        Ok::<_, String>(())
    };
    let joined = tokio::time::timeout(JOINED_WITHIN, joining).await;
    joined.map_err(|_| format!("not all clients have joined within {JOINED_WITHIN:?}"))??;
    let is_over = load.is_received();
    load.receive(async move {
        while !is_over() {
            // Losing the future loses no line.
            let Ok(read) = tokio::time::timeout(READ_TIMEOUT, clients.read()).await else {
                continue;
            };
            if let Err(error) = read {
                return clients.journal.problem(format!("clients for browsers: {error}"));
            }
        }
    });
    Ok(())
}

impl Clients {
    /// Reads a line. Returns whether all clients have joined.
    async fn read(&mut self) -> Result<bool, String> {
        let line = self.lines.next_line().await.map_err(|error| error.to_string())?;
        let line = line.ok_or("the clients have ended")?;
        let line: Line = serde_json::from_str(&line).map_err(|error| format!("{error}: {line}"))?;
        match line {
            Line::Ready => return Ok(true),
            Line::Joined { client, topic, recovered, reason } => {
                let stream = self.stream(client, topic);
                self.journal.subscribed(stream, recovered, &reason);
            }
            Line::Message { client, topic, n } => {
                let stream = self.stream(client, topic);
                self.journal.received(stream, payload(n).as_bytes());
            }
            Line::Gap { client, topic, reason } => {
                let stream = self.stream(client, topic);
                self.journal.gap(stream, &reason);
            }
        }
        Ok(false)
    }

    fn stream(&mut self, client: String, topic: String) -> StreamId {
        let journal = &self.journal;
        let key = (client, topic);
        if let Some(stream) = self.streams.get(&key) {
            return *stream;
        }
        let stream = journal.stream(&key.0, &key.1);
        self.streams.insert(key, stream);
        stream
    }
}
