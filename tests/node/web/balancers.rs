//! Tests of what load balancers need: the PROXY protocol, and connections that stay open.

use std::sync::Arc;

use cluster_tests::http::{closed_after, request_over};
use cluster_tests::wait::within;
use futures_util::future::join_all;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_runtime::tls::WebMaterial;
use waxwing_runtime::tls::issue::{Authority, authority};

use super::{setting, start};
use crate::time::{SKIPPED_LIMIT, closed_after_skip};
use crate::tls::{connector, valid};

const HEALTH: &str = "GET /healthz HTTP/1.1\r\nconnection: close\r\n\r\n";

fn header(client: &str) -> String {
    format!("PROXY TCP4 {client} 192.0.2.1 4711 443\r\n")
}

fn behind_tcp_balancer(config: &mut Config) {
    config.web.proxies = setting("PROXIES", "127.0.0.1").proxies;
    config.web.proxy_protocol = true;
}

/// Connects as a load balancer that names this client.
async fn connect(node: &NodeHandle, client: &str) -> TcpStream {
    let mut tcp = TcpStream::connect(node.bound().web.unwrap()).await.unwrap();
    tcp.write_all(header(client).as_bytes()).await.unwrap();
    tcp
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proxy_header_counts_only_where_it_is_required() {
    // `web.proxies`, `web.proxy_protocol`, and the number of headers with which a request succeeds.
    for (proxies, proxy_protocol, expected) in
        [("", false, 0), ("127.0.0.1", false, 0), ("192.0.2.9", true, 0), ("127.0.0.1", true, 1)]
    {
        let node = start(|config| {
            config.web.proxies = setting("PROXIES", proxies).proxies;
            config.web.proxy_protocol = proxy_protocol;
        })
        .await;
        for headers in 0..3 {
            let sent = header("192.0.2.7").repeat(headers) + HEALTH;
            let response = closed_after(node.bound().web.unwrap(), sent.as_bytes()).await;
            assert_eq!(!response.is_empty(), headers == expected, "{proxies} {sent}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limits_apply_to_client_of_proxy_header() {
    let node = start(|config| {
        behind_tcp_balancer(config);
        (config.limits.web_requests, config.limits.web_connections) = (1, 10);
    })
    .await;
    let status = async |client: String, forwarded: u8| {
        let headers = format!("x-forwarded-for: 198.51.100.{forwarded}\r\n");
        let response = request_over(connect(&node, &client).await, "GET /nothing", &headers, "");
        within("the node responds", response).await.unwrap().status
    };
    let of_one = join_all((0..20).map(|n| status("192.0.2.7".to_owned(), n))).await;
    assert!(of_one.contains(&429), "a client has chosen its address: {of_one:?}");
    // The load balancer's own address has no limit, and names no other client.
    let of_many = join_all((0..40).map(|n| {
        status(if n < 20 { format!("192.0.2.{}", 100 + n) } else { "127.0.0.1".to_owned() }, 1)
    }));
    assert_eq!(of_many.await, [404; 40]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn port_with_certificate_requires_tls_behind_header() {
    let ca = authority("test", valid()).unwrap();
    let node = start(|config| {
        behind_tcp_balancer(config);
        let signer = Authority::read(&ca.cert, &ca.key).unwrap();
        let own = signer.node(&config.cluster.name, &config.node.name, &[], valid()).unwrap();
        config.web.material = Some(Arc::new(WebMaterial::validate(&own.cert, &own.key).unwrap()));
    })
    .await;
    let (host, tcp) =
        (ServerName::try_from("localhost").unwrap(), connect(&node, "192.0.2.7").await);
    let tls = within("the TLS handshake succeeds", connector(&ca).connect(host, tcp)).await;
    let response = within("the node responds", request_over(tls.unwrap(), "GET /healthz", "", ""));
    assert_eq!(response.await.unwrap().status, 200);
    for client in ["192.0.2.7", "127.0.0.1"] {
        let plain = header(client) + HEALTH;
        assert_eq!(closed_after(node.bound().web.unwrap(), plain.as_bytes()).await, b"");
    }
}

#[tokio::test]
async fn idle_connection_outlasts_limit_for_first_request() {
    let node = start(|config| {
        config.limits.handshake = SKIPPED_LIMIT;
        config.limits.http_idle = 10 * SKIPPED_LIMIT;
    })
    .await;
    for port in [node.bound().web.unwrap(), node.bound().http.unwrap()] {
        let mut kept = TcpStream::connect(port).await.unwrap();
        kept.write_all(b"GET /healthz HTTP/1.1\r\n\r\n").await.unwrap();
        // Each of these connections is closed after the limit.
        for sent in ["", "GET /healthz HT"] {
            assert_eq!(closed_after_skip(port, sent.as_bytes()).await, "");
        }
        kept.write_all(HEALTH.as_bytes()).await.unwrap();
        let mut responses = String::new();
        within("the node responds", kept.read_to_string(&mut responses)).await.unwrap();
        assert_eq!(responses.matches("200 OK").count(), 2, "{responses}");
    }
}
