//! Tests with servers on this machine.

use rustls::pki_types::PrivateKeyDer;
use rustls::{RootCertStore, ServerConfig};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket};
use tokio_rustls::TlsAcceptor;
use waxwing_rights::Handler;
use waxwing_rights::development::HANDLER_SECRET;
use waxwing_rights::handler::RawHandler;

use super::*;
use crate::Call;

const BODY: &[u8] = br#"{"id":"a"}"#;
const OK: &str = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
/// Instead of an answer, the server closes the connection without reading a request.
const END: &str = "end";
/// The timeout of a request, which is long enough for a busy machine.
const PATIENCE: Duration = Duration::from_secs(20);

fn handler(url: &str) -> Arc<Handler> {
    let raw = RawHandler {
        url: Some(url.to_owned()),
        secret: Some(HANDLER_SECRET.to_owned()),
        timeout: Some("1s".to_owned()),
        ..RawHandler::default()
    };
    Arc::new(Handler::new(&raw).unwrap())
}

async fn send(transport: &HttpTransport, handler: &Arc<Handler>) -> Result<Bytes, RequestError> {
    transport.send(Request { timeout: PATIENCE, ..request(handler) }).await
}

fn request(handler: &Arc<Handler>) -> Request {
    Request::new(handler.clone(), &[call(true)], 1_700_000_000_000)
}

fn call(may_repeat: bool) -> Call {
    let body = str::from_utf8(BODY).unwrap().into();
    Call { id: "a_1".into(), kind: "a", body, needs_body: true, goes_alone: false, may_repeat }
}

async fn read(socket: &mut (impl AsyncRead + Unpin)) -> String {
    let mut request = Vec::new();
    while !request.ends_with(BODY) {
        assert!(socket.read_buf(&mut request).await.unwrap() > 0, "the request has no end");
    }
    String::from_utf8(request).unwrap()
}

/// Sends requests one after the other to a server with these answers, one list for each connection.
/// An empty answer closes the connection. Returns the results, and the requests that the server has
/// received. `before` runs before each request.
async fn exchange(
    transport: &HttpTransport,
    connections: &[&[&str]],
    requests: usize,
    before: impl Fn(usize),
) -> (Vec<Result<Bytes, RequestError>>, Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let handler = handler(&format!("http://{}/waxwing?x=1", listener.local_addr().unwrap()));
    let mut received = Vec::new();
    let server = async {
        let mut open = Vec::new();
        for answers in connections {
            let mut socket = listener.accept().await.unwrap().0;
            for answer in answers.iter().filter(|answer| **answer != END) {
                received.push(read(&mut socket).await);
                // The client need not read all of a long answer.
                let _ = socket.write_all(answer.as_bytes()).await;
            }
            if !matches!(answers.last(), Some(&("" | END))) {
                open.push(socket);
            }
        }
        std::future::pending::<()>().await;
    };
    let client = async {
        let mut results = Vec::new();
        for number in 0..requests {
            before(number);
            results.push(send(transport, &handler).await);
        }
        results
    };
    let results = tokio::select! {
        results = client => results,
        () = server => unreachable!("the server never ends"),
    };
    (results, received)
}

#[tokio::test]
async fn request_is_signed() {
    let (results, received) = exchange(&HttpTransport::default(), &[&[OK]], 1, |_| ()).await;
    assert_eq!(results, [Ok(Bytes::from_static(b"{}"))]);
    let (head, body) = received[0].split_once("\r\n\r\n").unwrap();
    assert_eq!(body.as_bytes(), BODY);
    let signature = handler("http://localhost/").sign("a_1", 1_700_000_000, BODY);
    for line in [
        "POST /waxwing?x=1 HTTP/1.1",
        "content-type: application/json",
        "accept: application/json",
        "accept-encoding: identity",
        "webhook-id: a_1",
        "webhook-timestamp: 1700000000",
        &format!("webhook-signature: {signature}"),
        &format!("user-agent: {USER_AGENT}"),
        &format!("content-length: {}", BODY.len()),
    ] {
        assert!(head.lines().any(|sent| sent == line), "{line}: {head}");
    }
    assert!(head.contains("\r\nhost: 127.0.0.1:"), "{head}");
}

#[tokio::test]
async fn answer_must_be_complete_and_successful() {
    let ok = "HTTP/1.1 200 OK\r\n";
    let later = |when| format!("HTTP/1.1 429 Slow Down\r\nRetry-After: {when}\r\n\r\n");
    for (answer, expected) in [
        (OK.to_owned(), Ok("{}")),
        (
            format!("{ok}Transfer-Encoding: chunked\r\n\r\n1\r\n{{\r\n1\r\n}}\r\n0\r\n\r\n"),
            Ok("{}"),
        ),
        (format!("{ok}Connection: close\r\n\r\n{{}}"), Ok("{}")),
        ("HTTP/1.1 204 No Content\r\n\r\n".to_owned(), Ok("")),
        (format!("{ok}Content-Length: 3\r\n\r\n{{}}"), Err("connection ended")),
        (format!("{ok}\r\n{}", " ".repeat(ANSWER_LEN_MAX + 1)), Err("longer than 1 MiB")),
        ("HTTP/1.1 302 Found\r\nLocation: /other\r\n\r\n".to_owned(), Err("status 302")),
        ("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n".to_owned(), Err("status 403")),
        (format!("{ok}Content-Encoding: GZIP\r\n\r\n\x1f"), Err("uses gzip")),
        (format!("{ok}Content-Encoding: gzip\r\n\r\n{{}}"), Ok("{}")),
        (later("60"), Err("status 429, and requests a pause of 60 s")),
        (later("Tue, 14 Nov 2023 22:15:20 GMT"), Err("pause of 120 s")),
        (later("99999999999"), Err("pause of 3600 s")),
        (later("soon"), Err("status 429")),
        ("SSH-2.0-OpenSSH_9.6\r\n".to_owned(), Err("connection ended")),
        (String::new(), Err("connection ended")),
    ] {
        let connections: [&[&str]; 2] = [&[&answer, END], &[OK]];
        let (results, received) =
            exchange(&HttpTransport::default(), &connections, 1, |_| ()).await;
        match (&results[0], expected) {
            (Ok(body), Ok(expected)) => assert_eq!(body, expected, "{answer}"),
            (Err(why), Err(expected)) => {
                assert!(why.to_string().contains(expected), "{answer}: {why}");
            }
            (result, _) => panic!("{answer}: {result:?}"),
        }
        assert_eq!(received.len(), 1, "{answer}: the request was repeated");
    }
}

#[tokio::test]
async fn open_connections_are_reused() {
    let closing = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}";
    let connections: [(&[&[&str]], usize); 4] = [
        (&[&[OK, OK]], 2),
        (&[&[closing], &[OK]], 2),
        (&[&[OK, END], &[OK]], 2),
        // The request that got no answer arrives twice.
        (&[&[OK, ""], &[OK]], 3),
    ];
    for (connections, arrivals) in connections {
        let (results, received) = exchange(&HttpTransport::default(), connections, 2, |_| ()).await;
        assert!(results.iter().all(Result::is_ok), "{connections:?}: {results:?}");
        assert_eq!(received.len(), arrivals, "{connections:?}");
    }
}

/// The application may have received the request, so it is not `Unreachable`.
#[tokio::test]
async fn connection_that_ends_during_request_is_broken() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let handler = handler(&format!("http://{}/", listener.local_addr().unwrap()));
    let transport = HttpTransport::default();
    let server = async move {
        let mut socket = listener.accept().await.unwrap().0;
        read(&mut socket).await;
        socket.write_all(OK.as_bytes()).await.unwrap();
        read(&mut socket).await;
        // The port closes before the connection ends, so the request can't be repeated.
        drop(listener);
    };
    let client = async {
        send(&transport, &handler).await.unwrap();
        send(&transport, &handler).await
    };
    let ((), result) = tokio::join!(server, client);
    assert!(matches!(result, Err(RequestError::Broken(_))), "{result:?}");
}

#[test]
fn list_with_an_event_cannot_repeat() {
    for (calls, expected) in [([true, true], true), ([true, false], false)] {
        let request = Request::of(handler("http://localhost/"), &calls.map(call), 0, true);
        assert_eq!(request.may_repeat, expected, "{calls:?}");
    }
}

#[tokio::test]
async fn event_avoids_a_connection_that_was_idle() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let handler = handler(&format!("http://{}/", listener.local_addr().unwrap()));
    let transport = HttpTransport::default();
    let answer_new_connection = async || {
        let mut socket = listener.accept().await.unwrap().0;
        read(&mut socket).await;
        socket.write_all(OK.as_bytes()).await.unwrap();
        socket
    };
    let (mut first, _) = tokio::join!(answer_new_connection(), send(&transport, &handler));
    tokio::time::pause();
    tokio::time::advance(FRESH_FOR).await;
    tokio::time::resume();
    let event = Request { may_repeat: false, timeout: PATIENCE, ..request(&handler) };
    tokio::select! {
        result = transport.send(event) => assert_eq!(result, Ok(Bytes::from_static(b"{}"))),
        () = async {
            let _second = answer_new_connection().await;
            std::future::pending().await
        } => {}
    }
    assert_eq!(first.read(&mut [0]).await.unwrap(), 0, "the idle connection is closed");
}

#[test]
fn url_without_path_requests_root() {
    let handler = handler("http://localhost?x=1");
    let uri = handler.url().parse().unwrap();
    assert_eq!(encode(&uri, &request(&handler)).unwrap().uri(), "/?x=1");
}

#[tokio::test]
async fn unused_connections_are_closed() {
    let transport = HttpTransport::default();
    let before = |number| (0..number).for_each(|_| transport.close_idle());
    let (results, _) = exchange(&transport, &[&[OK, OK], &[OK]], 3, before).await;
    assert!(results.iter().all(Result::is_ok), "{results:?}");
}

#[tokio::test]
async fn busy_connection_is_replaced_after_some_time() {
    let (transport, rounds) = (HttpTransport::default(), pool::ROUNDS_MAX as usize);
    let connections: [&[&str]; 2] = [&vec![OK; rounds + 1], &[OK]];
    let before = |_| transport.close_idle();
    let (results, _) = exchange(&transport, &connections, rounds + 2, before).await;
    assert!(results.iter().all(Result::is_ok), "{results:?}");
}

#[tokio::test]
async fn request_fails_without_answer_or_connection() {
    let begun = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n{";
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let silent = handler(&format!("http://{}/", listener.local_addr().unwrap()));
    assert_eq!(request(&silent).timeout, Duration::from_secs(1));
    let server = async {
        let mut socket = listener.accept().await.unwrap().0;
        read(&mut socket).await;
        socket.write_all(begun.as_bytes()).await.unwrap();
        tokio::time::pause();
        socket
    };
    let transport = HttpTransport::default();
    let (_socket, result) = tokio::join!(server, send(&transport, &silent));
    assert_eq!(result, Err(RequestError::TimedOut(PATIENCE)));
    tokio::time::resume();

    // This socket does not listen, and no other program can use its port.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = socket.local_addr().unwrap();
    let result = send(&HttpTransport::default(), &handler(&format!("http://{address}/"))).await;
    let refused = format!("{address}: connection refused");
    assert_eq!(result, Err(RequestError::Unreachable(refused)));
}

#[tokio::test]
async fn handler_needs_trusted_certificate() {
    let certified = || rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let rcgen::CertifiedKey { cert, signing_key } = certified();
    let key = PrivateKeyDer::try_from(signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(waxwing_runtime::tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![cert.der().clone()], key)
        .unwrap();
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let handler = handler(&format!("https://{}/", listener.local_addr().unwrap()));
    let server = async {
        loop {
            let tcp = listener.accept().await.unwrap().0;
            let Ok(mut tls) = acceptor.accept(tcp).await else { continue };
            for _ in 0..2 {
                read(&mut tls).await;
                tls.write_all(OK.as_bytes()).await.unwrap();
                tls.flush().await.unwrap();
            }
        }
    };
    let trusting = |certificate: &rcgen::Certificate| {
        let mut store = RootCertStore::empty();
        store.add(certificate.der().clone()).unwrap();
        HttpTransport(Arc::new(Connections { roots: Roots::of(store), ..Connections::default() }))
    };
    let requests = async {
        let why = send(&trusting(&certified().cert), &handler).await.unwrap_err();
        assert!(
            matches!(&why, RequestError::Unreachable(why) if why.contains("certificate")),
            "{why}"
        );
        let transport = trusting(&cert);
        for _ in 0..2 {
            assert_eq!(send(&transport, &handler).await, Ok(Bytes::from_static(b"{}")));
        }
    };
    tokio::select! {
        () = requests => {}
        () = server => unreachable!("the server never ends"),
    }
}
