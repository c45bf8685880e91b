//! Finding the node that has the session of a page.

use futures_util::FutureExt as _;
use tokio::sync::mpsc;

use super::*;

const PROBE: PageProbe = PageProbe { session: SESSION, pings: false };
const GONE: PageState = PageState::Lingering(Duration::from_secs(5));

/// A session table with one page. It reports its node's name when the page loses the session.
struct OnePage {
    node: NodeName,
    epoch: u64,
    state: PageState,
    losers: mpsc::Sender<NodeName>,
}

impl SessionDirectory for OnePage {
    fn moved(&self, moved: SessionMoved) -> SessionKnown {
        if moved.epoch > self.epoch {
            self.losers.try_send(self.node.clone()).unwrap();
        }
        self.probe_page(PROBE).0
    }

    fn probe_page(&self, _: PageProbe) -> (SessionKnown, PageState) {
        (SessionKnown { known: true, epoch: self.epoch }, self.state)
    }
}

fn open_page(
    router: &RouterHandle,
    (epoch, state): (u64, PageState),
    losers: &mpsc::Sender<NodeName>,
) -> AnnouncedSession {
    let (node, losers) = (router.0.config.name.clone(), losers.clone());
    router.set_directory(Arc::new(OnePage { node, epoch, state, losers }));
    router.announce_page(SESSION, &PageLookup::default())
}

#[tokio::test]
async fn new_tab_needs_no_request() {
    let pair = Pair::start().await;
    let lookup = pair.a.probe_page(PROBE, None).now_or_never().expect("the lookup does not wait");
    assert_eq!((lookup.known.known, lookup.state), (false, PageState::Unknown));
}

#[tokio::test]
async fn next_page_takes_session_from_its_last_node() {
    let (pair, (losers, mut loser)) = (Pair::start().await, mpsc::channel(1));
    let _page = open_page(&pair.b, (3, GONE), &losers);
    pair.exchange();
    let lookup = pair.run(pair.a.probe_page(PROBE, None)).await;
    assert_eq!((lookup.known.epoch, lookup.state), (3, GONE));
    let moved = SessionMoved { session: SESSION, epoch: 4, overlap: false, ended: false };
    pair.a.page_resumed(moved, &lookup);
    assert_eq!(pair.run(loser.recv()).await, Some(name("b")));
}

#[tokio::test]
async fn both_nodes_choose_the_same_page() {
    for (on_a, on_b, expected_loser) in [
        ((1, PageState::Alive), (2, GONE), "b"),
        ((2, PageState::Silent), (1, PageState::Alive), "b"),
        ((2, GONE), (1, GONE), "b"),
        ((1, PageState::Alive), (1, PageState::Alive), "a"),
    ] {
        let (pair, (losers, mut loser)) = (Pair::start().await, mpsc::channel(2));
        let _pages = [open_page(&pair.a, on_a, &losers), open_page(&pair.b, on_b, &losers)];
        pair.exchange();
        for _decision in 0..2 {
            assert_eq!(
                pair.run(loser.recv()).await,
                Some(name(expected_loser)),
                "{on_a:?}, {on_b:?}"
            );
        }
    }
}
