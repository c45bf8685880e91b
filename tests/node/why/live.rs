//! What operators see of live pages: their parts, their calls and their failures.

use cluster_tests::live::Page;
use serde_json::json;
use waxwing_broker::View;

use super::{all_name, ask};
use crate::live::{RULE, Site, board, shows, token};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_node_names_troubles_of_parts() {
    let site = Site::with(&["a", "b"], RULE, |_| ()).await;
    let nodes = ["a", "b"].map(|name| site.cluster.node(name));
    let mut ann = site.open_on("b", &board("ann")).await;
    shows(&mut ann, site.change("team:7").await).await;
    all_name(&nodes, ("ann", "team:7"), "no_messages", "ann receives `team:7`").await;
    all_name(&nodes, ("ann", "lobby"), "not_joined", "no part of its page follows").await;
    all_name(&nodes, ("ann", "lv:Board-1"), "all_well", "has joined the part").await;
    all_name(&nodes, ("lv:Board-1", ""), "all_well", "the channel of a part").await;
    let report = nodes[1].status().report();
    assert_eq!((report.live.parts, report.live.groups), (1, 1));
    assert_eq!(report.live.html_bytes, ann.html.len() as u64);
    assert!(report.handlers.called[0].is_live && report.handlers.called[0].answered_total >= 2);

    assert!(ann.click("nothing").await.is_err());
    all_name(&nodes, ("ann", ""), "live_event", "unknown_event").await;

    let _di = site.open(&token(json!({ "topics": ["lv:rows"] }), json!({ "sub": "di" }))).await;
    let unsigned = json!([{ "topic": "lv:rows", "event": "waxwing:rows", "payload": "{}" }]);
    site.post("default", "/v1/publish", &unsigned).await;
    all_name(&nodes, ("di", ""), "live_event", "A piece for di in `lv:rows` was dropped").await;

    let mut bob = Page::connect(site.web("b")).await;
    assert!(bob.join(&token(json!({ "name": "crash" }), json!({ "sub": "bob" }))).await.is_err());
    let words = "`lv:crash-1` of bob was refused: the answer has the status 500";
    all_name(&nodes, ("bob", "team:7"), "live_part", words).await;
    assert_eq!(ask(&nodes[0], "bob", "team:7", &View::All).await.others, []);

    // From the next version on, the request has an answer, and the render in it has failed.
    let args = json!({ "from": 2, "answer": { "status": "error", "retry": true } });
    let part = json!({ "topics": ["team:8"], "args": args });
    let _cy = site.open_on("b", &token(part, json!({ "sub": "cy" }))).await;
    site.change("team:8").await;
    let words = "The part `Counter` of cy can't render: the answer to a call reports a failure";
    all_name(&nodes, ("cy", "team:8"), "live_part", words).await;
    let of_topic = ask(&nodes[0], "team:8", "", &View::All).await;
    assert!(of_topic.others[0].text.starts_with("The last call for live pages on b has failed"));
    let problems = nodes[1].status().report().problems;
    let problem = problems.iter().find(|problem| problem.code == "handler_failing").unwrap();
    assert!(problem.message.contains("live pages") && problem.hint.contains(r#"{"html": "#));
}
