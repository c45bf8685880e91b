//! Calls to a gRPC service of a node. Each call has a timeout, and its error has a hint if there is
//! one.

use std::time::Duration;

use anyhow::Context as _;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::Globals;
use super::connect::{Connection, Credentials, timed_out};
use super::failure::Hinted;

pub(super) const OTHER_PORT: &str = "check the port: 7400 is for gRPC by default, 7401 for other nodes, 7402 for HTTP, 7403 for Redis clients, 7404 for browsers. If the node uses TLS, set WAXWING_APP or --cluster-secret-file, or check --tls-ca and --client-cert";

pub(super) const GIVE_KEY: &str = "add a key or token that the nodes accept: set WAXWING_APP, run the command in the folder that has the .env of waxwing init, or use --cluster-secret-file FILE, --key-file FILE or WAXWING_KEY";

/// A channel that adds the key and the namespace to each call.
pub(super) type Transport = InterceptedService<Channel, Credentials>;

/// A service of one node. `C` is the generated client.
#[derive(Debug, Clone)]
pub(super) struct Service<C> {
    client: C,
    pub(super) address: String,
    pub(super) timeout: Duration,
    /// Converts the errors of calls.
    pub(super) explain: fn(Status) -> anyhow::Error,
}

impl<C: Clone> Service<C> {
    pub(super) fn new(
        connection: Connection,
        globals: &Globals,
        client: impl FnOnce(Transport) -> C,
    ) -> anyhow::Result<Self> {
        let Connection { channel, address } = connection;
        let client = client(Transport::new(channel, Credentials::of(globals)?));
        Ok(Self { client, address, timeout: globals.timeout, explain: status_error })
    }

    /// The client for one call. Pass the call to `call`.
    pub(super) fn client(&self) -> C {
        self.client.clone()
    }

    /// The same service, for a call that may need this much time.
    pub(super) fn with_min_timeout(&self, min: Duration) -> Self {
        Self { timeout: self.timeout.max(min), ..self.clone() }
    }

    /// Waits for the response. An error starts with `what`.
    pub(super) async fn call<T>(
        &self,
        what: &'static str,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> anyhow::Result<T> {
        let response = within(self.timeout, &self.address, call).await.context(what)?;
        response.map_err(self.explain).context(what)
    }
}

/// Waits for the response of the node at `address`. The outer error is the timeout.
pub(super) async fn within<T>(
    timeout: Duration,
    address: &str,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> anyhow::Result<Result<T, Status>> {
    match tokio::time::timeout(timeout, call).await {
        Ok(response) => Ok(response.map(Response::into_inner)),
        Err(_) => anyhow::bail!("{address}: {}", timed_out(timeout)),
    }
}

/// The node's error code, or an empty text.
pub(super) fn error_code(status: &Status) -> &str {
    status.metadata().get("waxwing-code").and_then(|code| code.to_str().ok()).unwrap_or_default()
}

/// Whether this error comes from the connection and not from a node. The connection broke, or the
/// server does not speak gRPC.
pub(super) fn is_transport_error(status: &Status) -> bool {
    std::error::Error::source(status).is_some()
}

/// Converts a gRPC error to its message, with a hint if there is one. The code is shown only if the
/// message is empty.
#[expect(clippy::needless_pass_by_value, reason = "map_err passes the status by value")]
pub(super) fn status_error(status: Status) -> anyhow::Error {
    let message = match status.message() {
        "" => status.code().description().to_owned(),
        message => message.to_owned(),
    };
    let hint = match status.code() {
        Code::Unauthenticated => GIVE_KEY,
        // The HTTP port and the peer port refuse with errors that tonic can't read. The message is
        // then empty.
        Code::Unimplemented if status.message().is_empty() => OTHER_PORT,
        Code::Unknown | Code::Unavailable | Code::Internal | Code::Cancelled
            if is_transport_error(&status) =>
        {
            OTHER_PORT
        }
        Code::Unimplemented => {
            "the node may have another version; compare it with: waxwing --version"
        }
        _ => return anyhow::Error::msg(message),
    };
    Hinted { what: message, hint: hint.to_owned() }.into()
}
