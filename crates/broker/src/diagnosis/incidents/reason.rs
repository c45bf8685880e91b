//! Groups error codes by the reasons that operators see.

/// Why a request was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RefusalReason {
    /// The key or token has expired.
    Expired,
    /// The key or token is missing, unknown or invalid.
    Credential,
    /// The key or token belongs to another namespace or user.
    Namespace,
    /// The key or token does not allow the request.
    Right,
    /// A rule of the namespace forbids the request.
    Rule,
    /// The topic's handler has refused the client.
    Handler,
    /// The topic's handler gives no valid answer.
    HandlerDown,
    /// A limit or a quota is reached.
    Limit,
    /// The node is draining, or the session has a newer connection.
    Draining,
    /// The request is invalid.
    Invalid,
}

/// The number of refusals for each reason, in the order of `RefusalReason::ALL`.
pub type RefusalCounts = [u64; RefusalReason::ALL.len()];

impl RefusalReason {
    /// In the order of their discriminants.
    pub const ALL: [Self; 10] = [
        Self::Expired,
        Self::Credential,
        Self::Namespace,
        Self::Right,
        Self::Rule,
        Self::Handler,
        Self::HandlerDown,
        Self::Limit,
        Self::Draining,
        Self::Invalid,
    ];

    /// A stable name for programs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Expired => "expired",
            Self::Credential => "credential",
            Self::Namespace => "namespace",
            Self::Right => "right",
            Self::Rule => "rule",
            Self::Handler => "handler",
            Self::HandlerDown => "handler_down",
            Self::Limit => "limit",
            Self::Draining => "draining",
            Self::Invalid => "invalid",
        }
    }

    /// The group of an error code. The codes come from `BrokerError::code`, from the port for
    /// browsers and from handlers.
    pub fn of(code: &str) -> Self {
        match code {
            "key_expired" | "token_expired" => Self::Expired,
            "unauthenticated" | "token_key_pending" => Self::Credential,
            "other_namespace" | "other_user" => Self::Namespace,
            "forbidden" | "removed" => Self::Right,
            "topic_off" | "handler_only" | "no_handler" | "event_not_allowed" | "live_off" => {
                Self::Rule
            }
            "handler_refused" => Self::Handler,
            "handler_down" | "handler_no_answer" | "busy" => Self::HandlerDown,
            "draining" | "superseded" => Self::Draining,
            _ if code.starts_with("too_many_") || code.starts_with("namespace_") => Self::Limit,
            _ if code.ends_with("_too_large") || code == "topic_too_long" => Self::Limit,
            _ => Self::Invalid,
        }
    }
}

#[cfg(test)]
mod tests {
    use waxwing_rights::{AuthError, Right};

    use super::RefusalReason;
    use crate::BrokerError;

    #[test]
    fn reasons_are_in_the_order_of_their_numbers() {
        assert!(RefusalReason::ALL.iter().enumerate().all(|(at, reason)| *reason as usize == at));
    }

    #[test]
    fn errors_of_the_broker_have_a_reason() {
        for (error, expected) in [
            (BrokerError::Auth(AuthError::Expired), RefusalReason::Expired),
            (BrokerError::Auth(AuthError::Missing), RefusalReason::Credential),
            (BrokerError::OtherNamespace, RefusalReason::Namespace),
            (BrokerError::Forbidden(Right::Subscribe), RefusalReason::Right),
            (BrokerError::TopicOff, RefusalReason::Rule),
            (BrokerError::TooManyTopics { max: 1 }, RefusalReason::Limit),
            (BrokerError::Quota { limit: "namespace_topics", max: 1 }, RefusalReason::Limit),
            (BrokerError::PayloadTooLarge { size: 2, max: 1 }, RefusalReason::Limit),
            (BrokerError::Draining, RefusalReason::Draining),
            (BrokerError::BadToken(3), RefusalReason::Invalid),
        ] {
            assert_eq!(RefusalReason::of(error.code()), expected, "{error}");
        }
    }
}
