//! The certificate of the port for browsers. It is separate from the node's certificate, because
//! browsers accept no private authority.

use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;
use rustls::ServerConfig;
use rustls::crypto::ring::Ticketer;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{PrivateKeyDer, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use waxwing_base::pem::ders;

use super::certificate::Certificate;
use super::material::{InvalidValue, Material, Part, Pems, digest};

/// A valid certificate and its key, ready for handshakes.
pub struct WebMaterial {
    config: Arc<ServerConfig>,
    not_after: i64,
    digest: [u8; 32],
}

/// The current certificate of the port. A reload replaces it. Cheap to clone.
#[derive(Debug, Clone)]
pub struct WebTls(Arc<RwLock<Arc<WebMaterial>>>);

impl fmt::Debug for WebMaterial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebMaterial").field("not_after", &self.not_after).finish_non_exhaustive()
    }
}

impl WebMaterial {
    pub fn validate(cert: &str, key: &str) -> Result<Self, Vec<InvalidValue>> {
        let invalid = |part, what: String| vec![InvalidValue { part, what }];
        let chain = ders(cert).map_err(|what| invalid(Part::Cert, what))?;
        let certificates = Certificate::read_pem(cert).map_err(|what| invalid(Part::Cert, what))?;
        let now = i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX);
        if let Some(what) = certificates.iter().find_map(|certificate| certificate.untimely(now)) {
            return Err(invalid(Part::Cert, format!("{what}; renew the certificate")));
        }
        let key_der = PrivateKeyDer::from_pem_slice(key.as_bytes())
            .map_err(|_| invalid(Part::Key, "contains no private key in PEM format".to_owned()))?;
        let own = CertifiedKey::from_der(chain, key_der, &super::provider()).map_err(|_| {
            let what =
                "is not the key of the certificate; set a certificate and key that belong together";
            invalid(Part::Key, what.to_owned())
        })?;
        let not_after = certificates.iter().map(|certificate| certificate.not_after).min();
        let digest = digest(Pems { cert, key, client_ca: None, peer_ca: None });
        Self::new(Arc::new(own.into()), not_after.unwrap_or_default(), digest)
            .map_err(|what| invalid(Part::Cert, what))
    }

    /// The node's own certificate, for a proxy that trusts its authority.
    pub fn of_node(node: &Material) -> Result<Self, String> {
        Self::new(node.own.clone(), node.not_after(), node.digest())
    }

    fn new(own: Arc<SingleCertAndKey>, not_after: i64, digest: [u8; 32]) -> Result<Self, String> {
        let mut config = ServerConfig::builder_with_provider(super::provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_no_client_auth()
            .with_cert_resolver(own);
        // Clients that return need no new signature, even if thousands return at once.
        config.ticketer = Ticketer::new().map_err(|error| error.to_string())?;
        // WebSockets need HTTP/1.1.
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Self { config: Arc::new(config), not_after, digest })
    }

    /// Expiry of the certificate chain, in seconds since 1970.
    pub const fn not_after(&self) -> i64 {
        self.not_after
    }

    /// Hash of both files. Equal files have equal hashes.
    pub const fn digest(&self) -> [u8; 32] {
        self.digest
    }
}

impl WebTls {
    pub fn new(material: Arc<WebMaterial>) -> Self {
        Self(Arc::new(RwLock::new(material)))
    }

    /// Applies to new handshakes. Open connections stay.
    pub fn set(&self, material: Arc<WebMaterial>) {
        *self.0.write() = material;
    }

    pub fn material(&self) -> Arc<WebMaterial> {
        self.0.read().clone()
    }

    pub fn server(&self) -> Arc<ServerConfig> {
        self.0.read().config.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::WebMaterial;
    use crate::tls::Part;

    fn certificate() -> (String, String) {
        let rcgen::CertifiedKey { cert, signing_key } =
            rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        (cert.pem(), signing_key.serialize_pem())
    }

    #[test]
    fn key_must_belong_to_certificate() {
        let ((cert, key), (other, _)) = (certificate(), certificate());
        let material = WebMaterial::validate(&cert, &key).unwrap();
        assert_eq!(material.digest(), WebMaterial::validate(&cert, &key).unwrap().digest());
        for (cert, key, part) in [
            (&*other, &*key, Part::Key),
            (&*cert, "", Part::Key),
            ("", &*key, Part::Cert),
            (&*key, &*key, Part::Cert),
        ] {
            let errors = WebMaterial::validate(cert, key).unwrap_err();
            assert_eq!(errors.iter().map(|error| error.part).collect::<Vec<_>>(), [part]);
        }
    }
}
