//! `waxwing bench`: creates load on running nodes, and checks every message.
//!
//! Each payload has the number of its publisher and a sequence number, which each receiver checks.
//! A benchmark fails if a message is lost without a gap, arrives twice or arrives out of order.

mod fanout;
mod idle;
mod latency;
pub mod measure;
mod nodes;
mod presence;
mod pubsub;
mod receivers;
mod report;
mod storm;
#[cfg(test)]
mod tests;

use std::time::Duration;

use clap::Subcommand;
use waxwing_runtime::supervise::descriptors::raise_file_limit;

use super::output::print_notice;
use super::{Globals, NOT_OPTIMIZED, Usage};

#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  waxwing bench pubsub --subscribers 100\n  waxwing bench pubsub --across --node 127.0.0.1:7400,127.0.0.1:7410\n  \
                  waxwing bench latency --rate 5000 --subscribers 10 -o json\n  waxwing bench fanout --subscribers 10000\n  waxwing bench idle --sessions 10000\n  \
                  waxwing bench presence --node 127.0.0.1:7400,127.0.0.1:7410\n  waxwing bench storm --attachments 2000"
)]
pub struct BenchArgs {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Measure messages per second, and the cost of each delivery.
    Pubsub(pubsub::PubsubArgs),
    /// Measure how long messages take at a fixed rate.
    Latency(latency::LatencyArgs),
    /// Measure the time until the last of many subscribers has received a message.
    Fanout(fanout::FanoutArgs),
    /// Measure how long presences of one node take to appear on another.
    Presence(presence::PresenceArgs),
    /// Let many clients join one topic at once. Each watches it and checks every event.
    Storm(storm::StormArgs),
    /// Measure what an idle session costs. Memory is most accurate on a node that has just started.
    Idle(idle::IdleArgs),
}

pub(super) async fn run(args: BenchArgs, globals: &Globals) -> anyhow::Result<()> {
    if cfg!(debug_assertions) {
        print_notice(globals, &format!("warning: {NOT_OPTIMIZED}"));
    }
    // If this fails, a connection attempt reports it.
    let _ = raise_file_limit();
    match args.what {
        What::Pubsub(args) => pubsub::run(args, globals).await,
        What::Latency(args) => latency::run(args, globals).await,
        What::Fanout(args) => fanout::run(args, globals).await,
        What::Presence(args) => presence::run(args, globals).await,
        What::Storm(args) => storm::run(args, globals).await,
        What::Idle(args) => idle::run(args, globals).await,
    }
}

/// Which nodes publishers and subscribers use.
#[derive(Debug, Clone, Copy, clap::Args)]
struct PlaceArgs {
    /// Connect publishers to the first node of --node, and subscribers to the others.
    #[arg(long)]
    across: bool,
    /// Number of connections that the subscribers share. [default: one per 100 subscribers]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    connections: Option<u32>,
}

impl PlaceArgs {
    fn publishers<'a>(&self, globals: &'a Globals) -> anyhow::Result<&'a [String]> {
        if self.across && globals.node.len() < 2 {
            return Err(Usage("--across needs two nodes or more: --node A,B".to_owned()).into());
        }
        Ok(&globals.node[..1])
    }

    fn subscribers<'a>(&self, globals: &'a Globals) -> &'a [String] {
        if self.across { &globals.node[1..] } else { &globals.node[..1] }
    }

    fn connections(&self, subscribers: u32) -> u32 {
        self.connections.unwrap_or(subscribers.div_ceil(100)).clamp(1, subscribers.max(1))
    }
}

fn duration(text: &str) -> Result<Duration, String> {
    match super::globals::duration(text)? {
        Duration::ZERO => Err("must be more than 0".to_owned()),
        duration => Ok(duration),
    }
}

/// A random name for the topics of this run, so that runs do not affect each other.
fn run_name() -> anyhow::Result<String> {
    let mut random = [0; 6];
    getrandom::fill(&mut random)
        .map_err(|err| anyhow::anyhow!("can't create a random name: {err}"))?;
    Ok(random.iter().fold("bench:".to_owned(), |name, byte| format!("{name}{byte:02x}")))
}
