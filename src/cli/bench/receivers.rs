//! Many subscribers on few connections. Each checks its messages with a `Ledger`.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::{StreamExt, TryStreamExt, stream};
use hdrhistogram::Histogram;
use http::HeaderMap;
use tokio::sync::mpsc;
use tonic::transport::Channel;
use waxwing_bench::{Counters, Finish, Meter, Received, Tally};
use waxwing_client::connect;
use waxwing_client::raw_subscriber::RawSubscriber;
use waxwing_client::{Client, Events, Options};
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor, Task};

use super::nodes::Node;
use super::nodes::Nodes;
use super::report::Progress;
use crate::cli::Globals;
use crate::cli::attach::options;

/// Maximum number of subscribers that connect at the same time. Otherwise a node would get ten
/// thousand at once.
const OPENING_MAX: usize = 64;
/// After this time without progress of any receiver, missing messages count as lost.
const STILL_TIME_MAX: Duration = Duration::from_secs(2);

/// Shared by all parts of a benchmark.
pub(super) struct BenchContext {
    pub(super) globals: Globals,
    pub(super) clock: Clock,
    pub(super) options: Options,
    pub(super) metadata: HeaderMap,
    pub(super) supervisor: Supervisor,
}

impl BenchContext {
    pub(super) fn new(globals: &Globals) -> anyhow::Result<Self> {
        let options = options(globals, "bench")?;
        let metadata = connect::metadata(&options.namespace, options.key.as_deref())?;
        Ok(Self {
            globals: globals.clone(),
            clock: Clock::new(),
            options,
            metadata,
            supervisor: Supervisor::new(Shutdown::new()),
        })
    }

    pub(super) async fn channel(&self, address: &str) -> anyhow::Result<Channel> {
        let endpoint = connect::endpoint(address, self.globals.timeout)?;
        connect::channel(&endpoint, self.options.tls.as_ref()).await.map_err(|err| {
            let why = connect::reason(&err);
            let hint = if why == connect::TOO_MANY_FILES {
                "raise the limit of open files (ulimit -n), or use fewer --connections"
            } else {
                crate::cli::unreachable::diagnose(&why).1
            };
            let what = format!("connect to {address}: {why}");
            crate::cli::failure::Hinted { what, hint: hint.to_owned() }.into()
        })
    }

    /// Connects to the nodes at these addresses, to read their status.
    pub(super) async fn nodes(&self, addresses: &[&[String]]) -> anyhow::Result<Nodes> {
        let mut nodes = HashMap::new();
        for address in addresses.iter().copied().flatten() {
            if !nodes.contains_key(address) {
                let channel = self.channel(address).await?;
                nodes.insert(address, Node::new(channel, self.metadata.clone()));
            }
        }
        Ok(Nodes::new(nodes.into_values().collect(), self.clock))
    }

    pub(super) async fn publisher(&self, addresses: &[String]) -> anyhow::Result<(Client, Events)> {
        let mut options = self.options.clone();
        options.addresses = addresses.to_vec();
        // Room for one frame that is written and one that is filled. A longer queue would only add
        // delay.
        options.outbox_bytes = 512 << 10;
        Ok(Client::connect(options).await?)
    }
}

/// The task of one receiver.
#[derive(Debug, Clone)]
pub(super) struct ReceiverSpec {
    pub(super) topic: usize,
    pub(super) publishers: usize,
    pub(super) latency_digits: Option<u8>,
}

/// The running receivers.
pub(super) struct Receivers {
    pub(super) counters: Vec<Arc<Counters>>,
    topics: Vec<usize>,
    stop: Shutdown,
    done: mpsc::Receiver<Done>,
}

pub(super) struct Done {
    index: usize,
    received: Received,
}

pub(super) struct Results {
    pub(super) tally: Tally,
    pub(super) latency: Option<Histogram<u64>>,
}

impl Receivers {
    /// Returns when all receivers are subscribed. They are spread over the connections, and the
    /// connections over the addresses.
    pub(super) async fn open(
        context: &BenchContext,
        addresses: &[String],
        connections: u32,
        specs: Vec<ReceiverSpec>,
        topic: impl Fn(usize) -> String,
        finish: Option<Arc<Finish>>,
        progress: &Progress,
    ) -> anyhow::Result<Self> {
        let mut channels = Vec::new();
        for address in addresses.iter().cycle().take(connections as usize) {
            channels.push(context.channel(address).await?);
        }
        let topics: Vec<usize> = specs.iter().map(|spec| spec.topic).collect();
        let counters: Vec<Arc<Counters>> = specs.iter().map(|_| Arc::default()).collect();
        let (done_tx, done) = mpsc::channel(specs.len().max(1));
        let stop = Shutdown::new();
        let opening = specs.into_iter().enumerate().map(|(index, spec)| {
            let channel = channels[index % channels.len()].clone();
            let topic = topic(spec.topic);
            let mut sink = Meter::new(
                spec.publishers,
                spec.latency_digits,
                Arc::clone(&counters[index]),
                finish.clone(),
                context.clock,
            );
            let (stop, done) = (stop.clone(), done_tx.clone());
            async move {
                let client = &context.options.client;
                let raw_subscriber =
                    RawSubscriber::open(channel, &context.metadata, client, vec![topic], &mut sink)
                        .await;
                let raw_subscriber =
                    raw_subscriber.map_err(|why| anyhow::anyhow!("subscriber {index}: {why}"))?;
                progress.step();
                let task = Task::Client("receiver".to_owned());
                context.supervisor.spawn(task, async move {
                    let received = sink.receive(raw_subscriber, stop).await;
                    // If the benchmark has already failed, the channel is closed.
                    let _ = done.send(Done { index, received }).await;
                });
                anyhow::Ok(())
            }
        });
        let mut opening = stream::iter(opening).buffer_unordered(OPENING_MAX);
        while opening.try_next().await.context("open subscribers")?.is_some() {}
        drop(opening);
        Ok(Self { counters, topics, stop, done })
    }

    pub(super) fn sum(&self, of: impl Fn(&Counters) -> &AtomicU64) -> u64 {
        self.counters.iter().map(|counters| of(counters).load(Ordering::Relaxed)).sum()
    }

    /// Waits for messages that are on their way, then returns the results. `sent` has the topic and
    /// the number of messages of each publisher.
    pub(super) async fn finish(mut self, sent: &[(usize, u64)]) -> anyhow::Result<Results> {
        let of_topic = |topic: usize| -> Vec<u64> {
            sent.iter().map(|(to, sent)| if *to == topic { *sent } else { 0 }).collect()
        };
        let expected: u64 =
            self.topics.iter().map(|topic| of_topic(*topic).iter().sum::<u64>()).sum();
        let (mut last, mut still) = (0, Duration::ZERO);
        const CHECK_INTERVAL: Duration = Duration::from_millis(20);
        loop {
            let position = self.sum(|counters| &counters.position);
            if position >= expected || still >= STILL_TIME_MAX {
                break;
            }
            still = if position == last { still + CHECK_INTERVAL } else { Duration::ZERO };
            last = position;
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        self.stop.cancel();
        let mut results = Results { tally: Tally::default(), latency: None };
        for _ in 0..self.topics.len() {
            let Some(Done { index, received }) = self.done.recv().await else { break };
            if let Some(why) = received.broke {
                anyhow::bail!("the connection of subscriber {index} broke: {why}");
            }
            results.tally.add(received.ledger.close(&of_topic(self.topics[index])));
            match (&mut results.latency, received.latency) {
                (Some(all), Some(one)) => all.add(one)?,
                (all @ None, one) => *all = one,
                (Some(_), None) => {}
            }
        }
        Ok(results)
    }
}
