//! Tests of calls between members.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use http_body_util::StreamBody;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpListener;
use tokio::sync::{Notify, mpsc};
use waxwing_base::types::{Incarnation, NodeName};
use waxwing_config::Secret;

use super::nodes::{
    LONG_SILENCE, Node, PATIENCE, Plan, SHORT_SILENCE, eventually, member, name, start,
};
use super::proxy::Proxy;
use crate::codec;
use crate::deframer::Deframer;
use crate::frame::{Challenge, Frame, NONCE_LEN, PROOF_LEN, RefusalCode};
use crate::{CallError, CallHandler, Direction};

/// Answers with the caller's name and the payload. A payload that starts with `wait` delays the
/// answer. The answer to `hold` waits for the call `release`.
#[derive(Default)]
struct Echo {
    released: Notify,
}

impl CallHandler for Echo {
    fn answer(
        &self,
        from: NodeName,
        incarnation: Incarnation,
        payload: Bytes,
    ) -> BoxFuture<'_, Bytes> {
        Box::pin(async move {
            if payload.starts_with(b"wait") {
                tokio::time::sleep(Duration::from_millis(300)).await;
            } else if payload == "hold" {
                self.released.notified().await;
            } else if payload == "release" {
                self.released.notify_one();
            }
            [format!("{from}@{incarnation}:").as_bytes(), &payload].concat().into()
        })
    }
}

/// Answers calls about logs with the reversed payload.
struct Reverse;

impl CallHandler for Reverse {
    fn answer(&self, _: NodeName, _: Incarnation, payload: Bytes) -> BoxFuture<'_, Bytes> {
        Box::pin(async move { payload.iter().rev().copied().collect() })
    }
}

async fn call(from: &Node, to: &str, payload: &[u8]) -> Result<Bytes, CallError> {
    let payload = Bytes::copy_from_slice(payload);
    tokio::time::timeout(PATIENCE, from.links.call(&name(to), payload)).await.expect("in time")
}

async fn answering<const N: usize>(plans: [Plan; N]) -> [Node; N] {
    let nodes = start(plans).await;
    for node in &nodes {
        node.links.answer_calls(Arc::new(Echo::default()));
    }
    nodes
}

#[tokio::test]
async fn slow_call_does_not_delay_others() {
    let [a, b] = answering(["a", "b"].map(Plan::new)).await;
    assert_eq!(call(&a, "b", b"hello").await.unwrap(), "a@1:hello");
    assert_eq!(call(&b, "a", b"").await.unwrap(), "b@1:");
    let large = vec![7; 5 << 20];
    assert!(call(&a, "b", &large).await.unwrap().ends_with(&large));
    {
        let slow = call(&a, "b", b"hold");
        let quick = call(&a, "b", b"quick");
        tokio::pin!(slow);
        tokio::select! {
            biased;
            _ = &mut slow => panic!("the slow call ended first"),
            answer = quick => assert_eq!(answer.unwrap(), "a@1:quick"),
        }
        call(&a, "b", b"release").await.unwrap();
        assert_eq!(slow.await.unwrap(), "a@1:hold");
    }
    let many = (0..100).map(|n| {
        let a = &a;
        async move { call(a, "b", n.to_string().as_bytes()).await.unwrap() }
    });
    let answers = futures_util::future::join_all(many).await;
    assert!(answers.iter().enumerate().all(|(n, answer)| *answer == format!("a@1:{n}")));
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn calls_about_logs_have_their_own_handler() {
    let [a, b] = answering(["a", "b"].map(Plan::new)).await;
    let (caller, to) = (a.links.history_caller(), name("b"));
    let ask = || tokio::time::timeout(PATIENCE, caller.call(&to, Bytes::from_static(b"abc")));
    let result = ask().await.expect("in time");
    assert!(matches!(result, Err(CallError::NoAnswer(_))), "{result:?}");
    b.links.answer_history_calls(Arc::new(Reverse));
    assert_eq!(ask().await.expect("in time").unwrap(), "cba");
    assert_eq!(call(&a, "b", b"abc").await.unwrap(), "a@1:abc");
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn call_without_shared_secret_fails() {
    let mut foreign = Plan::new("b");
    foreign.config.secrets = vec![Secret::new(b"another".to_vec())];
    let [a, b] = answering([Plan::new("a"), foreign]).await;
    for (from, to) in [(&a, "b"), (&b, "a")] {
        let result = call(from, to, b"hello").await;
        assert!(
            matches!(&result, Err(CallError::NotSent(why)) if why.contains("secret")),
            "{result:?}"
        );
    }
    let result = call(&a, "unknown", b"hello").await;
    assert!(matches!(result, Err(CallError::NotSent(_))), "{result:?}");
    a.stop().await;
    b.stop().await;
}

/// Answers a handshake with an invalid proof. Passes on the path and the refusal that follows.
fn answer_without_secret(
    request: http::Request<Incoming>,
    refusals: mpsc::Sender<(String, RefusalCode)>,
) -> http::Response<impl http_body::Body<Data = Bytes, Error = Infallible> + Send + 'static> {
    let path = request.uri().path().to_owned();
    let mut frames = Deframer::new(request.into_body(), 16 << 10);
    let challenge = codec::encode(Frame::Challenge(Challenge {
        from: name("b"),
        nonce: [0; NONCE_LEN],
        proof: [0; PROOF_LEN],
        incarnation: Incarnation(1),
        version: 1,
    }));
    let pass_on = async move {
        while let Ok(message) = frames.next().await {
            if let Ok(Frame::Refused(refusal)) = codec::decode(message) {
                let _ = refusals.send((path.clone(), refusal.code)).await;
            }
        }
    };
    // The answer ends after the caller's last frame.
    let end = pass_on.into_stream().filter_map(|()| ready(None));
    let challenge = Ok::<_, Infallible>(http_body::Frame::data(challenge));
    let answer = stream::iter([challenge]).chain(end);
    http::Response::new(StreamBody::new(answer))
}

#[tokio::test]
async fn member_without_secret_receives_the_refusal() {
    let [a] = answering([Plan::new("a")]).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    a.directory.set(member(&name("b"), 1, listener.local_addr().unwrap(), false));
    let (sender, mut refusals) = mpsc::channel(16);
    // Serves the links and the calls of a, one connection after the other.
    let serve = async {
        loop {
            let (tcp, _) = listener.accept().await.unwrap();
            let answer = |request| {
                let answer = answer_without_secret(request, sender.clone());
                ready(Ok::<_, Infallible>(answer))
            };
            let builder = http2::Builder::new(TokioExecutor::new());
            let _ = builder.serve_connection(TokioIo::new(tcp), service_fn(answer)).await;
        }
    };
    let receive = async {
        let result = call(&a, "b", b"hello").await;
        assert!(matches!(result, Err(CallError::NotSent(_))), "{result:?}");
        loop {
            let (path, code) = refusals.recv().await.unwrap();
            if path == "/waxwing.peer.v1.Calls/Greet" {
                return code;
            }
        }
    };
    tokio::select! {
        code = tokio::time::timeout(PATIENCE, receive) => {
            assert_eq!(code.expect("in time"), RefusalCode::WrongSecret);
        }
        () = serve => unreachable!("b serves forever"),
    }
    a.stop().await;
}

/// Node b expects another incarnation of a, and later the current one.
#[tokio::test]
async fn outdated_incarnation_cannot_call() {
    let [a, b] = answering(["a", "b"].map(Plan::new)).await;
    assert!(call(&a, "b", b"hello").await.is_ok());
    let mut newer = b.directory.member("a");
    newer.incarnation = Incarnation(2);
    b.directory.set(newer.clone());
    let result = call(&a, "b", b"hello").await;
    assert!(result.is_err(), "{result:?}");
    newer.incarnation = Incarnation(1);
    b.directory.set(newer);
    let retry = async {
        while call(&a, "b", b"hello").await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, retry).await.expect("the call succeeds again");
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn new_link_ends_pause_after_refused_call() {
    let (a, b) = (Plan::new("a").start().await, Plan::new("b").start().await);
    b.links.answer_calls(Arc::new(Echo::default()));
    a.meet(&b);
    let result = call(&a, "b", b"hello").await;
    assert!(matches!(result, Err(CallError::NotSent(_))), "{result:?}");
    b.meet(&a);
    eventually("the nodes are linked", || a.connected(&b).then_some(())).await;
    assert_eq!(call(&a, "b", b"hello").await.unwrap(), "a@1:hello");
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn call_before_handshake_is_unauthenticated() {
    use http_body_util::{BodyExt as _, Full};
    let [a] = answering([Plan::new("a")]).await;
    let tcp = tokio::net::TcpStream::connect(a.address).await.unwrap();
    let made = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(tcp)).await;
    let (mut requests, driver) = made.unwrap();
    let exchange = async {
        let request = http::Request::post("http://a/waxwing.peer.v1.Calls/Call")
            .header(http::header::CONTENT_TYPE, "application/grpc")
            .body(Full::new(Bytes::from_static(&[0, 0, 0, 0, 0])))
            .unwrap();
        let response = requests.send_request(request).await.unwrap();
        let status = tonic::Status::from_header_map(response.headers()).unwrap();
        assert_eq!(status.code(), tonic::Code::Unauthenticated, "{status:?}");
        assert!(response.into_body().collect().await.unwrap().to_bytes().is_empty());
    };
    tokio::select! {
        () = exchange => {}
        _ = driver => panic!("the connection ended first"),
    }
    a.stop().await;
}

/// Returns two nodes. The first one reaches the second one through a proxy.
async fn behind_proxy(byte_time: Duration, silence: Duration) -> (Node, Node, Proxy) {
    let (mut a, mut b) = (Plan::new("a"), Plan::new("b"));
    (a.config.limits.silence, b.config.limits.silence) = (silence, silence);
    let (a, b) = (a.start().await, b.start().await);
    let proxy = Proxy::narrow(&b, &b.supervisor, byte_time).await;
    a.directory.dial_at("b", proxy.address);
    b.links.answer_calls(Arc::new(Echo::default()));
    b.meet(&a);
    a.meet(&b);
    eventually("both links", || a.connected(&b).then_some(())).await;
    (a, b, proxy)
}

#[tokio::test]
async fn large_frames_pass_a_narrow_path() {
    // A frame takes 3.6 s, and a connection may be silent for 2 s.
    let (a, b, _proxy) = behind_proxy(Duration::from_micros(4), SHORT_SILENCE).await;
    let large = Bytes::from(vec![7; 900_000]);
    eventually("a link", || a.recorder.source("b", Direction::Out)).await.content([large.clone()]);
    assert!(call(&a, "b", &large).await.unwrap().ends_with(&large));
    assert!(eventually("the item", || b.recorder.items("a").pop()).await == large);
    assert_eq!(a.report("b", Direction::Out).reconnects, 0);
}

#[tokio::test]
async fn call_fails_when_no_bytes_move() {
    let (a, _b, proxy) = behind_proxy(Duration::ZERO, SHORT_SILENCE).await;
    call(&a, "b", b"first").await.unwrap();
    proxy.hold(true);
    assert!(matches!(call(&a, "b", b"second").await, Err(CallError::NoAnswer(_))));
}

#[tokio::test]
async fn third_restart_of_a_link_is_reported() {
    let (a, _b, proxy) = behind_proxy(Duration::ZERO, LONG_SILENCE).await;
    for restarts in 0..=3 {
        let is_new = |it: &crate::LinkReport| it.rtt.is_some() && it.reconnects == restarts;
        let report =
            eventually("a new link", || Some(a.report("b", Direction::Out)).filter(is_new));
        assert_eq!(report.await.is_restarting, restarts == 3);
        proxy.cut();
    }
}

#[tokio::test]
async fn abandoned_calls_keep_their_connection() {
    let (a, b, proxy) = behind_proxy(Duration::ZERO, LONG_SILENCE).await;
    call(&a, "b", b"").await.unwrap();
    proxy.hold(true);
    for _ in 0..100 {
        let _ = tokio::time::timeout(Duration::from_millis(1), call(&a, "b", b"wait")).await;
    }
    proxy.hold(false);
    assert_eq!(call(&a, "b", b"later").await.unwrap(), "a@1:later");
    a.stop().await;
    b.stop().await;
}
