//! Opens a gRPC channel to the first node of `--node` that answers.

use std::time::Duration;

use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::transport::{Channel, Endpoint};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use waxwing_client::ClientTls;
use waxwing_client::connect::channel;
use waxwing_config::secrets::reason;

use super::Globals;
use super::service::is_transport_error;
use super::unreachable::unreachable;

/// A channel to the first node that answered.
#[derive(Debug, Clone)]
pub struct Connection {
    pub channel: Channel,
    pub address: String,
}

/// The client's key and namespace, sent with every call. `Debug` does not show the key.
#[derive(Clone, Default)]
pub struct Credentials {
    authorization: Option<MetadataValue<Ascii>>,
    namespace: Option<MetadataValue<Ascii>>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credentials").field("namespace", &self.namespace).finish_non_exhaustive()
    }
}

impl Credentials {
    pub fn of(globals: &Globals) -> anyhow::Result<Self> {
        let authorization = match globals.key()? {
            None => None,
            Some(key) => {
                let bearer = [b"Bearer ".as_slice(), key.expose()].concat();
                let mut value = MetadataValue::try_from(bearer.as_slice()).map_err(|_| {
                    anyhow::anyhow!("read key: it has characters that are invalid in a key")
                })?;
                value.set_sensitive(true);
                Some(value)
            }
        };
        let namespace = match &globals.namespace {
            Some(namespace) => Some(MetadataValue::try_from(namespace.as_str())?),
            None => None,
        };
        Ok(Self { authorization, namespace })
    }
}

impl Interceptor for Credentials {
    fn call(
        &mut self,
        mut request: tonic::Request<()>,
    ) -> Result<tonic::Request<()>, tonic::Status> {
        let metadata = request.metadata_mut();
        if let Some(value) = &self.authorization {
            metadata.insert("authorization", value.clone());
        }
        if let Some(value) = &self.namespace {
            metadata.insert("waxwing-namespace", value.clone());
        }
        Ok(request)
    }
}

/// Connects to the first node of `--node` that answers.
pub async fn connect(globals: &Globals) -> anyhow::Result<Connection> {
    connect_any(&globals.node, globals).await
}

/// Connects to the first of these addresses that answers. Each address has the full timeout, so
/// that a dead node leaves enough time for the next one. If no node answers, the error gives the
/// reason for each address.
pub async fn connect_any(addresses: &[String], globals: &Globals) -> anyhow::Result<Connection> {
    let tls = globals.tls()?;
    globals.warn_of_plaintext(addresses);
    let mut tried = String::new();
    for address in addresses {
        let connect = async {
            let channel = dial(address, tls.as_ref(), globals.timeout).await?;
            expect_answer(channel.clone(), Some(address) == addresses.last()).await?;
            Ok(channel)
        };
        let connected = tokio::time::timeout(globals.timeout, connect).await;
        match connected.unwrap_or_else(|_| Err(timed_out(globals.timeout))) {
            Ok(channel) => return Ok(Connection { channel, address: address.clone() }),
            Err(why) => tried += &format!("\n  {address}: {why}"),
        }
    }
    Err(unreachable(&tried))
}

/// The kernel of a frozen node accepts connections, and the node would carry out a command after
/// its timeout. So a harmless call comes first. A connection that breaks counts as an answer at the
/// last address, where the command's own call explains it.
async fn expect_answer(channel: Channel, is_last: bool) -> Result<(), String> {
    match HealthClient::new(channel).check(HealthCheckRequest::default()).await {
        Err(status) if is_transport_error(&status) && !is_last => Err(root_cause(&status)),
        _ => Ok(()),
    }
}

async fn dial(
    address: &str,
    tls: Option<&ClientTls>,
    timeout: Duration,
) -> Result<Channel, String> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(|_| "this is not an address".to_owned())?
        .initial_connection_window_size(waxwing_base::grpc::TRUSTED_CONNECTION_WINDOW)
        .connect_timeout(timeout);
    channel(&endpoint, tls).await.map_err(|error| root_cause(&error))
}

pub(super) fn timed_out(timeout: Duration) -> String {
    format!("no answer within {}", humantime::format_duration(timeout))
}

/// The innermost cause, such as "connection refused", without the transport errors around it.
fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut cause = error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    cause.downcast_ref::<std::io::Error>().map_or_else(|| cause.to_string(), reason)
}
