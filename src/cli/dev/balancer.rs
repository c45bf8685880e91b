//! The one address for pages: an HTTP load balancer in front of the nodes' ports for browsers.
//!
//! - A request goes to the first node that serves clients.
//! - Long polling stays on its node while that node serves, because its sessions live there.
//! - The windows of the demo are spread over the nodes.
//! - The status page has a prefix, and comes from the HTTP port of a node.
//! - Without a node, the balancer serves the demo's files itself, so that its buttons can start
//!   one.
//!
//! Invariants:
//!
//! - Headers pass unchanged, so the nodes check `Origin` and `Host`.
//! - A request reaches one node at most. If that node dies, the client's connection closes.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Request, Response, StatusCode, Uri, header};
use http_body_util::{Either, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self as client, SendRequest};
use hyper::server::conn::http1 as server;
use hyper::service::service_fn;
use hyper::upgrade::{self, OnUpgrade};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use waxwing_runtime::supervise::{Supervisor, Task};

use super::buttons::{self, Buttons};

pub(super) const STATUS_PREFIX: &str = "/status-page";
/// The socket of a window of the demo has this prefix, followed by the id of the window.
const WINDOW_PREFIX: &str = "/demo-window/";
const WINDOW_ID_MAX: usize = 32;
/// How long a connection may be without a request.
const IDLE_MAX: Duration = Duration::from_secs(120);
/// Pause after an error, so that the task does not spin when no file descriptors are left.
const PAUSE: Duration = Duration::from_millis(20);

/// A node, as the balancer sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) name: String,
    pub(super) state: String,
    /// The node's own port for browsers. `None` without a process.
    pub(super) address: Option<SocketAddr>,
    pub(super) is_serving: bool,
    /// The address of its status page.
    pub(super) http: SocketAddr,
}

#[derive(Debug)]
pub(super) struct Balancer {
    targets: watch::Receiver<Vec<Target>>,
    buttons: Buttons,
    supervisor: Supervisor,
    /// The node that has the sessions of long polling.
    polled: AtomicUsize,
    /// The connected windows of the demo, each with its node.
    windows: Mutex<Vec<(String, usize)>>,
}

/// A connection to a node. Each connection of a client keeps one for its next request.
struct Upstream {
    node: usize,
    address: SocketAddr,
    sender: SendRequest<Incoming>,
}

type Body = Either<Incoming, Full<Bytes>>;

impl Balancer {
    /// Serves until the supervisor shuts down.
    pub(super) fn start(
        listener: TcpListener,
        targets: watch::Receiver<Vec<Target>>,
        buttons: Buttons,
        supervisor: &Supervisor,
    ) {
        let balancer = Arc::new(Self {
            targets,
            buttons,
            supervisor: supervisor.clone(),
            polled: AtomicUsize::new(0),
            windows: Mutex::default(),
        });
        balancer.clone().spawn(async move {
            loop {
                match listener.accept().await {
                    Ok((stream, _)) => balancer.spawn(balancer.clone().serve(stream)),
                    Err(_) => tokio::time::sleep(PAUSE).await,
                }
            }
        });
    }

    /// A failure of a connection concerns only its client, so results are dropped.
    fn spawn(&self, future: impl Future + Send + 'static) {
        let shutdown = self.supervisor.shutdown().clone();
        self.supervisor.spawn(Task::Client("balancer".to_owned()), async move {
            shutdown.run_until_cancelled(future).await;
        });
    }

    async fn serve(self: Arc<Self>, stream: TcpStream) -> anyhow::Result<()> {
        stream.set_nodelay(true)?;
        let kept = Mutex::new(None);
        let connection = server::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(IDLE_MAX)
            .serve_connection(TokioIo::new(stream), service_fn(|it| self.respond(it, &kept)));
        Ok(connection.with_upgrades().await?)
    }

    async fn respond(
        self: &Arc<Self>,
        mut request: Request<Incoming>,
        kept: &Mutex<Option<Upstream>>,
    ) -> hyper::Result<Response<Body>> {
        if Buttons::has_path(request.uri().path()) {
            let (targets, windows) = (self.targets.borrow(), lock(&self.windows));
            return Ok(self.buttons.respond(&request, &targets, &windows).map(Either::Right));
        }
        if request.uri().path() == STATUS_PREFIX {
            // The page's addresses are relative.
            let slash = Response::builder().header(header::LOCATION, format!("{STATUS_PREFIX}/"));
            let slash = slash.status(StatusCode::TEMPORARY_REDIRECT).body(Full::default());
            return Ok(slash.unwrap_or_default().map(Either::Right));
        }
        let of_status = of_status_page(request.uri());
        let before = lock(kept).take();
        let chosen = self.choose(request.uri().path(), of_status.is_some(), before).await;
        let Some(mut upstream) = chosen else {
            return Ok(without_node(request.uri().path()).map(Either::Right));
        };
        if let Some(uri) = of_status {
            *request.uri_mut() = uri;
        }
        let window = window_of(request.uri().path()).map(|id| (id.to_owned(), upstream.node));
        let of_client = upgrade::on(&mut request);
        let mut response = upstream.sender.send_request(request).await?;
        if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            self.spawn(self.clone().tunnel(of_client, upgrade::on(&mut response), window));
        } else {
            *lock(kept) = Some(upstream);
        }
        Ok(response.map(Either::Left))
    }

    /// Connects to the best node that accepts the connection.
    async fn choose(
        &self,
        path: &str,
        is_status: bool,
        mut before: Option<Upstream>,
    ) -> Option<Upstream> {
        let is_poll = path.ends_with("/longpoll");
        let polled = is_poll.then(|| self.polled.load(Ordering::Relaxed));
        let order = {
            let windows = lock(&self.windows);
            let windows = if window_of(path).is_some() { &windows[..] } else { &[] };
            order(&self.targets.borrow(), polled, windows)
        };
        for (node, address) in order {
            let address = if is_status { self.targets.borrow()[node].http } else { address };
            let upstream = match before.take_if(|it| it.address == address && it.sender.is_ready())
            {
                None => self.connect(node, address).await.ok(),
                open => open,
            };
            if upstream.is_some() {
                if is_poll {
                    self.polled.store(node, Ordering::Relaxed);
                }
                return upstream;
            }
        }
        None
    }

    async fn connect(&self, node: usize, address: SocketAddr) -> io::Result<Upstream> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) =
            client::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        self.spawn(connection.with_upgrades());
        Ok(Upstream { node, address, sender })
    }

    /// Carries a WebSocket until one side closes it.
    async fn tunnel(
        self: Arc<Self>,
        client: OnUpgrade,
        node: OnUpgrade,
        window: Option<(String, usize)>,
    ) -> hyper::Result<()> {
        let (mut client, mut node) = (TokioIo::new(client.await?), TokioIo::new(node.await?));
        lock(&self.windows).extend(window.clone());
        let _ = tokio::io::copy_bidirectional(&mut client, &mut node).await;
        let mut windows = lock(&self.windows);
        if let Some(at) = windows.iter().position(|it| Some(it) == window.as_ref()) {
            windows.remove(at);
        }
        Ok(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The address on a node's HTTP port, if the request belongs to the status page.
fn of_status_page(uri: &Uri) -> Option<Uri> {
    let rest = uri.path_and_query()?.as_str().strip_prefix(STATUS_PREFIX)?;
    rest.starts_with('/').then(|| rest.parse().ok())?
}

fn without_node(path: &str) -> Response<Full<Bytes>> {
    let Some((kind, content)) = waxwing_web::demo_file(path) else {
        let message = "no node runs; type r1 in the terminal of waxwing dev";
        return buttons::refusal(StatusCode::SERVICE_UNAVAILABLE, "not_ready", message);
    };
    let mut response = Response::new(Full::from(content));
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

fn window_of(path: &str) -> Option<&str> {
    let (id, _) = path.strip_prefix(WINDOW_PREFIX)?.split_once('/')?;
    (id.len() <= WINDOW_ID_MAX).then_some(id)
}

/// The running nodes, the best one first. Nodes that don't serve come last, and give their reason.
fn order(
    targets: &[Target],
    preferred: Option<usize>,
    windows: &[(String, usize)],
) -> Vec<(usize, SocketAddr)> {
    let running = targets.iter().enumerate().filter_map(|(node, it)| Some((node, it.address?)));
    let mut order: Vec<_> = running.collect();
    order.sort_by_key(|(node, _)| {
        let load = windows.iter().filter(|(_, at)| at == node).count();
        (!targets[*node].is_serving, preferred != Some(*node), load)
    });
    order
}

#[cfg(test)]
mod tests {
    use super::{Target, order};

    #[test]
    fn serving_nodes_come_first() {
        // A node is `s`erving, `r`unning or `d`ead.
        for (nodes, preferred, windows, expected) in [
            ("sss", None, &[][..], &[0, 1, 2][..]),
            ("rds", None, &[], &[2, 0]),
            ("sss", Some(1), &[], &[1, 0, 2]),
            ("srs", Some(1), &[], &[0, 2, 1]),
            ("sss", None, &[0, 0, 2], &[1, 2, 0]),
            ("ddd", Some(1), &[], &[]),
        ] {
            let target = |kind| Target {
                name: String::new(),
                state: String::new(),
                address: (kind != 'd').then(|| ([127, 0, 0, 1], 1).into()),
                is_serving: kind == 's',
                http: ([127, 0, 0, 1], 2).into(),
            };
            let targets: Vec<_> = nodes.chars().map(target).collect();
            let windows: Vec<_> = windows.iter().map(|node| (String::new(), *node)).collect();
            let found = order(&targets, preferred, &windows);
            let found: Vec<_> = found.into_iter().map(|(node, _)| node).collect();
            assert_eq!(found, expected, "{nodes} {preferred:?} {windows:?}");
        }
    }
}
