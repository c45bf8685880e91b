//! A web page inside the host of a node. It uses the broker as the port for browsers does, because
//! that port needs the system's sockets.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;
use waxwing_base::types::Namespace;
use waxwing_broker::{
    Attachment, AuthContext, BrokerError, ConnectRequest, EventEncoder, GoAway, TrackRequest, Verb,
    Welcome,
};
use waxwing_node::NodeHandle;
use waxwing_pubsub::Copies;

use crate::cluster::Cluster;
use crate::host;

const PONG_EVERY: Duration = Duration::from_millis(4);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum PageStatus {
    #[default]
    Opening,
    /// Another page of the tab has answered a ping.
    Copy,
    Joined,
    /// The node has ended the page's attachment.
    Ended,
}

/// Dropping the page closes it.
#[derive(Debug, Default)]
pub(super) struct Page {
    pub(super) status: Cell<PageStatus>,
    task: RefCell<JoinSet<()>>,
}

impl Page {
    /// Joins a room. With `key`, the page also has a presence there.
    pub(super) fn open(
        cluster: &Cluster,
        node: usize,
        tab: u8,
        room: &str,
        key: Option<&str>,
    ) -> Rc<Self> {
        let page = Rc::new(Self::default());
        let (opened, room, key) = (page.clone(), room.to_owned(), key.map(str::to_owned));
        let start = move |node: NodeHandle| {
            let page = Rc::downgrade(&opened);
            opened.task.borrow_mut().spawn_local(async move {
                set(&page, visit(&node, tab, room, key, &page).await.unwrap_or(PageStatus::Ended));
            });
        };
        let _ = cluster.shared.local_clients.borrow()[&host::name(node)].try_send(Box::new(start));
        page
    }
}

fn set(page: &Weak<Page>, status: PageStatus) {
    if let Some(page) = page.upgrade() {
        page.status.set(status);
    }
}

/// Returns `None` if another page uses the session of the tab.
pub(crate) async fn open_session(
    node: &NodeHandle,
    tab: Vec<u8>,
) -> Result<Option<Attachment>, BrokerError> {
    let request = ConnectRequest {
        auth: AuthContext::anonymous(Namespace::default()),
        front: "web",
        client: String::new(),
        address: String::new(),
        token: tab,
        epoch: 0,
        linger: None,
        overlap: false,
    };
    let copies = Copies::OneWithin(1 << 16);
    node.broker().open_page(request, Some("ping".into()), &NoEvents, copies).await
}

async fn visit(
    node: &NodeHandle,
    tab: u8,
    topic: String,
    key: Option<String>,
    page: &Weak<Page>,
) -> Result<PageStatus, BrokerError> {
    let Some(session) = open_session(node, vec![tab; 16]).await? else {
        return Ok(PageStatus::Copy);
    };
    let pending = session.subscribe(session.parse(std::slice::from_ref(&topic), &[])?)?;
    let (pending, confirmed) = session.confirmed(pending).await;
    if let Some(key) = key {
        session
            .track(Verb::Track, vec![TrackRequest { topic, key, ..TrackRequest::default() }])
            .remove(0)?;
    }
    session.activate(pending, &confirmed, Bytes::new());
    set(page, PageStatus::Joined);
    while !session.closed().is_cancelled() {
        session.note_pong();
        tokio::time::sleep(PONG_EVERY).await;
    }
    Ok(PageStatus::Ended)
}

struct NoEvents;

impl EventEncoder for NoEvents {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }
}
