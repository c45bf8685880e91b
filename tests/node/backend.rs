//! An application with a handler on this machine, which records its calls.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use cluster_tests::ports::reserve_tcp;
use cluster_tests::wait::eventually;
use futures_util::FutureExt as _;
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use waxwing_config::Config;
use waxwing_rights::development::HANDLER_SECRET;
use waxwing_rights::handler::{Handler, RawHandler};

/// The backend reads this event, and closes the connection like a process that ends.
pub(crate) const DIE: &str = "die";

pub(crate) struct Backend {
    address: SocketAddr,
    calls: Arc<Mutex<Vec<Value>>>,
    /// Ends the tasks of all connections when it is shut down.
    runtime: Option<Runtime>,
}

impl Backend {
    /// Answers each call with the status and the JSON that `answer` returns.
    pub(crate) fn start<F, A>(answer: F) -> Self
    where
        F: Fn(Value) -> A + Clone + Send + Sync + 'static,
        A: Future<Output = (u16, Value)> + Send + 'static,
    {
        Self::serve(std::net::TcpListener::bind(reserve_tcp()).unwrap(), answer)
    }

    /// Like `start`, at the address of a backend that has been dropped.
    pub(crate) async fn start_at<F, A>(address: SocketAddr, answer: F) -> Self
    where
        F: Fn(Value) -> A + Clone + Send + Sync + 'static,
        A: Future<Output = (u16, Value)> + Send + 'static,
    {
        Self::serve(bind(address).await, answer)
    }

    /// Like `start_at`, for answers of any bytes. Calls must be signed with one of `secrets`.
    pub(crate) async fn start_raw<F, A>(address: SocketAddr, secrets: &[String], answer: F) -> Self
    where
        F: Fn(Value) -> A + Clone + Send + Sync + 'static,
        A: Future<Output = (u16, Vec<u8>)> + Send + 'static,
    {
        let keys = secrets.iter().map(|secret| key(secret)).collect();
        Self::serve_raw(bind(address).await, keys, answer)
    }

    fn serve<F, A>(listener: std::net::TcpListener, answer: F) -> Self
    where
        F: Fn(Value) -> A + Clone + Send + Sync + 'static,
        A: Future<Output = (u16, Value)> + Send + 'static,
    {
        Self::serve_raw(listener, vec![key(HANDLER_SECRET)], move |call| {
            answer(call).map(|(status, body)| (status, body.to_string().into_bytes()))
        })
    }

    fn serve_raw<F, A>(listener: std::net::TcpListener, keys: Vec<Handler>, answer: F) -> Self
    where
        F: Fn(Value) -> A + Clone + Send + Sync + 'static,
        A: Future<Output = (u16, Vec<u8>)> + Send + 'static,
    {
        listener.set_nonblocking(true).unwrap();
        let address = listener.local_addr().unwrap();
        let calls = Arc::<Mutex<Vec<Value>>>::default();
        let (kept, keys) = (calls.clone(), Arc::new(keys));
        let respond = move |headers: HeaderMap, body: Bytes| {
            let (kept, keys, answer) = (kept.clone(), keys.clone(), answer.clone());
            async move {
                if !keys.iter().any(|key| is_signed(key, &headers, &body)) {
                    return (StatusCode::UNAUTHORIZED, Vec::new());
                }
                let call: Value = serde_json::from_slice(&body).unwrap();
                kept.lock().unwrap().push(call.clone());
                if call["event"] == DIE {
                    std::panic::resume_unwind(Box::new(()));
                }
                let (status, body) = answer(call).await;
                (StatusCode::from_u16(status).unwrap(), body)
            }
        };
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        runtime.spawn(async move {
            let listener = TcpListener::from_std(listener).unwrap();
            axum::serve(listener, Router::new().route("/waxwing", post(respond))).await.unwrap();
        });
        Self { address, calls, runtime: Some(runtime) }
    }

    pub(crate) const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Makes this the handler of all topics of a node. Its clients use `web::token`.
    pub(crate) fn use_in(&self, config: &mut Config) {
        config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        config.web.development = true;
        config.web.development_handler = Some(format!("http://{}/waxwing", self.address));
    }

    /// The calls of this type so far, in their order.
    pub(crate) fn calls(&self, kind: &str) -> Vec<Value> {
        let calls = self.calls.lock().unwrap();
        calls.iter().filter(|call| call["type"] == kind).cloned().collect()
    }

    /// Waits until there are this many calls of this type.
    pub(crate) async fn until(&self, kind: &str, count: usize) -> Vec<Value> {
        eventually(&format!("{count} calls of type {kind} arrive"), async || {
            match self.calls(kind) {
                calls if calls.len() < count => Err(format!("{calls:?}")),
                calls => Ok(calls),
            }
        })
        .await
    }
}

/// Closes all connections, like the end of a process. `start_at` can then use the address.
impl Drop for Backend {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

async fn bind(address: SocketAddr) -> std::net::TcpListener {
    let bind = async || std::net::TcpListener::bind(address).map_err(|error| error.to_string());
    eventually("the address is free", bind).await
}

fn key(secret: &str) -> Handler {
    let url = Some("http://localhost/".to_owned());
    let secret = Some(secret.to_owned());
    Handler::new(&RawHandler { url, secret, ..RawHandler::default() }).unwrap()
}

fn is_signed(key: &Handler, headers: &HeaderMap, body: &[u8]) -> bool {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let at_s = text("webhook-timestamp").and_then(|at| at.parse().ok());
    let (Some(id), Some(at_s)) = (text("webhook-id"), at_s) else { return false };
    let expected = key.sign(id, at_s, body);
    text("webhook-signature").is_some_and(|all| all.split(' ').any(|it| it == expected))
}
