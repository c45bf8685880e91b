//! Makes one call on any port, and returns the bytes of its answer as text. It also reads the lists
//! of calls from the node.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::SocketAddr;

use bytes::Bytes;
use cluster_tests::caller::Caller;
use cluster_tests::redis::{Redis, Reply};
use cluster_tests::wait::within;
use cluster_tests::websocket::{UPGRADE, WebSocket};
use cluster_tests::{http, redis};
use futures_util::future::{self, BoxFuture};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpSocket, TcpStream};
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

use super::rows::{Call, Row};

#[derive(Debug, Clone, Copy)]
pub(super) struct Ports {
    pub(super) grpc: SocketAddr,
    pub(super) http: SocketAddr,
    pub(super) web: SocketAddr,
    pub(super) redis: SocketAddr,
}

#[derive(Debug, Clone)]
pub(super) struct Client {
    pub(super) ports: Ports,
    /// The loopback address that the client connects from.
    pub(super) address: &'static str,
    /// An access key or a token. Empty for none.
    pub(super) key: String,
    pub(super) namespace: Option<&'static str>,
}

pub(super) struct Answer {
    /// All of a response, or the beginning of a stream.
    pub(super) first: String,
    pub(super) is_refused: bool,
    /// Holds the connection of a stream.
    rest: BoxFuture<'static, String>,
}

impl Answer {
    fn new(first: String, is_refused: bool) -> Self {
        Self { first, is_refused, rest: future::ready(String::new()).boxed() }
    }

    /// Waits for the end of a stream.
    pub(super) async fn complete(self) -> String {
        self.first + &within("the stream ends", self.rest).await
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

async fn read_to_end(mut io: impl tokio::io::AsyncRead + Unpin) -> String {
    let mut bytes = Vec::new();
    // The node may also reset the connection.
    let _ = io.read_to_end(&mut bytes).await;
    text(&bytes)
}

impl Client {
    /// An HTTP call has two answers, because the port for browsers has some of these paths.
    pub(super) async fn call(&self, row: &Row) -> Vec<Answer> {
        let Ports { http, web, .. } = self.ports;
        let answers = async {
            match &row.call {
                Call::Grpc(message) => vec![self.grpc(&row.name, message, row.is_stream).await],
                Call::Redis(words) => vec![self.redis(words, row.is_stream).await],
                Call::Join(topic) => vec![self.join(topic).await],
                Call::Http { line, .. } if row.is_stream => {
                    vec![self.events(http, line).await, self.events(web, line).await]
                }
                Call::Http { line, body } => {
                    vec![self.http(http, line, body).await, self.http(web, line, body).await]
                }
            }
        };
        within(&row.name, answers).await
    }

    pub(super) async fn connect(&self, port: SocketAddr) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(SocketAddr::new(self.address.parse().unwrap(), 0)).unwrap();
        let io = socket.connect(port).await.unwrap();
        io.set_nodelay(true).unwrap();
        io
    }

    fn headers(&self) -> String {
        let key = Some(self.key.clone()).filter(|key| !key.is_empty());
        Caller { key, namespace: self.namespace }.http_headers()
    }

    pub(super) async fn http(&self, port: SocketAddr, line: &str, body: &Value) -> Answer {
        let headers = self.headers() + "content-type: application/json\r\n";
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let response = http::request_over(self.connect(port).await, line, &headers, &body).await;
        let http::Response { status, body, .. } = response.unwrap();
        Answer::new(body, status >= 400)
    }

    async fn events(&self, port: SocketAddr, line: &str) -> Answer {
        let headers = self.headers()
            + "host: localhost\r\nconnection: close\r\naccept: text/event-stream\r\n";
        let mut io = self.connect(port).await;
        io.write_all(format!("{line} HTTP/1.1\r\n{headers}\r\n").as_bytes()).await.unwrap();
        let mut first = Vec::new();
        io.read_buf(&mut first).await.unwrap();
        let is_refused = !first.starts_with(b"HTTP/1.1 200");
        Answer { first: text(&first), is_refused, rest: read_to_end(io).boxed() }
    }

    pub(super) async fn grpc(&self, method: &str, message: &[u8], is_stream: bool) -> Answer {
        let io = TokioIo::new(self.connect(self.ports.grpc).await);
        let handshake = hyper::client::conn::http2::handshake(TokioExecutor::new(), io);
        let (mut sender, connection) = handshake.await.unwrap();
        #[expect(clippy::disallowed_methods, reason = "the task ends with the connection")]
        tokio::spawn(connection);
        let frame = [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat();
        // A session ends with its requests.
        let more = stream::pending().take(usize::from(method.ends_with("Session/Open")));
        let frames =
            stream::iter([Ok::<_, Infallible>(Frame::data(Bytes::from(frame)))]).chain(more);
        let mut request = hyper::Request::post(format!("http://localhost/{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        for (name, value) in self.headers().lines().filter_map(|line| line.split_once(": ")) {
            request = request.header(name, value);
        }
        let response = sender.send_request(request.body(StreamBody::new(frames)).unwrap()).await;
        let (head, body) = response.unwrap().into_parts();
        let is_refused = head.headers.get("grpc-status").is_some_and(|status| status != "0");
        let frames = http_body_util::BodyStream::new(body.boxed());
        let mut frames = frames.take_while(|frame| future::ready(frame.is_ok())).map(|frame| {
            frame
                .unwrap()
                .into_data()
                .map_or_else(|trailers| format!("{trailers:?}"), |data| text(&data))
        });
        let first = format!("{:?}{}", head.headers, frames.next().await.unwrap_or_default());
        let rest = frames.collect::<String>();
        if is_stream {
            Answer { first, is_refused, rest: rest.boxed() }
        } else {
            Answer::new(first + &rest.await, is_refused)
        }
    }

    /// Opens a connection, and sends `AUTH`. A refused client continues without rights.
    pub(super) async fn log_in(&self) -> Redis {
        let mut redis = Redis { io: BufReader::new(self.connect(self.ports.redis).await) };
        redis.first_line(&["AUTH", self.namespace.unwrap_or("default"), &self.key]).await;
        redis
    }

    async fn redis(&self, words: &[String], is_stream: bool) -> Answer {
        let mut redis = self.log_in().await;
        redis.send(&redis::command(&Vec::from_iter(words.iter().map(String::as_bytes)))).await;
        let first = texts(&redis.read().await.unwrap()).join(" ");
        let answer = Answer::new(first.clone(), first.starts_with('-'));
        if is_stream && !answer.is_refused {
            return Answer { rest: read_to_end(redis.io).boxed(), ..answer };
        }
        answer
    }

    /// Joins a topic as phoenix.js does, with a presence and the topic's history.
    pub(super) async fn join(&self, topic: &str) -> Answer {
        let namespace = self.namespace.map(|it| format!("&namespace={it}")).unwrap_or_default();
        let path = format!("/socket/websocket?vsn=2.0.0{namespace}");
        let io = self.connect(self.ports.web).await;
        let (_, mut socket) = WebSocket::request(io, &path, UPGRADE).await.unwrap();
        let payload = json!({ "access_token": self.key, "presence": {}, "since": "5m" });
        socket.send([json!(["1", "1", topic, "phx_join", payload]).to_string()]).await.unwrap();
        let first = socket.text().await.unwrap();
        let is_refused = !first.contains(r#""status":"ok""#);
        let rest = async move {
            let mut rest = String::new();
            while let Ok(frame) = socket.text().await {
                rest += &frame;
            }
            rest
        };
        Answer { first, is_refused, rest: rest.boxed() }
    }

    /// The names of all calls: from gRPC's reflection, the OpenAPI file, the index of the HTTP
    /// port, and Redis's `COMMAND`.
    pub(super) async fn listed_calls(&self) -> BTreeSet<String> {
        let lists =
            [self.grpc_methods().await, self.http_routes().await, self.redis_commands().await];
        assert!(lists.iter().all(|list| list.len() > 35), "{lists:?}");
        lists.into_iter().flatten().collect()
    }

    async fn grpc_methods(&self) -> Vec<String> {
        let endpoint = tonic::transport::Endpoint::new(format!("http://{}", self.ports.grpc));
        let client = ServerReflectionClient::new(endpoint.unwrap().connect().await.unwrap());
        let reflect = async |request| {
            let request =
                ServerReflectionRequest { host: String::new(), message_request: Some(request) };
            let responses = client.clone().server_reflection_info(stream::iter([request])).await;
            responses.unwrap().into_inner().message().await.unwrap().unwrap().message_response
        };
        let Some(MessageResponse::ListServicesResponse(list)) =
            reflect(MessageRequest::ListServices(String::new())).await
        else {
            panic!("the node lists no services");
        };
        let mut methods = Vec::new();
        for service in list.service {
            let Some(MessageResponse::FileDescriptorResponse(files)) =
                reflect(MessageRequest::FileContainingSymbol(service.name)).await
            else {
                panic!("a service has no file");
            };
            let file =
                prost_types::FileDescriptorProto::decode(&*files.file_descriptor_proto[0]).unwrap();
            for service in &file.service {
                let names = service.method.iter().map(|method| method.name());
                methods.extend(
                    names.map(|name| format!("{}.{}/{name}", file.package(), service.name())),
                );
            }
        }
        methods
    }

    async fn http_routes(&self) -> Vec<String> {
        let file = http::get(self.ports.http, "/v1/openapi.yaml").await.unwrap().body;
        let (mut routes, mut path) = (Vec::new(), "");
        let paths = file.lines().skip_while(|line| *line != "paths:").skip(1);
        for line in paths.take_while(|line| line.is_empty() || line.starts_with(' ')) {
            let name = line.trim().trim_end_matches(':');
            if line.starts_with("  /") {
                path = name;
            } else if ["get", "post", "put", "patch", "delete"].contains(&name) {
                routes.push(format!("{} {path}", name.to_uppercase()));
            }
        }
        // The paths of operators are only in the index.
        for line in http::get(self.ports.http, "/").await.unwrap().body.lines() {
            if let [method, path, ..] = Vec::from_iter(line.split_whitespace())[..]
                && line.starts_with(char::is_uppercase)
                && path.starts_with('/')
                && !path.starts_with("/v1/")
            {
                routes.push(format!("{method} {path}"));
            }
        }
        routes
    }

    async fn redis_commands(&self) -> Vec<String> {
        let Reply::Array(commands) = self.log_in().await.call(&[b"COMMAND"]).await else {
            panic!("the node lists no commands");
        };
        let names = commands.iter().flat_map(|command| {
            let texts = texts(command);
            let subcommands = Vec::from_iter(texts.iter().filter(|it| it.contains('|')).cloned());
            if subcommands.is_empty() { texts[..1].to_vec() } else { subcommands }
        });
        names.collect()
    }
}

fn texts(reply: &Reply) -> Vec<String> {
    match reply {
        Reply::Number(number) => vec![number.to_string()],
        Reply::Bulk(bytes) => vec![text(bytes)],
        Reply::Line(line) => vec![line.clone()],
        Reply::Array(items) => items.iter().flat_map(texts).collect(),
    }
}
