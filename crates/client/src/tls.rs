//! TLS for connections to a node's client ports.

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::ResolvesClientCert;
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, ClientConfig, RootCertStore, SignatureScheme};
use tokio::io::AsyncBufRead as _;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use waxwing_base::app::NODE_NAME;
pub use waxwing_base::pem::ders;

use crate::tcp::{TcpDialer, without_brackets};

/// How long to wait for the rejection of a client without a certificate.
const REJECTION_WAIT_MAX: Duration = Duration::from_secs(1);

/// The error for a node that no derived authority of this client has signed.
pub const OTHER_AUTHORITY: &str = "the node has another authority, so nothing was sent: it belongs to another cluster, or the cluster secret has changed; `waxwing app env` prints the current WAXWING_APP";

tokio::task_local! {
    /// Whether the node has requested a client certificate in the current handshake.
    static CERTIFICATE_REQUESTED: Cell<bool>;
}

type CurrentTls = dyn Fn() -> Option<ClientTls> + Send + Sync;

/// The trusted authority and an optional client certificate. Cheap to clone.
#[derive(Clone)]
pub struct ClientTls {
    config: Arc<ClientConfig>,
    /// Whether the authorities come from cluster secrets.
    is_derived: bool,
    current: Option<Arc<CurrentTls>>,
}

/// Stands in for a client certificate, and records when a node requests one.
#[derive(Debug)]
struct NoCertificate;

impl ResolvesClientCert for NoCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let _ = CERTIFICATE_REQUESTED.try_with(|requested| requested.set(true));
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

impl std::fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClientTls").finish_non_exhaustive()
    }
}

impl ClientTls {
    /// Reads certificates and keys in PEM format. `ca` is the authority that signed the nodes'
    /// certificates. `own` is a client certificate with its key, for nodes that require one.
    pub fn new(ca: &str, own: Option<(&str, &str)>) -> Result<Self, String> {
        Self::trusting(ders(ca)?, own)
    }

    /// Trusts the authorities of cluster secrets. Their certificates have one name, which is
    /// checked for every address.
    pub fn derived(
        authorities: &[CertificateDer<'static>],
        own: Option<(&str, &str)>,
    ) -> Result<Self, String> {
        Ok(Self { is_derived: true, ..Self::trusting(authorities.to_vec(), own)? })
    }

    fn trusting(
        authorities: Vec<CertificateDer<'static>>,
        own: Option<(&str, &str)>,
    ) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        for der in authorities {
            roots.add(der).map_err(|_| "contains a certificate that can't be an authority")?;
        }
        #[expect(deprecated, reason = "aws-lc-rs needs a large build of C code")]
        let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_root_certificates(roots);
        let mut config = match own {
            None => builder.with_client_cert_resolver(Arc::new(NoCertificate)),
            Some((cert, key)) => {
                let key = PrivateKeyDer::from_pem_slice(key.as_bytes())
                    .map_err(|_| "the client key is not a private key in PEM format")?;
                builder
                    .with_client_auth_cert(ders(cert)?, key)
                    .map_err(|_| "the client certificate and the client key do not match")?
            }
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Self { config: Arc::new(config), is_derived: false, current: None })
    }

    /// The same settings for the HTTP port of a node.
    #[must_use]
    pub fn for_http(mut self) -> Self {
        Arc::make_mut(&mut self.config).alpn_protocols = vec![b"http/1.1".to_vec()];
        self
    }

    /// A result of `current` replaces the certificates for one connection.
    #[doc(hidden)]
    #[must_use]
    pub fn reloading(self, current: impl Fn() -> Option<Self> + Send + Sync + 'static) -> Self {
        Self { current: Some(Arc::new(current)), ..self }
    }

    fn current_config(&self) -> Arc<ClientConfig> {
        let Some(Self { mut config, .. }) = self.current.as_ref().and_then(|read| read()) else {
            return Arc::clone(&self.config);
        };
        Arc::make_mut(&mut config).alpn_protocols.clone_from(&self.config.alpn_protocols);
        config
    }

    /// Connects to a node. Its certificate must contain `host`, which is a DNS name or an IP
    /// address, unless the authority is derived.
    pub async fn connect(&self, host: &str, port: u16) -> io::Result<TlsStream<TcpStream>> {
        self.handshake(host, TcpDialer::default().connect(host, port).await?).await
    }

    pub(crate) async fn handshake(
        &self,
        host: &str,
        tcp: TcpStream,
    ) -> io::Result<TlsStream<TcpStream>> {
        let name = if self.is_derived { NODE_NAME } else { without_brackets(host) };
        let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
        let handshake = TlsConnector::from(self.current_config()).connect(name, tcp);
        // Boxed, because this future and its result are large.
        let (connected, certificate_requested) = Box::pin(note_request(handshake)).await;
        let mut stream = match connected {
            Err(error) if self.is_derived && is_other_authority(&error) => {
                return Err(io::Error::other(OTHER_AUTHORITY));
            }
            connected => connected?,
        };
        if certificate_requested && is_rejected(&mut stream).await {
            return Err(io::Error::other("the node requires a client certificate"));
        }
        Ok(stream)
    }
}

fn is_other_authority(error: &io::Error) -> bool {
    matches!(
        error.get_ref().and_then(|error| error.downcast_ref()),
        Some(rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature
        ))
    )
}

/// Awaits a handshake. Returns its result, and whether the node has requested a client certificate.
async fn note_request<T>(handshake: impl Future<Output = T>) -> (T, bool) {
    let noted = async { (handshake.await, CERTIFICATE_REQUESTED.with(Cell::get)) };
    CERTIFICATE_REQUESTED.scope(Cell::new(false), noted).await
}

/// Returns whether the node closes the connection. TLS 1.3 reports a missing certificate only after
/// the handshake, and HTTP/2 would replace this error by a general one.
async fn is_rejected(stream: &mut TlsStream<TcpStream>) -> bool {
    let closed = poll_fn(|cx| {
        let received = Pin::new(&mut *stream).poll_fill_buf(cx);
        received.map(|received| received.map_or(true, <[u8]>::is_empty))
    });
    // A node that does not need the certificate may wait for a request.
    tokio::time::timeout(REJECTION_WAIT_MAX, closed).await.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use tokio::task::yield_now;

    use super::*;

    async fn handshake(requests_certificate: bool) {
        yield_now().await;
        if requests_certificate {
            assert!(NoCertificate.resolve(&[], &[]).is_none());
        }
        yield_now().await;
    }

    #[tokio::test]
    async fn certificate_request_concerns_one_handshake() {
        let (requesting, other) =
            tokio::join!(note_request(handshake(true)), note_request(handshake(false)));
        assert_eq!((requesting.1, other.1), (true, false));
    }
}
