//! TLS to servers outside the cluster, such as login services and handlers. Their certificates need
//! a certificate authority that the operating system trusts.

use std::io;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, InvalidMessage, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

const NO_ROOTS: &str = "this system has no certificate authorities; install the package ca-certificates, or set SSL_CERT_FILE";
const NO_TLS: &str = "the application speaks http, not https";

/// Reads the certificate authorities that the operating system trusts from their files. Cache the
/// result.
#[expect(clippy::disallowed_methods, reason = "runs in `files::call`")]
pub async fn system_roots() -> Arc<RootCertStore> {
    let load = || {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        roots
    };
    Arc::new(crate::files::call("the system's certificate authorities".as_ref(), load).await)
}

/// Performs the handshake with the server of this name, for HTTP/1.1.
pub(crate) async fn connect(
    tcp: TcpStream,
    host: &str,
    roots: &Arc<RootCertStore>,
) -> io::Result<TlsStream<TcpStream>> {
    if roots.is_empty() {
        return Err(io::Error::other(NO_ROOTS));
    }
    let mut config = ClientConfig::builder_with_provider(super::provider())
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(roots.clone())
        .with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    TlsConnector::from(Arc::new(config)).connect(name, tcp).await.map_err(explain)
}

/// Names the cause if the server has answered without TLS.
fn explain(error: io::Error) -> io::Error {
    let of_tls = error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>());
    let is_plain =
        matches!(of_tls, Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)));
    if is_plain { io::Error::new(error.kind(), NO_TLS) } else { error }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rustls::RootCertStore;
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::{TcpListener, TcpStream};

    use super::{NO_TLS, connect};

    #[tokio::test]
    async fn server_without_tls_is_named_as_cause() {
        let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(issued.cert.der().clone()).unwrap();
        let roots = Arc::new(roots);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = async {
            let mut socket = listener.accept().await.unwrap().0;
            socket.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
            // Open until the client has read the answer.
            socket
        };
        let client = async {
            let tcp = TcpStream::connect(address).await.unwrap();
            connect(tcp, "localhost", &roots).await.map(drop)
        };
        let (_socket, result) = tokio::join!(server, client);
        assert_eq!(result.unwrap_err().to_string(), NO_TLS);
    }
}
