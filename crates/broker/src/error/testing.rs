//! The status of each error on each port, for the tests of the fronts.
//!
//! Invariant: a row never changes, because released clients decide by these statuses.

use waxwing_base::types::NodeName;
use waxwing_base::types::topic::BadTopic;
use waxwing_rights::{AuthError, Right};
use waxwing_router::PublishError;

use super::{BadKey, BrokerError, SessionNotHere};

#[derive(Debug)]
pub struct Statuses {
    pub error: BrokerError,
    pub grpc: &'static str,
    pub http: u16,
    pub web: u16,
    /// Whether a client of the web port must not try again.
    pub is_final: bool,
}

pub fn statuses() -> impl Iterator<Item = Statuses> {
    use BrokerError as E;
    let (size, max, limit) = (2, 1, "limit");
    let node = || NodeName::parse("a").expect("the name is valid");
    let rows = [
        (E::Topic(BadTopic::Empty), "InvalidArgument", 400, 400, true),
        (E::Key(BadKey::Empty), "InvalidArgument", 400, 400, true),
        (E::BadToken(1), "InvalidArgument", 400, 400, true),
        (E::Invalid(String::new()), "InvalidArgument", 400, 400, true),
        (E::EventReserved, "InvalidArgument", 400, 400, true),
        (E::PayloadTooLarge { size, max }, "ResourceExhausted", 413, 413, true),
        (E::MetadataTooLarge { size, max }, "ResourceExhausted", 413, 413, true),
        (E::HeadersTooLarge { size, max }, "ResourceExhausted", 431, 400, true),
        (E::TooManySubscriptions { max }, "ResourceExhausted", 429, 429, false),
        (E::TooManyPatterns { max }, "ResourceExhausted", 429, 429, false),
        (E::TooManySessions { max }, "ResourceExhausted", 429, 429, false),
        (E::TooManyTopics { max }, "ResourceExhausted", 429, 429, false),
        (E::TooManyPresences { max }, "ResourceExhausted", 429, 429, false),
        (E::NamespaceFull { max }, "ResourceExhausted", 429, 429, false),
        (E::TooManyWatches { max }, "ResourceExhausted", 429, 429, false),
        (E::Quota { limit, max: 1 }, "ResourceExhausted", 429, 429, false),
        (E::Rate { limit, retry_ms: 1 }, "ResourceExhausted", 429, 429, false),
        (E::NotTracked, "NotFound", 404, 400, true),
        (E::NoResponders, "NotFound", 404, 400, true),
        (E::NoHistory, "NotFound", 404, 400, true),
        (E::UnknownSession(String::new()), "NotFound", 404, 400, true),
        (E::Publish(PublishError::UnknownNode(node())), "NotFound", 404, 503, false),
        (E::NotOwner, "FailedPrecondition", 409, 503, false),
        (E::OlderRevision { reference: String::new() }, "FailedPrecondition", 409, 400, true),
        (E::SessionNotHere(SessionNotHere::Lost), "FailedPrecondition", 409, 400, true),
        (E::Superseded, "Aborted", 409, 503, false),
        (E::Auth(AuthError::Missing), "Unauthenticated", 401, 401, false),
        (E::Auth(AuthError::Expired), "Unauthenticated", 401, 401, false),
        (E::OtherNamespace, "PermissionDenied", 403, 403, false),
        (E::OtherUser, "PermissionDenied", 403, 403, false),
        (E::Forbidden(Right::Publish), "PermissionDenied", 403, 403, false),
        (E::Removed, "PermissionDenied", 403, 403, false),
        (E::TopicOff, "PermissionDenied", 403, 403, false),
        (E::HandlerOnly, "PermissionDenied", 403, 403, false),
        (E::NoHandler, "PermissionDenied", 403, 403, false),
        (E::EventNotAllowed, "PermissionDenied", 403, 403, false),
        (E::Auth(AuthError::KeyPending { key: "k".into() }), "Unavailable", 503, 503, false),
        (E::Publish(PublishError::NotConnected(node())), "Unavailable", 503, 503, false),
        (E::MemoryShort, "Unavailable", 503, 503, false),
        (E::Draining, "Unavailable", 503, 503, false),
        (E::RulesUnknown, "Unavailable", 503, 503, false),
    ];
    rows.into_iter().map(|(error, grpc, http, web, is_final)| Statuses {
        error,
        grpc,
        http,
        web,
        is_final,
    })
}
