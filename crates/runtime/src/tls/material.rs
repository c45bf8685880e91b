//! Checks the TLS files of a node together, and builds the configuration for handshakes from them.

use std::fmt;
use std::sync::Arc;

use rustls::client::{Resumption, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use sha2::{Digest as _, Sha256};
use waxwing_base::pem::ders;
use waxwing_base::types::{ClusterName, NodeName};

use super::Front;
use super::certificate::{Certificate, node_uri};
use super::peer::{self, PeerVerifier};

/// The ALPN protocol of links, which keeps other protocols off the peer port.
const PEER_PROTOCOL: &[u8] = b"waxwing.peer.v1";

/// Contents of the PEM files.
#[derive(Clone, Copy)]
pub struct Pems<'a> {
    pub cert: &'a str,
    pub key: &'a str,
    pub client_ca: Option<&'a str>,
    pub peer_ca: Option<&'a str>,
}

impl fmt::Debug for Pems<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pems").finish_non_exhaustive()
    }
}

/// The file that an error belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Cert,
    Key,
    ClientCa,
    PeerCa,
}

/// An error in one of the files. It never shows their content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidValue {
    pub part: Part,
    pub what: String,
}

/// The valid TLS files of a node, ready for handshakes.
pub struct Material {
    fronts: [Arc<ServerConfig>; Front::ALL.len()],
    peers: Option<Peers>,
    pub(super) own: Arc<SingleCertAndKey>,
    leaf: Option<CertificateDer<'static>>,
    requires_client_cert: bool,
    not_after: i64,
    authority_not_after: Option<i64>,
    pub(super) digest: [u8; 32],
}

struct Peers {
    acceptor: Arc<ServerConfig>,
    nodes: Arc<PeerVerifier>,
    provider: Arc<CryptoProvider>,
}

impl fmt::Debug for Material {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Material").field("not_after", &self.not_after).finish_non_exhaustive()
    }
}

impl Material {
    pub fn validate(
        pems: Pems<'_>,
        cluster: &ClusterName,
        node: &NodeName,
    ) -> Result<Self, Vec<InvalidValue>> {
        Validation { errors: Vec::new() }.validate(pems, cluster, node)
    }

    pub(super) fn front(&self, front: Front) -> Arc<ServerConfig> {
        self.fronts[front as usize].clone()
    }

    /// Whether the node's certificate is valid for this name or IP address.
    pub fn has_host(&self, host: &str) -> bool {
        let leaf = self.leaf.as_ref().and_then(|leaf| ParsedCertificate::try_from(leaf).ok());
        let name = ServerName::try_from(host.trim_matches(['[', ']'])).ok();
        leaf.zip(name).is_some_and(|(leaf, name)| verify_server_name(&leaf, &name).is_ok())
    }

    /// Whether clients must present a certificate.
    pub const fn requires_client_cert(&self) -> bool {
        self.requires_client_cert
    }

    /// Whether links use TLS.
    pub const fn is_for_peers(&self) -> bool {
        self.peers.is_some()
    }

    /// Expiry of the node's certificate chain, in seconds since 1970. The first certificate to
    /// expire counts.
    pub const fn not_after(&self) -> i64 {
        self.not_after
    }

    /// Expiry of the authority for peers or for clients, whichever is earlier.
    pub const fn authority_not_after(&self) -> Option<i64> {
        self.authority_not_after
    }

    /// Hash of all files. Equal files have equal hashes.
    pub const fn digest(&self) -> [u8; 32] {
        self.digest
    }

    pub(super) fn peer_acceptor(&self) -> Option<Arc<ServerConfig>> {
        self.peers.as_ref().map(|peers| peers.acceptor.clone())
    }

    pub(super) fn peer_dialer(&self, peer: &NodeName) -> Option<ClientConfig> {
        let Peers { nodes, provider, .. } = self.peers.as_ref()?;
        let mut config = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&TLS13])
            .ok()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(nodes.expecting(peer.clone())))
            .with_client_cert_resolver(self.own.clone());
        config.alpn_protocols = vec![PEER_PROTOCOL.to_vec()];
        config.enable_sni = false;
        // Each link authenticates both nodes again.
        config.resumption = Resumption::disabled();
        Some(config)
    }
}

struct Validation {
    errors: Vec<InvalidValue>,
}

impl Validation {
    fn add(&mut self, part: Part, what: impl Into<String>) {
        self.errors.push(InvalidValue { part, what: what.into() });
    }

    fn keep<T>(&mut self, part: Part, result: Result<T, impl fmt::Display>) -> Option<T> {
        result.map_err(|what| self.add(part, what.to_string())).ok()
    }

    fn validate(
        mut self,
        pems: Pems<'_>,
        cluster: &ClusterName,
        node: &NodeName,
    ) -> Result<Material, Vec<InvalidValue>> {
        let provider = super::provider();
        let chain = self.keep(Part::Cert, ders(pems.cert));
        let certificates = self.keep(Part::Cert, Certificate::read_pem(pems.cert));
        let key = PrivateKeyDer::from_pem_slice(pems.key.as_bytes());
        let key = self.keep(Part::Key, key.map_err(|_| "contains no private key in PEM format"));
        let clients = pems.client_ca.and_then(|pem| self.roots(Part::ClientCa, pem));
        let nodes = pems.peer_ca.and_then(|pem| self.roots(Part::PeerCa, pem)).and_then(|roots| {
            self.keep(Part::PeerCa, PeerVerifier::new(cluster.clone(), roots, provider.clone()))
        });
        let (Some(chain), Some(certificates), Some(key)) = (chain, certificates, key) else {
            return Err(self.errors);
        };
        self.check_own(&certificates, pems.peer_ca.is_some(), cluster, node);
        let nodes = nodes.map(Arc::new);
        if let (Some(nodes), true) = (&nodes, self.errors.is_empty()) {
            let accepted = nodes.would_accept(node, &chain, UnixTime::now());
            self.keep(Part::Cert, accepted.map_err(|error| peer::reason(&error)));
        }
        let leaf = chain.first().cloned();
        let own = self.certified(chain, key, &provider);
        let fronts = own.as_ref().and_then(|own| {
            let fronts =
                Front::ALL.map(|front| front_config(front, own, clients.as_ref(), &provider));
            let [grpc, http, redis] = fronts.map(|config| self.keep(Part::ClientCa, config));
            Some([grpc?, http?, redis?])
        });
        let peers = match (&own, nodes) {
            (Some(own), Some(nodes)) => {
                let acceptor = acceptor(own, &nodes, &provider);
                self.keep(Part::PeerCa, acceptor).map(|acceptor| Peers {
                    acceptor,
                    nodes,
                    provider: provider.clone(),
                })
            }
            _ => None,
        };
        let not_after =
            certificates.iter().map(|certificate| certificate.not_after).min().unwrap_or_default();
        match (fronts, own) {
            (Some(fronts), Some(own)) if self.errors.is_empty() => {
                let requires_client_cert = clients.is_some();
                Ok(Material {
                    fronts,
                    peers,
                    own,
                    leaf,
                    requires_client_cert,
                    not_after,
                    authority_not_after: authority_not_after(pems, &certificates),
                    digest: digest(pems),
                })
            }
            _ => Err(self.errors),
        }
    }

    /// Checks the node's own certificate chain.
    fn check_own(
        &mut self,
        chain: &[Certificate],
        for_peers: bool,
        cluster: &ClusterName,
        node: &NodeName,
    ) {
        let now = i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX);
        for untimely in chain.iter().filter_map(|certificate| certificate.untimely(now)) {
            self.add(Part::Cert, format!("{untimely}; create a new one: {}", recipe(node)));
        }
        let Some(leaf) = chain.first() else { return };
        if !leaf.for_servers {
            let recipe = recipe(node);
            self.add(Part::Cert, format!("is not valid for a server; create one: {recipe}"));
        } else if for_peers && !leaf.is_node(cluster, node) {
            let wanted = node_uri(cluster, node);
            let what = match leaf.node() {
                Some((its, name)) => format!("belongs to node {name} of cluster {its}"),
                None => "names no node".to_owned(),
            };
            let recipe = recipe(node);
            self.add(
                Part::Cert,
                format!("{what}; its only URI must be {wanted}; create it: {recipe}"),
            );
        }
    }

    fn roots(&mut self, part: Part, pem: &str) -> Option<Arc<RootCertStore>> {
        let ders = self.keep(part, ders(pem))?;
        let mut roots = RootCertStore::empty();
        for der in ders {
            let added = roots
                .add(der)
                .map_err(|_| "contains a certificate that is not valid for an authority");
            self.keep(part, added)?;
        }
        Some(Arc::new(roots))
    }

    fn certified(
        &mut self,
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
        provider: &CryptoProvider,
    ) -> Option<Arc<SingleCertAndKey>> {
        let key = provider.key_provider.load_private_key(key);
        let key = self.keep(Part::Key, key.map_err(|_| "has a type that TLS does not support"))?;
        let certified = CertifiedKey::new(chain, key);
        let matching = certified.keys_match();
        self.keep(
            Part::Key,
            matching.map_err(
                |_| "is not the key of tls.cert; set a certificate and key that belong together",
            ),
        )?;
        Some(Arc::new(certified.into()))
    }
}

/// A file has two authorities while one replaces the other. Then the issuer of the node's chain
/// applies, and among equals the later one.
fn authority_not_after(pems: Pems<'_>, chain: &[Certificate]) -> Option<i64> {
    let is_issuer = |it: &Certificate| chain.last().is_some_and(|last| last.issuer == it.subject);
    let of_file = |pem| {
        let authorities = Certificate::read_pem(pem).ok()?;
        Some(authorities.iter().map(|it| (is_issuer(it), it.not_after)).max()?.1)
    };
    [pems.peer_ca, pems.client_ca].into_iter().flatten().filter_map(of_file).min()
}

pub(super) fn digest(pems: Pems<'_>) -> [u8; 32] {
    let mut digest = Sha256::new();
    for text in [pems.cert, pems.key, pems.client_ca.unwrap_or(""), pems.peer_ca.unwrap_or("")] {
        digest.update((text.len() as u64).to_le_bytes());
        digest.update(text);
    }
    digest.finalize().into()
}

fn recipe(node: &NodeName) -> String {
    format!("waxwing certs node {node}")
}

fn front_config(
    front: Front,
    own: &Arc<SingleCertAndKey>,
    clients: Option<&Arc<RootCertStore>>,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<ServerConfig>, String> {
    let builder = ServerConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    let builder = match clients {
        None => builder.with_no_client_auth(),
        Some(roots) => {
            let roots = roots.clone();
            let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider.clone());
            builder.with_client_cert_verifier(verifier.build().map_err(|error| error.to_string())?)
        }
    };
    let mut config = builder.with_cert_resolver(own.clone());
    config.alpn_protocols = front.protocols();
    Ok(Arc::new(config))
}

fn acceptor(
    own: &Arc<SingleCertAndKey>,
    nodes: &Arc<PeerVerifier>,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<ServerConfig>, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(nodes.clone())
        .with_cert_resolver(own.clone());
    config.alpn_protocols = vec![PEER_PROTOCOL.to_vec()];
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}
