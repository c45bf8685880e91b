//! Tests of clicks, forms, links and hooks.

use cluster_tests::live::Page;
use serde_json::{Value, json};

use super::{RULE, Site, board, count, counter, shows, token, view};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_arrive_in_order_one_at_a_time() {
    let site = Site::start().await;
    let claims = json!({ "namespace": "tenant-1", "info": { "name": "Ann" } });
    let mut page = site.open(&token(json!({ "args": { "team": 7 } }), claims)).await;
    let mut references = Vec::new();
    for n in 0..40 {
        let click = json!({ "type": "click", "event": "add", "value": { "n": n.to_string() } });
        references.push(page.push("event", click).await);
    }
    for reference in references {
        page.outcome(&reference).await.unwrap();
    }
    assert_eq!((count(&page), page.versions.len()), (json!(40), 41));
    let calls = site.backend.calls("live_event");
    assert_eq!(calls.len(), 40);
    // Each call has the state from the answer before it.
    for (n, call) in calls.iter().enumerate() {
        let expected = json!({
            "type": "live_event", "id": call["id"].as_str().unwrap(),
            "time": call["time"].as_u64().unwrap(), "namespace": "tenant-1",
            "name": "Counter", "args": { "team": 7 }, "state": { "count": n },
            "user": "ann", "info": { "name": "Ann" },
            "event": "add", "payload": { "n": n.to_string() }, "may_skip_render": true,
        });
        assert_eq!(call, &expected);
    }
    assert_eq!((site.renders(), site.backend.calls("live_url").len()), (1, 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_changes_of_one_field_are_merged() {
    let site = Site::start().await;
    let mut page = site.open(&counter("ann")).await;
    let held = site.database.events.write().await;
    let mut references = Vec::new();
    for (event, value, meta) in [
        ("check", "name=A&_unused_mail=&mail=", json!({ "_target": "name" })),
        ("check", "name=An&_unused_mail=&mail=", json!({ "_target": "name" })),
        ("check", "name=Ann+%C3%96&_unused_mail=&mail=", json!({ "_target": "name" })),
        ("check", "name=Ann&mail=a%40b", json!({ "_target": "mail" })),
        ("save", "tag=1&tag=2", json!({ "step": "2" })),
        ("save", "tag=1&tag=2", json!({ "step": "2" })),
    ] {
        let form = json!({
            "type": "form", "event": event, "value": value, "meta": meta, "form_key": "1",
        });
        references.push(page.push("event", form).await);
        site.backend.until("live_event", 1).await;
    }
    assert_eq!(page.outcome(&references.remove(1)).await, Ok(json!({})));
    drop(held);
    for reference in references {
        page.outcome(&reference).await.unwrap();
    }
    let members = |it: &Value| json!([it["form"], it["unused"], it["target"], it["payload"]]);
    let submit = json!([{ "tag": ["1", "2"] }, [], null, { "step": "2" }]);
    let expected = [
        json!([{ "name": ["A"], "mail": [""] }, ["mail"], "name", {}]),
        json!([{ "name": ["Ann Ö"], "mail": [""] }, ["mail"], "name", {}]),
        json!([{ "name": ["Ann"], "mail": ["a@b"] }, [], "mail", {}]),
        submit.clone(),
        submit,
    ];
    assert_eq!(Vec::from_iter(site.backend.calls("live_event").iter().map(members)), expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answer_sets_title_address_and_effects() {
    let site = Site::start().await;
    let (mut page, mut other) = (site.open(&counter("ann")).await, site.open(&board("bob")).await);
    let effects = json!([
        { "type": "push", "event": "ping", "payload": { "n": 21 } },
        { "type": "publish", "topic": "team:7", "event": "changed" },
    ]);
    let version = site.write();
    let answer = json!({ "title": "<Ann>", "response": { "double": 42 }, "effects": effects });
    let diff = page.hook("answer", answer).await.unwrap()["diff"].clone();
    assert_eq!((&diff["t"], &diff["r"]), (&json!("<Ann>"), &json!({ "double": 42 })));
    assert_eq!(diff["e"], json!([["ping", { "n": 21 }]]));
    shows(&mut other, version).await;

    let link = page.push("live_patch", json!({ "url": "http://localhost/?a=1&a=%C3%96#b" })).await;
    page.outcome(&link).await.unwrap();
    assert_eq!(view(&page)["state"]["query"], json!({ "a": ["1", "Ö"] }));
    let patch = page.hook("answer", json!({ "url": "?page=2" })).await.unwrap();
    assert!(patch["live_patch"]["to"].as_str().unwrap().ends_with("?page=2"), "{patch}");
    assert_eq!(patch["live_patch"]["kind"], "push");
    let patch = page.hook("answer", json!({ "url": "", "replace": true })).await.unwrap();
    assert_eq!(patch["live_patch"], json!({ "to": "/", "kind": "replace" }));
    let download = json!({ "redirect": "/file", "html": null, "state": { "count": 9 } });
    assert_eq!(page.hook("answer", download).await.unwrap()["redirect"], json!({ "to": "/file" }));
    page.until("the page that stays shows its state", |page| count(page) == 9).await;

    // A link to another part makes the browser load the address.
    let link = json!({ "url": null, "redirect": "http://localhost/other" });
    assert_eq!(other.join_with(&counter("bob"), link).await.unwrap_err(), "error: unauthorized");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_without_render_keeps_a_due_render() {
    let site = Site::start().await;
    let mut page = site.open(&board("ann")).await;
    let skip = json!({ "render": false, "html": null, "state": null, "response": { "a": 1 } });
    assert_eq!(page.hook("answer", skip.clone()).await, Ok(json!({ "diff": { "r": { "a": 1 } } })));
    let held = site.database.renders.write().await;
    let version = site.change("team:7").await;
    site.backend.until("live_render", 2).await;
    page.hook("answer", skip).await.unwrap();
    drop(held);
    shows(&mut page, version).await;
    let calls = site.backend.calls("live_event");
    assert_eq!([0, 1].map(|at| calls[at]["may_skip_render"].as_bool()), [Some(true), None]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn render_changes_no_state_and_publishes_nothing() {
    let site = Site::start().await;
    let part = |name: &str, from: u64, answer: Value| {
        let args = json!({ "from": from, "answer": answer });
        token(json!({ "name": name, "args": args, "topics": ["team:7"] }), json!({}))
    };
    let effects = json!([{ "type": "publish", "topic": "team:7", "event": "changed" }]);
    let answer = json!({ "title": "First", "state": { "count": 9 }, "effects": effects });
    let mut leaving = site.open(&part("Leaving", 1, json!({ "redirect": "/gone" }))).await;
    let mut page = site.open(&part("Writing", 0, answer)).await;
    page.click("add").await.unwrap();
    assert_eq!((count(&page), page.title.as_deref()), (json!(1), Some("First")));
    assert_eq!(site.renders(), 2);
    site.change("team:7").await;
    leaving.until("the page is redirected", |page| page.redirect.is_some()).await;
    assert_eq!(leaving.redirect, Some(json!({ "to": "/gone" })));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_work_without_script_and_without_websocket() {
    let site = Site::with(&["a"], &format!("{RULE}handler = {{ calls = 10 }}"), |_| ()).await;
    let mut plain = Page::connect(site.web("a")).await;
    plain.has_script = false;
    let mut pages = [plain, Page::poll(site.web("a")).await, Page::connect(site.web("a")).await];
    for page in &mut pages {
        assert_eq!(page.join(&board("ann")).await, Ok(()));
        page.click("add").await.unwrap();
        assert_eq!(page.diff["0"].is_string(), !page.has_script, "{}", page.diff);
    }
    let version = site.change("team:7").await;
    for page in &mut pages {
        shows(page, version).await;
        assert_eq!(page.diff["0"].is_string(), !page.has_script, "{}", page.diff);
        assert_eq!(page.request("phx_leave", json!({})).await["status"], "ok");
        assert_eq!(page.join(&board("ann")).await, Ok(()));
        assert_eq!(count(page), u64::from(page.has_script), "only the script returns the seal");
    }
}
