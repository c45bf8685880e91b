//! Tests of tokens, seals, rules and quotas.

use cluster_tests::browser::Browser;
use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::live::{Page, sign};
use cluster_tests::wait::{TIMEOUT, until};
use futures_util::future::join_all;
use serde_json::{Value, json};
use waxwing_proto::v1;
use waxwing_rights::AccessPolicy;

use super::{RULE, Site, app_secret, board, claims, count, counter, shows, token, view};
use crate::rights::tokens::now_s;
use crate::time::skip;

/// Joins a new page with a seal, and returns the count that it shows.
async fn count_with(site: &Site, token: &str, seal: &Value) -> Value {
    let mut page = Page::connect(site.web("a")).await;
    assert_eq!(page.join_with(token, json!({ "seal": seal })).await, Ok(()), "{seal}");
    count(&page)
}

/// Clicks once in a new page, and returns its seal.
async fn seal_of(site: &Site, token: &str) -> Value {
    let mut page = site.open(token).await;
    page.click("add").await.unwrap();
    json!(page.seal.as_ref().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forged_or_foreign_seal_is_ignored() {
    let site = Site::start().await;
    let seal = seal_of(&site, &counter("ann")).await;
    for (part, claims, expected) in [
        (json!({}), json!({ "iat": now_s() - 60 }), 1),
        (json!({ "args": [] }), json!({}), 1),
        (json!({}), json!({ "sub": "bob" }), 0),
        (json!({}), json!({ "sub": null }), 0),
        (json!({}), json!({ "namespace": "tenant-1" }), 0),
        (json!({ "name": "Other" }), json!({ "subscribe": ["lv:Counter-1"] }), 0),
        (json!({ "args": { "team": 8 } }), json!({}), 0),
        (json!({ "name": "nCounter" }), json!({ "sub": "an" }), 0),
    ] {
        let case = format!("{part} {claims}");
        assert_eq!(count_with(&site, &token(part, claims), &seal).await, expected, "{case}");
    }
    let text = seal.as_str().unwrap();
    assert!(text.starts_with("2.") && !text.contains("count"), "{text}");
    for seal in [&text[..9], &text[..text.len() - 4], "2.🐦", r#"{"count":9}"#] {
        assert_eq!(count_with(&site, &counter("ann"), &json!(seal)).await, 0, "{seal}");
    }
    for seal in [text.replacen('2', "3", 1), "🐦".repeat(30)] {
        let mut page = Page::connect(site.web("a")).await;
        let joined = page.join_with(&counter("ann"), json!({ "seal": seal })).await;
        assert_eq!(joined, Err("error: unknown_seal".to_owned()), "{seal}");
    }
    // The longest seal fits into the first frame of a connection.
    let mut page = site.open(&counter("ann")).await;
    let state = json!({ "count": 5, "text": "\"".repeat(8_180) });
    page.hook("answer", json!({ "state": state })).await.unwrap();
    assert_eq!(count_with(&site, &counter("ann"), &json!(page.seal)).await, 5);
    // Only the token defines the part.
    let mut page = Page::connect(site.web("a")).await;
    let wishes = json!({ "state": { "count": 9 }, "args": { "team": 8 }, "user": "bob" });
    assert_eq!(page.join_with(&counter("ann"), wishes).await, Ok(()));
    assert_eq!(view(&page), view(&site.open(&counter("ann")).await));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn earlier_seal_restores_its_state() {
    let site = Site::start().await;
    let mut page = site.open(&counter("ann")).await;
    page.click("add").await.unwrap();
    let earlier = json!(page.seal);
    page.click("add").await.unwrap();
    assert_eq!(count_with(&site, &counter("ann"), &earlier).await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forged_or_foreign_token_causes_no_call() {
    const SECRET: &str = "the secret of a login service, or of another issuer";
    let site = Site::start().await;
    let issuer = |name: &str, more: &str| {
        format!(
            "[[issuer]]\nname = {name:?}\nalgorithm = \"HS256\"\nsecret_file = \"secret\"\n\
             audience = \"waxwing\"\nnamespaces = [\"default\"]\n{more}\n"
        )
    };
    let file = issuer("login", "") + &issuer("trusted", "live = true");
    let access = AccessPolicy::parse(&file, &|_, _| Ok(SECRET.to_owned())).unwrap();
    site.cluster.node("a").broker().set_access(&site.policy(access, RULE)).unwrap();
    let of_issuer = |name: &str| sign(SECRET, &claims(json!({}), json!({ "iss": name })));
    let topics: Vec<String> = (0..33).map(|n| format!("team:{n}")).collect();
    let cases = [
        ("no token", Value::Null),
        ("no JWT", json!("a.b.c")),
        ("a key", json!(app_secret(1).key("shop"))),
        ("another secret", json!(of_issuer("shop"))),
        ("a login service", json!(of_issuer("login"))),
        ("another ID", json!(board("ann"))),
        ("no claim", json!(token(json!({}), json!({ "live": null })))),
        ("another app", json!(token(json!({}), json!({ "namespace": "blog" })))),
        ("no name", json!(token(json!({}), json!({ "live": {} })))),
        ("no object", json!(token(json!({ "state": 7 }), json!({})))),
        ("33 topics", json!(token(json!({ "topics": topics }), json!({})))),
    ];
    // Nodes delay each refusal.
    let refused = cases.map(async |(case, session)| {
        let mut page = Page::connect(site.web("a")).await;
        let joined = page.join_with(&counter("ann"), json!({ "session": session })).await;
        assert_eq!(joined, Err("error: unauthenticated".to_owned()), "{case}");
        page
    });
    let mut page = join_all(refused).await.remove(0);
    assert_eq!(site.renders(), 0);
    assert_eq!(page.join(&of_issuer("trusted")).await, Ok(()));
    for other in [json!({ "sub": "bob" }), json!({ "namespace": "tenant-1" })] {
        let joined = page.join(&token(json!({ "name": "Other" }), other)).await;
        assert_eq!(joined, Err("error: other_user".to_owned()));
    }
    page.select(&counter("ann")).click("add").await.unwrap();
    assert_eq!((view(&page)["user"].clone(), site.renders()), (json!("ann"), 1));
}

async fn renew(page: &mut Page, token: &str) -> Value {
    page.request("access_token", json!({ "access_token": token })).await["status"].clone()
}

#[tokio::test]
async fn part_ends_with_its_token_unless_renewed() {
    let site = Site::start().await;
    let part = |name: &str, exp: u64| {
        token(json!({ "name": name, "topics": ["team:7"], "track": "room" }), json!({ "exp": exp }))
    };
    let (short, long) = (now_s() + TIMEOUT.as_secs(), now_s() + 600);
    let (expiring, lasting) = (part("Short", short), part("Long", long));
    let (mut renewed, mut page) = (site.open(&expiring).await, site.open(&expiring).await);
    assert_eq!(renew(&mut renewed, &part("Short", long)).await, "ok");
    page.click("add").await.unwrap();
    for (live, claims) in [
        (json!({ "name": "Short" }), json!({ "sub": "bob" })),
        (json!({ "name": "Short" }), json!({ "namespace": "tenant-1" })),
        (json!({ "name": "Short" }), json!({ "live": null })),
        (json!({ "name": "Short", "args": { "team": 8 } }), json!({})),
        (json!({ "name": "Long" }), json!({ "subscribe": ["lv:Short-1"] })),
    ] {
        let case = format!("{live} {claims}");
        assert_eq!(renew(&mut page, &token(live, claims)).await, "error", "{case}");
    }
    // The token of another part doesn't extend this one. Both parts join again.
    assert_eq!(page.join(&lasting).await, Ok(()));
    page.click("add").await.unwrap();
    skip(TIMEOUT).await;
    page.select(&expiring).end().await;
    // The wall clock has skipped no time.
    let expired = part("Short", now_s() - 1);
    assert_eq!(page.join(&expired).await.unwrap_err(), "phx_error: token_expired");
    for token in [lasting, part("Short", long)] {
        assert_eq!((page.join(&token).await, count(&page)), (Ok(()), json!(1)));
    }
    shows(&mut renewed, site.change("team:7").await).await;
    assert_eq!((&view(&renewed)["people_count"], &renewed.ended), (&json!(1), &None));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renders_use_the_info_of_a_new_token() {
    let site = Site::start().await;
    let [admin, member] = ["admin", "member"].map(|it| token(json!({}), json!({ "info": it })));
    let mut page = site.open(&admin).await;
    page.click("add").await.unwrap();
    assert_eq!(renew(&mut page, &member).await, "ok");
    page.end().await;
    assert_eq!(page.join(&member).await, Ok(()));
    assert_eq!((&view(&page)["info"], count(&page)), (&json!("member"), json!(1)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removal_ends_only_the_parts_of_its_user() {
    let site = Site::with(&["a", "b"], RULE, |_| ()).await;
    let mut other = site.open_on("b", &board("other")).await;
    let answer = json!({ "answer": { "topics": ["team:7", "team:8"] } });
    for (user, topic) in [
        ("ann", None),
        ("bob", Some("lv:Board-1")),
        ("eve", Some("team:7")),
        ("joe", Some("team:8")),
        ("max", Some("room")),
    ] {
        let part =
            json!({ "name": "Board", "topics": ["team:7"], "track": "room", "args": answer });
        let issued = || token(part.clone(), json!({ "sub": user }));
        let (old, counter) = (issued(), counter(user));
        let mut page = site.open_on("b", &counter).await;
        assert_eq!(page.join(&old).await, Ok(()));
        site.post("default", "/v1/remove", &json!({ "user": user, "topic": topic })).await;
        let version = site.change("team:7").await;
        shows(&mut other, version).await;
        page.end().await;
        assert_eq!(page.join(&old).await, Err("phx_error: removed".to_owned()), "{topic:?}");
        assert_ne!(view(&page)["data"], version, "{topic:?}");
        assert_eq!(page.join(&counter).await.is_ok(), topic.is_some(), "{topic:?}");
        assert_eq!(page.join(&issued()).await, Ok(()), "a new token after {topic:?}");
    }
    assert_eq!(other.ended, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn seal_survives_replacement_of_the_secret() {
    let site = Site::start().await;
    let new_token = sign(&app_secret(2).token_secret(), &claims(json!({}), json!({})));
    let (mut old_page, old_seal) =
        (site.open(&counter("ann")).await, seal_of(&site, &counter("ann")).await);
    site.save(&format!("secrets = [1, 2]\n{RULE}"));
    old_page.click("add").await.unwrap();
    let mut page = Page::connect(site.web("a")).await;
    assert_eq!(page.join_with(&new_token, json!({ "seal": old_seal })).await, Ok(()));
    page.click("add").await.unwrap();
    let mut idle = Page::connect(site.web("a")).await;
    assert_eq!(idle.join_with(&counter("ann"), json!({ "seal": old_seal })).await, Ok(()));
    assert_eq!(renew(&mut idle, &new_token).await, "ok");

    site.save(&format!("secrets = [2]\n{RULE}"));
    old_page.end().await;
    assert!(old_page.join(&counter("ann")).await.is_err());
    assert_eq!(count_with(&site, &new_token, &json!(page.seal)).await, 2);
    assert_eq!(count_with(&site, &new_token, &json!(idle.seal)).await, 1);
    assert_eq!(count_with(&site, &new_token, &old_seal).await, 0);
    page.click("add").await.unwrap();
    assert_eq!(count(&page), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_reserves_its_topics_for_parts() {
    let site = Site::start().await;
    let node = site.cluster.node("a");
    let mut page = site.open(&counter("ann")).await;
    let all = json!({ "subscribe": ["*"], "publish": ["*"], "presence": ["*"] });
    let user = token(json!({}), all);
    let mut browser = Browser::connect(&node, &format!("token={user}")).await;
    browser.send(json!(["1", "1", "lv:Counter-1", "phx_join", {}]).to_string()).await;
    assert_eq!(browser.json().await[4]["status"], "error");
    let user_caller = Caller::with_key(&user);
    let mut session = Session::open(&user_caller, &node, v1::Hello::default()).await.unwrap();
    assert!(session.run(Action::Subscribe("lv:Counter-1")).await.is_err());
    assert_eq!(session.run(Action::Pattern("*")).await, Ok(()));
    // Neither the pattern receives the part's frames, nor the part a message.
    page.click("add").await.unwrap();
    site.change("team:7").await;
    assert_eq!(session.messages(1).await[0].0, "team:7");
    let message = |topic, event| json!([{ "topic": topic, "event": event, "payload": "{}" }]);
    site.post("default", "/v1/publish", &message("lv:Counter-1", "moved")).await;
    page.click("add").await.unwrap();
    assert_eq!(page.versions.len(), 3, "{:?}", page.versions);

    site.save("");
    assert_eq!(page.click("add").await.unwrap_err(), "live_off");
    page.end().await;
    assert_eq!(page.join(&counter("ann")).await.unwrap_err(), "error: live_off");
    let mut browser = Browser::connect(&node, &format!("token={user}")).await;
    browser.join("lv:1").await;
    site.post("default", "/v1/publish", &message("lv:1", "moved")).await;
    assert_eq!(browser.json().await, json!([null, null, "lv:1", "moved", {}]));

    site.save(RULE);
    assert_eq!(page.join(&counter("ann")).await, Ok(()));
    assert_eq!(count(&page), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_count_against_quota_of_their_tenant() {
    let file = format!("sessions = 2\ntopics = 3\n{RULE}");
    let site = Site::with(&["a"], &file, |config| config.limits.linger = Default::default()).await;
    let part = |namespace: &str, topics: &[&str]| {
        token(json!({ "topics": topics }), json!({ "namespace": namespace }))
    };
    let (first, second) = (part("tenant-1", &["a"]), part("tenant-2", &["a"]));
    let (_kept, leaving) = (site.open(&first).await, site.open(&first).await);
    let mut page = Page::connect(site.web("a")).await;
    assert_eq!(page.join(&first).await.unwrap_err(), "phx_error: namespace_sessions");
    site.open(&second).await.click("add").await.unwrap();
    drop(leaving);
    until("the quota has room", async || page.join(&first).await.is_ok()).await;

    let mut page = Page::connect(site.web("a")).await;
    let refused = page.join(&part("tenant-3", &["a", "b", "c", "d"])).await;
    assert_eq!(refused.unwrap_err(), "phx_error: namespace_topics");
    assert_eq!(page.join(&part("tenant-3", &["e", "f"])).await, Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_removal_ends_page_with_older_token() {
    let site = Site::start().await;
    let (old, removal) = (counter("ann"), json!({ "user": "ann", "topic": "team:7" }));
    site.post("default", "/v1/remove", &removal).await;
    let mut page = site.open(&old).await;
    assert_eq!(page.join(&board("ann")).await, Ok(()));
    site.post("default", "/v1/remove", &removal).await;
    assert_eq!(page.end().await, "rights_changed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoked_secret_of_any_part_ends_the_page() {
    let site = Site::with(&["a"], &format!("secrets = [1, 2]\n{RULE}"), |_| ()).await;
    let mut page = site.open(&counter("ann")).await;
    let newer = sign(&app_secret(2).token_secret(), &claims(json!({ "name": "B" }), json!({})));
    assert_eq!(page.join(&newer).await, Ok(()));
    site.save(RULE);
    assert_eq!(page.end().await, "revoked");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn token_with_other_sharing_joins_again() {
    let site = Site::start().await;
    for part in [json!({ "shared": true }), json!({ "track": "room" })] {
        let mut page = site.open(&token(part, json!({}))).await;
        assert_eq!(renew(&mut page, &counter("ann")).await, "ok");
        assert_eq!(page.end().await, "channel_lost");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_second_join_ends_the_presence() {
    let site = Site::start().await;
    let tracked = |user: &str| token(json!({ "track": "room" }), json!({ "sub": user }));
    let mut other = site.open(&tracked("bob")).await;
    for (changes, expected) in [
        (json!({ "session": "no token" }), "error: unauthenticated"),
        (json!({ "url": "x".repeat(64 << 10) }), "error: invalid_event"),
    ] {
        let mut page = site.open(&tracked("ann")).await;
        other.until("ann is online", |it| view(it)["people_count"] == 2).await;
        assert_eq!(page.join_with(&tracked("ann"), changes).await.unwrap_err(), expected);
        other.until("ann has gone", |it| view(it)["people_count"] == 1).await;
    }
}
