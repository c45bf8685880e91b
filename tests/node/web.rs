//! Tests of the port for browsers.

mod balancers;
mod broadcast;
mod channels;
mod connections;
mod events;
mod handlers;
mod history;
mod identity;
mod pages;
mod people;
pub(crate) mod polling;
mod requests;
mod rooms;
mod slow_lines;
mod topics;
mod websocket;

use std::net::{Ipv4Addr, SocketAddr};

use cluster_tests::http::exchange;
use cluster_tests::in_process::{TestNode, connect, options};
use cluster_tests::wait::within;
use waxwing_client::{Client, Confirm, Publish};
use waxwing_config::{Config, Sources, WebConfig};
use waxwing_node::NodeHandle;
use waxwing_rights::development;
use waxwing_runtime::supervise::Clock;

/// A node with a port for browsers, which accepts `token`. Its other ports require no key.
pub(crate) fn config(name: &str) -> Config {
    let mut config = Config::for_test(name);
    config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    config.web.development = true;
    config
}

pub(crate) async fn start(change: impl FnOnce(&mut Config)) -> TestNode {
    let mut config = config("a");
    change(&mut config);
    TestNode::ready(config).await
}

/// Parses the setting `WAXWING_WEB_NAME`.
fn setting(name: &str, value: &str) -> WebConfig {
    let env = vec![(format!("WAXWING_WEB_{name}"), value.into())];
    Config::load(Sources { env, ..Sources::default() }).unwrap().config.web
}

/// The parameter with a token for this user, who may use every topic.
pub(crate) fn token(subject: &str) -> String {
    let exp_s = Clock::new().unix_ms() / 1_000 + 3_600;
    format!("token={}", development::token(subject, exp_s))
}

/// Sends a request. Returns the status code and the complete response, or 0 if there is none.
pub(crate) async fn request(
    node: &NodeHandle,
    line: &str,
    headers: &str,
    body: &str,
) -> (u16, String) {
    exchange(node.bound().web.unwrap(), line, headers, body).await
}

/// Connects an application's server, which publishes over gRPC.
async fn backend(node: &NodeHandle) -> Client {
    connect(options(node)).await.0
}

async fn publish(backend: &Client, topic: &str, event: &str, payloads: &[&[u8]]) {
    for payload in payloads {
        let publish = Publish::new(topic, payload).event(event).confirm(Confirm::Node);
        within("the client publishes", backend.publish(publish)).await.unwrap();
    }
}
