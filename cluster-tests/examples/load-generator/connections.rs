//! The sockets of `pubsub`: many subscribers and one publisher, driven by one thread.
//!
//! The generator shares the processors with the servers that it measures. So it reads large blocks
//! and copies only partial frames.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use mio::{Events, Interest, Poll, Token};
use socket2::SockRef;

use crate::protocol::{Channel, Dialect, Inbox, Replies, Target, handshake};

const READ_LEN: usize = 256 * 1024;
/// Number of connections to open at once. A server may accept only a short queue of new
/// connections.
const OPEN_BATCH: usize = 100;
const TIMEOUT: Duration = Duration::from_secs(20);
const PUBLISHER: Token = Token(usize::MAX);

fn connect(address: SocketAddr) -> anyhow::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&address, TIMEOUT)
        .with_context(|| format!("connect to {address}"))?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    // Reset the connection on close. 10,000 connections in TIME_WAIT would leave no ports for the
    // next run.
    SockRef::from(&stream).set_linger(Some(Duration::ZERO))?;
    Ok(stream)
}

#[derive(Debug)]
struct Subscriber {
    stream: mio::net::TcpStream,
    inbox: Inbox,
    /// The beginning of an incomplete frame.
    partial: Vec<u8>,
    /// Whether `Subscribers::unfinished` contains this subscriber.
    unfinished: bool,
}

/// All connections that subscribe.
#[derive(Debug)]
pub(crate) struct Subscribers {
    all: Vec<Subscriber>,
    poll: Poll,
    events: Events,
    /// Subscribers whose sockets may have more data than was read.
    unfinished: Vec<usize>,
    buffer: Vec<u8>,
}

impl Subscribers {
    /// Opens `count` connections and waits until each subscription is acknowledged. `channel_of`
    /// returns the channel of a subscriber.
    pub(crate) fn open(
        target: &Target<'_>,
        count: usize,
        channel_of: impl Fn(usize) -> std::sync::Arc<Channel>,
    ) -> anyhow::Result<Self> {
        let poll = Poll::new()?;
        let mut all = Vec::with_capacity(count);
        let mut buffer = vec![0; READ_LEN];
        while all.len() < count {
            let mut opening = Vec::new();
            for i in all.len()..count.min(all.len() + OPEN_BATCH) {
                let mut stream = connect(target.of_subscriber(i))?;
                let channel = channel_of(i);
                stream.write_all(&channel.subscribe)?;
                opening.push((stream, channel));
            }
            for (mut stream, channel) in opening {
                let (inbox, partial) = subscribed(&mut stream, &channel, &mut buffer)?;
                stream.set_nonblocking(true)?;
                let mut stream = mio::net::TcpStream::from_std(stream);
                poll.registry().register(&mut stream, Token(all.len()), Interest::READABLE)?;
                all.push(Subscriber { stream, inbox, partial, unfinished: false });
            }
        }
        Ok(Self { all, poll, events: Events::with_capacity(1024), unfinished: Vec::new(), buffer })
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// Number of messages that the slowest subscriber has received.
    pub(crate) fn least(&self) -> u64 {
        self.all.iter().map(|subscriber| subscriber.inbox.received).min().unwrap_or(0)
    }

    pub(crate) fn delivered(&self) -> u64 {
        self.all.iter().map(|subscriber| subscriber.inbox.received).sum()
    }

    pub(crate) fn have_probes(&self) -> bool {
        self.all.iter().all(|subscriber| subscriber.inbox.probes > 0)
    }

    /// Reads available data of the subscribers and the publisher. Waits for at most `wait` if there
    /// is none.
    pub(crate) fn read_available(
        &mut self,
        channel: &Channel,
        publisher: &mut Publisher,
        wait: Duration,
        mut each: impl FnMut(u64),
    ) -> anyhow::Result<()> {
        let wait = if self.unfinished.is_empty() { wait } else { Duration::ZERO };
        match self.poll.poll(&mut self.events, Some(wait)) {
            Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(()),
            other => other?,
        }
        let mut ready = std::mem::take(&mut self.unfinished);
        for event in &self.events {
            match event.token() {
                PUBLISHER => {
                    publisher.writable |= event.is_writable();
                    if event.is_readable() {
                        publisher.read(&mut self.buffer)?;
                    }
                }
                Token(i) if !self.all[i].unfinished => ready.push(i),
                Token(_) => {}
            }
        }
        for i in ready {
            let subscriber = &mut self.all[i];
            let more = subscriber.read(channel, &mut self.buffer, &mut each);
            subscriber.unfinished = more.with_context(|| format!("subscriber {i}"))?;
            if subscriber.unfinished {
                self.unfinished.push(i);
            }
        }
        Ok(())
    }
}

impl Subscriber {
    /// Reads once and returns whether there may be more data. A short read empties the socket, and
    /// new data causes another event.
    fn read(
        &mut self,
        channel: &Channel,
        buffer: &mut [u8],
        each: &mut impl FnMut(u64),
    ) -> anyhow::Result<bool> {
        let kept = self.partial.len();
        buffer[..kept].copy_from_slice(&self.partial);
        let read = match self.stream.read(&mut buffer[kept..]) {
            Ok(0) => bail!("the server closed the connection"),
            Ok(read) => read,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(true),
            Err(error) => return Err(error.into()),
        };
        let end = kept + read;
        let taken = self.inbox.take(channel, &buffer[..end], each)?;
        self.partial.clear();
        self.partial.extend_from_slice(&buffer[taken..end]);
        if self.inbox.pings > 0 {
            self.inbox.pings = 0;
            self.stream.write_all(b"PONG\r\n")?;
        }
        Ok(end == buffer.len())
    }
}

fn subscribed(
    stream: &mut TcpStream,
    channel: &Channel,
    buffer: &mut [u8],
) -> anyhow::Result<(Inbox, Vec<u8>)> {
    let mut inbox = Inbox::default();
    let mut partial = Vec::new();
    while !inbox.subscribed {
        let read = stream.read(buffer).context("wait for the acknowledgement of a subscription")?;
        ensure!(read > 0, "the server closed a subscriber's connection");
        partial.extend_from_slice(&buffer[..read]);
        let taken = inbox.take(channel, &partial, |_| ())?;
        partial.drain(..taken);
    }
    Ok((inbox, partial))
}

/// The connection that publishes.
#[derive(Debug)]
pub(crate) struct Publisher {
    stream: mio::net::TcpStream,
    dialect: Dialect,
    /// Complete frames, written up to `at`.
    out: Vec<u8>,
    at: usize,
    writable: bool,
    replies: Replies,
    partial: Vec<u8>,
}

impl Publisher {
    pub(crate) fn open(target: &Target<'_>, subscribers: &Subscribers) -> anyhow::Result<Self> {
        let mut stream = connect(target.publisher)?;
        let dialect = target.dialect;
        let (request, response) = handshake(dialect);
        stream.write_all(request.as_bytes())?;
        let mut received = Vec::new();
        while !received.ends_with(response.as_bytes()) {
            let mut byte = [0];
            ensure!(stream.read(&mut byte)? > 0, "the server closed the publisher's connection");
            received.push(byte[0]);
        }
        stream.set_nonblocking(true)?;
        let mut stream = mio::net::TcpStream::from_std(stream);
        let interest = Interest::READABLE | Interest::WRITABLE;
        subscribers.poll.registry().register(&mut stream, PUBLISHER, interest)?;
        Ok(Self {
            stream,
            dialect,
            out: Vec::new(),
            at: 0,
            writable: true,
            replies: Replies::default(),
            partial: Vec::new(),
        })
    }

    /// Whether all frames have been written.
    pub(crate) fn is_idle(&self) -> bool {
        self.at == self.out.len()
    }

    /// Returns the buffer for new frames. Call this only while the publisher is idle.
    pub(crate) fn frames(&mut self) -> &mut Vec<u8> {
        debug_assert!(self.is_idle());
        self.out.clear();
        self.at = 0;
        &mut self.out
    }

    pub(crate) fn write(&mut self) -> anyhow::Result<()> {
        while self.writable && !self.is_idle() {
            match self.stream.write(&self.out[self.at..]) {
                Ok(written) => self.at += written,
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.writable = false,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error).context("write to the publisher's connection"),
            }
        }
        Ok(())
    }

    fn read(&mut self, buffer: &mut [u8]) -> anyhow::Result<()> {
        loop {
            let kept = self.partial.len();
            buffer[..kept].copy_from_slice(&self.partial);
            let end = match self.stream.read(&mut buffer[kept..]) {
                Ok(0) => bail!("the server closed the publisher's connection"),
                Ok(read) => kept + read,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error).context("read from the publisher's connection"),
            };
            let taken = self.replies.take(self.dialect, &buffer[..end])?;
            self.partial.clear();
            self.partial.extend_from_slice(&buffer[taken..end]);
            if self.replies.pings > 0 {
                self.replies.pings = 0;
                // `out` ends with a complete frame, so the reply can follow it.
                self.out.extend_from_slice(b"PONG\r\n");
            }
        }
    }

    /// Returns a writer for a thread that writes at its own pace. Nothing else may write while it
    /// exists.
    pub(crate) fn writer(&self) -> io::Result<Writer> {
        use std::os::fd::AsFd as _;
        let stream = TcpStream::from(self.stream.as_fd().try_clone_to_owned()?);
        Ok(Writer { stream })
    }

    /// Whether every publish has a reply. NATS sends none.
    pub(crate) fn replied_to(&self, sent: u64) -> bool {
        self.dialect == Dialect::Nats || self.replies.count >= sent
    }
}

#[derive(Debug)]
pub(crate) struct Writer {
    stream: TcpStream,
}

impl Writer {
    /// Writes a frame. Calls `wait` while the socket accepts no more data.
    pub(crate) fn write(&mut self, frame: &[u8], wait: impl Fn()) -> io::Result<()> {
        let mut rest = frame;
        while !rest.is_empty() {
            match self.stream.write(rest) {
                Ok(written) => rest = &rest[written..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => wait(),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
