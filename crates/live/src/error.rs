//! Errors of joins and events.

use waxwing_broker::BrokerError;
use waxwing_handlers::HandlerError;

/// Why a part has ended, or why an event has changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PartError {
    #[error(transparent)]
    Handler(#[from] HandlerError),
    #[error(transparent)]
    Broker(#[from] BrokerError),
    /// The backend has answered with the status `error`.
    #[error("{message}")]
    Refused { reason: String, message: String },
    /// The backend has answered a join with this address.
    #[error("the backend sends the page to another address")]
    Redirect(String),
    #[error("the token does not fit this part: {0}")]
    Token(&'static str),
    #[error(
        "live pages are off; add a rule with pattern = \"lv:*\" and join = \"live\" to \
         waxwing.app.toml, and give the app a handler"
    )]
    Off,
    #[error(
        "the parts on one connection must belong to one user and one namespace; reload the page"
    )]
    OtherUser,
    #[error("the state has {len} bytes, and the limit live_state is {max}; store less in it")]
    StateTooLarge { len: usize, max: usize },
    #[error("the page keeps its state in a format that this node does not know; reload the page")]
    UnknownSeal,
    #[error("the event is invalid: {0}")]
    InvalidEvent(&'static str),
    #[error("the part has no such topic; name it in topics, and begin it with lv:")]
    UnknownTopic,
    #[error("this page sends too many events; send fewer")]
    TooManyEvents,
    #[error("the part has ended; the page joins it again by itself")]
    Lost,
}

impl PartError {
    /// A stable code for operators.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Handler(error) => error.code(),
            Self::Broker(BrokerError::Auth(waxwing_rights::AuthError::Expired)) => "token_expired",
            Self::Broker(error) => error.code(),
            Self::Refused { .. } => "handler_refused",
            Self::Redirect(_) => "redirect",
            Self::Token(_) => "unauthenticated",
            Self::Off => "live_off",
            Self::OtherUser => "other_user",
            Self::StateTooLarge { .. } => "state_too_large",
            Self::UnknownSeal => "unknown_seal",
            Self::InvalidEvent(_) => "invalid_event",
            Self::UnknownTopic => "unknown_topic",
            Self::TooManyEvents => "too_many_events",
            Self::Lost => "channel_lost",
        }
    }

    /// The code that the page receives.
    pub fn reason(&self) -> &str {
        match self {
            // LiveView reloads the page after these reasons, without a pause and without end.
            Self::Refused { reason, .. } if ["unauthorized", "stale"].contains(&&**reason) => {
                "forbidden"
            }
            Self::Refused { reason, .. } => reason,
            other => other.code(),
        }
    }

    /// Whether the same join would fail again.
    pub fn is_final(&self) -> bool {
        match self {
            Self::Broker(BrokerError::Topic(_) | BrokerError::Key(_)) => true,
            Self::Handler(_) | Self::Broker(_) | Self::Lost => self.code() == "unauthenticated",
            _ => true,
        }
    }
}
