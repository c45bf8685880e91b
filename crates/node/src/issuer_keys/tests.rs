//! Tests with servers on this machine.

use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;

const KEYS: &str = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"a","x":"dPa-q59OkNT3lsQ5LYrTIw7OeFr2kpSF0ytpIjxxt9g"}]}"#;

/// Reads the request, and sends this answer.
async fn answer(mut socket: impl AsyncRead + AsyncWrite + Unpin, answer: &str) {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") {
        match socket.read_buf(&mut request).await {
            Ok(0) | Err(_) => return,
            Ok(_) => {}
        }
    }
    let _ = socket.write_all(answer.as_bytes()).await;
    let _ = socket.shutdown().await;
}

/// Reads keys from a server without TLS that sends this answer to every request.
async fn read_from(sent: &str) -> Result<usize, String> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}/keys", listener.local_addr().unwrap());
    let roots = Arc::new(RootCertStore::empty());
    let server = async {
        loop {
            answer(listener.accept().await.unwrap().0, sent).await;
        }
    };
    tokio::select! {
        keys = read(&address, &roots) => keys.map(|keys| keys.len()),
        () = server => unreachable!("the server never ends"),
    }
}

#[tokio::test]
async fn only_complete_key_sets_are_read() {
    let ok = "HTTP/1.1 200 OK\r\n";
    let len = KEYS.len();
    let (first, rest) = KEYS.split_at(5);
    let chunks = format!("5\r\n{first}\r\n{:x}\r\n{rest}\r\n0\r\n\r\n", rest.len());
    for (answer, expected) in [
        (format!("{ok}Content-Length: {len}\r\n\r\n{KEYS}"), Ok(1)),
        (format!("{ok}Connection: close\r\n\r\n{KEYS}"), Ok(1)),
        (format!("{ok}Transfer-Encoding: chunked\r\n\r\n{chunks}"), Ok(1)),
        (format!("{ok}Content-Length: {}\r\n\r\n{KEYS}", len + 1), Err("can't be read")),
        (format!("{ok}\r\n{}", " ".repeat(JWKS_LEN_MAX + 1)), Err("can't be read")),
        (format!("{ok}Content-Length: 2\r\n\r\n{{}}"), Err("not a JSON Web Key Set")),
        ("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n".to_owned(), Err("404")),
        ("HTTP/1.1 302 Found\r\nLocation: /keys\r\n\r\n".to_owned(), Err("it leads to")),
        ("SSH-2.0-OpenSSH_9.6\r\n".to_owned(), Err("connection failed")),
        (String::new(), Err("connection failed")),
    ] {
        match (read_from(&answer).await, expected) {
            (Ok(keys), Ok(expected)) => assert_eq!(keys, expected, "{answer}"),
            (Err(why), Err(expected)) => assert!(why.contains(expected), "{answer}: {why}"),
            (result, _) => panic!("{answer}: {result:?}"),
        }
    }
}

#[tokio::test]
async fn server_needs_certificate_of_trusted_authority() {
    let rcgen::CertifiedKey { cert, signing_key } =
        rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(waxwing_runtime::tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![cert.der().clone()], key)
        .unwrap();
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let server = async {
        loop {
            let tcp = listener.accept().await.unwrap().0;
            if let Ok(tls) = acceptor.accept(tcp).await {
                let head = "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n";
                answer(tls, &format!("{head}{KEYS}")).await;
            }
        }
    };
    let trusting = |certificate: &rcgen::Certificate| {
        let mut roots = RootCertStore::empty();
        roots.add(certificate.der().clone()).unwrap();
        Arc::new(roots)
    };
    let other = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap().cert;
    let reads = async {
        let [by_name, by_ip] =
            ["localhost", "127.0.0.1"].map(|host| format!("https://{host}:{port}/keys"));
        assert_eq!(read(&by_name, &trusting(&cert)).await.map(|keys| keys.len()), Ok(1));
        for (address, roots) in [(&by_name, trusting(&other)), (&by_ip, trusting(&cert))] {
            let why = read(address, &roots).await.unwrap_err();
            assert!(why.contains("invalid peer certificate"), "{why}");
        }
        let why = read(&by_name, &Arc::new(RootCertStore::empty())).await.unwrap_err();
        assert!(why.contains("ca-certificates"), "{why}");
    };
    tokio::select! {
        () = reads => {}
        () = server => unreachable!("the server never ends"),
    }
}

#[test]
fn unknown_keys_and_failures_cause_early_reads() {
    let at = |seconds: u64| Time::from_millis(seconds * 1_000);
    let address: Box<str> = "https://a".into();
    let addresses = BTreeSet::from([address.clone()]);
    let mut schedule = Schedule::default();
    for (second, is_wanted, is_due) in [
        (0, false, true),
        (29, true, false),
        (30, false, true),
        (31, true, false),
        (32, true, false),
        (60, false, true),
        (659, false, false),
        (660, false, true),
    ] {
        let due = schedule.take_due(&addresses, is_wanted, at(second));
        assert_eq!(due.len(), usize::from(is_due), "second {second}");
    }
    schedule.failed(&address);
    assert!(schedule.take_due(&addresses, false, at(689)).is_empty());
    assert_eq!(schedule.take_due(&addresses, false, at(690)), [address]);
    assert!(schedule.take_due(&BTreeSet::new(), true, at(2_000)).is_empty());
    assert!(schedule.0.is_empty());
}
