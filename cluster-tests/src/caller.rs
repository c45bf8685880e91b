//! A client with a key and a namespace, which uses gRPC, HTTP and Redis of a node in this process.
//! It can perform the same action on each of these fronts.

use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Request, Status, Streaming};
use waxwing_node::NodeHandle;
use waxwing_proto::v1;

use crate::grpc::{channel, code, names};
use crate::http;
use crate::redis::Redis;
use crate::wait::within;

/// Result of an action. The error is its stable code.
pub type ActionResult = Result<(), String>;

/// Action that several fronts offer, with its topic or pattern.
#[derive(Debug, Clone, Copy)]
pub enum Action {
    Publish(&'static str),
    Subscribe(&'static str),
    Pattern(&'static str),
    Track(&'static str),
    Watch(&'static str),
}

/// A gRPC connection that adds the key and the namespace to every call.
pub type Service = InterceptedService<Channel, Caller>;

#[derive(Debug, Clone, Default)]
pub struct Caller {
    pub key: Option<String>,
    pub namespace: Option<&'static str>,
}

impl Interceptor for Caller {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        for (name, value) in self.headers() {
            request.metadata_mut().insert(name, value.parse().expect("the value is ASCII"));
        }
        Ok(request)
    }
}

impl Caller {
    pub fn with_key(key: &str) -> Self {
        Self { key: Some(key.to_owned()), namespace: None }
    }

    pub fn in_namespace(namespace: &'static str) -> Self {
        Self { key: None, namespace: Some(namespace) }
    }

    fn headers(&self) -> impl Iterator<Item = (&'static str, String)> {
        let key = self.key.as_ref().map(|key| ("authorization", format!("Bearer {key}")));
        key.into_iter().chain(self.namespace.map(|name| ("waxwing-namespace", name.to_owned())))
    }

    /// The key and the namespace as lines of an HTTP request.
    pub fn http_headers(&self) -> String {
        self.headers().map(|(name, value)| format!("{name}: {value}\r\n")).collect()
    }

    pub async fn service(&self, node: &NodeHandle) -> Service {
        InterceptedService::new(channel(node).await, self.clone())
    }

    /// Sends an HTTP request. Returns the status code and the complete response.
    pub async fn http(
        &self,
        node: &NodeHandle,
        method: &str,
        path: &str,
        body: &str,
    ) -> (u16, String) {
        let address = node.bound().http.expect("the HTTP port is on");
        let headers = format!("content-type: application/json\r\n{}", self.http_headers());
        http::exchange(address, &format!("{method} {path}"), &headers, body).await
    }

    /// Opens and authenticates a Redis connection. The error is the reply to `AUTH`.
    pub async fn redis(&self, node: &NodeHandle) -> Result<Redis, String> {
        let mut redis = Redis::connect(node).await;
        let (user, key) = (self.namespace.unwrap_or("default"), self.key.as_deref());
        match redis.first_line(&["AUTH", user, key.unwrap_or_default()]).await {
            reply if reply == "+OK" => Ok(redis),
            reply => Err(reply),
        }
    }

    /// Performs an action over HTTP in every way that exists. Returns `None` if there is none.
    pub async fn run_http(&self, node: &NodeHandle, action: Action) -> Option<Vec<ActionResult>> {
        let requests = match action {
            Action::Publish(topic) => vec![
                ("POST", format!("/v1/topics/{topic}/publish"), String::new()),
                ("POST", "/v1/publish".to_owned(), format!("[{{\"topic\":\"{topic}\"}}]")),
            ],
            Action::Track(topic) => vec![
                ("PUT", format!("/v1/topics/{topic}/presence/k/i"), String::new()),
                ("DELETE", format!("/v1/topics/{topic}/presence/k/i"), String::new()),
            ],
            Action::Watch(topic) => vec![
                ("GET", format!("/v1/topics/{topic}/presence"), String::new()),
                ("GET", format!("/v1/topics/{topic}/presence/count"), String::new()),
            ],
            Action::Subscribe(_) | Action::Pattern(_) => return None,
        };
        let mut results = Vec::new();
        for (method, path, body) in requests {
            let (_, answer) = self.http(node, method, &path, &body).await;
            let code = answer.split("\"code\":\"").nth(1).and_then(|rest| rest.split('"').next());
            results.push(code.map_or(Ok(()), |code| Err(code.to_owned())));
        }
        Some(results)
    }

    /// Performs an action with gRPC calls that need no session.
    pub async fn run_calls(&self, node: &NodeHandle, action: Action) -> Option<Vec<ActionResult>> {
        use v1::presence_client::PresenceClient;
        use v1::pub_sub_client::PubSubClient;
        let service = self.service(node).await;
        let mut pubsub = PubSubClient::new(service.clone());
        let mut presence = PresenceClient::new(service);
        Some(match action {
            Action::Publish(topic) => {
                let publish = v1::PublishRequest { topic: topic.to_owned(), ..Default::default() };
                vec![pubsub.publish(publish).await.map(drop).map_err(|e| code(&e))]
            }
            Action::Subscribe(topic) => {
                vec![first_frame(pubsub.subscribe(names(&[topic], &[])).await).await]
            }
            Action::Pattern(glob) => {
                vec![first_frame(pubsub.subscribe(names(&[], &[glob])).await).await]
            }
            Action::Watch(topic) => {
                let topic = topic.to_owned();
                let list = v1::ListRequest { topic: topic.clone(), ..Default::default() };
                let list = presence.list(list).await.map(drop).map_err(|e| code(&e));
                let count = v1::CountRequest { topic: topic.clone() };
                let count = presence.count(count).await.map(drop).map_err(|e| code(&e));
                let watch = v1::WatchRequest { topic, counts_only: false };
                vec![list, count, first_frame(presence.watch(watch).await).await]
            }
            Action::Track(_) => return None,
        })
    }

    /// Performs an action over Redis, for channels and for sharded channels.
    pub async fn run_redis(&self, node: &NodeHandle, action: Action) -> Option<Vec<ActionResult>> {
        let commands = match action {
            Action::Publish(topic) => {
                vec![vec!["PUBLISH", topic, "x"], vec!["SPUBLISH", topic, "x"]]
            }
            Action::Subscribe(topic) => vec![vec!["SUBSCRIBE", topic], vec!["SSUBSCRIBE", topic]],
            Action::Pattern(glob) => vec![vec!["PSUBSCRIBE", glob]],
            Action::Track(_) | Action::Watch(_) => return None,
        };
        let mut results = Vec::new();
        for command in commands {
            let mut redis = self.redis(node).await.expect("the client is authenticated");
            let reply = redis.first_line(&command).await;
            results.push(match reply.strip_prefix('-') {
                None => Ok(()),
                Some(error) if error.starts_with("NOPERM") => Err("forbidden".to_owned()),
                Some(error) => Err(error.to_owned()),
            });
        }
        Some(results)
    }
}

/// Waits for the first frame of a stream. A rejected stream ends with an error instead.
async fn first_frame<T>(opened: Result<tonic::Response<Streaming<T>>, Status>) -> ActionResult {
    let mut frames = opened.map_err(|error| code(&error))?.into_inner();
    within("the first frame arrives", frames.message())
        .await
        .map(drop)
        .map_err(|error| code(&error))
}
