//! The authority that a cluster secret yields, and the certificate that a node issues with it.
//!
//! The authority's key is Ed25519, which is a seed of 32 bytes and signs without random numbers. So
//! equal seeds give equal certificates, byte for byte. Clients keep this certificate: its name and
//! key must never change.

use std::fmt;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ED25519, date_time_ymd,
};
use rustls::pki_types::{PrivatePkcs8KeyDer, UnixTime};
use sha2::{Digest as _, Sha256};
use waxwing_base::types::{ClusterName, NodeName};

use super::issue::{Authority, Validity};
use super::material::{InvalidValue, Material, Part, Pems, digest};

/// What precedes the seed in a private key of the format PKCS#8 (RFC 8410, section 7).
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
const DAY_S: i64 = 86_400;
/// Longer than the 14 days before its expiry in which the status and alerts report a certificate.
const VALID_DAYS: u32 = 21;

pub struct DerivedAuthority {
    certificate: rcgen::Certificate,
    signer: Authority,
}

impl fmt::Debug for DerivedAuthority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DerivedAuthority").finish_non_exhaustive()
    }
}

impl DerivedAuthority {
    pub fn new(seed: &[u8; 32]) -> Result<Self, String> {
        let pkcs8 = PrivatePkcs8KeyDer::from([PKCS8_PREFIX, seed].concat());
        let key = KeyPair::from_pkcs8_der_and_sign_algo(&pkcs8, &PKCS_ED25519)
            .map_err(|error| error.to_string())?;
        // Clients find an authority by its name, and have two while a secret is replaced.
        let hash = Sha256::digest(key.public_key_raw());
        let id: String = hash.iter().take(6).map(|byte| format!("{byte:02x}")).collect();
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, format!("waxwing {id}"));
        params.serial_number = Some(1.into());
        params.not_before = date_time_ymd(2000, 1, 1);
        params.not_after = date_time_ymd(2200, 1, 1);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let certificate = params.self_signed(&key).map_err(|error| error.to_string())?;
        Ok(Self { certificate, signer: Authority(Issuer::new(params, key)) })
    }

    pub fn der(&self) -> &[u8] {
        self.certificate.der()
    }

    pub fn pem(&self) -> String {
        self.certificate.pem()
    }
}

/// The days since 1970. A node issues a new certificate when this number changes.
pub fn today() -> i64 {
    i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX) / DAY_S
}

/// What a node's certificate is made of, except for its random key.
#[derive(Clone, Copy)]
pub struct Derivation<'a> {
    /// The first authority signs. Links trust all.
    pub seeds: &'a [[u8; 32]],
    pub hosts: &'a [String],
    /// See [`today`].
    pub day: i64,
    pub client_ca: Option<&'a str>,
    /// Further authorities that links trust.
    pub peer_ca: Option<&'a str>,
}

impl fmt::Debug for Derivation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Derivation").field("hosts", &self.hosts).finish_non_exhaustive()
    }
}

impl Derivation<'_> {
    /// Issues the node's certificate. Equal derivations have equal digests.
    pub fn issue(
        self,
        cluster: &ClusterName,
        node: &NodeName,
    ) -> Result<Material, Vec<InvalidValue>> {
        let Self { seeds, hosts, day, client_ca, peer_ca } = self;
        let invalid = |what| vec![InvalidValue { part: Part::Cert, what }];
        let authorities: Vec<_> =
            seeds.iter().map(DerivedAuthority::new).collect::<Result<_, _>>().map_err(invalid)?;
        let first = authorities.first().ok_or_else(|| invalid("has no secret".to_owned()))?;
        // Valid since yesterday, for hosts with a slow clock.
        let validity = Validity { unix_s: (day - 1) * DAY_S, days: VALID_DAYS + 1 };
        let own = first.signer.node(cluster, node, hosts, validity).map_err(invalid)?;
        let mut trusted: String = authorities.iter().map(DerivedAuthority::pem).collect();
        if let Some(peer_ca) = peer_ca {
            // Among the other authorities, a file without one would go unnoticed.
            waxwing_base::pem::ders(peer_ca)
                .map_err(|what| vec![InvalidValue { part: Part::PeerCa, what }])?;
            trusted += peer_ca;
        }
        let pems = Pems { cert: &own.cert, key: &own.key, client_ca, peer_ca: Some(&trusted) };
        let mut material = Material::validate(pems, cluster, node)?;
        material.digest =
            digest(Pems { cert: &format!("{day} {}", hosts.join(" ")), key: "", ..pems });
        Ok(material)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_changes_with_secrets_hosts_and_day() {
        let (cluster, node) = (ClusterName::parse("c").unwrap(), NodeName::parse("a").unwrap());
        let issue = |derivation: Derivation<'_>| derivation.issue(&cluster, &node).unwrap();
        let (seeds, day) = ([[1; 32], [2; 32]], today());
        let base = Derivation { seeds: &seeds, hosts: &[], day, client_ca: None, peer_ca: None };
        assert_eq!(issue(base).digest(), issue(base).digest());
        assert_eq!(issue(base).not_after(), (day + 21) * DAY_S);
        for other in [
            Derivation { seeds: &seeds[..1], ..base },
            Derivation { seeds: &[[2; 32], [1; 32]], ..base },
            Derivation { hosts: &["a.example.com".to_owned()], ..base },
            Derivation { day: day - 1, ..base },
        ] {
            assert_ne!(issue(other).digest(), issue(base).digest(), "{other:?}");
        }
    }
}
