//! Tests of the port for browsers.

mod broadcast;
pub(crate) mod browser;
mod channels;
mod connections;
mod events;
mod handlers;
mod history;
mod identity;
mod pages;
mod people;
mod polling;
mod requests;
mod topics;
mod websocket;

use std::net::{Ipv4Addr, SocketAddr};

use waxwing::client::{Client, Confirm, Options, Publish};
use waxwing::config::Config;
use waxwing::node::{Node, NodeHandle};
use waxwing::rights::development;
use waxwing::supervise::Clock;

use crate::cluster::within;

/// A node with a port for browsers, which accepts `token`. Its other ports require no key.
pub(crate) fn config(name: &str) -> Config {
    let mut config = Config::for_test(name);
    config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    config.web.development = true;
    config
}

pub(crate) async fn start(change: impl FnOnce(&mut Config)) -> Node {
    let mut config = config("a");
    change(&mut config);
    crate::rights::start(config).await
}

/// The parameter with a token for this user, who may use every topic.
pub(crate) fn token(subject: &str) -> String {
    let exp_s = Clock::new().unix_ms() / 1_000 + 3_600;
    format!("token={}", development::token(subject, exp_s))
}

/// Connects an application's server, which publishes over gRPC.
async fn backend(node: &NodeHandle) -> Client {
    let options = Options::new([node.bound().grpc.to_string()]);
    within("the client connects", Client::connect(options)).await.unwrap().0
}

async fn publish(backend: &Client, topic: &str, event: &str, payloads: &[&[u8]]) {
    for payload in payloads {
        let publish = Publish::new(topic, payload).event(event).confirm(Confirm::Node);
        within("the client publishes", backend.publish(publish)).await.unwrap();
    }
}
