//! Finds a node that answers a call.

use std::time::Duration;

use tonic::transport::Channel;
use tonic::{Code, Response, Status};
use waxwing_base::types::Time;

use super::Calls;
use crate::connect::{self, Connector, error_code, reason, status_message, status_reason};
use crate::lease::types::LeaseError;
use crate::message::ServerError;

/// The time limit for a TCP connection or a TLS handshake, after which the next node is called.
const CONNECT_MAX: Duration = Duration::from_secs(2);

/// Why a call to one node failed.
pub(super) enum CallFailure {
    /// Other nodes would return the same error.
    Refused(LeaseError),
    Passing(String),
}

impl Calls {
    /// Calls the known nodes in turn until one answers. Starts with the node that answered last,
    /// or `skipped` nodes after it. If that is the same node, it gets a new connection.
    pub(super) async fn call_any_node<T, F>(
        &self,
        within: Duration,
        skipped: usize,
        call: impl Fn(Channel) -> F,
    ) -> Result<(T, Time), LeaseError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        *self.error_code.lock() = None;
        let (mut tried, mut addresses) = (Vec::new(), self.addresses());
        let first = skipped % addresses.len().max(1);
        addresses.rotate_left(first);
        if skipped > 0 && first == 0 {
            *self.last.lock() = None;
        }
        for address in addresses {
            match self.call_node(&address, within, &call).await {
                Ok(answer) => return Ok(answer),
                Err(CallFailure::Refused(error)) => return Err(error),
                Err(CallFailure::Passing(why)) => tried.push(format!("{address}: {why}")),
            }
        }
        Err(LeaseError::NotNow(tried.join("; ")))
    }

    pub(in crate::lease) fn is_session_closed(&self) -> bool {
        self.connection_info.as_ref().is_some_and(|info| info.lock().is_closed)
    }

    fn addresses(&self) -> Vec<String> {
        let last = self.last.lock().as_ref().map(|(address, _)| address.clone());
        let known = self.connection_info.as_ref().map(|at| at.lock().endpoints.clone());
        let mut all: Vec<String> = Vec::new();
        let configured = self.dial_options.addresses.iter().cloned();
        for address in last.into_iter().chain(known.into_iter().flatten()).chain(configured) {
            if !all.contains(&address) {
                all.push(address);
            }
        }
        all
    }

    pub(super) async fn call_node<T, F>(
        &self,
        address: &str,
        within: Duration,
        call: impl Fn(Channel) -> F,
    ) -> Result<(T, Time), CallFailure>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        // A slow name lookup has its own time limit.
        let channel = self.channel(address).await.map_err(CallFailure::Passing)?;
        let attempt = async {
            let sent = self.clock.now();
            let answer = call(channel.clone()).await;
            *self.last.lock() = Some((address.to_owned(), channel));
            let answer = answer.map_err(|status| {
                if !error_code(&status).is_empty() {
                    *self.error_code.lock() = Some(error_code(&status).to_owned());
                }
                call_failure(&status)
            })?;
            Ok((answer.into_inner(), sent))
        };
        let result = tokio::time::timeout(within, attempt).await;
        let result = result.unwrap_or_else(|_| {
            let within = humantime::format_duration(within);
            Err(CallFailure::Passing(format!("no answer within {within}")))
        });
        if let Err(CallFailure::Passing(_)) = result {
            // The next call starts with another node, or with a new connection.
            self.last.lock().take_if(|(last, _)| last == address);
        }
        result
    }

    async fn channel(&self, address: &str) -> Result<Channel, String> {
        let last = self.last.lock().clone();
        if let Some((_, channel)) = last.filter(|(last, _)| last == address) {
            return Ok(channel);
        }
        let endpoint = connect::endpoint(address, self.dial_options.timeout)
            .map_err(|error| error.to_string())?;
        let mut connector = Connector::new(self.dial_options.tls.as_ref());
        connector.tcp.step_max = Some(CONNECT_MAX);
        connector.connect(&endpoint).await.map_err(|err| reason(&err))
    }
}

pub(super) fn call_failure(status: &Status) -> CallFailure {
    let code = error_code(status);
    if code == "not_held" {
        return CallFailure::Refused(LeaseError::NotHeld);
    }
    let is_final = match status.code() {
        Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::Unauthenticated
        | Code::OutOfRange
        | Code::Unimplemented => true,
        Code::ResourceExhausted => matches!(code, "control_full" | "frame_too_large"),
        // Includes failed preconditions. The session may have moved or may have a newer epoch,
        // which the client learns soon.
        _ => false,
    };
    if is_final {
        let code = if code.is_empty() { status.code().to_string() } else { code.to_owned() };
        let message = status_message(status);
        return CallFailure::Refused(ServerError { code, message, hint: String::new() }.into());
    }
    CallFailure::Passing(status_reason(status))
}
