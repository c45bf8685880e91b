//! A node with millions of pages in its own process. `cargo xtask bench crowd` runs it.
//!
//! Usage: `crowd PAGES TOKEN_SECRET [--SETTING=VALUE ...]`, with the settings of `waxwing start`.
//!
//! The pages connect in memory. Everything above their sockets is the node's own code. Each line of
//! standard input is a command:
//!
//! | Command | Ends when |
//! | --- | --- |
//! | `report` | at once |
//! | `join` | all pages have connected and joined their topics |
//! | `idle SECONDS` | the time is over, and the node has answered all heartbeats |
//! | `receive COUNT` | each page has the messages `{"n":0}` to `{"n":COUNT-1}`, each one once |
//! | `leave` | the node has closed all connections |
//!
//! The answer is `ok`, the CPU seconds of the pages so far, and the bytes that a page holds. After
//! a failure, the program names it and ends.

#![expect(clippy::disallowed_methods, reason = "the pages time, pace and limit their own load")]

mod crowd;
mod page;

use std::io::Write as _;
use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::sync::mpsc;
use waxwing_config::keys::KEYS;
use waxwing_config::{Config, Sources};
use waxwing_node::{Environment, Node, ReloadSignal, Signals, telemetry};
use waxwing_runtime::supervise::descriptors::Descriptors;
use waxwing_runtime::tls::memory_socket::MemoryListener;

use crowd::Crowd;

fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [count, secret, settings @ ..] = &arguments[..] else {
        bail!("usage: crowd PAGES TOKEN_SECRET [--SETTING=VALUE ...]");
    };
    let count: u32 = count.parse().context("PAGES must be a number")?;
    let flags = settings.iter().map(|it| flag(it)).collect::<anyhow::Result<_>>()?;
    let config = Config::load(Sources { flags, ..Sources::default() })?.config;
    let (log, _lines) = telemetry::init(config.log.format, &config.log.level, false)?;
    let (port, connections) = mpsc::unbounded_channel();
    let pages = MemoryListener { connections, descriptors: Descriptors::new(usize::MAX) };
    let runtime = waxwing_node::runtime(None)?;
    waxwing_memory::return_free_memory(&runtime);
    let (node, signals) = runtime.block_on(async {
        let environment = Environment { pages: Some(pages), ..Environment::of_host() };
        let node = Node::start_in(config, log, environment).await?;
        anyhow::Ok((node, Signals::new(ReloadSignal::new()?)?))
    })?;
    let crowd = Crowd::new(count, secret, port);
    std::thread::spawn(move || {
        let ended = run_commands(crowd);
        let _ = ended.as_ref().map_err(|error| writeln!(std::io::stdout(), "{error}"));
        // A drain of the node would only take time.
        std::process::exit(ended.is_err().into())
    });
    runtime.block_on(node.run(signals))
}

/// The setting's place in `KEYS`, and its value.
fn flag(text: &str) -> anyhow::Result<(usize, String)> {
    let found =
        text.strip_prefix("--").and_then(|it| it.split_once('=')).and_then(|(name, value)| {
            Some((KEYS.iter().position(|key| key.flag() == name)?, value.to_owned()))
        });
    found.with_context(|| format!("{text} is no setting; write --SETTING=VALUE"))
}

fn run_commands(crowd: &'static Crowd) -> anyhow::Result<()> {
    for line in std::io::stdin().lines() {
        let line = line?;
        match line.split_once(' ').unwrap_or((&line, "")) {
            ("report", "") => {}
            ("join", "") => crowd.join()?,
            ("idle", seconds) => crowd.idle(Duration::from_secs(seconds.parse()?))?,
            ("receive", count) => crowd.receive(count.parse()?)?,
            ("leave", "") => crowd.leave()?,
            _ => bail!("{line} is no command"),
        }
        writeln!(std::io::stdout(), "ok {} {}", crowd.cpu_time().as_secs_f64(), crowd::PAGE_BYTES)?;
    }
    Ok(())
}
