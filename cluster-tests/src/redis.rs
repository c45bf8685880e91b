//! A Redis client. The methods that return errors are for workloads under faults, and have no time
//! limits. The others are for tests: they panic, and compare the exact bytes of replies.

use std::io;
use std::net::SocketAddr;

use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use waxwing_node::NodeHandle;

use crate::wait::{TIMEOUT, eventually, within};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    Number(i64),
    Bulk(Vec<u8>),
    /// An array, a push, or the keys and values of a map.
    Array(Vec<Reply>),
    /// A status, an error or a null, with its first character.
    Line(String),
}

#[derive(Debug)]
pub struct Redis {
    pub io: BufReader<TcpStream>,
}

impl Redis {
    pub async fn open(address: SocketAddr) -> io::Result<Self> {
        let io = TcpStream::connect(address).await?;
        io.set_nodelay(true)?;
        Ok(Self { io: BufReader::new(io) })
    }

    pub async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.io.write_all(bytes).await
    }

    /// Waits for bytes or the end of the connection. Dropping the future loses nothing.
    pub async fn readable(&mut self) -> io::Result<()> {
        self.io.fill_buf().await.map(drop)
    }

    pub async fn read(&mut self) -> io::Result<Reply> {
        read_reply(&mut self.io).await
    }

    /// Connects to a node in this process.
    pub async fn connect(node: &NodeHandle) -> Self {
        let address = node.bound().redis.expect("the Redis port is on");
        Self::open(address).await.expect("the client connects")
    }

    pub async fn send(&mut self, bytes: &[u8]) {
        self.write(bytes).await.expect("the connection is open");
    }

    pub async fn send_command(&mut self, arguments: &[&[u8]]) {
        self.send(&command(arguments)).await;
    }

    /// Sends a command and returns its reply.
    pub async fn call(&mut self, arguments: &[&[u8]]) -> Reply {
        self.send_command(arguments).await;
        within("the reply arrives", self.read()).await.expect("the connection is open")
    }

    /// Sends a command and returns the first line of its reply.
    pub async fn first_line(&mut self, arguments: &[&str]) -> String {
        let arguments: Vec<&[u8]> = arguments.iter().map(|argument| argument.as_bytes()).collect();
        self.send_command(&arguments).await;
        self.line().await
    }

    /// Returns the next line without its end.
    pub async fn line(&mut self) -> String {
        within("a line arrives", read_line(&mut self.io)).await.expect("the connection is open")
    }

    /// Reads as many bytes as expected and compares them. Leaves later bytes unread.
    pub async fn expect(&mut self, expected: &[u8]) {
        let mut received = vec![0; expected.len()];
        let mut at = 0;
        let read = async {
            while at < received.len() {
                let Ok(count @ 1..) = self.io.read(&mut received[at..]).await else { break };
                at += count;
                if received[at - count..at] != expected[at - count..at] {
                    break;
                }
            }
        };
        // The comparison also reports a timeout.
        let _ = timeout(TIMEOUT, read).await;
        assert!(
            received[..at] == *expected,
            "received {}\nexpected {}",
            received[..at].escape_ascii(),
            expected.escape_ascii()
        );
    }

    pub async fn expect_reply(&mut self, arguments: &[&[u8]], expected: &[u8]) {
        self.send_command(arguments).await;
        self.expect(expected).await;
    }

    /// Repeats a command until it has this reply, because nodes exchange their counts with a delay.
    pub async fn wait_for_reply(&mut self, arguments: &[&[u8]], mut expected: &[u8]) {
        let what = format!("the reply {}", expected.escape_ascii());
        let expected = read_reply(&mut expected).await.expect("the expected reply is complete");
        eventually(&what, async || {
            let reply = self.call(arguments).await;
            if reply == expected { Ok(()) } else { Err(format!("{reply:?}")) }
        })
        .await;
    }

    /// Waits until the node closes the connection. Returns all remaining bytes.
    pub async fn rest(mut self) -> Vec<u8> {
        let mut rest = Vec::new();
        // The node may also reset the connection.
        let _ = within("the connection is closed", self.io.read_to_end(&mut rest)).await;
        rest
    }
}

async fn read_line(io: &mut (impl AsyncBufRead + Unpin)) -> io::Result<String> {
    let mut line = String::new();
    io.read_line(&mut line).await?;
    line.strip_suffix("\r\n").map(str::to_owned).ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
}

async fn read_reply(io: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Reply> {
    let line = read_line(io).await?;
    let number = line.get(1..).and_then(|rest| rest.parse::<i64>().ok());
    match (line.bytes().next(), number) {
        (Some(b':'), Some(number)) => Ok(Reply::Number(number)),
        (Some(b'$'), Some(length @ 0..)) => {
            let mut bytes = vec![0; length as usize + "\r\n".len()];
            io.read_exact(&mut bytes).await?;
            bytes.truncate(length as usize);
            Ok(Reply::Bulk(bytes))
        }
        (Some(mark @ (b'*' | b'>' | b'%')), Some(length @ 0..)) => {
            let mut all = Vec::new();
            for _ in 0..if mark == b'%' { 2 * length } else { length } {
                all.push(Box::pin(read_reply(io)).await?);
            }
            Ok(Reply::Array(all))
        }
        _ => Ok(Reply::Line(line)),
    }
}

/// Returns a command as a client sends it.
pub fn command(arguments: &[&[u8]]) -> Vec<u8> {
    let mut out = format!("*{}\r\n", arguments.len()).into_bytes();
    for argument in arguments {
        push_bulk(&mut out, argument);
    }
    out
}

/// Returns an array as a server sends it. `mark` is `*` or `>`. A part such as `:3` is a number.
pub fn array(mark: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut out = format!("{}{}\r\n", char::from(mark), parts.len()).into_bytes();
    for part in parts {
        match part {
            [b':', ..] => out.extend([part, &b"\r\n"[..]].concat()),
            _ => push_bulk(&mut out, part),
        }
    }
    out
}

fn push_bulk(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(format!("${}\r\n", bytes.len()).as_bytes());
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
}
