//! The calls of topics with state. Their events and leaves go through a store, which calls the
//! handler for one event at a time. A join receives a copy of the state.

use std::fmt;

use futures_util::future::BoxFuture;

use crate::{Answer, Channel, HandlerError};

/// Keeps states, and orders their events. A `call` is a JSON object with the members of a call,
/// except those that the store adds.
pub trait StateStore: fmt::Debug + Send + Sync {
    /// A JSON object with `state` and `version`.
    fn read(&self, channel: &Channel) -> BoxFuture<'static, Result<String, HandlerError>>;

    /// Returns after the commit. The answer has only the effects for the client.
    fn event(
        &self,
        channel: &Channel,
        call: String,
    ) -> BoxFuture<'static, Result<Answer, HandlerError>>;

    /// Returns when the `leave` is stored. A second one with this id has no effect.
    fn leave(
        &self,
        channel: &Channel,
        call: String,
        id: &str,
    ) -> BoxFuture<'static, Result<(), HandlerError>>;
}

/// The members of two JSON objects that are not empty, and have no space around them.
pub(crate) fn merged(one: &str, other: &str) -> String {
    let (one, other) = (one.strip_suffix('}'), other.strip_prefix('{'));
    format!("{},{}", one.unwrap_or_default(), other.unwrap_or_default())
}
