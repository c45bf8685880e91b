//! Notices that the host of a client has vanished while the node sends to it.
//!
//! TCP's keepalive pauses while data is unacknowledged, and retransmissions end only after 15
//! minutes. `TCP_USER_TIMEOUT` would also end a client that is alive but doesn't read. So this
//! module reads the state of the connection from Linux. Other systems keep their own limits.

use std::pin::Pin;
use std::task::Context;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::Sleep;

/// Has a timer only while data may be unacknowledged.
#[derive(Debug, Default)]
pub struct AckWatch(Option<Pin<Box<Sleep>>>);

/// What the kernel knows of a connection.
#[derive(Debug, Clone, Copy, Default)]
struct TcpState {
    /// Whether data waits for an acknowledgement, or for room at the client.
    is_waiting: bool,
    /// Retransmissions and probes in a row without an answer.
    unanswered: u8,
    since_ack: Duration,
}

impl TcpState {
    /// Probes of a full client are up to two minutes apart, so one may be on its way.
    fn is_lost(self, silence_max: Duration) -> bool {
        self.unanswered >= 2 && self.since_ack >= silence_max
    }
}

impl AckWatch {
    /// Call this after a write, and then `poll_lost`.
    #[inline]
    pub fn note_write(&mut self, silence_max: impl FnOnce() -> Duration) {
        self.0.get_or_insert_with(|| timer(silence_max()));
    }

    /// Whether the client's host has acknowledged nothing for `silence_max`. If not, the task wakes
    /// for the next check.
    #[inline]
    pub fn poll_lost(
        &mut self,
        cx: &mut Context<'_>,
        tcp: Option<&TcpStream>,
        silence_max: impl Fn() -> Duration,
    ) -> bool {
        while self.0.as_mut().is_some_and(|timer| timer.as_mut().poll(cx).is_ready()) {
            let state = tcp.and_then(read_state).unwrap_or_default();
            if state.is_lost(silence_max()) {
                return true;
            }
            self.0 = state.is_waiting.then(|| timer(silence_max()));
        }
        false
    }
}

#[cold]
fn timer(silence_max: Duration) -> Pin<Box<Sleep>> {
    Box::pin(tokio::time::sleep(silence_max / 3))
}

#[cfg(target_os = "linux")]
fn read_state(tcp: &TcpStream) -> Option<TcpState> {
    use nix::sys::socket::getsockopt;
    use nix::{getsockopt_impl, libc, sockopt_impl};
    // The first words of `struct tcp_info`. Linux only appends to it.
    sockopt_impl!(TcpInfo, GetOnly, libc::IPPROTO_TCP, libc::TCP_INFO, [u32; 15]);
    let info = getsockopt(tcp, TcpInfo).ok()?;
    let ([_, _, retransmits, probes], [backoff, ..]) =
        (info[0].to_ne_bytes(), info[1].to_ne_bytes());
    let (unacked, last_ack_ms) = (info[6], info[14]);
    Some(TcpState {
        is_waiting: unacked > 0 || backoff > 0 || probes > 0,
        unanswered: retransmits.max(probes),
        since_ack: Duration::from_millis(last_ack_ms.into()),
    })
}

#[cfg(not(target_os = "linux"))]
fn read_state(_: &TcpStream) -> Option<TcpState> {
    None
}
