//! Local pub/sub: topics, subscriptions, mailboxes and interest. This module decides which
//! subscribers on this node receive a message, and which peers need a copy.
//!
//! - **Order.** The registry locks a topic while it pushes a batch to all mailboxes and send
//!   queues. All subscribers therefore see the messages of one origin on a topic in the same order.
//!   Messages of one publisher also keep their order across topics.
//! - **Loss.** A full mailbox drops the newest messages and puts one gap with their number in their
//!   place.
//! - **Limits.** Every queue has a limit for the memory that its entries pin.
//! - **History.** Subscribers of a topic with history get what they missed from the logs
//!   (`history`).
//!
//! The module has no sockets, tasks or clocks. Its only side effect is to wake the readers of
//! mailboxes.

pub mod batch;
mod encode;
pub mod gap;
pub mod groups;
pub mod history;
pub mod interest;
pub mod mailbox;
pub mod messages;
pub mod once;
pub mod pattern;
pub mod pieces;
pub mod registry;
pub mod resp;
pub mod split_map;
mod subscribers;
pub mod subscriptions;
pub mod usage;
pub mod web;

pub use batch::{Batch, Origin};
pub use gap::{Gap, GapReason};
pub use mailbox::{Copies, Mailbox};
pub use messages::{Messages, MessagesBuilder, Span};
pub use once::OnceKey;
pub use registry::Registry;
pub use resp::{PatternRun, Resp};
pub use subscriptions::Subscriptions;
pub use web::{WebForm, WebMessage};
