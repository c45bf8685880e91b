//! TLS for client ports and links. Nodes without TLS never use this module.
//!
//! - `certificate` reads certificates, and `issue` creates them.
//! - `derived` makes an authority and a node's certificate from the cluster secrets.
//! - `material` checks the TLS files of a node and prepares handshakes.
//! - `peer` verifies the certificates of other nodes.
//! - `accepted` is a server stream that does its handshake during the first read or write.
//! - `client_socket` is a non-blocking socket that several tasks can use. `input` and `output` have its
//!   buffers. A benchmark replaces its connection by a `memory_socket`.
//! - `web` has the certificate of the port for browsers.
//! - `outgoing` connects to servers outside the cluster.
//!
//! Invariants:
//!
//! - A node's certificate has one URI with the node's name, which is compared byte by byte.
//! - A handshake uses the last valid version of the files.
//! - Before the handshake is done, a client can use only a limited amount of memory.

mod accepted;
pub mod certificate;
pub mod client_socket;
mod derived;
pub mod input;
pub mod issue;
mod material;
pub mod memory_socket;
pub mod outgoing;
pub mod output;
mod peer;
#[cfg(test)]
mod tests;
mod web;

use std::io;
use std::sync::{Arc, OnceLock};

use parking_lot::RwLock;
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;
use waxwing_base::types::NodeName;

use crate::net::Stream;
pub(crate) use accepted::ServerStream;
pub use accepted::{HANDSHAKE_BYTES_MAX, count_failure};
pub use derived::{Derivation, DerivedAuthority, today};
pub use material::{InvalidValue, Material, Part, Pems};
pub use web::{WebMaterial, WebTls};

/// Returns ring's provider for all TLS of the program. It has no post-quantum key exchange.
#[expect(deprecated, reason = "aws-lc-rs needs a large build of C code")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// A client port. The TLS handshake (ALPN) names its protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Front {
    Grpc,
    Http,
    Redis,
}

impl Front {
    const ALL: [Self; 3] = [Self::Grpc, Self::Http, Self::Redis];

    /// The label in metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Grpc => "grpc",
            Self::Http => "http",
            Self::Redis => "redis",
        }
    }

    fn protocols(self) -> Vec<Vec<u8>> {
        match self {
            Self::Grpc => vec![b"h2".to_vec()],
            Self::Http => vec![b"http/1.1".to_vec()],
            // The Redis protocol has no ALPN name, and clients send none.
            Self::Redis => Vec::new(),
        }
    }
}

/// The current TLS configuration of a node. A reload replaces it. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Tls(Arc<RwLock<Arc<Material>>>);

/// The node name in the caller's certificate. Empty until the handshake is done.
pub type CallerName = Arc<OnceLock<NodeName>>;

impl Tls {
    pub fn new(material: Arc<Material>) -> Self {
        Self(Arc::new(RwLock::new(material)))
    }

    /// Applies to new handshakes. Open connections stay.
    pub fn set(&self, material: Arc<Material>) {
        *self.0.write() = material;
    }

    pub fn material(&self) -> Arc<Material> {
        self.0.read().clone()
    }

    /// For the Redis front, which reads and writes TLS records itself.
    pub fn server(&self, front: Front) -> Arc<ServerConfig> {
        self.material().front(front)
    }

    /// Returns a stream that does the handshake during its first read or write.
    pub fn accept(&self, front: Front, stream: Stream) -> Stream {
        Stream::Other(Box::new(ServerStream::client(self.server(front), stream, front.as_str())))
    }

    /// Like `accept`, for the peer port. Gives the stream back as `Err` if links use no TLS.
    pub fn accept_peer(&self, stream: Stream) -> Result<(Stream, CallerName), Stream> {
        let Some(config) = self.material().peer_acceptor() else { return Err(stream) };
        let name = CallerName::default();
        let accepted = ServerStream::peer(config, stream, name.clone());
        Ok((Stream::Other(Box::new(accepted)), name))
    }

    /// Completes when both nodes are authenticated. Returns the stream unchanged if links use no
    /// TLS.
    pub async fn connect_peer(&self, peer: &NodeName, stream: Stream) -> io::Result<Stream> {
        let Some(config) = self.material().peer_dialer(peer) else { return Ok(stream) };
        // The verifier compares the URI in the certificate. This host name is only needed by the
        // protocol.
        let name = ServerName::try_from("waxwing.invalid").map_err(io::Error::other)?;
        let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
        Ok(Stream::Other(Box::new(stream)))
    }
}
