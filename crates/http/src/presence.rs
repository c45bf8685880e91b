//! Presence over HTTP: lists, counts, event streams, and presences that a client renews with `PUT`.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, Uri, header};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use waxwing_base::date::rfc3339_millis;
use waxwing_base::types::Time;
use waxwing_broker::{AuthContext, TrackRequest, page_text, parse_page, with_info};
use waxwing_config::value::parse_duration;
use waxwing_front::json::Json;
use waxwing_front::request::{FromPage, accepts_events, presence_path};
use waxwing_presence::Count;
use waxwing_replicator::{Listed, Page, Query};

use super::body::{self, Bound};
use super::context::HttpContext;
use super::error::ApiError;
use super::events::PresenceWatcher;
use super::publish::{percent_decode, refuse_encoded};
use super::server::ClientAddress;
use super::{events, pages};

/// Default lifetime of a presence without a renewal.
const TTL: Duration = Duration::from_secs(30);
const TTL_MIN: Duration = Duration::from_secs(1);
const TTL_MAX: Duration = Duration::from_secs(3_600);

#[derive(Debug, Serialize)]
struct Listing<'a> {
    topic: &'a str,
    keys: Vec<KeyRow>,
    count: CountRow,
    version: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_page: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct KeyRow {
    key: String,
    metas: Vec<MetaRow>,
}

#[derive(Debug, Serialize)]
pub(super) struct MetaRow {
    id: String,
    #[serde(rename = "ref")]
    reference: String,
    node: String,
    since: String,
    /// `live` or `orphaned`.
    state: &'static str,
    /// For orphaned presences: the time until they leave, unless their client returns.
    #[serde(skip_serializing_if = "Option::is_none")]
    leaves_in_ms: Option<u64>,
    /// Metadata. `null` if they are empty or not JSON.
    meta: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    meta_base64: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct CountRow {
    keys: usize,
    presences: usize,
}

impl From<Count> for CountRow {
    fn from(count: Count) -> Self {
        Self { keys: count.keys, presences: count.presences }
    }
}

/// Handles `GET /v1/topics/{topic}/presence` and `.../presence/count`. Returns an event stream if
/// the client accepts one, else the current list or count.
pub(super) async fn get(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    Extension(address): Extension<ClientAddress>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let path = uri.path().strip_prefix("/v1/topics/").unwrap_or_default();
    let of_count = path.strip_suffix("/presence/count");
    if let Some(encoded) = of_count.or_else(|| path.strip_suffix("/presence"))
        && accepts_events(&headers)
    {
        if uri.query().is_some_and(|query| !query.is_empty()) {
            let message = "an event stream accepts no query, because it covers the complete topic";
            return Err(ApiError::bad_request("bad_query", message, "remove the query"));
        }
        let topic = percent_decode(encoded)?;
        let agent = headers.get(header::USER_AGENT).map(|agent| agent.as_bytes());
        let client = String::from_utf8_lossy(agent.unwrap_or_default()).into_owned();
        let watcher = PresenceWatcher { counts_only: of_count.is_some(), client, address };
        let events = events::watch_presence(&context, auth, &topic, watcher);
        return Ok(events::response(events.await?));
    }
    if let Some(encoded) = of_count {
        let topic = percent_decode(encoded)?;
        context.broker.until_presences_known().await;
        let count = context.broker.presence_count(&auth, &topic)?;
        return Ok(Json(CountRow::from(count)).into_response());
    }
    let Some(encoded) = path.strip_suffix("/presence") else {
        return Err(pages::method_not_allowed(uri).await);
    };
    let topic = percent_decode(encoded)?;
    let query = query(&uri)?;
    context.broker.until_presences_known().await;
    let page = context.broker.presence_list(&auth, &topic, &query)?;
    Ok(Json(listing(&topic, &page)).into_response())
}

/// Handles `PUT /v1/topics/{topic}/presence/{key}/{id}?ttl=30s`. The body is the metadata.
/// Repeating the request on any node renews the presence.
pub(super) async fn put(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    from_page: Option<Extension<FromPage>>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    let Some((topic, key, id)) = entry_path(&uri)? else {
        return Err(pages::method_not_allowed(uri).await);
    };
    let ttl = ttl(&uri)?;
    refuse_encoded(&headers)?;
    let limits = context.limits.get();
    let bound = Bound { bytes_max: limits.metadata, limit: Some("metadata"), within: limits.idle };
    let meta = body::read(body, bound).await.map_err(|mut error| {
        // The other fronts use this code for metadata, too.
        if error.body.code == "payload_too_large" {
            error.body.code = "metadata_too_large";
        }
        error
    })?;
    let meta = if from_page.is_some() { with_info(meta, None)? } else { meta };
    let request = TrackRequest { topic, key, id, meta, revision: 0 };
    let reference = context.broker.presence_put(&auth, request, ttl).await?;
    Ok(Json(serde_json::json!({ "ref": reference, "ttl_s": ttl.as_secs_f64() })).into_response())
}

/// Handles `DELETE /v1/topics/{topic}/presence/{key}/{id}`. Succeeds even if the presence does not
/// exist.
pub(super) async fn delete(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    uri: Uri,
) -> Result<Response, ApiError> {
    let Some((topic, key, id)) = entry_path(&uri)? else {
        return Err(pages::method_not_allowed(uri).await);
    };
    context.broker.presence_delete(&auth, &topic, &key, &id).await?;
    Ok(Json(serde_json::json!({})).into_response())
}

/// Decodes topic, key and id.
fn entry_path(uri: &Uri) -> Result<Option<(String, String, String)>, ApiError> {
    let Some([topic, key, id]) = presence_path(uri.path()) else { return Ok(None) };
    Ok(Some((percent_decode(topic)?, percent_decode(key)?, percent_decode(id)?)))
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct ListQuery {
    key: Option<String>,
    limit: Option<usize>,
    page: Option<String>,
}

fn query(uri: &Uri) -> Result<Query, ApiError> {
    let bad = |message: &str| ApiError::bad_request("bad_query", message, "?key=&limit=&page=");
    let query = axum::extract::Query::<ListQuery>::try_from_uri(uri).map_err(|_| {
        bad("invalid query; it may have key, limit (a number) and page, each at most once")
    })?;
    let ListQuery { key, limit, page } = query.0;
    if limit == Some(0) {
        return Err(bad("limit must be at least 1"));
    }
    let after = match page.filter(|page| !page.is_empty()) {
        None => None,
        Some(page) => Some(parse_page(&page).ok_or_else(|| {
            let message = "invalid page";
            ApiError::bad_request("bad_page", message, "use next_page of the previous response")
        })?),
    };
    let key = key.filter(|key| !key.is_empty());
    Ok(Query { key, limit: limit.unwrap_or(0), after })
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct PutQuery {
    ttl: Option<String>,
}

fn ttl(uri: &Uri) -> Result<Duration, ApiError> {
    let bad = |message: String| ApiError::bad_request("bad_ttl", message, "?ttl=30s");
    let query = axum::extract::Query::<PutQuery>::try_from_uri(uri)
        .map_err(|_| bad("invalid query; it may only have ttl, once".to_owned()))?;
    let Some(text) = query.0.ttl else { return Ok(TTL) };
    let ttl = parse_duration(&text).map_err(|invalid| bad(format!("ttl {invalid}")))?;
    if !(TTL_MIN..=TTL_MAX).contains(&ttl) {
        return Err(bad("ttl must be from 1s to 1h".to_owned()));
    }
    Ok(ttl)
}

fn listing<'a>(topic: &'a str, page: &Page) -> Listing<'a> {
    let keys = by_key(&page.entries, Some(page.at));
    let next_page = page.next.as_ref().map(page_text);
    Listing { topic, keys, count: page.count.into(), version: page.version.to_string(), next_page }
}

/// Groups the sorted entries by key. Without `now`, the rows leave out how long orphans stay.
pub(super) fn by_key(entries: &[Listed], now: Option<Time>) -> Vec<KeyRow> {
    let mut keys: Vec<KeyRow> = Vec::new();
    for Listed { shown, .. } in entries {
        let row = meta_row(shown, now);
        match keys.last_mut() {
            Some(last) if last.key == shown.key() => last.metas.push(row),
            _ => keys.push(KeyRow { key: shown.key().to_owned(), metas: vec![row] }),
        }
    }
    keys
}

pub(super) fn meta_row(shown: &waxwing_presence::VisiblePresence, now: Option<Time>) -> MetaRow {
    let meta = shown.meta();
    let json = as_json(meta);
    let is_opaque = json.is_none() && !meta.is_empty();
    let left = now.and_then(|now| shown.leaves_at().map(|at| at.since(now)));
    let since = SystemTime::UNIX_EPOCH + Duration::from_millis(shown.since_ms());
    MetaRow {
        id: shown.id().to_owned(),
        reference: shown.reference().to_string(),
        node: shown.node().to_string(),
        since: rfc3339_millis(since),
        state: if shown.orphaned() { "orphaned" } else { "live" },
        leaves_in_ms: left.map(|left| u64::try_from(left.as_millis()).unwrap_or(u64::MAX)),
        meta: json,
        meta_base64: is_opaque.then(|| STANDARD.encode(meta)),
    }
}

/// The metadata on one line, with the digits that were sent. `None` unless a strict parser accepts
/// it, because one presence must not keep a backend from reading the list.
fn as_json(meta: &[u8]) -> Option<Box<RawValue>> {
    serde_json::from_slice::<Value>(meta).ok()?;
    RawValue::from_string(String::from_utf8_lossy(meta).replace(['\r', '\n'], "")).ok()
}
