//! Tests of pages that join a topic while its state changes.

use cluster_tests::browser::Browser;
use cluster_tests::in_process::Cluster;
use cluster_tests::postgres::Postgres;
use futures_util::future::join_all;
use serde_json::json;
use waxwing_rights::development;
use waxwing_runtime::supervise::Clock;

use crate::app::Handler;

const MOVES: u64 = 8;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn racing_joins_miss_no_change() {
    let (postgres, handler) = (Postgres::start().await, Handler::start());
    let sql = postgres.connect().await;
    let mut cluster = Cluster::of([handler.config("a", &postgres.url())]).await;
    sql.until("SELECT waxwing.overview(NULL)->>'dispatcher'", "a").await;
    Box::pin(cluster.join(handler.config("b", &postgres.url()))).await;
    cluster.converged(&["a", "b"]).await;
    let token = development::token("ann", Clock::new().unix_ms() / 1_000 + 3_600);

    // Each page has its own topic, so its node receives no messages of the topic before the join.
    let race = async |round: usize| {
        let (topic, node) = (format!("table:{round}"), cluster.node(["a", "b"][round % 2]));
        let mut page = Browser::connect(&node, &format!("token={token}")).await;
        let moves = (1..=MOVES).map(|n| {
            let effect = json!({"type": "publish", "event": "moved", "payload": {"n": n}});
            format!("SELECT waxwing.send('{topic}', 'move', '{}');", json!({"effects": [effect]}))
        });
        sql.run(&moves.collect::<Vec<_>>().concat()).await;
        handler.until(&topic, 1, "id").await;
        page.send(json!(["1", "1", topic, "phx_join", {"watch": "none"}]).to_string()).await;
        // The handler counts the join, too.
        let mut known = page.json().await[4]["response"]["count"].as_u64().unwrap() - 1;
        while known < MOVES {
            let message = page.json().await;
            if message[3] == "gap" {
                return;
            }
            let next = message[4]["n"].as_u64().unwrap();
            assert!(next <= known + 1, "{topic}: move {next} follows move {known}");
            known = known.max(next);
        }
    };
    for first in (0..40).step_by(4) {
        join_all((first..first + 4).map(&race)).await;
    }
}
