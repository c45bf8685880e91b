//! Connects to a handler, with TLS if its address begins with `https://`.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::RootCertStore;
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::OnceCell;
use tokio::time::timeout;
use waxwing_base::types::Time;
use waxwing_config::secrets::reason;
use waxwing_runtime::http_client::{Connection, Origin};
use waxwing_runtime::supervise::Clock;
use waxwing_runtime::tls::outgoing;

use super::address;

/// The node reads the certificate authorities of the system again after this time.
const ROOTS_FOR: Duration = Duration::from_secs(3_600);

/// The certificate authorities of the system.
#[derive(Debug)]
pub(super) struct Roots {
    clock: Clock,
    /// The time belongs to the value.
    loaded: Mutex<(Time, LoadedRoots)>,
}

type LoadedRoots = Arc<OnceCell<Arc<RootCertStore>>>;

impl Default for Roots {
    fn default() -> Self {
        Self { clock: Clock::new(), loaded: Mutex::default() }
    }
}

impl Roots {
    #[cfg(test)]
    pub(super) fn of(store: RootCertStore) -> Self {
        let loaded = Arc::new(OnceCell::new_with(Some(Arc::new(store))));
        Self { clock: Clock::new(), loaded: Mutex::new((Time::ZERO, loaded)) }
    }

    async fn get(&self) -> Arc<RootCertStore> {
        let now = self.clock.now();
        let loaded = {
            let mut loaded = self.loaded.lock();
            if now.since(loaded.0) >= ROOTS_FOR {
                *loaded = (now, Arc::default());
            }
            loaded.1.clone()
        };
        // An empty store is not cached, because an operator may install the missing package.
        let load = || async {
            let roots = outgoing::system_roots().await;
            if roots.is_empty() { Err(roots) } else { Ok(roots) }
        };
        loaded.get_or_try_init(load).await.cloned().unwrap_or_else(|empty| empty)
    }
}

/// Tries the IP addresses of the host one after the other. The error explains the last failure.
pub(super) async fn connect(
    to: &Origin,
    roots: &Roots,
    within: Duration,
) -> Result<Connection, String> {
    let found = lookup_host((&*to.host, to.port)).await.map_err(|error| reason(&error))?;
    let addresses: Vec<SocketAddr> = found.collect();
    // If an address does not answer, there is time left for the others and for the request.
    let share = within / u32::try_from(addresses.len() + 1).unwrap_or(u32::MAX);
    let mut why = format!("{} has no address", to.host);
    for address in addresses {
        why = match timeout(share, Box::pin(connect_to(address, to, roots))).await {
            Ok(Ok(connection)) => return Ok(connection),
            Ok(Err(error)) => format!("{address}: {}", reason(&error)),
            Err(_) => format!("{address} does not answer"),
        };
    }
    Err(why)
}

async fn connect_to(address: SocketAddr, to: &Origin, roots: &Roots) -> io::Result<Connection> {
    address::check(address.ip(), to.is_tls)
        .map_err(|why| io::Error::other(format!("the address {why}")))?;
    let tcp = TcpStream::connect(address).await?;
    tcp.set_nodelay(true)?;
    if to.is_tls {
        Connection::tls(tcp, &to.host, &roots.get().await).await
    } else {
        Connection::plain(tcp).await
    }
}
