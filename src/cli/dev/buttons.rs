//! The requests behind the demo's buttons, which the process of `waxwing dev` answers itself.
//!
//! `GET /demo/nodes` lists the nodes. `POST /demo/nodes/NAME/kill` and `/start` act on one.
//!
//! Invariant: an action needs the random token that `waxwing dev` prints. No node has these paths.

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::Full;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use waxwing_config::web::{host_and_port, is_loopback_host, is_loopback_origin};
use waxwing_rights::key::KeyHash;

use super::balancer::Target;
use super::keys::Act;

const PATH: &str = "/demo/nodes";
pub(super) const TOKEN_HEADER: &str = "waxwing-dev-token";

#[derive(Debug)]
pub(super) struct Buttons {
    pub(super) token: KeyHash,
    /// Whether clients of other hosts may use the cluster.
    pub(super) is_open: bool,
    pub(super) acts: mpsc::Sender<Act>,
}

impl Buttons {
    pub(super) fn has_path(path: &str) -> bool {
        path.strip_prefix(PATH).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// `windows` are the connected windows of the demo, each with the index of its node.
    pub(super) fn respond<B>(
        &self,
        request: &Request<B>,
        nodes: &[Target],
        windows: &[(String, usize)],
    ) -> Response<Full<Bytes>> {
        if !self.is_open && !is_of_this_machine(request.headers()) {
            let message = "only pages of this machine may use waxwing dev; use localhost";
            return refusal(StatusCode::FORBIDDEN, "cross_origin", message);
        }
        let token = request.headers().get(TOKEN_HEADER);
        let has_token = token.is_some_and(|token| self.token.matches(token.as_bytes()));
        let path = request.uri().path().strip_prefix(PATH).unwrap_or_default();
        if request.method() == Method::GET && path.is_empty() {
            let nodes = nodes.iter().enumerate().map(|(i, node)| {
                let here: Vec<_> = windows.iter().filter(|it| it.1 == i).map(|it| &it.0).collect();
                json!({
                    "name": node.name,
                    "state": node.state,
                    "runs": node.address.is_some(),
                    "http_port": node.http.port(),
                    "windows": here,
                })
            });
            let nodes: Vec<Value> = nodes.collect();
            return answer(StatusCode::OK, &json!({ "nodes": nodes, "has_token": has_token }));
        }
        if !has_token {
            let message = "open the address of the demo that waxwing dev has printed";
            return refusal(StatusCode::FORBIDDEN, "forbidden", message);
        }
        match act_of(path, nodes).filter(|_| request.method() == Method::POST) {
            Some(act) if self.acts.try_send(act).is_ok() => {
                answer(StatusCode::ACCEPTED, &json!({}))
            }
            Some(_) => refusal(StatusCode::TOO_MANY_REQUESTS, "busy", "try again in a moment"),
            None => {
                let message = "use POST /demo/nodes/NAME/kill or /demo/nodes/NAME/start";
                refusal(StatusCode::NOT_FOUND, "not_found", message)
            }
        }
    }
}

fn act_of(path: &str, nodes: &[Target]) -> Option<Act> {
    let (name, action) = path.strip_prefix('/')?.split_once('/')?;
    let node = nodes.iter().position(|node| node.name == name)?;
    match action {
        "kill" => Some(Act::Kill(node)),
        "start" => Some(Act::Restart(node)),
        _ => None,
    }
}

fn is_of_this_machine(headers: &HeaderMap) -> bool {
    let passes = |name, check: fn(&str) -> bool| {
        headers.get(name).is_none_or(|value| value.to_str().is_ok_and(check))
    };
    passes(header::ORIGIN, is_loopback_origin)
        && passes(header::HOST, |it| host_and_port(it).is_some_and(|it| is_loopback_host(it.0)))
}

/// An error in the form of the nodes' errors.
pub(super) fn refusal(status: StatusCode, code: &str, message: &str) -> Response<Full<Bytes>> {
    answer(status, &json!({ "error": { "code": code, "message": message } }))
}

fn answer(status: StatusCode, body: &Value) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::from(body.to_string()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
