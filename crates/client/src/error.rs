//! The error of `Connection`, its handles and `App`.

use crate::{ClientError, ServerError};

/// Why a call has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message} ({code})")]
pub struct Error {
    code: String,
    message: String,
}

impl Error {
    pub(crate) fn new(code: &str, message: impl Into<String>) -> Self {
        Self { code: code.to_owned(), message: message.into() }
    }

    pub(crate) fn closed() -> Self {
        ClientError::Closed.into()
    }

    /// A stable code of a node, such as `forbidden`, or one of the client: `no_node`, `timeout`,
    /// `outcome_unknown`, `invalid` or `closed`.
    pub fn code(&self) -> &str {
        &self.code
    }
}

impl From<ServerError> for Error {
    fn from(ServerError { code, message, hint }: ServerError) -> Self {
        Self { code, message: if hint.is_empty() { message } else { format!("{message}; {hint}") } }
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        let code = match error {
            ClientError::Refused(refusal) => return refusal.into(),
            ClientError::Unreachable { .. } => "no_node",
            ClientError::BadAddress { .. } => "invalid",
            ClientError::TooLarge { .. } => "frame_too_large",
            ClientError::Closed => "closed",
        };
        Self::new(code, error.to_string())
    }
}
