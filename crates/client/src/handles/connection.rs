//! The entry point for applications.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;

use super::{Person, Router, warnings};
use crate::dial_options::DialOptions;
use crate::{
    Call, Client, Error, Group, Leases, Member, Options, Request, RequestError, Serve, Service,
    spawn,
};

const TIMEOUT: Duration = Duration::from_secs(20);

/// A connection to a cluster. It continues on another node when its node fails or drains.
///
/// Clones are cheap and share the session. It closes when the last clone and the last
/// `Subscription`, `Room` and `Tracked` are dropped. Warnings go to `tracing`.
#[derive(Clone)]
pub struct Connection {
    pub(super) client: Client,
    pub(super) router: Arc<Router>,
    pub(super) timeout: Duration,
    pub(super) inbox_bytes: usize,
    node: watch::Receiver<Option<String>>,
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("node", &self.node()).finish_non_exhaustive()
    }
}

impl Connection {
    /// Connects to the cluster of `WAXWING_APP`; see [`Options::from_env`].
    pub async fn from_env() -> Result<Self, Error> {
        Self::open(Options::from_env()?).await
    }

    /// Tries the addresses until a node accepts the session. Each address has 20 seconds.
    pub async fn open(options: Options) -> Result<Self, Error> {
        let dial_options = Arc::new(DialOptions::new(&options, || None)?);
        let (router, inbox_bytes) = (Arc::<Router>::default(), options.inbox_bytes);
        let (client, events) = Client::start(options, dial_options, Some(router.clone())).await?;
        let (current_node, node) = watch::channel(client.node());
        spawn(warnings::log(events, warnings::CurrentNode(current_node)));
        Ok(Self { client, router, timeout: TIMEOUT, inbox_bytes, node })
    }

    /// Returns a clone whose calls fail after this time. The default is 20 seconds. `request`,
    /// `close` and leases have limits of their own.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    pub(super) async fn in_time<T, E: Into<Error>>(
        &self,
        call: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Error> {
        let result = tokio::time::timeout(self.timeout, call).await;
        result.map_err(|_| self.timed_out())?.map_err(Into::into)
    }

    pub(super) fn timed_out(&self) -> Error {
        let limit = humantime::format_duration(self.timeout);
        match self.node() {
            Some(node) => {
                Error::new("timeout", format!("no answer from {node} within {limit}; try again"))
            }
            None => Error::new(
                "no_node",
                format!("no connection within {limit}; check that a node runs"),
            ),
        }
    }

    /// Returns the people in a topic, ordered by key.
    pub async fn who(&self, topic: &str) -> Result<Vec<Person>, Error> {
        self.in_time(self.client.queries().presences(topic)).await.map(Person::all_of)
    }

    /// Waits until a node has all earlier publishes; see [`Client::flush`].
    pub async fn flush(&self) -> Result<(), Error> {
        self.in_time(self.client.flush()).await
    }

    /// Sets the callback for publishes that may be lost; see [`Client::on_unconfirmed`].
    pub fn on_unconfirmed(&self, callback: impl Fn(usize) + Send + Sync + 'static) {
        self.client.on_unconfirmed(callback);
    }

    /// Joins a group; see [`Client::join`].
    pub async fn join_group(&self, group: Group) -> Result<Member, Error> {
        self.in_time(self.client.join(group)).await
    }

    /// Replies to each request with the handler's result; see [`Client::serve`].
    pub async fn serve<F, R, E>(
        &self,
        serve: Serve<'_>,
        handler: impl Fn(Request) -> F + Send + Sync + 'static,
    ) -> Result<Service, Error>
    where
        F: Future<Output = Result<R, E>> + Send + 'static,
        R: Into<Bytes>,
        E: Display,
    {
        self.in_time(self.client.serve(serve, handler)).await
    }

    /// Returns the first reply to a request, within the time limit of the `Call`.
    pub async fn request(&self, call: Call<'_>) -> Result<Bytes, RequestError> {
        self.client.request(call).await
    }

    /// Leases that end with this connection.
    pub fn leases(&self) -> Leases {
        self.client.leases()
    }

    /// The name of the node. `None` while the client reconnects.
    pub fn node(&self) -> Option<String> {
        self.client.node()
    }

    /// Follows [`Self::node`] through breaks, reconnects and moves.
    pub fn watch_node(&self) -> watch::Receiver<Option<String>> {
        let mut node = self.node.clone();
        node.mark_unchanged();
        node
    }

    /// Sends the queued publishes, and ends all handles; see [`Client::close`].
    pub async fn close(&self) -> Result<(), Error> {
        let is_closed = self.router.lock().is_closed;
        if is_closed || self.client.close().await {
            return Ok(());
        }
        Err(Error::new("outcome_unknown", "closed before all publishes and replies were confirmed"))
    }
}
