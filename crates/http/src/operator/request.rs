//! Reads the requests of operators. A name that a path does not know is an error, so that a mistake
//! can't widen what a request does.

use axum::body::Body;
use axum::extract::Query;
use axum::http::{HeaderMap, Uri};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, View};

use super::super::body::{self, Bound};
use super::super::context::HttpContext;
use super::super::error::ApiError;
use super::super::publish::refuse_encoded;

const BODY_BYTES_MAX: usize = 16 << 10;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ClusterQuery {
    pub namespace: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct WhyQuery {
    pub about: String,
    pub topic: String,
    pub namespace: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TestRequest {
    pub topic: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FollowRequest {
    /// If it is empty, the only namespace of the view, or `default`.
    #[serde(default)]
    pub namespace: String,
    pub topic: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DisconnectRequest {
    pub session: String,
}

/// `names` are all names that the query may have, for the error.
pub(crate) fn query<T: DeserializeOwned>(uri: &Uri, names: &'static str) -> Result<T, ApiError> {
    Query::try_from_uri(uri).map(|Query(query)| query).map_err(|_| {
        let message = "invalid query: it has a name that this path does not know, or a name twice";
        ApiError::bad_request("bad_query", message, names)
    })
}

/// What the client may see as an operator, limited to the namespace that the request names.
pub(super) fn view(auth: &AuthContext, namespace: &str) -> Result<View, ApiError> {
    let view = auth.view()?;
    let named = match namespace {
        "" => None,
        name => {
            let named = Namespace::parse(name);
            Some(named.map_err(|bad| ApiError::bad_request("bad_namespace", bad.to_string(), ""))?)
        }
    };
    Ok(view.within(named)?)
}

/// Reads an object. `example` is a valid one, for the error.
pub(super) async fn read_json<T: DeserializeOwned>(
    context: &HttpContext,
    headers: &HeaderMap,
    body: Body,
    example: &'static str,
) -> Result<T, ApiError> {
    refuse_encoded(headers)?;
    body::require_json(headers)?;
    let within = context.limits.get().idle;
    let bound = Bound { bytes_max: BODY_BYTES_MAX, limit: None, within };
    body::parse_json(&body::read(body, bound).await?, example)
}
