//! How the streams and calls of a client connect to nodes and authenticate.

use std::time::Duration;

use http::HeaderMap;

use crate::{ClientError, ClientTls, Options, connect};

/// The default time in which a try must reach a node.
pub(crate) const DIAL_MAX: Duration = Duration::from_secs(20);

pub(crate) struct DialOptions {
    pub(crate) addresses: Vec<String>,
    pub(crate) tls: Option<ClientTls>,
    pub(crate) timeout: Duration,
    metadata: HeaderMap,
    /// Returns a key that replaces the one in `metadata`.
    current_key: Box<dyn Fn() -> Option<String> + Send + Sync>,
}

impl std::fmt::Debug for DialOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DialOptions").field("addresses", &self.addresses).finish_non_exhaustive()
    }
}

impl DialOptions {
    pub(crate) fn new(
        options: &Options,
        current_key: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> Result<Self, ClientError> {
        for address in &options.addresses {
            connect::endpoint(address, DIAL_MAX)?;
        }
        Ok(Self {
            addresses: options.addresses.clone(),
            tls: options.tls.clone(),
            timeout: DIAL_MAX,
            metadata: connect::metadata(&options.namespace, options.key.as_deref())?,
            current_key: Box::new(current_key),
        })
    }

    /// The headers for a new stream or call.
    pub(crate) fn metadata(&self) -> HeaderMap {
        let mut metadata = self.metadata.clone();
        metadata.extend(connect::metadata("", (self.current_key)().as_deref()).unwrap_or_default());
        metadata
    }
}
