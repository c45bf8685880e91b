//! The TLS options of libpq.
//!
//! | `sslmode` | Encrypts | Checks the authority | Checks the name |
//! | --- | --- | --- | --- |
//! | `disable` | no | no | no |
//! | `allow`, `prefer` | if the server can | with `sslrootcert` | no |
//! | `require` | yes | with `sslrootcert` | no |
//! | `verify-ca` | yes | yes | no |
//! | `verify-full` | yes | yes | yes |

use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;
use waxwing_config::secrets::{read_private, read_public};

#[derive(Debug, Default)]
pub(crate) struct TlsOptions {
    mode: Option<String>,
    roots: Option<String>,
    certificate: Option<String>,
    key: Option<String>,
}

impl TlsOptions {
    /// Returns false if the option does not concern TLS.
    pub(crate) fn set(&mut self, name: &str, value: &str) -> bool {
        let option = match name {
            "sslmode" => &mut self.mode,
            "sslrootcert" => &mut self.roots,
            "sslcert" => &mut self.certificate,
            "sslkey" => &mut self.key,
            _ => return false,
        };
        *option = Some(value.to_owned());
        true
    }

    /// Any customer of a public authority has a valid certificate, so its name must be checked.
    fn checks_name(&self) -> bool {
        self.mode.as_deref() == Some("verify-full") || self.roots.as_deref() == Some("system")
    }

    pub(crate) fn mode(&self) -> Result<SslMode, String> {
        match self.mode.as_deref() {
            Some("disable") => Ok(SslMode::Disable),
            None | Some("allow" | "prefer") if !self.checks_name() => Ok(SslMode::Prefer),
            Some("verify-ca") if self.roots.is_none() => {
                Err("sslmode=verify-ca needs an authority; add sslrootcert=FILE".to_owned())
            }
            None | Some("allow" | "prefer" | "require" | "verify-ca" | "verify-full") => {
                Ok(SslMode::Require)
            }
            Some(_) => {
                Err("sslmode must be disable, prefer, require, verify-ca or verify-full".to_owned())
            }
        }
    }

    pub(crate) fn connector(&self) -> Result<MakeRustlsConnect, String> {
        let checks_name = self.checks_name();
        let trusted = match self.roots.as_deref() {
            None if !checks_name => None,
            None | Some("system") => Some(rustls_native_certs::load_native_certs().certs),
            Some(path) => Some(certificates("sslrootcert", path)?),
        };
        let roots = trusted.map(|trusted| {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(trusted);
            roots
        });
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let algorithms = provider.signature_verification_algorithms;
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Verifier {
                roots,
                checks_name,
                algorithms,
            }));
        let config = match (&self.certificate, &self.key) {
            (None, None) => builder.with_no_client_auth(),
            (Some(certificate), Some(path)) => {
                let text = read_private(Path::new(path)).map_err(|why| format!("sslkey: {why}"))?;
                let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| {
                    format!("sslkey: {path} must have a PEM key without a password")
                })?;
                builder
                    .with_client_auth_cert(certificates("sslcert", certificate)?, key)
                    .map_err(|error| format!("sslcert and sslkey do not fit: {error}"))?
            }
            _ => return Err("sslcert and sslkey need each other; name both files".to_owned()),
        };
        Ok(MakeRustlsConnect::new(config))
    }
}

fn certificates(option: &str, path: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = read_public(Path::new(path)).map_err(|why| format!("{option}: {why}"))?;
    let all: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(text.trim_start_matches('\u{feff}').as_bytes()).collect();
    (all.ok().filter(|all| !all.is_empty()))
        .ok_or_else(|| format!("{option}: {path} has no certificate; name a PEM file"))
}

#[derive(Debug)]
struct Verifier {
    /// `None` accepts any certificate.
    roots: Option<RootCertStore>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Some(roots) = &self.roots {
            let (parsed, all) = (ParsedCertificate::try_from(certificate)?, self.algorithms.all);
            verify_server_cert_signed_by_trust_anchor(&parsed, roots, chain, now, all)?;
            if self.checks_name {
                verify_server_name(&parsed, name)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
