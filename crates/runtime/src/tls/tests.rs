//! Tests of certificates and handshakes: which callers are accepted, and what the others receive.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use rcgen::string::Ia5String;
use rcgen::{CertificateParams, KeyPair, SanType};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
use waxwing_base::types::{ClusterName, NodeName};
use waxwing_client::ClientTls;

use super::certificate::{Certificate, node_uri};
use super::issue::{Authority, Issued, Validity, authority};
use super::{Front, Material, Part, Pems, Tls};
use crate::net::Stream;

const DAY_S: i64 = 86_400;
const PATIENCE: Duration = Duration::from_secs(20);

struct Authorities {
    authority: Issued,
    foreign: Issued,
}

/// Created once, because key generation would take most of the time.
static AUTHORITIES: LazyLock<Authorities> = LazyLock::new(|| {
    let make = |name| authority(name, valid()).unwrap();
    Authorities { authority: make("ours"), foreign: make("theirs") }
});

fn now() -> i64 {
    i64::try_from(crate::supervise::Clock::new().unix_ms() / 1_000).unwrap()
}

fn valid() -> Validity {
    Validity { unix_s: now(), days: 30 }
}

fn signer(issued: &Issued) -> Authority {
    Authority::read(&issued.cert, &issued.key).unwrap()
}

fn node(name: &str) -> NodeName {
    NodeName::parse(name).unwrap()
}

fn cluster(name: &str) -> ClusterName {
    ClusterName::parse(name).unwrap()
}

fn for_node(name: &str) -> Issued {
    signer(&AUTHORITIES.authority).node(&cluster("c"), &node(name), &[], valid()).unwrap()
}

fn pems<'a>(own: &'a Issued, peer_ca: Option<&'a str>) -> Pems<'a> {
    Pems { cert: &own.cert, key: &own.key, client_ca: None, peer_ca }
}

/// The configuration of a node with this name and certificate.
fn tls(name: &str, own: &Issued, peer_ca: &Issued) -> Tls {
    let material = Material::validate(pems(own, Some(&peer_ca.cert)), &cluster("c"), &node(name));
    Tls::new(Arc::new(material.unwrap()))
}

/// A client configuration that presents `own`, even if it is invalid.
fn forged(own: &Issued, calls: &NodeName) -> rustls::ClientConfig {
    let valid_tls = tls("a", &for_node("a"), &AUTHORITIES.authority);
    let mut config = valid_tls.material().peer_dialer(calls).unwrap();
    let provider = super::provider();
    let chain = waxwing_base::pem::ders(&own.cert).unwrap();
    let key = rustls::pki_types::pem::PemObject::from_pem_slice(own.key.as_bytes()).unwrap();
    let certified = rustls::sign::CertifiedKey::from_der(chain, key, &provider).unwrap();
    config.client_auth_cert_resolver = Arc::new(rustls::sign::SingleCertAndKey::from(certified));
    config
}

#[test]
fn node_name_in_certificate_must_match_exactly() {
    let key = KeyPair::generate().unwrap();
    let named = |uris: &[&str]| {
        let mut params = CertificateParams::default();
        let uri = |uri: &&str| SanType::URI(Ia5String::try_from(*uri).unwrap());
        params.subject_alt_names = uris.iter().map(uri).collect();
        let made = params.self_signed(&key).unwrap();
        Certificate::read(made.der()).unwrap()
    };
    let right = node_uri(&cluster("c"), &node("a"));
    assert_eq!(right, "waxwing://cluster/c/node/a");
    assert!(named(&[&right]).is_node(&cluster("c"), &node("a")));
    for uris in [
        &[][..],
        &["waxwing://cluster/c/node/A"],
        &["waxwing://cluster/C/node/a"],
        &["WAXWING://cluster/c/node/a"],
        &["waxwing://cluster/c/node/a."],
        &["waxwing://cluster/c/node/a/"],
        &["waxwing://cluster/c/node/a\0"],
        &["waxwing://cluster/c/node/a\0.evil"],
        &["waxwing://cluster/c/node/*"],
        &["waxwing://cluster/c/node/"],
        &["waxwing://cluster/c/node/b"],
        &["waxwing://cluster/c/node/a/node/a"],
        &["waxwing://cluster/*/node/a"],
        &["waxwing://cluster/c/node/%61"],
        &["waxwing://cluster/c/node/a?"],
        &["http://waxwing://cluster/c/node/a"],
        &[" waxwing://cluster/c/node/a"],
        // A certificate with more than one name is refused.
        &["waxwing://cluster/c/node/a", "waxwing://cluster/c/node/a"],
        &["waxwing://cluster/c/node/a", "waxwing://cluster/c/node/b"],
        &["waxwing://cluster/c/node/a", "http://elsewhere"],
    ] {
        assert!(!named(uris).is_node(&cluster("c"), &node("a")), "{uris:?}");
    }
}

#[test]
fn invalid_certificates_are_errors() {
    for bytes in [&b""[..], b"junk", &[0x30; 4000], &[0x30, 0x84, 0xff, 0xff, 0xff, 0xff]] {
        assert!(Certificate::read(bytes).is_err());
    }
    let der = waxwing_base::pem::ders(&AUTHORITIES.authority.cert).unwrap();
    let longer = [&der[0][..], b"x"].concat();
    assert!(Certificate::read(&longer).is_err());
    for end in 0..der[0].len() {
        assert!(Certificate::read(&der[0][..end]).is_err());
    }
    for text in ["", "junk", "-----BEGIN CERTIFICATE-----\nAAAA\n"] {
        assert!(Certificate::read_pem(text).is_err(), "{text:?}");
    }
}

#[test]
fn tls_files_are_checked_together() {
    let authorities = &*AUTHORITIES;
    let signer = signer(&authorities.authority);
    let own = for_node("a");
    let other = for_node("b");
    let client = signer.client("a", valid()).unwrap();
    let long_ago = Validity { unix_s: now() - 100 * DAY_S, days: 10 };
    let expired = signer.node(&cluster("c"), &node("a"), &[], long_ago).unwrap();
    let in_time = Validity { unix_s: now() + 10 * DAY_S, days: 10 };
    let early = signer.node(&cluster("c"), &node("a"), &[], in_time).unwrap();
    let elsewhere = signer.node(&cluster("d"), &node("a"), &[], valid()).unwrap();
    let check = |pems: Pems<'_>, expected: &[(Part, &str)]| {
        let errors = match Material::validate(pems, &cluster("c"), &node("a")) {
            Ok(_) => Vec::new(),
            Err(errors) => errors,
        };
        assert_eq!(errors.len(), expected.len(), "{errors:?}");
        for (error, (part, text)) in errors.iter().zip(expected) {
            assert_eq!(error.part, *part, "{error:?}");
            assert!(error.what.contains(text), "{error:?}");
            assert!(!error.what.contains("PRIVATE"), "{error:?}");
        }
    };
    let ca = Some(authorities.authority.cert.as_str());
    check(pems(&own, None), &[]);
    check(pems(&own, ca), &[]);
    check(Pems { client_ca: ca, ..pems(&own, ca) }, &[]);
    // Clients do not need the node's name in the certificate.
    check(pems(&elsewhere, None), &[]);
    check(Pems { key: &other.key, ..pems(&own, ca) }, &[(Part::Key, "is not the key of")]);
    check(pems(&other, ca), &[(Part::Cert, "belongs to node b of cluster c")]);
    check(pems(&elsewhere, ca), &[(Part::Cert, "belongs to node a of cluster d")]);
    check(pems(&client, ca), &[(Part::Cert, "is not valid for a server")]);
    check(pems(&expired, ca), &[(Part::Cert, "has expired")]);
    check(pems(&early, ca), &[(Part::Cert, "is not valid before")]);
    check(
        pems(&own, Some(&authorities.foreign.cert)),
        &[(Part::Cert, "not signed by that authority")],
    );
    check(
        Pems { cert: "", key: "no key", client_ca: Some("x"), peer_ca: Some("") },
        &[
            (Part::Cert, "no certificate"),
            (Part::Cert, "no certificate"),
            (Part::Key, "no private key"),
            (Part::ClientCa, "no certificate"),
            (Part::PeerCa, "no certificate"),
        ],
    );
}

/// Connects `caller` to a node with this TLS configuration. Returns the caller's name as the node
/// sees it.
async fn call(caller: rustls::ClientConfig, acceptor: &Tls) -> Result<NodeName, String> {
    let (near, far) = duplex(1 << 20);
    let (mut accepted, name) = acceptor.accept_peer(Stream::Other(Box::new(far))).unwrap();
    let dialing = async {
        let server = rustls::pki_types::ServerName::try_from("waxwing.invalid").unwrap();
        let connector = tokio_rustls::TlsConnector::from(Arc::new(caller));
        let mut stream =
            connector.connect(server, near).await.map_err(|e| format!("dialer: {e}"))?;
        stream.write_all(b"hello").await.map_err(|e| format!("dialer: {e}"))?;
        let mut answer = [0; 5];
        stream.read_exact(&mut answer).await.map_err(|e| format!("dialer: {e}"))?;
        Ok(())
    };
    // The stream closes at the end of this block.
    let accepting = async move {
        let mut received = [0; 5];
        accepted.read_exact(&mut received).await.map_err(|e| format!("acceptor: {e}"))?;
        accepted.write_all(&received).await.map_err(|e| format!("acceptor: {e}"))?;
        accepted.flush().await.map_err(|e| format!("acceptor: {e}"))?;
        Ok::<_, String>(name.get().cloned())
    };
    let both = async { tokio::join!(dialing, accepting) };
    let (dialed, accepted) = tokio::time::timeout(PATIENCE, both).await.unwrap();
    let name: Option<NodeName> = accepted?;
    dialed.map(|()| name.unwrap())
}

#[tokio::test]
async fn peers_accept_only_valid_node_certificates() {
    let authorities = &*AUTHORITIES;
    let (ours, theirs) = (signer(&authorities.authority), signer(&authorities.foreign));
    let a = for_node("a");
    let b = tls("b", &for_node("b"), &authorities.authority);
    let dialer =
        |calls| tls("a", &a, &authorities.authority).material().peer_dialer(&node(calls)).unwrap();
    assert_eq!(call(dialer("b"), &b).await, Ok(node("a")));

    // The dialer expected another node.
    let refused = call(dialer("x"), &b).await.unwrap_err();
    assert!(refused.contains("acceptor"), "{refused}");

    let long_ago = Validity { unix_s: now() - 100 * DAY_S, days: 10 };
    for (what, presented) in [
        ("another authority's", theirs.node(&cluster("c"), &node("a"), &[], valid())),
        ("another cluster's", ours.node(&cluster("d"), &node("a"), &[], valid())),
        ("a client's", ours.client("a", valid())),
        ("an expired one", ours.node(&cluster("c"), &node("a"), &[], long_ago)),
    ] {
        let refused = call(forged(&presented.unwrap(), &node("b")), &b).await.unwrap_err();
        assert!(refused.contains("acceptor: "), "{what}: {refused}");
    }
    let mut without = rustls::ClientConfig::builder_with_provider(super::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AcceptAll))
        .with_no_client_auth();
    without.alpn_protocols = dialer("b").alpn_protocols;
    assert!(call(without, &b).await.unwrap_err().contains("acceptor: "));
    // The protocol of a client on the peer port.
    let mut as_client = dialer("b");
    as_client.alpn_protocols = vec![b"h2".to_vec()];
    assert!(call(as_client, &b).await.is_err());
}

/// Accepts the certificate of any server.
#[derive(Debug)]
struct AcceptAll;

impl rustls::client::danger::ServerCertVerifier for AcceptAll {
    fn verify_server_cert(
        &self,
        _: &rustls::pki_types::CertificateDer<'_>,
        _: &[rustls::pki_types::CertificateDer<'_>],
        _: &rustls::pki_types::ServerName<'_>,
        _: &[u8],
        _: rustls::pki_types::UnixTime,
    ) -> Result<rustls::client::danger::ServerCertVerified, rustls::Error> {
        Ok(rustls::client::danger::ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &rustls::pki_types::CertificateDer<'_>,
        _: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        Ok(rustls::client::danger::HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &rustls::pki_types::CertificateDer<'_>,
        _: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        Ok(rustls::client::danger::HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
        super::provider().signature_verification_algorithms.supported_schemes()
    }
}

#[tokio::test]
async fn handshake_bytes_are_limited() {
    let b = tls("b", &for_node("b"), &AUTHORITIES.authority);
    let mut endless = vec![0x16, 0x03, 0x01, 0x40, 0x00];
    endless.extend(std::iter::repeat_n(0, 40 << 10));
    // Handshake messages that announce the largest size and never end.
    let mut large = Vec::new();
    for _ in 0..12 {
        large.extend([0x16, 0x03, 0x01, 0x10, 0x00]);
        if large.len() == 5 {
            large.extend([0x01, 0x00, 0xff, 0xff]);
            large.extend(std::iter::repeat_n(0, 0x1000 - 4));
        } else {
            large.extend(std::iter::repeat_n(0, 0x1000));
        }
    }
    for junk in [b"GET / HTTP/1.1\r\n\r\n".to_vec(), vec![0; 100], endless, large] {
        for front in [None, Some(Front::Grpc)] {
            let (mut near, far) = duplex(64 << 10);
            let far = Stream::Other(Box::new(far));
            let mut accepted = match front {
                None => b.accept_peer(far).unwrap().0,
                Some(front) => b.accept(front, far),
            };
            near.write_all(&junk).await.unwrap();
            let read = tokio::time::timeout(PATIENCE, accepted.read_u8()).await.unwrap();
            assert!(read.is_err());
            assert!(accepted.write_all(b"x").await.is_err(), "a failed stream stays failed");
        }
    }
}

#[tokio::test]
async fn large_request_may_arrive_with_the_handshake() {
    let b = tls("b", &for_node("b"), &AUTHORITIES.authority);
    let config = Arc::new(forged(&for_node("a"), &node("b")));
    let (near, far) = duplex(64 << 10);
    let mut accepted = b.accept_peer(Stream::Other(Box::new(far))).unwrap().0;
    let (request, mut received) = (vec![7; 30_000], vec![0; 30_000]);
    // The client does not yield between the end of its handshake and the request.
    let calling = async {
        let connector = tokio_rustls::TlsConnector::from(config);
        let mut stream = connector.connect("b".try_into().unwrap(), near).await.unwrap();
        stream.write_all(&request).await.unwrap();
        stream.flush().await.unwrap();
        stream
    };
    tokio::join!(calling, accepted.read_exact(&mut received)).1.unwrap();
    assert_eq!(received, request);
}

#[test]
fn expiry_of_the_issuing_authority_applies() {
    let old = authority("ours", Validity { days: 1, ..valid() }).unwrap();
    let own = signer(&old).node(&cluster("c"), &node("a"), &[], valid()).unwrap();
    for (other, days) in [(&AUTHORITIES.foreign, 1), (&AUTHORITIES.authority, 30)] {
        let both = format!("{}{}", old.cert, other.cert);
        let material = Material::validate(pems(&own, Some(&both)), &cluster("c"), &node("a"));
        let left = material.unwrap().authority_not_after().unwrap() - now();
        assert_eq!((left + DAY_S / 2) / DAY_S, days);
    }
}

#[tokio::test]
async fn clients_and_node_check_each_others_certificates() {
    let authorities = &*AUTHORITIES;
    let own = for_node("a");
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let client_ca = Some(authorities.authority.cert.as_str());
    let open = Material::validate(pems(&own, None), &cluster("c"), &node("a")).unwrap();
    let asking = Pems { client_ca, ..pems(&own, None) };
    let asking = Material::validate(asking, &cluster("c"), &node("a")).unwrap();
    assert!(asking.requires_client_cert() && !open.requires_client_cert());
    let tls = Tls::new(Arc::new(open));
    let ours = signer(&authorities.authority).client("one", valid()).unwrap();
    let theirs = signer(&authorities.foreign).client("one", valid()).unwrap();
    let trusting = |ca: &Issued, own: Option<&Issued>| {
        ClientTls::new(&ca.cert, own.map(|own| (own.cert.as_str(), own.key.as_str()))).unwrap()
    };
    // A client receives the refusal of its certificate with its first read. Without one, it can't
    // connect.
    let call = async |client: ClientTls, host: &str| {
        let accepting = async {
            let (stream, _) = listener.accept().await.unwrap();
            let mut stream = tls.accept(Front::Grpc, stream.into());
            let _ = stream.write_all(b"x").await;
            let _ = stream.flush().await;
            let _ = stream.read_u8().await;
        };
        let calling = async {
            let mut stream = client.connect(host, port).await?;
            stream.read_u8().await
        };
        tokio::join!(accepting, calling).1.map_err(|error| error.to_string())
    };
    assert!(call(trusting(&authorities.authority, None), "localhost").await.is_ok());
    assert!(call(trusting(&authorities.authority, Some(&ours)), "127.0.0.1").await.is_ok());
    assert!(call(trusting(&authorities.foreign, None), "localhost").await.is_err());
    // New files apply to the next handshake.
    tls.set(Arc::new(asking));
    let without = call(trusting(&authorities.authority, None), "localhost").await;
    assert_eq!(without.unwrap_err(), "the node requires a client certificate");
    assert!(call(trusting(&authorities.authority, Some(&theirs)), "localhost").await.is_err());
    assert!(call(trusting(&authorities.authority, Some(&ours)), "localhost").await.is_ok());

    assert!(ClientTls::new("junk", None).is_err());
    let mixed = ClientTls::new(&authorities.authority.cert, Some((&ours.cert, &theirs.key)));
    assert!(mixed.is_err());
}
