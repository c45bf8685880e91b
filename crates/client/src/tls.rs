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
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, SignatureScheme};
use tokio::io::AsyncBufRead as _;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
pub use waxwing_base::pem::ders;

/// How long to wait for the rejection of a client without a certificate.
const REJECTION_WAIT_MAX: Duration = Duration::from_secs(1);

tokio::task_local! {
    /// Whether the node has requested a client certificate in the current handshake.
    static CERTIFICATE_REQUESTED: Cell<bool>;
}

/// The trusted authority and an optional client certificate. Cheap to clone.
#[derive(Clone)]
pub struct ClientTls(Arc<ClientConfig>);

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
        let mut roots = RootCertStore::empty();
        for der in ders(ca)? {
            roots.add(der).map_err(|_| "contains a certificate that can't be an authority")?;
        }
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
        Ok(Self(Arc::new(config)))
    }

    /// Connects to a node. Its certificate must contain `host`, which is a DNS name or an IP
    /// address.
    pub async fn connect(&self, host: &str, port: u16) -> io::Result<TlsStream<TcpStream>> {
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        let name = ServerName::try_from(bare.to_owned()).map_err(io::Error::other)?;
        let tcp = TcpStream::connect((bare, port)).await?;
        tcp.set_nodelay(true)?;
        let handshake = TlsConnector::from(self.0.clone()).connect(name, tcp);
        // Boxed, because this future and its result are large.
        let (connected, certificate_requested) = Box::pin(note_request(handshake)).await;
        let mut stream = connected?;
        if certificate_requested && is_rejected(&mut stream).await {
            return Err(io::Error::other("the node requires a client certificate"));
        }
        Ok(stream)
    }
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
