//! The Redis clients of this node, for `CLIENT LIST` and `CLIENT KILL`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use waxwing_base::types::{CompactAddress, Namespace, SessionId, Time};
use waxwing_broker::View;
use waxwing_pubsub::Resp;

use super::session::{ClientAttributes, ClientFilter};

/// All clients that have a session, by id, with their namespaces.
#[derive(Debug, Default)]
pub(super) struct Clients {
    next: AtomicU64,
    by_id: Mutex<BTreeMap<u64, (Namespace, Arc<ClientEntry>)>>,
}

/// A client as other clients see it.
#[derive(Debug)]
pub(super) struct ClientEntry {
    pub(super) id: u64,
    address: CompactAddress,
    local: CompactAddress,
    since: Time,
    pub(super) activity: Mutex<ClientActivity>,
}

impl ClientEntry {
    pub(super) fn new(id: u64, address: SocketAddr, local: SocketAddr, now: Time) -> Self {
        let activity = ClientActivity {
            session: SessionId([0; 16]),
            attributes: ClientAttributes::default(),
            at: now,
        };
        let (address, local) = (address.into(), local.into());
        Self { id, address, local, since: now, activity: activity.into() }
    }

    pub(super) fn since(&self) -> Time {
        self.since
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address.get()
    }

    pub(super) fn local(&self) -> SocketAddr {
        self.local.get()
    }
}

#[derive(Debug, Clone)]
pub(super) struct ClientActivity {
    /// The broker's session id. Zero before the client has a session.
    pub(super) session: SessionId,
    pub(super) attributes: ClientAttributes,
    /// Time of the last command.
    pub(super) at: Time,
}

impl Clients {
    /// Returns a new id. As in Redis, ids are never reused.
    pub(super) fn next_id(&self) -> u64 {
        self.next.fetch_add(1, Ordering::Relaxed) + 1
    }

    pub(super) fn add(&self, namespace: Namespace, entry: Arc<ClientEntry>) {
        self.by_id.lock().insert(entry.id, (namespace, entry));
    }

    pub(super) fn remove(&self, id: u64) {
        self.by_id.lock().remove(&id);
    }

    pub(super) fn find(&self, filter: &ClientFilter, view: &View) -> Vec<Arc<ClientEntry>> {
        let by_id = self.by_id.lock();
        let visible = by_id.values().filter(|(namespace, _)| view.includes(namespace));
        visible.map(|(_, entry)| entry).filter(|entry| filter.matches(entry)).cloned().collect()
    }
}

impl ClientFilter {
    fn matches(&self, entry: &ClientEntry) -> bool {
        let is = |wanted: &Option<String>, address: SocketAddr| {
            wanted.as_ref().is_none_or(|wanted| *wanted == address.to_string())
        };
        !self.matches_none
            && self.except != Some(entry.id)
            && (self.ids.is_empty() || self.ids.contains(&entry.id))
            && is(&self.address, entry.address())
            && is(&self.local_address, entry.local())
            && self
                .subscribed
                .is_none_or(|wanted| entry.activity.lock().attributes.is_subscribed() == wanted)
    }
}

impl ClientEntry {
    /// Formats the client's line in `CLIENT LIST`, without the fields that this front does not
    /// have.
    pub(super) fn line(&self, now: Time) -> String {
        let ClientActivity { attributes, at, .. } = self.activity.lock().clone();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let mut flags = String::new();
        for (is_set, flag) in [
            (attributes.is_subscribed(), 'P'),
            (attributes.queued().is_some(), 'x'),
            (attributes.no_evict, 'e'),
            (attributes.no_touch, 'T'),
        ] {
            if is_set {
                flags.push(flag);
            }
        }
        if flags.is_empty() {
            flags.push('N');
        }
        let resp = match attributes.resp {
            Resp::Two => 2,
            Resp::Three => 3,
        };
        let mut line = String::new();
        let _ = writeln!(
            line,
            "id={} addr={} laddr={} name={} age={} idle={} flags={flags} db={} sub={} psub={} ssub={} multi={} \
             cmd={} user=default resp={resp} lib-name={} lib-ver={}",
            self.id,
            self.address(),
            self.local(),
            text(attributes.name()),
            (now - self.since).as_secs(),
            (now - at).as_secs(),
            attributes.db,
            attributes.channels,
            attributes.patterns,
            attributes.sharded,
            attributes.queued().map_or(-1, i64::from),
            attributes.last.map_or("NULL", |verb| verb.spec().name),
            text(attributes.lib_name()),
            text(attributes.lib_ver()),
        );
        line
    }
}
