//! Reads the requests of operators. A name that a path does not know is an error, so that a mistake
//! can't widen what a request does.

use axum::body::Body;
use axum::extract::{FromRequestParts, Query};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Uri};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, View};
use waxwing_front::headers;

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

/// The namespace in the header or in the query of a request.
#[derive(Debug)]
pub(crate) struct Named(pub Option<Namespace>);

impl Named {
    /// The namespace that the request names here or in this field. Fails if they differ.
    pub(super) fn or_field(self, field: &str) -> Result<Option<Namespace>, ApiError> {
        Ok(headers::same_namespace(self.0, field)?)
    }
}

impl<S: Sync> FromRequestParts<S> for Named {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        Ok(Self(headers::namespace(&parts.headers, parts.uri.query())?))
    }
}

/// What the client may see as an operator, limited to the namespace that the request names.
pub(super) fn view(auth: &AuthContext, named: Named, field: &str) -> Result<View, ApiError> {
    Ok(auth.view()?.within(named.or_field(field)?)?)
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
