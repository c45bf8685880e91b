//! Sends signed calls to handlers. A handler is an HTTP address of an application. This crate does
//! not know what a call means: a feature of the node describes that with a [`Protocol`].
//!
//! - `call` is one JSON object for a handler. `transport` sends one or more of them over `http`.
//! - `backend` sends the calls for one handler, with a `queue` and its `health`. `backends` has all
//!   of them.
//! - `report` counts the calls, and logs failures.
//!
//! Invariants:
//!
//! - A handler may receive a call several times, always with the same id.
//! - A backend never sends two calls with the same key at the same time.

mod backend;
mod backends;
mod call;
mod health;
mod http;
mod queue;
mod report;
mod transport;

pub use self::http::HttpTransport;
pub use backend::{Backend, BackendDeps, CallError, GuardedAnswer, KeyGuard, Protocol, Reply};
pub use backends::Backends;
pub use call::{Call, call_id, random_id};
pub use health::Health;
pub use report::{HandlerFailure, HandlerReport};
pub use transport::{Request, RequestError, Transport};
