//! `Connection` and its handles, on top of the session of a `Client`.
//!
//! - `connection`: the calls, and their time limit
//! - `publishing`, `subscription`, `tracked`, `room`: the options and the handle of each call
//! - `update`: the items of the streams
//! - `router`: counts the handles of each name, and passes events to them
//! - `watch`: the people of a topic, which its rooms share
//! - `warnings`: logs the events that concern no handle

mod connection;
mod publishing;
mod room;
mod router;
mod subscription;
mod tracked;
mod update;
mod warnings;
mod watch;

pub use connection::Connection;
pub use publishing::PublishBuilder;
pub use room::{JoinBuilder, Room};
pub(crate) use router::{HandleId, Router};
pub use subscription::{SubscribeBuilder, Subscription};
pub use tracked::{TrackBuilder, Tracked};
pub use update::{OwnedMessage, Person, Update};
