//! The TLS options of libpq.
//!
//! | `sslmode` | Encrypts | Checks the authority | Checks the name |
//! | --- | --- | --- | --- |
//! | `disable` | no | no | no |
//! | `allow`, `prefer` | if the server can | with `sslrootcert` | no |
//! | `require` | yes | with `sslrootcert` | no |
//! | `no-verify`, as in node-postgres | yes | no | no |
//! | `verify-ca` | yes | yes | no |
//! | `verify-full` | yes | yes | yes |
//!
//! The manual of PostgreSQL creates certificates that rustls refuses: self-signed authorities,
//! names without `subjectAltName`, and version 1. The verifier accepts the first two. It accepts
//! version 1 only with TLS 1.3, and if it checks no authority.

use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key,
};
use rustls::server::ParsedCertificate;
use rustls::version::{TLS12, TLS13};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
    SupportedProtocolVersion,
};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;
use waxwing_config::secrets::{read_private, read_public};

use crate::address::options::Options;

pub(crate) struct TlsOptions<'a> {
    mode: &'a str,
    roots: Option<&'a str>,
    all: &'a Options,
}

impl<'a> TlsOptions<'a> {
    pub(crate) fn new(all: &'a Options) -> Self {
        let default = if all.get("requiressl") == Some("1") { "require" } else { "prefer" };
        Self { mode: all.get("sslmode").unwrap_or(default), roots: all.get("sslrootcert"), all }
    }

    /// Any customer of a public authority has a valid certificate, so its name must be checked.
    fn checks_name(&self) -> bool {
        self.mode == "verify-full" || self.roots == Some("system")
    }

    pub(crate) fn mode(&self) -> Result<SslMode, String> {
        match self.mode {
            "disable" => Ok(SslMode::Disable),
            "allow" | "prefer" if !self.checks_name() => Ok(SslMode::Prefer),
            "no-verify" if self.roots.is_some() => {
                Err("sslmode=no-verify checks no authority; remove sslrootcert, or use verify-full"
                    .to_owned())
            }
            "verify-ca" if self.roots.is_none() => {
                Err("sslmode=verify-ca needs an authority; add sslrootcert=FILE".to_owned())
            }
            _ => Ok(SslMode::Require),
        }
    }

    fn versions(&self) -> Result<Vec<&'static SupportedProtocolVersion>, &'static str> {
        match ["ssl_min_protocol_version", "ssl_max_protocol_version"].map(|it| self.all.get(it)) {
            [Some("TLSv1.3"), Some("TLSv1.2")] => {
                Err("ssl_min_protocol_version is above ssl_max_protocol_version; remove one")
            }
            [Some("TLSv1.3"), _] => Ok(vec![&TLS13]),
            [_, Some("TLSv1.2")] => Ok(vec![&TLS12]),
            _ => Ok(vec![&TLS13, &TLS12]),
        }
    }

    #[expect(clippy::disallowed_methods, reason = "runs at the start")]
    pub(crate) fn connector(&self) -> Result<MakeRustlsConnect, String> {
        let checks_name = self.checks_name();
        let mut own = Vec::new();
        let trusted = match self.roots {
            _ if self.mode == "disable" => None,
            None if !checks_name => None,
            None | Some("system") => Some(rustls_native_certs::load_native_certs().certs),
            Some(path) => {
                own = certificates("sslrootcert", path)?;
                Some(own.clone())
            }
        };
        let roots = trusted.map(|trusted| {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(trusted);
            roots
        });
        let provider = waxwing_runtime::tls::provider();
        let algorithms = provider.signature_verification_algorithms;
        let builder = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&self.versions()?)
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Verifier {
                roots,
                own,
                checks_name,
                algorithms,
            }));
        let sends_certificate =
            self.mode != "disable" && self.all.get("sslcertmode") != Some("disable");
        let file = |name| self.all.get(name).filter(|_| sends_certificate);
        let mut config = match (file("sslcert"), file("sslkey")) {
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
            _ => return Err("sslcert and sslkey need each other; name both files, or use sslrootcert for an authority".to_owned()),
        };
        config.enable_sni = self.all.get("sslsni") != Some("0");
        if self.all.get("sslnegotiation") == Some("direct") {
            if self.mode()? != SslMode::Require {
                return Err("sslnegotiation=direct needs TLS; set sslmode=require".to_owned());
            }
            config.alpn_protocols = vec![b"postgresql".to_vec()];
        }
        Ok(MakeRustlsConnect::new(config))
    }
}

#[expect(clippy::disallowed_methods, reason = "runs at the start")]
fn certificates(option: &str, path: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = read_public(Path::new(path)).map_err(|why| format!("{option}: {why}"))?;
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    (all.ok().filter(|all| !all.is_empty()))
        .ok_or_else(|| format!("{option}: {path} has no certificate; name a PEM file"))
}

#[derive(Debug)]
struct Verifier {
    /// `None` accepts any certificate.
    roots: Option<RootCertStore>,
    /// The certificates in the file `sslrootcert`.
    own: Vec<CertificateDer<'static>>,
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
            match verify_server_cert_signed_by_trust_anchor(&parsed, roots, chain, now, all) {
                // This error comes after the check of the dates, and has no variant in rustls.
                Err(rustls::Error::InvalidCertificate(CertificateError::Other(error)))
                    if matches!(error.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
                        && self.own.iter().any(|own| own.as_ref() == certificate.as_ref()) => {}
                result => result?,
            }
            let is_common_name = |it: &[u8]| {
                !self.own.is_empty() && it.eq_ignore_ascii_case(name.to_str().as_bytes())
            };
            if self.checks_name && !only_name(certificate).is_some_and(is_common_name) {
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
        let key = fields(certificate).nth(PUBLIC_KEY).ok_or(CertificateError::BadEncoding)?;
        verify_tls13_signature_with_raw_key(message, &key.into(), signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Positions in `fields`.
const SUBJECT: usize = 4;
const PUBLIC_KEY: usize = 5;
/// Object identifiers in DER.
const COMMON_NAME: &[u8] = &[6, 3, 85, 4, 3];
const ALTERNATIVE_NAMES: &[u8] = &[6, 3, 85, 29, 17];

/// Returns the common name of a certificate that has no alternative names.
fn only_name(certificate: &[u8]) -> Option<&[u8]> {
    if certificate.windows(ALTERNATIVE_NAMES.len()).any(|bytes| bytes == ALTERNATIVE_NAMES) {
        return None;
    }
    let mut attributes = children(fields(certificate).nth(SUBJECT)?).flat_map(children);
    let attribute = attributes.find(|it| children(it).next() == Some(COMMON_NAME))?;
    Some(split(children(attribute).nth(1)?)?.0)
}

/// The fields of a certificate, without the optional version.
fn fields(certificate: &[u8]) -> impl Iterator<Item = &[u8]> {
    children(certificate).take(1).flat_map(children).skip_while(|field| field.starts_with(&[0xa0]))
}

/// The values inside a DER value, each with its header.
fn children(value: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = split(value).unwrap_or_default().0;
    std::iter::from_fn(move || {
        let (child, after) = rest.split_at(rest.len() - split(rest)?.1.len());
        rest = after;
        Some(child)
    })
}

/// Returns the content of the first DER value, and the bytes after it.
fn split(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = match bytes {
        [_, length @ ..=0x7f, rest @ ..] | [_, 0x81, length, rest @ ..] => {
            (u16::from(*length), rest)
        }
        [_, 0x82, high, low, rest @ ..] => (u16::from_be_bytes([*high, *low]), rest),
        _ => return None,
    };
    rest.split_at_checked(length.into())
}
