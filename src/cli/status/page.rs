//! `waxwing status --page`: a tunnel from loopback to the HTTP port of a node with TLS. Browsers
//! can't verify the derived authority, because its key is Ed25519.
//!
//! Invariant: the tunnel adds no key, because all users of this machine can connect to it.

use std::net::Ipv4Addr;

use anyhow::Context as _;
use futures_util::StreamExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio_stream::wrappers::TcpListenerStream;

use crate::cli::connect::timed_out;
use crate::cli::output::{json, line, print_notice};
use crate::cli::{Globals, Usage, signals};

/// Further connections wait.
const CONNECTIONS_MAX: usize = 64;

pub(super) async fn run(address: &str, globals: &Globals) -> anyhow::Result<()> {
    let what = format!(
        "--page needs the node's authority; add --cluster-secret-file FILE or --tls-ca FILE. Without TLS, open http://{address}"
    );
    let tls = globals.tls()?.ok_or(Usage(what))?.for_http();
    let (host, port) = address.rsplit_once(':').context("--page needs a port")?;
    let port = port.parse()?;
    let connect = async || {
        let connected = tokio::time::timeout(globals.timeout, tls.connect(host, port)).await;
        let connected =
            connected.unwrap_or_else(|_| Err(std::io::Error::other(timed_out(globals.timeout))));
        connected.with_context(|| format!("connect to the HTTP port of a node at {address}"))
    };
    connect().await?;

    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let url = format!("http://{}/", listener.local_addr()?);
    if globals.wants_json() {
        json(&serde_json::json!({ "url": url }))?
    } else {
        line(&url)?
    }
    print_notice(
        globals,
        "open this address; if the page needs a key: waxwing key create --admin --expires 8h",
    );
    let forward = |browser: std::io::Result<TcpStream>| async {
        let Ok(mut browser) = browser else { return };
        match connect().await {
            // The page reports a broken connection itself.
            Ok(mut node) => drop(tokio::io::copy_bidirectional(&mut browser, &mut node).await),
            Err(error) => print_notice(globals, &format!("{error:#}")),
        }
    };
    tokio::select! {
        () = TcpListenerStream::new(listener).for_each_concurrent(CONNECTIONS_MAX, forward) => Ok(()),
        signal = signals::received() => signal.result(),
    }
}
