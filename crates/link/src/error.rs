//! Reasons why a link failed or ended.

use std::io;
use std::time::Duration;

use super::frame::{Refusal, RefusalCode};

/// Every error ends the link's epoch. The dialer retries while the peer is a member.
#[derive(Debug, thiserror::Error)]
pub(super) enum LinkError {
    #[error("no address known for this peer")]
    NoAddress,
    #[error("{}", unreachable(address, source))]
    Connect { address: String, source: io::Error },
    /// The TLS handshake failed before any frame was sent.
    #[error("TLS: {0}")]
    Tls(String),
    #[error("the peer port answered {0}")]
    Http(String),
    /// The connection ended without notice. The log has the details at debug level.
    #[error("the connection broke")]
    Broke,
    #[error("cannot get random bytes: {0}")]
    Random(String),
    #[error("the handshake took longer than {} s", .0.as_secs_f64())]
    HandshakeTimeout(Duration),
    #[error("refused the peer: {0}")]
    WeRefused(Refusal),
    #[error("refused by the peer: {0}")]
    PeerRefused(Refusal),
    #[error("invalid frame: {0}")]
    Malformed(String),
    #[error("frame of {len} bytes exceeds the limit of {max}")]
    TooLong { len: usize, max: usize },
    #[error("the peer closed the stream{}{}", if .0.is_empty() { "" } else { ": " }, .0)]
    Closed(String),
    #[error("silent for {} s", .0.as_secs_f64())]
    Silent(Duration),
    #[error("replaced by a newer link, or one of the two nodes restarted")]
    Outdated,
    #[error("the node is stopping")]
    Stopped,
}

impl LinkError {
    /// Metric label for a refusal or a protocol error. `None` if neither node is at fault.
    pub(super) const fn reason(&self) -> Option<&'static str> {
        match self {
            Self::WeRefused(refusal) | Self::PeerRefused(refusal) => Some(refusal.code.as_str()),
            Self::Malformed(_) => Some("malformed"),
            Self::TooLong { .. } => Some("too_long"),
            Self::HandshakeTimeout(_) => Some("handshake_timeout"),
            Self::Tls(_) => Some("tls"),
            Self::NoAddress
            | Self::Connect { .. }
            | Self::Http(_)
            | Self::Broke
            | Self::Random(_)
            | Self::Closed(_)
            | Self::Silent(_)
            | Self::Outdated
            | Self::Stopped => None,
        }
    }

    /// Whether the refusal may pass by itself. Peers learn of a new node or incarnation at
    /// different times, so some refuse it at first.
    pub(super) const fn is_transient(&self) -> bool {
        let (Self::WeRefused(refusal) | Self::PeerRefused(refusal)) = self else { return false };
        matches!(refusal.code, RefusalCode::NotAMember | RefusalCode::StaleIncarnation)
    }

    /// Whether one node has refused the other because no member can connect to that one.
    pub(super) const fn is_unreachable(&self) -> bool {
        let (Self::WeRefused(refusal) | Self::PeerRefused(refusal)) = self else { return false };
        matches!(refusal.code, RefusalCode::Unreachable)
    }

    /// Whether a failed dial has reached the peer port.
    pub(super) const fn is_answer(&self) -> bool {
        self.reason().is_some() && !matches!(self, Self::HandshakeTimeout(_))
    }

    pub(super) const fn is_refusal(&self) -> bool {
        matches!(self, Self::WeRefused(_) | Self::PeerRefused(_))
    }
}

/// Describes a failed connect, without the number of the system error.
fn unreachable(address: &str, source: &io::Error) -> String {
    match source.kind() {
        io::ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        io::ErrorKind::TimedOut => format!("no answer from {address}"),
        _ => {
            let text = source.to_string();
            let words = text.split(" (os error").next().unwrap_or_default();
            format!("cannot reach {address}: {words}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_short_descriptions() {
        let connect = |source| LinkError::Connect { address: "b:7401".to_owned(), source };
        // The numbers of system errors differ between systems.
        let system = |kind: io::ErrorKind| {
            (1..200).map(io::Error::from_raw_os_error).find(|error| error.kind() == kind).unwrap()
        };
        for (error, expected) in [
            (connect(system(io::ErrorKind::ConnectionRefused)), "connection refused"),
            (connect(io::ErrorKind::TimedOut.into()), "no answer from b:7401"),
            (
                connect(system(io::ErrorKind::HostUnreachable)),
                "cannot reach b:7401: No route to host",
            ),
            (
                connect(io::Error::other("failed to lookup address information")),
                "cannot reach b:7401: failed to lookup address information",
            ),
            (LinkError::Closed(String::new()), "the peer closed the stream"),
            (LinkError::Closed("it stops".to_owned()), "the peer closed the stream: it stops"),
            (LinkError::Broke, "the connection broke"),
            (LinkError::Silent(Duration::from_secs(3)), "silent for 3 s"),
            (
                LinkError::HandshakeTimeout(Duration::from_millis(1_500)),
                "the handshake took longer than 1.5 s",
            ),
        ] {
            assert_eq!(error.to_string(), expected);
        }
    }
}
