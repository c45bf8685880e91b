//! Groups, requests and services. They use streams of their own, which are never resumed.
//!
//! - `stream`: opens and reads one such stream
//! - `member`: a membership, which moves from stream to stream
//! - `calls`: the stream that all requests and responses of a client share
//! - `responses`: counts the unconfirmed responses of that stream
//! - `service`: a member that runs a handler for each message

mod calls;
mod codec;
mod member;
mod responses;
mod service;
mod stream;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::event_queue::EventQueue;
use crate::unconfirmed::Reporter;
use calls::Calls;
pub use calls::{Call, RequestError};
pub use member::{Group, Member};
pub use service::{Request, Serve, Service};
pub(crate) use stream::Dialer;

const CLOSE_MAX: Duration = Duration::from_secs(20);

/// The members and calls of one client. Dropping this ends them.
#[derive(Debug)]
pub(crate) struct Groups {
    calls: Arc<Calls>,
    closing: CancellationToken,
    /// The task that has called `close`.
    closer: Arc<OnceLock<Option<tokio::task::Id>>>,
    /// The task of each member and service holds a receiver.
    running: watch::Sender<()>,
}

impl Groups {
    pub(crate) fn new(dialer: Dialer, events: Arc<EventQueue>, reporter: Reporter) -> Self {
        let calls = Arc::new(Calls::new(dialer, events, reporter));
        Self {
            calls,
            closing: CancellationToken::new(),
            closer: Arc::default(),
            running: watch::Sender::default(),
        }
    }

    /// Returns false if a member or a handler has not ended in time.
    pub(crate) async fn close(&self) -> bool {
        self.closer.get_or_init(tokio::task::try_id);
        self.closing.cancel();
        let ended = tokio::time::timeout(CLOSE_MAX, self.running.closed()).await;
        self.calls.close().await;
        ended.is_ok()
    }
}

impl Drop for Groups {
    fn drop(&mut self) {
        self.closing.cancel();
    }
}
