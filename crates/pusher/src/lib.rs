//! Version 7 of Pusher's protocol, without sockets. `waxwing_web` serves it.
//!
//! | Pusher | Waxwing |
//! | --- | --- |
//! | key | an app and one of its namespaces |
//! | channel | the topic with the same name |
//! | socket id | the id of the session |
//! | member | a presence whose key is the user's id, and whose metadata is `channel_data` |
//! | cache | history with one message |
//!
//! - `socket` decides what the messages of a page mean, and `frames` encodes those of the node.
//! - `api` checks and decodes the HTTP requests of backends.
//! - `names` has the names of channels, events and sockets.
//!
//! Invariant: only the node sends events whose names begin with `pusher:` or `pusher_internal:`.

pub mod api;
mod command;
mod frames;
pub mod fuzz;
mod names;
mod socket;

pub use command::{Command, EventHead, Subscription};
pub use frames::member_meta;
pub use names::ChannelKind;
pub use socket::{PusherSocket, check_version, unknown_key};

/// The WebSocket subprotocol that the client for Swift offers.
pub const SUB_PROTOCOL: &str = "pusher-channels-protocol-7";
