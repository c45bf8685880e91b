//! Requests that gRPC's specification forbids, or leaves to the server.

use bytes::Bytes;
use cluster_tests::grpc::to;
use cluster_tests::in_process::TestNode;
use http::{HeaderMap, HeaderValue, Request};
use http_body_util::{BodyExt as _, Full};
use tonic::body::Body;
use tonic::client::GrpcService;
use waxwing_proto::frames::message_bytes;

const PUBLISH: &str = "/waxwing.v1.PubSub/Publish";
const PATHS: [&str; 3] = [PUBLISH, "/waxwing.v1.Session/Open", "/grpc.health.v1.Health/Check"];
const JSON: Header = ("content-type", "application/json");
const DEFLATE: Header = ("grpc-encoding", "deflate");

type Header = (&'static str, &'static str);

/// Returns the HTTP status, and the headers with the trailers.
async fn post(node: &TestNode, path: &str, header: Header, body: &[u8]) -> (u16, HeaderMap) {
    let request = Request::post(path).header("content-type", "application/grpc");
    let request = request.header("content-length", body.len());
    let mut request = request.body(Body::new(Full::new(Bytes::copy_from_slice(body)))).unwrap();
    request.headers_mut().insert(header.0, HeaderValue::from_static(header.1));
    let mut channel = node.channel().await;
    std::future::poll_fn(|cx| channel.poll_ready(cx)).await.unwrap();
    let (mut head, body) = channel.call(request).await.unwrap().into_parts();
    head.headers.extend(body.collect().await.unwrap().trailers().cloned().unwrap_or_default());
    (head.status.as_u16(), head.headers)
}

#[tokio::test]
async fn json_is_refused_with_415() {
    let node = TestNode::start().await;
    for path in PATHS {
        assert_eq!(post(&node, path, JSON, br#"{"topic": "t"}"#).await.0, 415, "{path}");
    }
}

#[tokio::test]
async fn unknown_compression_is_answered_with_known_ones() {
    let node = TestNode::start().await;
    for path in PATHS {
        let (_, headers) = post(&node, path, DEFLATE, &[1, 0, 0, 0, 1, 7]).await;
        assert_eq!(headers["grpc-status"], "12", "{path}");
        assert_eq!(headers["grpc-accept-encoding"], "gzip,identity", "{path}");
    }
}

#[tokio::test]
async fn readable_request_succeeds_despite_its_form() {
    let node = TestNode::start().await;
    let message = message_bytes(&to("t", "hello"));
    for (header, messages) in [(JSON, 1), (DEFLATE, 1), (("te", "trailers"), 2)] {
        let (status, headers) = post(&node, PUBLISH, header, &message.repeat(messages)).await;
        assert_eq!((status, headers["grpc-status"].to_str().unwrap()), (200, "0"), "{header:?}");
    }
}
