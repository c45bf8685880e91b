//! Limits of one client: connections and requests of its address, and the rates of its connection.
//!
//! Invariant: a client that reaches a limit slows down or loses only its own requests.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use axum::http::HeaderMap;
use foldhash::HashMap;
use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_config::Limits;
use waxwing_config::web::AddressRange;
use waxwing_pubsub::split_map::SplitMap;
use waxwing_rights::bucket::{Bucket, Rate};
use waxwing_runtime::log;

use super::WebInner;
use super::listener::Peer;
use super::refusal::Refusal;

/// Size limit of a message, or of a request with several, from a client without a valid token.
pub(super) const UNKNOWN_BYTES_MAX: usize = 64 << 10;
/// Size limit of the payloads in one batch. A full mailbox drops complete batches.
pub(super) const BATCH_BYTES_MAX: usize = 16 << 10;
/// An address may have this many sockets for each lasting connection. So refused clients, and
/// clients that send single requests, do not block others.
const SOCKETS_PER_CONNECTION: usize = 2;
/// The node forgets idle addresses when it knows the requests of this many.
const IDLE_MAX: usize = 4_096;

/// The address of a client. Load balancers name it in `X-Forwarded-For`. Entries before the last
/// unlisted address come from the client itself, so they are ignored.
fn client_address(peer: IpAddr, proxies: &[AddressRange], headers: &HeaderMap) -> IpAddr {
    let is_proxy = |address: IpAddr| proxies.iter().any(|range| range.contains(address));
    let mut address = peer.to_canonical();
    if !is_proxy(address) {
        return address;
    }
    for next in forwarded(headers) {
        address = next;
        if !is_proxy(address) {
            break;
        }
    }
    address
}

/// The address of a client behind this many proxies. A request that has passed fewer proxies has
/// fewer entries.
fn address_behind(peer: IpAddr, hops: usize, headers: &HeaderMap) -> IpAddr {
    forwarded(headers).take(hops).last().unwrap_or_else(|| peer.to_canonical())
}

/// The addresses in `X-Forwarded-For`, from the last one up to an invalid entry.
fn forwarded(headers: &HeaderMap) -> impl Iterator<Item = IpAddr> {
    // A client can put any bytes in front of the entry that its load balancer adds to the line.
    let lines = headers.get_all("x-forwarded-for").into_iter();
    let entries = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    entries.rev().map_while(forwarded_address).map(|address| address.to_canonical())
}

/// Some load balancers add the port.
fn forwarded_address(entry: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(entry).ok()?.trim_ascii();
    text.parse::<IpAddr>().or_else(|_| text.parse::<SocketAddr>().map(|address| address.ip())).ok()
}

impl WebInner {
    /// The address of the client that has sent a request.
    pub(super) fn address_of(&self, peer: &Peer, headers: &HeaderMap) -> IpAddr {
        let config = &self.deps.config;
        if let Some(name) = &config.client_address_header
            && (config.proxy_hops.is_some() || self.is_proxy(peer.address.ip()))
            && let Some(value) = headers.get_all(name).into_iter().next_back()
            && let Some(address) = forwarded_address(value.as_bytes())
        {
            return address.to_canonical();
        }
        if let Some(hops) = config.proxy_hops {
            return address_behind(peer.address.ip(), hops, headers);
        }
        // A load balancer that forwards TCP leaves the client's own `X-Forwarded-For` as it is.
        let proxies: &[AddressRange] = if config.proxy_protocol { &[] } else { &config.proxies };
        client_address(peer.address.ip(), proxies, headers)
    }

    /// Counts a socket of this address until it is closed. `None` if the address has too many.
    pub(super) fn take_socket(&self, address: IpAddr) -> Option<AddressPermit> {
        let most = self.deps.limits.get().web_connections.saturating_mul(SOCKETS_PER_CONNECTION);
        // A platform's proxy opens the sockets of all clients.
        let most = if self.deps.config.proxy_hops.is_some() { usize::MAX } else { most };
        self.take_permit(&self.sockets, address, most).ok()
    }

    /// Counts a lasting connection of this client until it ends: a WebSocket, an event stream or long
    /// polling.
    pub(super) fn take_connection(&self, address: IpAddr) -> Result<AddressPermit, Refusal> {
        self.take_permit(&self.addresses, address, self.deps.limits.get().web_connections)
    }

    fn take_permit(
        &self,
        table: &Arc<AddressTable>,
        address: IpAddr,
        most: usize,
    ) -> Result<AddressPermit, Refusal> {
        // A load balancer that doesn't name its clients has no limit.
        let most = if self.is_proxy(address) { usize::MAX } else { most };
        table.take(address, most).ok_or_else(|| {
            self.log_limit(address, "limits.web_connections");
            let message = "this address has too many connections";
            Refusal::limit("web_connections", "too_many_connections", message)
        })
    }

    /// Counts a request of this client. `Err` if there were too many.
    pub(super) fn take_request(&self, address: IpAddr) -> Result<(), Refusal> {
        let rate = request_rate(&self.deps.limits.get());
        if self.is_proxy(address) || self.requests.take(address, rate, self.deps.clock.now()) {
            return Ok(());
        }
        self.log_limit(address, "limits.web_requests");
        let message = "this address has sent too many requests";
        Err(Refusal::limit("web_requests", "too_many_requests", message))
    }

    pub(super) fn is_proxy(&self, address: IpAddr) -> bool {
        self.deps.config.proxies.iter().any(|range| range.contains(address))
    }

    fn log_limit(&self, address: IpAddr, limit: &str) {
        if self.limit_log.allows(self.deps.clock.now()) {
            let step = self.deps.config.proxy_hops.map_or(
                "add it to web.proxies",
                |_| "set web.client_address_header, or raise web.proxy_hops",
            );
            log::warn!(
                %address,
                limit,
                "refused a client, because its address has reached a limit; if it is your load balancer, {step}"
            );
        }
    }
}

/// Counts the connections of each address.
#[derive(Debug, Default)]
pub(super) struct AddressTable(Mutex<SplitMap<IpAddr, usize>>);

/// Counts one connection until it is dropped.
#[derive(Debug)]
pub(super) struct AddressPermit {
    table: Arc<AddressTable>,
    address: IpAddr,
}

impl AddressTable {
    /// `None` if the address has `most` connections.
    pub(super) fn take(self: &Arc<Self>, address: IpAddr, most: usize) -> Option<AddressPermit> {
        let address = network_of(address);
        let mut table = self.0.lock();
        let count = table.get_or_insert_with(address, || 0);
        if *count >= most {
            return None;
        }
        *count += 1;
        Some(AddressPermit { table: self.clone(), address })
    }
}

impl Drop for AddressPermit {
    fn drop(&mut self) {
        let mut table = self.table.0.lock();
        if let Some(count) = table.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                table.remove(&self.address);
            }
        }
    }
}

/// Counts the requests of each address.
#[derive(Debug, Default)]
pub(super) struct RequestTable(Mutex<Requests>);

#[derive(Debug, Default)]
struct Requests {
    by_address: HashMap<IpAddr, Bucket>,
    /// The number of addresses that starts the next search for idle ones.
    sweep_at: usize,
}

impl RequestTable {
    /// Returns `false` if the address has sent too many requests.
    fn take(&self, address: IpAddr, rate: Rate, now: Time) -> bool {
        let (address, now) = (network_of(address), now.as_micros());
        let mut requests = self.0.lock();
        if requests.by_address.len() >= requests.sweep_at.max(IDLE_MAX) {
            requests.by_address.retain(|_, bucket| !bucket.is_full(rate, now));
            requests.sweep_at = 2 * requests.by_address.len();
        }
        let bucket = requests.by_address.entry(address).or_insert_with(|| Bucket::full(rate, now));
        bucket.take(rate, 1, now).is_ok()
    }
}

/// The rate of an address. After a failure of the network, all its clients connect at once.
fn request_rate(limits: &Limits) -> Rate {
    let Limits { web_requests, web_connections, .. } = *limits;
    Rate { per_second: web_requests as u64, burst: web_requests.max(web_connections) as u64 }
}

/// One customer has at least 2^64 IPv6 addresses, so they count together.
fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        v4 @ IpAddr::V4(_) => v4,
        IpAddr::V6(v6) => Ipv6Addr::from_bits(v6.to_bits() >> 64 << 64).into(),
    }
}

/// What one connection may send.
#[derive(Debug)]
pub(super) struct Rates {
    joins: Bucket,
    events: Bucket,
    bytes: Bucket,
}

impl Rates {
    pub(super) fn new(limits: &Limits, now: Time) -> Self {
        let [joins, events, bytes] = rates(limits).map(|rate| Bucket::full(rate, now.as_micros()));
        Self { joins, events, bytes }
    }

    /// Takes a join. `Err` has the microseconds that it must wait.
    pub(super) fn take_join(&mut self, limits: &Limits, now: Time) -> Result<(), u64> {
        let [joins, ..] = rates(limits);
        self.joins.take(joins, 1, now.as_micros()).map_err(|wait| wait.unwrap_or(1_000_000))
    }

    /// Takes an event. Returns `false` if there were too many.
    pub(super) fn take_event(&mut self, limits: &Limits, now: Time) -> bool {
        self.take_event_or_wait(limits, now).is_ok()
    }

    /// Takes an event. `Err` has the microseconds that it must wait.
    pub(super) fn take_event_or_wait(&mut self, limits: &Limits, now: Time) -> Result<(), u64> {
        let [_, events, _] = rates(limits);
        self.events.take(events, 1, now.as_micros()).map_err(|wait| wait.unwrap_or(1_000_000))
    }

    /// Charges received bytes. `Err` has the microseconds until the connection may read again.
    pub(super) fn charge_bytes(
        &mut self,
        limits: &Limits,
        bytes: usize,
        now: Time,
    ) -> Result<(), u64> {
        let [.., rate] = rates(limits);
        self.bytes.charge(bytes as u64);
        self.bytes.has_any(rate, now.as_micros())
    }
}

/// The rates of joins, events and bytes. After a lost connection, a client joins all its channels at
/// once.
fn rates(limits: &Limits) -> [Rate; 3] {
    let rate = |per_second: usize, burst: usize| Rate {
        per_second: per_second as u64,
        burst: burst.max(per_second) as u64,
    };
    let Limits { web_joins, web_channels, web_events, web_bytes, .. } = *limits;
    [rate(web_joins, web_channels), rate(web_events, 0), rate(web_bytes, 0)]
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests {
    use std::net::IpAddr;
    use std::sync::Arc;

    use axum::http::{HeaderMap, HeaderValue};
    use waxwing_base::types::Time;
    use waxwing_config::web::AddressRange;
    use waxwing_config::{Config, Limits, Sources};

    use super::{
        AddressTable, IDLE_MAX, Rates, RequestTable, address_behind, client_address, request_rate,
    };

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn proxies(text: &str) -> Vec<AddressRange> {
        let index =
            waxwing_config::keys::KEYS.iter().position(|key| key.name == "proxies").unwrap();
        let sources = Sources { flags: vec![(index, text.to_owned())], ..Sources::default() };
        Config::load(sources).unwrap().config.web.proxies
    }

    #[test]
    fn only_listed_proxies_name_clients() {
        let proxies = proxies("10.0.0.0/8");
        for (peer, forwarded, expected) in [
            ("192.0.2.1", "198.51.100.7", "192.0.2.1"),
            ("10.0.0.1", "198.51.100.7", "198.51.100.7"),
            ("10.0.0.1", "1.1.1.1, 198.51.100.7, 10.0.0.2", "198.51.100.7"),
            ("10.0.0.1", "198.51.100.7:4711", "198.51.100.7"),
            ("10.0.0.1", "[2001:db8::7]:4711", "2001:db8::7"),
            ("10.0.0.1", "", "10.0.0.1"),
            ("10.0.0.1", "unknown, 10.0.0.3", "10.0.0.3"),
            ("::ffff:10.0.0.1", "2001:db8::7", "2001:db8::7"),
            ("10.0.0.1", "büro, 198.51.100.7", "198.51.100.7"),
            ("10.0.0.1", "1.1.1.1\nbüro, 198.51.100.7", "198.51.100.7"),
            ("10.0.0.1", "198.51.100.7\n10.0.0.2", "198.51.100.7"),
        ] {
            let mut headers = HeaderMap::new();
            for line in forwarded.split('\n') {
                let line = HeaderValue::from_bytes(line.as_bytes()).unwrap();
                headers.append("x-forwarded-for", line);
            }
            let found = client_address(address(peer), &proxies, &headers);
            assert_eq!(found, address(expected), "{peer} {forwarded}");
        }
    }

    #[test]
    fn hops_are_counted_from_the_last_entry() {
        for (hops, forwarded, expected) in [
            (1, "192.0.2.1, 198.51.100.7", "198.51.100.7"),
            (2, "192.0.2.1, 198.51.100.7:4711, 10.0.0.2", "198.51.100.7"),
            (2, "198.51.100.7", "198.51.100.7"),
            (3, "192.0.2.1, unknown, 10.0.0.2", "10.0.0.2"),
            (1, "", "10.0.0.1"),
        ] {
            let mut headers = HeaderMap::new();
            headers.append("x-forwarded-for", HeaderValue::from_static(forwarded));
            let found = address_behind(address("::ffff:10.0.0.1"), hops, &headers);
            assert_eq!(found, address(expected), "{hops} {forwarded}");
        }
    }

    #[test]
    fn address_has_limited_connections_until_they_end() {
        let table = Arc::new(AddressTable::default());
        let first = table.take(address("2001:db8::1"), 2).unwrap();
        let _second = table.take(address("2001:db8::2"), 2).unwrap();
        assert!(table.take(address("2001:db8::3"), 2).is_none());
        assert!(table.take(address("2001:db8:0:1::1"), 2).is_some());
        drop(first);
        assert!(table.take(address("2001:db8::3"), 2).is_some());
    }

    #[test]
    fn ipv4_addresses_count_alone_on_ipv6_sockets() {
        let table = Arc::new(AddressTable::default());
        let _first = table.take(address("::ffff:192.0.2.1"), 1).unwrap();
        assert!(table.take(address("192.0.2.1"), 1).is_none());
        assert!(table.take(address("::ffff:192.0.2.2"), 1).is_some());
    }

    #[test]
    fn address_with_too_many_requests_limits_no_other() {
        let limits = Limits { web_requests: 2, web_connections: 5, ..Limits::default() };
        let (table, rate) = (RequestTable::default(), request_rate(&limits));
        let take = |from: &str, ms| table.take(address(from), rate, Time::from_millis(ms));
        assert!((0..5).all(|_| take("192.0.2.1", 0)));
        assert!(!take("192.0.2.1", 0) && take("192.0.2.2", 0));
        assert!(!take("192.0.2.1", 499) && take("192.0.2.1", 500));
    }

    #[test]
    fn idle_addresses_are_forgotten() {
        let (table, rate) = (RequestTable::default(), request_rate(&Limits::default()));
        for n in 0..3 * IDLE_MAX as u32 {
            let now = Time::from_millis(u64::from(n));
            assert!(table.take(std::net::Ipv4Addr::from_bits(n).into(), rate, now));
        }
        assert!(table.0.lock().by_address.len() <= IDLE_MAX);
    }

    #[test]
    fn connection_may_join_all_channels_at_once() {
        let limits = Limits { web_channels: 5, web_joins: 1, web_events: 2, ..Limits::default() };
        let mut rates = Rates::new(&limits, Time::ZERO);
        assert!((0..5).all(|_| rates.take_join(&limits, Time::ZERO).is_ok()));
        assert_eq!(rates.take_join(&limits, Time::ZERO), Err(1_000_000));
        assert!((0..2).all(|_| rates.take_event(&limits, Time::ZERO)));
        assert!(!rates.take_event(&limits, Time::ZERO));
        assert!(rates.take_event(&limits, Time::from_millis(500)));
    }
}
