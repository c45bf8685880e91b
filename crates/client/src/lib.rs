//! The Rust client of Waxwing. It keeps one session with the cluster over a gRPC stream.
//!
//! ```no_run
//! use waxwing_client::{Connection, Error, Update};
//!
//! # async fn chat() -> Result<(), Error> {
//! let waxwing = Connection::from_env().await?;
//! let mut room = waxwing.join("room:1", "alice").await?;
//! room.publish("hello").await?;
//! while let Some(update) = room.next().await {
//!     match update? {
//!         Update::Message(message) => println!("{}", message.text()),
//!         other => println!("{other:?}"),
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! The client tries several addresses and reconnects after a break. It then restores its
//! subscriptions, presences and watches. It receives what it has missed on topics with history. It
//! moves to another node without a gap when its node requests that. It batches publishes, and repeats
//! only those with a key. It reports every possible loss: of received messages as an event, and of
//! sent ones in the log and to `Client::on_unconfirmed`.
//!
//! Modules, in reading order:
//!
//! - `handles`, `error`: [`Connection`] and its handles, which applications use
//! - `client`: the session below them, with one queue for all events
//! - `app`, `token`: options and tokens from `WAXWING_APP`
//! - `message`, `presence`, `roster`: events, results and requests
//! - `session`: decides where to connect and what to send, without I/O
//! - `scan`, `codec`, `publish_encoding`: decode and encode frames
//! - `dedup`: drops messages that both connections of a move delivered
//! - `publish_queue`, `event_queue`: publishes to the node, events to the application
//! - `inbox`, `feed`, `catch_up`, `queries`: let a slow reader catch up from history
//! - `unconfirmed`: counts and reports sent messages that may be lost
//! - `dial_options`, `round`, `tcp`, `connect`, `one_task`: find a node, and connect to it
//! - `session_stream`, `reader`, `request_queue`: the parts of one stream
//! - `liveness`, `frame_watch`, `idle_timeout`: notice a silent node, and a proxy's GOAWAY
//! - `driver`: the task that runs the session and its streams
//! - `groups`: groups, requests and services, which have streams of their own
//! - `lease`: leases, which use unary calls
//! - `raw_stream`, `raw_subscriber`, `raw_watcher`: cheap receivers for load generators

#[doc(hidden)]
pub mod app;
mod catch_up;
mod client;
mod codec;
#[doc(hidden)]
pub mod connect;
mod dedup;
mod dial_options;
mod driver;
mod error;
mod event_queue;
mod feed;
mod frame_watch;
mod groups;
mod handles;
mod idle_timeout;
mod inbox;
mod lease;
mod liveness;
mod message;
mod one_task;
mod presence;
mod publish_encoding;
mod publish_queue;
mod queries;
mod raw_stream;
#[doc(hidden)]
pub mod raw_subscriber;
#[doc(hidden)]
pub mod raw_watcher;
mod reader;
mod request_queue;
mod roster;
mod round;
mod scan;
mod session;
mod session_stream;
mod tcp;
#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod tls;
mod token;
mod transport;
mod unconfirmed;

pub use client::{Client, Confirmation, Events, Options};
pub use error::Error;
pub use groups::{Call, Group, Member, Request, RequestError, Serve, Service};
pub use handles::{
    Connection, JoinBuilder, OwnedMessage, Person, PublishBuilder, Room, SubscribeBuilder,
    Subscription, TrackBuilder, Tracked, Update,
};
pub use lease::{
    Acquire, Acquired, Granted, HeldLease, LeaseChange, LeaseEntry, LeaseError, LeaseList,
    LeaseLost, LeaseOwner, LeaseWatch, LeaseWatched, Leases,
};
pub use message::{
    ClientError, Confirm, Event, Gap, GapReason, MemberTrace, Outcome, Publish, Published,
    ServerError, TopicResult,
};
pub use presence::{PresenceCount, PresenceEntry, PresenceEvent, Track, Untrack};
pub use roster::{Changes, Roster};
pub use scan::{Batch, Headers, Message, Messages};
pub use tls::ClientTls;
pub use token::{App, TokenBuilder, literal};

/// Spawns a task on the caller's runtime.
#[expect(clippy::disallowed_methods, reason = "the supervisor is the node's")]
fn spawn(task: impl Future<Output = ()> + Send + 'static) {
    drop(tokio::spawn(task));
}
