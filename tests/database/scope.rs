//! The test of the borders between tenants. Two tenants use every feature, and one of them has a
//! marker in each name, address and note. Credentials that are not valid for this tenant then make
//! every call of every port, and no answer may have the marker.
//!
//! The node lists its own calls, so a new call fails the test until `rows` has it.

mod ports;
mod rows;
mod tenants;

use std::collections::BTreeSet;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};

use ports::{Answer, Client};
use rows::Row;
use tenants::{MARKED, OTHER, Objects, Site};

/// The calls that `observe` keys of the namespace `default` may make for all tenants.
const TOTALS: [&str; 3] = ["GET /metrics", "GET /status/usage", "waxwing.v1.Admin/Usage"];

/// The first marker in an answer, with the text around it.
fn marker_in(text: &str) -> Option<String> {
    let at = [MARKED.word, MARKED.address].into_iter().filter_map(|it| text.find(it)).min()?;
    let around = text.floor_char_boundary(at.saturating_sub(80))..text.ceil_char_boundary(at + 80);
    Some(format!("{:?}", &text[around]))
}

/// Makes every call. With `names_tenant`, each call names the marked tenant as its namespace.
async fn call_all(client: Client, objects: &Objects, names_tenant: bool) -> Vec<(Row, Answer)> {
    let named = names_tenant.then_some(MARKED.namespace);
    let mut calls = Vec::new();
    for row in rows::all(objects, named.unwrap_or_default()) {
        if row.has_field {
            calls.push((client.clone(), row.clone()));
        }
        calls.push((Client { namespace: named, ..client.clone() }, row));
    }
    // The port for browsers delays its refusals, so calls overlap.
    let answers = stream::iter(calls).map(async |(client, row)| {
        Vec::from_iter(client.call(&row).await.into_iter().map(|answer| (row.clone(), answer)))
    });
    answers.buffer_unordered(8).concat().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_call_shows_another_tenant() {
    let site = Site::start().await;
    let listed = site.client(&site.file_key).listed_calls().await;
    let (marked, _other) = tokio::join!(site.use_all(&MARKED), site.use_all(&OTHER));
    let objects = &marked.objects;
    let rows = rows::all(objects, "");
    let has_row: BTreeSet<_> = rows.iter().map(|row| row.name.clone()).collect();
    let missing: Vec<_> = listed.difference(&has_row).collect();
    assert!(missing.is_empty(), "add these calls to tests/database/scope/rows.rs: {missing:?}");

    let strangers = site.strangers().await;
    let calls = strangers.iter().flat_map(|(_, key)| {
        [false, true].map(|names_tenant| call_all(site.client(key), objects, names_tenant))
    });
    let answers = join_all(calls).await;
    site.publish_everywhere(&MARKED).await;

    // The calls have changed nothing of the tenant, and the rows are able to show it.
    let operator = Client { namespace: Some(MARKED.namespace), ..site.client(&marked.admin_key) };
    for row in rows.iter().filter(|row| row.shows_tenant) {
        let answers = operator.call(row).await;
        let text = &answers[0].first;
        assert!(marker_in(text).is_some(), "{} shows no marker to the tenant: {text}", row.name);
    }

    // The streams end with the node, after all their messages.
    site.stop().await;
    let mut leaks = BTreeSet::new();
    for (at, answers) in answers.into_iter().enumerate() {
        let (who, names_tenant) = (strangers[at / 2].0, at % 2 == 1);
        for (row, answer) in answers {
            let is_allowed = who == tenants::MONITOR && TOTALS.contains(&row.name.as_str());
            let is_refused = answer.is_refused;
            let mut text = answer.complete().await;
            if names_tenant && is_refused {
                // An error may repeat the request.
                text = text.replace(MARKED.namespace, "");
            }
            let leak = marker_in(&text).filter(|_| !is_allowed);
            leaks.extend(leak.map(|text| format!("{}, with {who}: {text}", row.name)));
        }
    }
    assert!(leaks.is_empty(), "{} leaks:\n{}", leaks.len(), Vec::from_iter(leaks).join("\n"));
}
