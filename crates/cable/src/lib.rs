//! Turbo Streams over Action Cable's protocol and as Server-Sent Events, without sockets.
//! `waxwing_web` serves them. A stream is the topic with the same name.
//!
//! - `stream` checks Rails' signed stream names, and encodes the messages of a stream.
//! - `socket` decides what the commands of a page mean.
//!
//! Invariant: a page can only receive. Channels that are written in Ruby are refused.

pub mod fuzz;
mod socket;
mod stream;

pub use socket::{CableSocket, SUB_PROTOCOL};
pub use stream::{events, verified_stream};
