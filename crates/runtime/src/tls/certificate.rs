//! Reads certificates, and the names of nodes in them.

use std::net::IpAddr;

use waxwing_base::pem::ders;
use waxwing_base::types::{ClusterName, NodeName};
use x509_parser::extensions::GeneralName;

/// The parts of a certificate that people and verifiers need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    pub subject: String,
    pub issuer: String,
    /// Names and addresses of the hosts that it is valid for.
    pub hosts: Vec<String>,
    pub uris: Vec<String>,
    pub is_ca: bool,
    /// Whether servers and clients may use it. A certificate without this extension is valid for
    /// both.
    pub for_servers: bool,
    pub for_clients: bool,
    /// In seconds since 1970.
    pub not_before: i64,
    pub not_after: i64,
}

impl Certificate {
    pub fn read(der: &[u8]) -> Result<Self, String> {
        let (rest, parsed) = x509_parser::parse_x509_certificate(der)
            .map_err(|_| "is not a certificate".to_owned())?;
        if !rest.is_empty() {
            return Err("has extra bytes after the certificate".to_owned());
        }
        let invalid = |_| "has an invalid extension".to_owned();
        let (mut hosts, mut uris) = (Vec::new(), Vec::new());
        let names = parsed.subject_alternative_name().map_err(invalid)?;
        for name in names.iter().flat_map(|names| &names.value.general_names) {
            match name {
                GeneralName::DNSName(name) => hosts.push((*name).to_owned()),
                GeneralName::IPAddress(bytes) => hosts.extend(address(bytes)),
                GeneralName::URI(uri) => uris.push((*uri).to_owned()),
                _ => {}
            }
        }
        let purposes = parsed.extended_key_usage().map_err(invalid)?.map(|found| found.value);
        let may = |has_purpose: fn(&x509_parser::extensions::ExtendedKeyUsage<'_>) -> bool| {
            purposes.is_none_or(|purposes| purposes.any || has_purpose(purposes))
        };
        Ok(Self {
            subject: parsed.subject().to_string(),
            issuer: parsed.issuer().to_string(),
            hosts,
            uris,
            is_ca: parsed.is_ca(),
            for_servers: may(|purposes| purposes.server_auth),
            for_clients: may(|purposes| purposes.client_auth),
            not_before: parsed.validity().not_before.timestamp(),
            not_after: parsed.validity().not_after.timestamp(),
        })
    }

    /// Reads all certificates of a PEM file. There must be at least one.
    pub fn read_pem(text: &str) -> Result<Vec<Self>, String> {
        ders(text)?.iter().map(|der| Self::read(der)).collect()
    }

    /// The node that the certificate names. Its only URI must have exactly the form of `node_uri`.
    pub fn node(&self) -> Option<(ClusterName, NodeName)> {
        let [uri] = self.uris.as_slice() else { return None };
        let (cluster, node) = uri.strip_prefix(CLUSTER_PREFIX)?.split_once(NODE_INFIX)?;
        Some((ClusterName::parse(cluster).ok()?, NodeName::parse(node).ok()?))
    }

    pub fn is_node(&self, cluster: &ClusterName, node: &NodeName) -> bool {
        self.node().is_some_and(|(its, name)| its == *cluster && name == *node)
    }

    /// Returns why the certificate is not valid at this time. `None` if it is valid.
    pub fn untimely(&self, unix_s: i64) -> Option<String> {
        if self.not_after < unix_s {
            Some(format!("has expired ({})", date(self.not_after)))
        } else if unix_s < self.not_before {
            Some(format!("is not valid before {}", date(self.not_before)))
        } else {
            None
        }
    }
}

const CLUSTER_PREFIX: &str = "waxwing://cluster/";
const NODE_INFIX: &str = "/node/";

/// The URI that names a node in its certificate. Names have no characters that a URI must escape.
pub fn node_uri(cluster: &ClusterName, node: &NodeName) -> String {
    format!("{CLUSTER_PREFIX}{cluster}{NODE_INFIX}{node}")
}

fn address(bytes: &[u8]) -> Option<String> {
    let address = match bytes.len() {
        4 => IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?),
        16 => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
        _ => return None,
    };
    Some(address.to_string())
}

/// `2026-11-27T22:05:00Z`
pub fn date(unix_s: i64) -> String {
    let Ok(seconds) = u64::try_from(unix_s) else { return "before 1970".to_owned() };
    // The latest time in RFC 3339 is in the year 9999.
    let at = std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds.min(253_402_300_799));
    waxwing_base::date::rfc3339_seconds(at)
}
