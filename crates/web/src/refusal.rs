//! Refusals of requests, joins and events.
//!
//! Clients try again without end and without jitter. So a refusal is sent after a random delay.
//! After a final refusal, the client stops.
//!
//! Invariant: a refused client learns a stable code, and nothing about other namespaces.

use std::borrow::Cow;
use std::time::Duration;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use waxwing_broker::{BrokerError, ErrorKind, RequestKind};
use waxwing_front::headers::BadRequest;
use waxwing_front::json::Json;
use waxwing_handlers::HandlerError;
use waxwing_rights::AuthError;
use waxwing_runtime::metrics::names;

/// The range of delays. A client gives up after 10 s, and a join can take another second.
const DELAY_MIN: Duration = Duration::from_millis(500);
const DELAY_MAX: Duration = Duration::from_secs(4);

/// Pages have tokens, while the clients of other ports have keys.
const TOKEN_MISSING: &str = "this node requires a key or token: send the user's token as \
                             access_token; `waxwing dev` prints one for development";

/// Why a request, a join or an event is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Refusal {
    /// A stable code for programs.
    #[serde(rename = "reason")]
    pub(super) code: &'static str,
    pub(super) message: Cow<'static, str>,
    /// The client must not try again. Phoenix clients then also receive `phx_close`.
    #[serde(skip)]
    pub(super) is_final: bool,
    /// The token is refused because its user was removed from all topics.
    #[serde(rename = "removed", skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_removal: bool,
    #[serde(skip)]
    pub(super) status: StatusCode,
}

impl Refusal {
    /// A refusal after which the client tries again.
    pub(super) const fn new(status: StatusCode, code: &'static str, message: &'static str) -> Self {
        Self { code, message: Cow::Borrowed(message), is_final: false, is_removal: false, status }
    }

    /// A final refusal.
    pub(super) const fn for_good(code: &'static str, message: &'static str) -> Self {
        let status = StatusCode::BAD_REQUEST;
        Self { code, message: Cow::Borrowed(message), is_final: true, is_removal: false, status }
    }

    pub(super) const fn not_found() -> Self {
        Self::new(StatusCode::NOT_FOUND, "not_found", "this path does not exist")
    }

    /// Counts a refusal that a limit has caused.
    pub(super) fn limit(limit: &'static str, code: &'static str, message: &'static str) -> Self {
        metrics::counter!(names::LIMIT_REJECTIONS, "limit" => limit).increment(1);
        Self::new(StatusCode::TOO_MANY_REQUESTS, code, message)
    }

    pub(super) fn too_many_events() -> Self {
        let message = "this connection sends too many events; send fewer";
        Self::limit("web_events", "too_many_events", message)
    }

    /// This refusal as operators see it.
    pub(super) fn of_request<'a>(
        &'a self,
        request: RequestKind,
        topic: &'a str,
    ) -> waxwing_broker::Refusal<'a> {
        waxwing_broker::Refusal { request, topic, code: self.code, message: &self.message }
    }

    /// Waits for a random time before the refusal is sent. The caller holds no lock.
    pub(super) async fn delay() {
        let range = (DELAY_MAX - DELAY_MIN).as_millis() as u64;
        let random = getrandom::u64().unwrap_or_default() % range.max(1);
        tokio::time::sleep(DELAY_MIN + Duration::from_millis(random)).await;
    }
}

impl From<BadRequest> for Refusal {
    fn from(BadRequest { code, message }: BadRequest) -> Self {
        Self { message: message.into(), ..Self::for_good(code, "") }
    }
}

impl From<BrokerError> for Refusal {
    fn from(error: BrokerError) -> Self {
        let kind = match &error {
            BrokerError::HeadersTooLarge { .. } => ErrorKind::Invalid,
            // A page tries again after these errors.
            BrokerError::NotOwner | BrokerError::Superseded | BrokerError::Publish(_) => {
                ErrorKind::Unavailable
            }
            other => other.kind(),
        };
        let (status, is_final) = match kind {
            ErrorKind::Invalid | ErrorKind::NotFound | ErrorKind::Conflict => {
                (StatusCode::BAD_REQUEST, true)
            }
            ErrorKind::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, true),
            // The rights can change, and so can the token that the client sends next.
            ErrorKind::Unauthenticated => (StatusCode::UNAUTHORIZED, false),
            ErrorKind::Forbidden => (StatusCode::FORBIDDEN, false),
            ErrorKind::TooMany => (StatusCode::TOO_MANY_REQUESTS, false),
            ErrorKind::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, false),
        };
        let code = match &error {
            BrokerError::Auth(AuthError::Expired) => "token_expired",
            other => other.code(),
        };
        let message = match &error {
            BrokerError::Auth(AuthError::Missing) => TOKEN_MISSING.into(),
            other => other.to_string().into(),
        };
        let is_removal = matches!(&error, BrokerError::Auth(why) if why.is_removal());
        Self { code, message, is_final, is_removal, status }
    }
}

/// The client may repeat a join after each of these errors.
impl From<HandlerError> for Refusal {
    fn from(error: HandlerError) -> Self {
        let (code, message) = (error.code(), error.to_string().into());
        Self {
            code,
            message,
            is_final: false,
            is_removal: false,
            status: StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let status = self.status;
        let mut response = (status, Json(serde_json::json!({ "error": self }))).into_response();
        if matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use waxwing_broker::BrokerError;
    use waxwing_broker::error::testing::statuses;
    use waxwing_rights::AuthError;

    use super::Refusal;

    #[test]
    fn broker_errors_keep_their_statuses() {
        for row in statuses() {
            let Refusal { status, is_final, .. } = row.error.clone().into();
            assert_eq!((status.as_u16(), is_final), (row.web, row.is_final), "{row:?}");
        }
    }

    #[test]
    fn missing_token_is_named() {
        let refusal = Refusal::from(BrokerError::Auth(AuthError::Missing));
        assert_eq!(refusal.code, "unauthenticated");
        for part in ["access_token", "`waxwing dev`"] {
            assert!(refusal.message.contains(part), "{}", refusal.message);
        }
    }

    #[test]
    fn expired_token_is_refused_for_now() {
        let refusal = Refusal::from(BrokerError::Auth(AuthError::Expired));
        assert_eq!((refusal.code, refusal.is_final), ("token_expired", false));
        let json = serde_json::to_value(&refusal).unwrap();
        let mut members: Vec<&String> = json.as_object().unwrap().keys().collect();
        members.sort();
        assert_eq!(members, ["message", "reason"]);
    }
}
