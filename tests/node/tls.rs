//! Tests of TLS between clients and nodes and between nodes.

use std::sync::Arc;

use cluster_tests::http;
use cluster_tests::in_process::{Cluster, TestNode, connect, options, publish, texts};
use cluster_tests::redis::{array, command};
use cluster_tests::wait::{until, within};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use waxwing_base::types::{ClusterName, NodeName};
use waxwing_client::{Client, ClientTls};
use waxwing_config::Config;
use waxwing_link::Direction;
use waxwing_runtime::tls::issue::{Authority, Issued, Validity, authority};
use waxwing_runtime::tls::{Material, Pems};

pub(crate) fn valid() -> Validity {
    let unix_s = waxwing_runtime::supervise::Clock::new().unix_ms() / 1_000;
    Validity { unix_s: i64::try_from(unix_s).unwrap(), days: 30 }
}

pub(crate) fn config(ca: &Issued, name: &str) -> Config {
    let mut config = Config::for_test(name);
    let signer = Authority::read(&ca.cert, &ca.key).unwrap();
    let (cluster, node) = (&config.cluster.name, &config.node.name);
    let own = signer.node(cluster, node, &[], valid()).unwrap();
    config.tls.material = Some(Arc::new(material(&own, ca, cluster, node)));
    config
}

fn material(own: &Issued, ca: &Issued, cluster: &ClusterName, node: &NodeName) -> Material {
    let peer_ca = Some(ca.cert.as_str());
    let pems = Pems { cert: &own.cert, key: &own.key, client_ca: None, peer_ca };
    Material::validate(pems, cluster, node).unwrap()
}

/// Returns a connector that trusts this authority and has no client certificate.
pub(crate) fn connector(ca: &Issued) -> TlsConnector {
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject as _;
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(ca.cert.as_bytes()).unwrap()).unwrap();
    let provider = waxwing_runtime::tls::provider();
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    Arc::new(config).into()
}

/// Connects to a port with TLS.
async fn dial(ca: &Issued, port: std::net::SocketAddr) -> TlsStream<TcpStream> {
    let tcp = TcpStream::connect(port).await.unwrap();
    let host = rustls::pki_types::ServerName::try_from("localhost").unwrap();
    within("the TLS handshake succeeds", connector(ca).connect(host, tcp)).await.unwrap()
}

async fn client(ca: &Issued, cluster: &Cluster, node: &str) -> (Client, waxwing_client::Events) {
    let mut options = options(&cluster.node(node));
    options.tls = Some(ClientTls::new(&ca.cert, None).unwrap());
    connect(options).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_port_accepts_only_tls() {
    let ca = authority("test", valid()).unwrap();
    let cluster = Cluster::of(["a", "b"].map(|name| config(&ca, name))).await;

    // gRPC clients on different nodes.
    let (subscriber, mut events) = client(&ca, &cluster, "a").await;
    subscriber.subscribe(["room"], [""; 0]).await.unwrap();
    let (publisher, _) = client(&ca, &cluster, "b").await;
    assert_eq!(publish(&publisher, "room", "encrypted").await.subscriptions, 1);
    assert_eq!(texts(&mut events, 1).await, ["encrypted"]);

    // Redis commands of different sizes. The largest need several TLS records.
    let redis = cluster.node("b").bound().redis.unwrap();
    let mut reader = dial(&ca, redis).await;
    reader.write_all(b"SUBSCRIBE room\r\n").await.unwrap();
    let mut acknowledgement = [0; b"*3\r\n$9\r\nsubscribe\r\n$4\r\nroom\r\n:1\r\n".len()];
    within("the subscription is acknowledged", reader.read_exact(&mut acknowledgement))
        .await
        .unwrap();
    let mut writer = dial(&ca, redis).await;
    let sizes = [0, 1, 1 << 10, 16 << 10, (16 << 10) + 1, 64 << 10, 500_000, 1 << 20];
    let mut commands = Vec::new();
    let mut expected = Vec::new();
    for size in sizes {
        let payload = vec![b'p'; size];
        commands.extend(command(&[b"PUBLISH", b"room", &payload]));
        expected.extend(array(b'*', &[b"message", b"room", &payload]));
    }
    let publishing = async {
        writer.write_all(&commands).await.unwrap();
        writer.flush().await.unwrap();
        let mut answers = vec![0; b":2\r\n".len() * sizes.len()];
        writer.read_exact(&mut answers).await.unwrap();
        assert_eq!(answers, b":2\r\n".repeat(sizes.len()));
    };
    let mut received = vec![0; expected.len()];
    let receiving = within("all messages arrive", reader.read_exact(&mut received));
    let (_, result) = tokio::join!(within("all publishes are answered", publishing), receiving);
    result.unwrap();
    assert!(received == expected, "the bytes differ");
    writer.write_all(b"QUIT\r\n").await.unwrap();
    let mut rest = Vec::new();
    within("the connection is closed", writer.read_to_end(&mut rest)).await.unwrap();
    assert_eq!(rest, b"+OK\r\n");

    // HTTP.
    let io = dial(&ca, cluster.node("a").bound().http.unwrap()).await;
    let page =
        within("the page arrives", http::request_over(io, "GET /status", "", "")).await.unwrap();
    assert!(page.status == 200 && page.body.contains("certificate_expires"), "{page:?}");

    // The node answers a client without TLS with an alert at most.
    let bound = cluster.node("a").bound();
    for (port, request) in [
        (bound.grpc, &b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"[..]),
        (bound.peer, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"),
        (bound.http.unwrap(), b"GET /status HTTP/1.1\r\nhost: a\r\n\r\n"),
        (bound.redis.unwrap(), b"PING\r\n"),
    ] {
        let rest = http::closed_after(port, request).await;
        assert!(rest.len() <= 7 && rest.first().is_none_or(|byte| *byte == 0x15), "{rest:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn link_needs_certificate_of_own_authority() {
    let ca = authority("test", valid()).unwrap();
    let other = authority("foreign", valid()).unwrap();
    let mut cluster = Cluster::default();
    cluster.add_with(config(&ca, "a")).await;
    cluster.join(config(&other, "b")).await;
    // Gossip works, because it uses the cluster secret. Links need certificates in both directions.
    cluster
        .eventually("both nodes report the TLS error", |node| {
            let mut links = node.links().report().into_iter();
            links.any(|link| {
                link.direction == Direction::Out
                    && link.problem.as_ref().is_some_and(|why| why.starts_with("TLS: "))
            })
        })
        .await;
    let b = NodeName::parse("b").unwrap();
    let incarnation = cluster.node("b").membership().me().incarnation;
    assert!(!cluster.node("a").links().connected(&b, incarnation));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_reloads_changed_certificates() {
    let ca = authority("test", valid()).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let path_of = |name: &str| dir.path().join(name);
    let write = |name: &str, text: &str| {
        use std::os::unix::fs::PermissionsExt as _;
        let new = path_of("new");
        std::fs::write(&new, text).unwrap();
        std::fs::set_permissions(&new, std::fs::Permissions::from_mode(0o600)).unwrap();
        std::fs::rename(&new, path_of(name)).unwrap();
    };
    let mut config = config(&ca, "a");
    let signer = Authority::read(&ca.cert, &ca.key).unwrap();
    let make = |days| {
        let validity = Validity { days, ..valid() };
        signer.node(&config.cluster.name, &config.node.name, &[], validity).unwrap()
    };
    let (first, second) = (make(10), make(20));
    write("a.pem", &first.cert);
    write("a.key", &first.key);
    config.tls.cert = Some(path_of("a.pem"));
    config.tls.key = Some(path_of("a.key"));
    config.tls = config.reload_tls().unwrap();
    // The port for browsers has the same certificate here.
    (config.web.cert, config.web.key) = (config.tls.cert.clone(), config.tls.key.clone());
    config.web = config.reload_web().unwrap();
    config.listen.web = Some(([127, 0, 0, 1], 0).into());
    let node = TestNode::launch(config).await;
    let handle = node.handle();
    let checks = async {
        let expiries = || {
            let node = handle.status().report().node;
            [node.certificate_expires, node.web_certificate_expires]
        };
        let before = expiries();
        assert_eq!(before[0], before[1]);
        let port = handle.bound().redis.unwrap();
        let mut old = dial(&ca, port).await;
        // The node ignores the certificate until its key has changed, too.
        write("a.pem", &second.cert);
        write("a.key", &second.key);
        until("the node uses the new certificates", async || !expiries().contains(&before[0]))
            .await;
        let new = dial(&ca, port).await;
        let of_web = dial(&ca, handle.bound().web.unwrap()).await;
        let certificate = |stream: &TlsStream<TcpStream>| {
            stream.get_ref().1.peer_certificates().unwrap()[0].to_vec()
        };
        assert_ne!(certificate(&old), certificate(&new));
        assert_eq!(certificate(&of_web), certificate(&new));
        // Open connections continue.
        old.write_all(b"PING\r\n").await.unwrap();
        let mut pong = [0; 7];
        within("the reply arrives", old.read_exact(&mut pong)).await.unwrap();
        assert_eq!(&pong, b"+PONG\r\n");
        handle.supervisor().shutdown().cancel();
    };
    within("the node stops", async { tokio::join!(node.run(), Box::pin(checks)) }).await;
}
