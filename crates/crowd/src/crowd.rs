//! All pages, and their sockets. A page has no task: it acts inside the node's reads and writes.
//! So a page never reads slowly, and its CPU time is measured in samples.

use std::io::{self, IoSlice};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use parking_lot::Mutex;
use ring::hmac;
use tokio::sync::mpsc::UnboundedSender;
use waxwing_runtime::tls::memory_socket::MemorySocket;

use crate::page::{Page, Request};

/// The memory that the harness holds for a connected page.
pub(crate) const PAGE_BYTES: usize = size_of::<Mutex<Page>>() + size_of::<Socket>();

/// So many pages connect or leave at the same time. A full accept queue of Linux has as many.
const AT_ONCE: u32 = 4_096;
/// The default of phoenix.js.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
/// The pause between two checks of a condition.
const PAUSE: Duration = Duration::from_millis(5);
/// The longest wait for one page.
const PATIENCE: Duration = Duration::from_secs(120);
/// One in so many pages measures its time. It is a prime, so the samples have all kinds of pages.
const SAMPLED: u32 = 61;
/// A longer sample includes a wait for the processor.
const SAMPLE_MAX: Duration = Duration::from_micros(100);

#[derive(Debug)]
pub(crate) struct Crowd {
    pages: Box<[Mutex<Page>]>,
    token_key: hmac::Key,
    port: UnboundedSender<(Box<dyn MemorySocket>, SocketAddr)>,
    sampled_ns: AtomicU64,
    /// The first thing that a page has not expected.
    failure: OnceLock<String>,
}

impl Crowd {
    pub(crate) fn new(
        count: u32,
        token_secret: &str,
        port: UnboundedSender<(Box<dyn MemorySocket>, SocketAddr)>,
    ) -> &'static Self {
        Box::leak(Box::new(Self {
            pages: (0..count).map(|number| Mutex::new(Page::new(number))).collect(),
            token_key: hmac::Key::new(hmac::HMAC_SHA256, token_secret.as_bytes()),
            port,
            sampled_ns: AtomicU64::new(0),
            failure: OnceLock::new(),
        }))
    }

    /// The estimated time that the pages have used in the node's threads.
    pub(crate) fn cpu_time(&self) -> Duration {
        Duration::from_nanos(self.sampled_ns.load(Relaxed)) * SAMPLED
    }

    /// Each page has an address of its own, as on the internet.
    pub(crate) fn join(&'static self) -> anyhow::Result<()> {
        let connect = |number| {
            let address = Ipv4Addr::from_bits(Ipv4Addr::LOCALHOST.to_bits() + number);
            let socket = Box::new(Socket { crowd: self, number });
            let _ = self.port.send((socket, SocketAddr::from((address, 50_000))));
        };
        self.in_turns("its replies", connect, Page::is_answered)
    }

    /// The pages send heartbeats, evenly spread.
    pub(crate) fn idle(&self, time: Duration) -> anyhow::Result<()> {
        let (began, count) = (Instant::now(), self.pages.len() as u64);
        let due = |at: Duration| (at.div_duration_f64(HEARTBEAT_INTERVAL) * count as f64) as u64;
        let mut sent = 0;
        while sent < due(time) {
            std::thread::sleep(PAUSE);
            let until = due(began.elapsed().min(time));
            (sent..until).for_each(|it| self.send((it % count) as u32, Request::Heartbeat));
            sent = until;
        }
        self.in_turns("the reply to its heartbeat", drop, Page::is_answered)
    }

    pub(crate) fn receive(&self, count: u32) -> anyhow::Result<()> {
        ensure!(count < u64::BITS, "a page counts at most {} messages", u64::BITS - 1);
        self.in_turns("its messages", drop, |page| page.messages == (1 << count) - 1)
    }

    pub(crate) fn leave(&self) -> anyhow::Result<()> {
        let close = |number| self.send(number, Request::Close);
        self.in_turns("the end of its connection", close, |page| page.is_closed)
    }

    fn send(&self, number: u32, request: Request) {
        let reader = self.pages[number as usize].lock().send(request);
        reader.into_iter().for_each(Waker::wake);
    }

    /// Starts each page, at most `AT_ONCE` ahead of the first one that is not done. Returns when
    /// all are done.
    fn in_turns(
        &self,
        awaited: &str,
        start: impl Fn(u32),
        is_done: impl Fn(&Page) -> bool,
    ) -> anyhow::Result<()> {
        let (count, mut started) = (self.pages.len() as u32, 0);
        for (number, page) in (0..).zip(&self.pages) {
            let until = count.min(number + AT_ONCE);
            (std::mem::replace(&mut started, until)..until).for_each(&start);
            let mut waited = Duration::ZERO;
            while self.failure.get().is_none() && !is_done(&page.lock()) {
                ensure!(waited < PATIENCE, "page {number} has not received {awaited}");
                std::thread::sleep(PAUSE);
                waited += PAUSE;
            }
        }
        match self.failure.get() {
            Some(failure) => bail!("{failure}"),
            None => Ok(()),
        }
    }
}

#[derive(Debug)]
struct Socket {
    crowd: &'static Crowd,
    number: u32,
}

impl Socket {
    fn with_page<T>(&self, act: impl FnOnce(&mut Page) -> T) -> T {
        let began = self.number.is_multiple_of(SAMPLED).then(Instant::now);
        let result = act(&mut self.crowd.pages[self.number as usize].lock());
        if let Some(took) = began.map(|it| it.elapsed()).filter(|it| *it < SAMPLE_MAX) {
            self.crowd.sampled_ns.fetch_add(took.as_nanos() as u64, Relaxed);
        }
        result
    }

    fn fail(&self, what: &str) {
        let _ = self.crowd.failure.set(format!("page {} has received {what}", self.number));
    }
}

impl MemorySocket for Socket {
    fn poll_read_ready(&self, cx: &Context<'_>) -> Poll<()> {
        // Not measured: for a real socket, Tokio does as much.
        self.crowd.pages[self.number as usize].lock().poll_request(cx)
    }

    fn read(&self, free: &mut [u8]) -> io::Result<usize> {
        self.with_page(|page| page.write_request(&self.crowd.token_key, free))
    }

    fn write(&self, slices: &[IoSlice<'_>]) -> usize {
        let receive = |page: &mut Page| {
            slices.iter().try_for_each(|slice| page.receive(slice)).map(|()| page.take_reader())
        };
        match self.with_page(receive) {
            Ok(reader) => reader.into_iter().for_each(Waker::wake),
            Err(unexpected) => self.fail(&unexpected),
        }
        slices.iter().map(|slice| slice.len()).sum()
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        if !self.with_page(Page::close) {
            self.fail("an early end of its connection");
        }
    }
}
