//! Pages that keep nodes busy while a script measures. They report with lines on the standard
//! output, and run until the standard input ends.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use memchr::memmem;
use serde_json::json;
use waxwing::cli::output;
use waxwing_runtime::supervise::Clock;

use crate::browsers::{self, PATH};
use crate::rooms::{OPENING_MAX, READ_TIMEOUT, payload, unexpected};
use crate::sockets::{Socket, Sockets};

/// Time after which a page repeats a refused request.
const RETRY_TIME: Duration = Duration::from_millis(20);

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Pages {
    Storm(Storm),
    Crowd(Crowd),
}

/// Pages that repeat a request as fast as the node answers. Prints `ready` when all have joined,
/// and the rates at the end. Refusals and gaps are no errors
#[derive(Debug, clap::Args)]
pub(crate) struct Storm {
    request: Request,
    /// Port for browsers that the busy pages use
    node: SocketAddr,
    #[arg(long)]
    rooms: usize,
    /// Busy pages in each room
    #[arg(long)]
    members: usize,
    /// Additional pages in each room, which only receive
    #[arg(long, default_value_t = 0, requires = "listeners_node")]
    listeners: usize,
    /// Port for browsers that the listeners use
    #[arg(long)]
    listeners_node: Option<SocketAddr>,
    /// Messages that a returning page requests. Its room must have them
    #[arg(long, default_value_t = 0)]
    missed: usize,
    #[arg(long, env = "WAXWING_KEY", hide_env_values = true)]
    key: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Request {
    /// Send an event
    Events,
    /// Leave the room, and join it again
    Joins,
    /// Close the connection, and join with a new one
    Connections,
    /// Change the page's presence, which the room watches
    Presence,
    /// Leave the room, and return with `since`
    Resumes,
}

/// Pages with a presence in the topic `all`. One node may die, and its pages use the others. Prints
/// `joined` whenever all have joined, and `received` whenever all have the next message
#[derive(Debug, clap::Args)]
pub(crate) struct Crowd {
    /// Ports for browsers
    #[arg(required = true)]
    nodes: Vec<SocketAddr>,
    /// Number of the first page among those of all processes
    #[arg(long)]
    first: usize,
    #[arg(long)]
    count: usize,
}

impl Pages {
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let input = std::thread::spawn(|| std::io::stdin().lines().count());
        let is_over = || input.is_finished();
        match self {
            Self::Storm(storm) => storm.run(is_over),
            Self::Crowd(crowd) => crowd.run(is_over),
        }
    }
}

/// A page of a storm.
#[derive(Debug, Clone, Default)]
struct Page {
    has_joined: bool,
    /// Number of requests after the first join.
    requests: u64,
    /// Number of frames that the page needs before its next request.
    awaited: usize,
}

impl Storm {
    fn topic(&self, i: usize) -> String {
        format!("room:{}", i % self.rooms)
    }

    fn is_busy(&self, i: usize) -> bool {
        i < self.rooms * self.members
    }

    fn join(&self, i: usize) -> Vec<u8> {
        let options = match self.request {
            Request::Presence => r#""presence":{}"#.to_owned(),
            Request::Resumes => format!(r#""watch":"none","since":{}"#, self.missed),
            _ => r#""watch":"none""#.to_owned(),
        };
        browsers::join(&self.topic(i), &self.key, &options)
    }

    fn connect(&self, i: usize, sockets: &mut Sockets) -> anyhow::Result<()> {
        let node = self.listeners_node.filter(|_| !self.is_busy(i)).unwrap_or(self.node);
        sockets.put(i, Socket::open(node, None, &browsers::request(PATH, ""), self.join(i))?)
    }

    /// The number of frames that answer a join.
    fn frames_of_join(&self) -> usize {
        if self.request == Request::Resumes { 1 + self.missed } else { 1 }
    }

    fn request(&self, i: usize, page: &mut Page, sockets: &mut Sockets) -> anyhow::Result<()> {
        let (topic, mut out) = (self.topic(i), Vec::new());
        page.requests += 1;
        page.awaited = 1;
        match self.request {
            Request::Events => {
                browsers::put_push(&topic, "m", &payload(i, page.requests), &mut out)
            }
            Request::Presence => {
                let metadata = format!(r#"{{"x":{}}}"#, page.requests);
                browsers::put_push(&topic, "track", metadata.as_bytes(), &mut out);
            }
            Request::Connections => return self.connect(i, sockets),
            Request::Joins | Request::Resumes => {
                browsers::put_push(&topic, "phx_leave", b"{}", &mut out);
                out.extend(self.join(i));
                page.awaited += self.frames_of_join();
            }
        }
        sockets.send(i, &out)
    }

    fn run(&self, is_over: impl Fn() -> bool) -> anyhow::Result<()> {
        let count = self.rooms * (self.members + self.listeners);
        let mut pages = vec![Page { awaited: self.frames_of_join(), ..Page::default() }; count];
        let (clock, mut sockets, mut retries) = (Clock::new(), Sockets::new()?, VecDeque::new());
        let (mut joined, mut start) = (0, None);
        let (mut done, mut refused, mut frames) = (0_u64, 0_u64, 0_u64);
        while !is_over() {
            for i in sockets.len()..count.min(joined + OPENING_MAX) {
                self.connect(i, &mut sockets)?;
            }
            for i in sockets.ready(READ_TIMEOUT)? {
                let (page, mut is_refused) = (&mut pages[i], false);
                let was_waiting = page.awaited > 0;
                sockets.read(i, |frame| {
                    let reply = browsers::reply(frame);
                    let is_missed = self.request == Request::Resumes
                        && memmem::find(frame, br#","message","#).is_some();
                    is_refused |= reply == Some(false);
                    ensure!(page.has_joined || !is_refused, unexpected(frame));
                    let is_awaited = reply.is_some() || is_missed;
                    page.awaited = page.awaited.saturating_sub(usize::from(is_awaited));
                    frames += 1;
                    Ok(())
                })?;
                if is_refused {
                    refused += 1;
                    retries.push_back((clock.now() + RETRY_TIME, i));
                } else if was_waiting && page.awaited == 0 && page.has_joined {
                    done += 1;
                    self.request(i, page, &mut sockets)?;
                } else if was_waiting && page.awaited == 0 {
                    page.has_joined = true;
                    joined += 1;
                }
            }
            let now = clock.now();
            if joined == count && start.is_none() {
                (start, frames) = (Some(now), 0);
                retries.extend((0..count).filter(|i| self.is_busy(*i)).map(|i| (now, i)));
                output::line("ready")?;
            }
            while let Some((_, i)) = retries.front().copied().filter(|(due, _)| *due <= now) {
                retries.pop_front();
                self.request(i, &mut pages[i], &mut sockets)?;
            }
        }
        ensure!(done > 0, "the node accepted no request, and refused {refused}");
        let seconds = start.map_or(0.0, |start| (clock.now() - start).as_secs_f64());
        let [done, refused, frames] = [done, refused, frames].map(|count| count as f64 / seconds);
        output::line(
            &json!({ "requests": done, "refusals": refused, "frames": frames }).to_string(),
        )?;
        Ok(())
    }
}

/// A page of a crowd.
#[derive(Debug, Clone, Default)]
struct Visitor {
    has_joined: bool,
    /// Index of the page's node.
    node: usize,
    received: usize,
}

impl Crowd {
    /// Connects to one of the nodes that the page has not just lost.
    fn connect(&self, i: usize, page: &mut Visitor, sockets: &mut Sockets) -> anyhow::Result<()> {
        let (number, nodes) = (self.first + i, self.nodes.len());
        let is_new = i == sockets.len();
        page.node = if is_new { number } else { page.node + 1 + number / nodes % (nodes - 1) };
        page.node %= nodes;
        // With its `tab`, a page continues its presence on another node.
        let uri = format!("{PATH}&tab={number:032}");
        let join = browsers::join("all", "", r#""watch":"none","presence":{}"#);
        // One address has too few ports.
        let source = Ipv4Addr::new(127, 0, 0, 2 + (number % 251) as u8);
        sockets.put(
            i,
            Socket::open(self.nodes[page.node], Some(source), &browsers::request(&uri, ""), join)?,
        )
    }

    fn run(&self, is_over: impl Fn() -> bool) -> anyhow::Result<()> {
        ensure!(self.nodes.len() > 1, "a crowd needs two nodes");
        let (mut pages, mut sockets) = (vec![Visitor::default(); self.count], Sockets::new()?);
        let mut unconnected: VecDeque<usize> = (0..self.count).collect();
        let mut lost_node = None;
        // `behind` counts the pages that lack the next one of all messages.
        let (mut joined, mut messages, mut behind) = (0, 0, self.count);
        while !is_over() {
            while self.count - joined - unconnected.len() < OPENING_MAX
                && let Some(i) = unconnected.pop_front()
            {
                self.connect(i, &mut pages[i], &mut sockets)?;
            }
            let joined_before = joined;
            for i in sockets.ready(READ_TIMEOUT)? {
                let (page, mut fault) = (&mut pages[i], None);
                let (had_joined, had) = (page.has_joined, page.received);
                let read = sockets.read(i, |frame| {
                    match browsers::reply(frame) {
                        Some(true) => page.has_joined = true,
                        Some(false) => fault = Some(unexpected(frame)),
                        None if frame.starts_with(br#"[null,null,"all","message","#) => {
                            page.received += 1;
                        }
                        // The death of a node causes a possible gap.
                        None => {}
                    }
                    Ok(())
                });
                ensure!(fault.is_none(), fault.unwrap_or_default());
                ensure!(page.received <= messages + 1, "a page has received a message twice");
                behind -= page.received - had;
                joined += usize::from(!had_joined && page.has_joined);
                match read {
                    Err(_) if page.has_joined && lost_node.is_none_or(|it| it == page.node) => {
                        lost_node = Some(page.node);
                        page.has_joined = false;
                        joined -= 1;
                        unconnected.push_back(i);
                    }
                    // A closed socket can be ready again before its page has a new one.
                    Err(_) if lost_node == Some(page.node) => {}
                    other => other.with_context(|| format!("node {}", self.nodes[page.node]))?,
                }
            }
            // The connections of a killed node end one after another.
            if joined == self.count
                && joined_before < self.count
                && pages.iter().all(|page| Some(page.node) != lost_node)
            {
                output::line("joined")?;
            }
            if behind == 0 {
                (messages, behind) = (messages + 1, self.count);
                output::line("received")?;
            }
        }
        Ok(())
    }
}
