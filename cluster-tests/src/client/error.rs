//! Errors of the test client.

use std::time::Duration;

use waxwing_proto::v1::Error;

use super::TIMEOUT;

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("connect: {0}")]
    Connect(#[from] tonic::transport::Error),
    /// The stream ended with a gRPC status.
    #[error("refused: {0}")]
    Refused(tonic::Status),
    /// The stream ended without an error status.
    #[error("ended: {0}")]
    Ended(String),
    /// One request failed. The session continues.
    #[error("rejected: {0:?}")]
    Rejected(Error),
    #[error("no {what} within {within:?}")]
    Timeout { what: &'static str, within: Duration },
    #[error("unexpected: {0}")]
    Unexpected(String),
}

impl ClientError {
    pub(super) const fn timeout(what: &'static str) -> Self {
        Self::Timeout { what, within: TIMEOUT }
    }

    /// Error code of a rejected request.
    pub fn code(&self) -> Option<&str> {
        match self {
            Self::Rejected(error) => Some(&error.code),
            _ => None,
        }
    }

    pub const fn is_timeout(&self) -> bool {
        matches!(self, Self::Timeout { .. })
    }
}
