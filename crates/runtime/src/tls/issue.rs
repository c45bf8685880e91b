//! Creates a small certificate authority, and certificates for nodes and clients.
//!
//! Keys are P-256, which every client supports. The caller passes the time, because this module
//! reads no clock.

use rcgen::string::Ia5String;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};
use time::OffsetDateTime;
use waxwing_base::types::{ClusterName, NodeName};

use super::certificate::node_uri;

/// A certificate and its private key, both in PEM.
pub struct Issued {
    pub cert: String,
    pub key: String,
}

impl std::fmt::Debug for Issued {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Issued").finish_non_exhaustive()
    }
}

/// Start and length of the validity.
#[derive(Debug, Clone, Copy)]
pub struct Validity {
    pub unix_s: i64,
    pub days: u32,
}

/// Starts the validity earlier, so that hosts with a slow clock accept the certificate at once.
const BACKDATED_S: i64 = 3_600;
/// Every node certificate has these names, for clients on the same host.
pub const LOCAL: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Creates a self-signed authority.
pub fn authority(name: &str, validity: Validity) -> Result<Issued, String> {
    let mut params = params(name, validity)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let key = KeyPair::generate().map_err(|error| error.to_string())?;
    let cert = params.self_signed(&key).map_err(|error| error.to_string())?;
    Ok(Issued { cert: cert.pem(), key: key.serialize_pem() })
}

/// Signs certificates.
pub struct Authority(pub(super) Issuer<'static, KeyPair>);

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").finish_non_exhaustive()
    }
}

impl Authority {
    /// Reads the authority's certificate and key, both in PEM.
    pub fn read(cert: &str, key: &str) -> Result<Self, String> {
        let key = KeyPair::from_pem(key).map_err(|_| "the key of the authority is invalid")?;
        let issuer = Issuer::from_ca_cert_pem(cert, key)
            .map_err(|_| "the certificate of the authority is invalid")?;
        Ok(Self(issuer))
    }

    /// Creates a certificate for a node. It is valid as a server under `hosts`, and for links in
    /// both directions under the node's name.
    pub fn node(
        &self,
        cluster: &ClusterName,
        node: &NodeName,
        hosts: &[String],
        validity: Validity,
    ) -> Result<Issued, String> {
        let mut params = params(node.as_str(), validity)?;
        let own = LOCAL.iter().map(|host| (*host).to_owned());
        let mut all: Vec<String> = own.chain(hosts.iter().cloned()).collect();
        let mut seen = std::collections::BTreeSet::new();
        all.retain(|host| seen.insert(host.clone()));
        params.subject_alt_names =
            all.iter().map(|host| host_name(host)).collect::<Result<_, _>>()?;
        params.subject_alt_names.push(SanType::URI(text(&node_uri(cluster, node))?));
        self.leaf(
            params,
            &[ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth],
        )
    }

    /// Creates a certificate for a client. It names no node, so that other nodes do not accept it
    /// as one.
    pub fn client(&self, name: &str, validity: Validity) -> Result<Issued, String> {
        let mut params = params(name, validity)?;
        if let Ok(name) = text(name) {
            params.subject_alt_names.push(SanType::DnsName(name));
        }
        self.leaf(params, &[ExtendedKeyUsagePurpose::ClientAuth])
    }

    fn leaf(
        &self,
        mut params: CertificateParams,
        purposes: &[ExtendedKeyUsagePurpose],
    ) -> Result<Issued, String> {
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = purposes.to_vec();
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().map_err(|error| error.to_string())?;
        let cert = params.signed_by(&key, &self.0).map_err(|error| error.to_string())?;
        Ok(Issued { cert: cert.pem(), key: key.serialize_pem() })
    }
}

fn params(name: &str, Validity { unix_s, days }: Validity) -> Result<CertificateParams, String> {
    let at =
        |unix_s| OffsetDateTime::from_unix_timestamp(unix_s).map_err(|error| error.to_string());
    let mut params = CertificateParams::default();
    params.not_before = at(unix_s - BACKDATED_S)?;
    params.not_after = at(unix_s + i64::from(days) * 86_400)?;
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    Ok(params)
}

fn host_name(host: &str) -> Result<SanType, String> {
    match host.parse() {
        Ok(address) => Ok(SanType::IpAddress(address)),
        Err(_) => text(host).map(SanType::DnsName),
    }
}

fn text(text: &str) -> Result<Ia5String, String> {
    Ia5String::try_from(text).map_err(|_| format!("{text:?} is not valid in a certificate"))
}
