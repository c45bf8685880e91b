//! Links: one message stream from this node to each peer, and one from each peer.
//!
//! Each node dials every member and sends its content on that stream. Control frames travel both
//! ways. This crate does not interpret payloads.
//!
//! - `frame`, `codec`, `proof`: frames, their encoding and authentication.
//! - `session`, `sequence`, `window`, `epochs`: protocol state, without I/O.
//! - `windows`, `writer`, `stream`: a running link, and the state that outlives it.
//! - `dialer`, `fence`, `acceptor`, `handshake`: how links start.
//! - `monitor`: status, metrics and log.
//! - `calls`: requests between members, on separate connections. They also relay links.
//! - `gossip`: datagrams for members without UDP.

mod acceptor;
mod calls;
mod codec;
mod deframer;
mod dialer;
mod directory;
mod epochs;
mod error;
mod fence;
mod frame;
pub mod fuzz;
mod gossip;
mod guard;
mod handshake;
mod links;
mod monitor;
mod proof;
mod received_bytes;
mod sequence;
mod session;
mod stream;
#[cfg(test)]
mod tests;
mod watch_interest;
mod window;
mod windows;
mod writer;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use bytes::Bytes;
pub use calls::{CallError, CallHandler};
pub use directory::PeerDirectory;
pub use frame::{Refusal, RefusalCode};
pub use links::{HistoryCaller, Links, LinksHandle};
use links::{LinksInner, nonce};
pub use watch_interest::{AnnouncedWatch, PostponedPresences, WatchInterest};
use waxwing_base::types::{ClusterName, Incarnation, LinkEpoch, NodeName};
use waxwing_config::Secret;
use waxwing_config::limits::{HEADERS_CEILING, PAYLOAD_CEILING};
use waxwing_runtime::tls::Tls;

/// Longest frame that an authenticated peer may send. A longer frame ends the link, so sources must
/// keep payloads and items well below this length.
pub const FRAME_LEN_MAX: usize = 8 << 20;

/// A frame has room for the largest message with its topic, names, ids and tags.
const _: () = assert!(PAYLOAD_CEILING + HEADERS_CEILING + (512 << 10) < FRAME_LEN_MAX);

/// Versions of the link protocol that this program supports: its own, and that of the last release.
/// Each release has a new one, so that the release after the next can refuse it.
pub const VERSIONS: RangeInclusive<u32> = 5..=6;

const SERVICE_NAME: &str = "waxwing.peer.v1.Link";
const OPEN_PATH: &str = "/waxwing.peer.v1.Link/Open";

#[derive(Debug, Clone)]
pub struct LinkConfig {
    /// Must be equal on both nodes.
    pub cluster: ClusterName,
    pub name: NodeName,
    /// The first secret signs proofs, and every secret verifies them. Without secrets, a node only
    /// needs the cluster's name.
    pub secrets: Vec<Secret>,
    /// The ranges of two nodes must overlap.
    pub versions: RangeInclusive<u32>,
    /// All settings must be equal on both nodes.
    pub settings: BTreeMap<String, String>,
    pub limits: LinkLimits,
    /// Links are plaintext if this is `None` or has no certificate for peers.
    pub tls: Option<Tls>,
}

/// Limits of links and of the peer port. Sizes are in bytes.
#[derive(Debug, Clone)]
pub struct LinkLimits {
    /// Time from the connection to a link that is up. The connection is closed after it. A dialer
    /// waits at most `silence`.
    pub handshake: Duration,
    /// Bytes that a caller may send before it is authenticated. The connection is closed at the
    /// limit.
    pub handshake_bytes: usize,
    /// A link ends after this long without a byte from the peer, plus the margin for the distance.
    pub silence: Duration,
    pub ping_every: Duration,
    pub backoff_first: Duration,
    /// Short, because a dial over an unstable network must hit a moment when the peer is reachable.
    /// The membership removes peers that are gone for good.
    pub backoff_most: Duration,
    /// Longest delay of an acknowledgement.
    pub ack_every: Duration,
    /// An acknowledgement is sent early after this many bytes.
    pub ack_bytes: usize,
    /// Size of one batch that the link takes from a source.
    pub chunk_bytes: usize,
    /// Content that HTTP/2 may buffer before it is sent. Other content waits in the source.
    pub ahead_bytes: usize,
    /// Content that may be unacknowledged. Other content waits in the source.
    pub window_bytes: usize,
    /// A summary replaces content that was unacknowledged for this long.
    pub window_age: Duration,
    /// Open connections to the peer port. Further connections are closed.
    pub connections: usize,
    pub stream_window: u32,
    pub connection_window: u32,
    pub http2_frame: u32,
    /// Streams per connection. A link needs one stream, and so does each call. HTTP/2 refuses
    /// further streams.
    pub http2_streams: u32,
    pub http2_headers: u32,
    /// Streams that were reset before they were accepted. The connection is closed at the limit,
    /// which is far above the calls that time out while a node pauses for `silence`.
    pub http2_resets: usize,
}

impl Default for LinkLimits {
    fn default() -> Self {
        Self {
            handshake: Duration::from_secs(10),
            handshake_bytes: 16 << 10,
            silence: Duration::from_secs(3),
            ping_every: Duration::from_secs(1),
            backoff_first: Duration::from_millis(25),
            backoff_most: Duration::from_millis(500),
            ack_every: Duration::from_millis(10),
            ack_bytes: 256 << 10,
            chunk_bytes: 64 << 10,
            ahead_bytes: 256 << 10,
            window_bytes: 64 << 20,
            window_age: Duration::from_secs(30),
            connections: 1_024,
            stream_window: 8 << 20,
            connection_window: waxwing_base::grpc::TRUSTED_CONNECTION_WINDOW,
            http2_frame: 1 << 20,
            http2_streams: 16,
            http2_headers: 8 << 10,
            http2_resets: 16 << 10,
        }
    }
}

/// One of the two directed links between this node and a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Direction {
    /// This node dialed, and sends its content.
    Out,
    /// The peer dialed, and sends its content.
    In,
}

/// One link during one epoch.
#[derive(Debug, Clone)]
pub struct LinkInfo {
    pub peer: NodeName,
    pub incarnation: Incarnation,
    pub direction: Direction,
    pub epoch: LinkEpoch,
    /// The highest of the `VERSIONS` that both nodes support.
    pub version: u32,
    /// The same two incarnations had a link in this direction before.
    pub had_epoch: bool,
    pub resume_state: ResumeState,
}

/// Whether a link continues the content of earlier links between the same two incarnations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResumeState {
    /// One end has no state of an earlier link. Unacknowledged content was dropped.
    Unknown,
    /// The link continues. Content that has not arrived is sent first.
    Kept,
    /// `Direction::Out`: the peer declared the content lost, so this node dropped it. Some of the
    /// peer's subscribers may not have received a gap yet.
    Declared,
}

/// One numbered piece of content. It is encoded once and shared by all links that carry it.
#[derive(Debug, Clone)]
pub struct ContentItem {
    pub bytes: Bytes,
    /// Memory that the item holds until it is acknowledged, as counted by `LinkSource::released`.
    pub cost: usize,
}

/// Provides what a link sends. The link takes it when it can write. One source serves one link
/// epoch.
pub trait LinkSource: Send + Sync + 'static {
    /// Appends control payloads, oldest first, until about `bytes_max`. They are sent before any
    /// content.
    fn take_control(&self, out: &mut Vec<Bytes>, bytes_max: usize);
    /// Appends content until about `bytes_max`. The link numbers the items in this order. Not
    /// called for `Direction::In`.
    fn take_content(&self, out: &mut Vec<ContentItem>, bytes_max: usize);
    /// Taken content of this cost was acknowledged or given up.
    fn released(&self, _cost: usize) {}
    /// Returns the summary that replaces `item` when it expires unacknowledged. The peer delivers
    /// the summary if the item never arrived.
    fn summary(&self, item: &Bytes) -> Bytes {
        item.clone()
    }
    /// `Direction::In`: whether this node declared the peer's outstanding content lost since the
    /// last link. The peer then must not send that content.
    fn all_lost(&self) -> bool {
        false
    }
    /// Control bytes for the next ping. Pings go out every second in each direction.
    fn ping(&self) -> Bytes;
    /// Stores the waker, and wakes it once when `take_control` or `take_content` has something
    /// again. The link registers before it takes, so that it misses nothing.
    fn register(&self, cx: &mut Context<'_>);
}

/// Future that the reader awaits before it reads on.
pub type Pause = Pin<Box<dyn Future<Output = ()> + Send>>;

/// What the reader does after it delivered a frame.
pub enum Pace {
    ReadOn,
    /// Like `ReadOn`, for content without messages. Its acknowledgement waits for the next write.
    AckLater,
    /// Wait until receivers have drained or the delivery has finished. This takes a few
    /// milliseconds at most.
    Wait(Pause),
}

impl std::fmt::Debug for Pace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::ReadOn => "ReadOn",
            Self::AckLater => "AckLater",
            Self::Wait(_) => "Wait",
        })
    }
}

/// Interprets frames. The link's own tasks call it, so it must not block.
pub trait LinkHandler: Send + Sync + 'static {
    /// The link is up, and sends what the returned source provides. For `Direction::In`, the older
    /// epoch's reader has ended before this call.
    fn up(&self, link: &LinkInfo) -> Arc<dyn LinkSource>;
    /// The link is down. No frame of this epoch follows.
    fn down(&self, link: &LinkInfo);
    /// An error means that the frame is invalid. The link closes with this reason, which is
    /// counted.
    fn control(&self, link: &LinkInfo, payload: Bytes) -> Result<(), String>;
    /// Receives items in order, for `Direction::In` only. The link acknowledges them after the
    /// returned `Pace`.
    fn content(&self, link: &LinkInfo, items: Vec<Bytes>) -> Result<Pace, String>;
    /// Content numbers were skipped, or a delivery was cut off. Messages were lost at this place in
    /// the order.
    fn on_sequence_gap(&self, link: &LinkInfo);
    /// Receives the control bytes of a ping.
    fn ping(&self, link: &LinkInfo, payload: Bytes) -> Result<(), String>;
}

/// Provides the state that a link sends, in either direction. State frames have no numbers. They go
/// after control frames and before content. One source serves one link epoch.
pub trait StateSource: Send + Sync + 'static {
    /// Appends payloads, oldest first, until about `bytes_max`.
    fn take_state(&self, out: &mut Vec<Bytes>, bytes_max: usize);
    /// The link writes control frames, so `take_state` can add state that would soon need a write
    /// of its own.
    fn include_postponed(&self) {}
    /// State bytes for the next ping.
    fn ping(&self) -> Bytes;
    /// Like `LinkSource::register`, for `take_state`.
    fn register(&self, cx: &mut Context<'_>);
}

/// Interprets state frames. The link's own tasks call it, so it must not block.
pub trait StateHandler: Send + Sync + 'static {
    fn up(&self, link: &LinkInfo) -> Arc<dyn StateSource>;
    /// The link is down. No frame of this epoch follows.
    fn down(&self, link: &LinkInfo);
    /// An error means that the frame is invalid. The link closes with this reason, which is
    /// counted.
    fn state(&self, link: &LinkInfo, payload: Bytes) -> Result<Pace, String>;
    /// Receives the state bytes of a ping.
    fn ping(&self, link: &LinkInfo, payload: Bytes) -> Result<(), String>;
}

/// Status of one directed link.
#[derive(Debug, Clone)]
pub struct LinkReport {
    pub peer: NodeName,
    pub direction: Direction,
    pub state: LinkState,
    pub rtt: Option<Duration>,
    /// Content that was written on this link or an earlier one, and is not acknowledged.
    pub unacked_bytes: u64,
    pub lag: Option<Duration>,
    /// Items that were written again after a reconnect.
    pub retransmitted: u64,
    pub reconnects: u64,
    /// The link has come up several times in a row, each time only for seconds.
    pub is_restarting: bool,
    /// The last refusal or failure.
    pub problem: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkState {
    Connecting,
    Up,
    Down,
    Refused,
}
