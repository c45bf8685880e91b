//! Action Cable's protocol, and Turbo Streams as Server-Sent Events, without sockets. `waxwing_web`
//! serves them. A stream is the topic with the same name.
//!
//! - `wire` has the commands of pages, and the frames that answer them.
//! - `stream` checks Rails' signed stream names, and encodes the messages of a stream.
//! - `socket` decides what the commands of a page and the answers of Rails mean. `routes` has the
//!   streams of its subscriptions.
//! - `rails` is the JSON that nodes and the gem exchange to run connection and channel classes.
//!
//! Invariant: a page publishes nothing itself. Its actions go to Rails.

pub mod fuzz;
mod rails;
mod routes;
mod socket;
mod stream;
mod wire;

pub use rails::{Answer, Handshake, Request, Status};
pub use socket::{CableSocket, Change, Command};
pub use stream::{events, loss_action, verified_stream};
pub use wire::{SUB_PROTOCOL, bad_frame, close, ping};
