//! Verifies the certificates of other nodes. The authority for nodes must have signed the
//! certificate for servers and clients. Its only URI must name a node of this cluster.
//!
//! A dialer expects a certain name. An acceptor receives the name from the certificate and compares
//! it with the one in the hello.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};
use waxwing_base::types::{ClusterName, NodeName};

use super::certificate::Certificate;

/// Verifies certificates of any node in the cluster.
#[derive(Debug, Clone)]
pub(super) struct PeerVerifier {
    cluster: ClusterName,
    roots: Arc<RootCertStore>,
    client_verifier: Arc<dyn ClientCertVerifier>,
    provider: Arc<CryptoProvider>,
}

impl PeerVerifier {
    pub(super) fn new(
        cluster: ClusterName,
        roots: Arc<RootCertStore>,
        provider: Arc<CryptoProvider>,
    ) -> Result<Self, String> {
        let client_verifier =
            WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone())
                .build()
                .map_err(|error| error.to_string())?;
        Ok(Self { cluster, roots, client_verifier, provider })
    }

    /// Returns a verifier for a dialer, which expects this node.
    pub(super) fn expecting(self: &Arc<Self>, node: NodeName) -> ExpectedNode {
        ExpectedNode { nodes: self.clone(), node }
    }

    fn name(&self, certificate: &CertificateDer<'_>) -> Result<NodeName, Error> {
        let wrong_name = || Error::from(CertificateError::NotValidForName);
        let parsed = Certificate::read(certificate)
            .map_err(|_| Error::from(CertificateError::BadEncoding))?;
        match parsed.node() {
            Some((cluster, node)) if cluster == self.cluster => Ok(node),
            _ => Err(wrong_name()),
        }
    }

    /// Whether other nodes accept this certificate for the node, as server and as client.
    pub(super) fn would_accept(
        self: &Arc<Self>,
        node: &NodeName,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let [leaf, intermediates @ ..] = chain else { return Err(Error::NoCertificatesPresented) };
        self.verify_client_cert(leaf, intermediates, now)?;
        self.expecting(node.clone()).verify(leaf, intermediates, now)
    }
}

impl ClientCertVerifier for PeerVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.client_verifier.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.client_verifier.verify_client_cert(end_entity, intermediates, now)?;
        self.name(end_entity)?;
        Ok(verified)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.client_verifier.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.client_verifier.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.client_verifier.supported_verify_schemes()
    }
}

/// Accepts only the certificate of one node.
#[derive(Debug)]
pub(super) struct ExpectedNode {
    nodes: Arc<PeerVerifier>,
    node: NodeName,
}

impl ExpectedNode {
    fn verify(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let parsed = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(
            &parsed,
            &self.nodes.roots,
            intermediates,
            now,
            self.nodes.provider.signature_verification_algorithms.all,
        )?;
        if self.nodes.name(end_entity)? != self.node {
            return Err(CertificateError::NotValidForName.into());
        }
        Ok(())
    }
}

impl ServerCertVerifier for ExpectedNode {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify(end_entity, intermediates, now)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.nodes.provider.signature_verification_algorithms;
        verify_tls12_signature(message, cert, dss, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.nodes.provider.signature_verification_algorithms;
        verify_tls13_signature(message, cert, dss, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.nodes.provider.signature_verification_algorithms.supported_schemes()
    }
}

/// The reason for a refused certificate, in plain words.
pub(super) fn reason(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(CertificateError::UnknownIssuer) => {
            "is not signed by that authority".to_owned()
        }
        Error::InvalidCertificate(CertificateError::NotValidForName) => {
            "does not name this node of this cluster".to_owned()
        }
        Error::InvalidCertificate(
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
        ) => "is not valid for both servers and clients".to_owned(),
        other => format!("is refused: {other}"),
    }
}
