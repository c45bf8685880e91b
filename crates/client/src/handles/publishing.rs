//! A publish with its options.

use futures_util::future::BoxFuture;

use super::Connection;
use crate::{Confirm, Error, Outcome, Publish, Published};

/// A publish that begins when you await it.
#[derive(Debug)]
#[must_use = "await it to publish"]
pub struct PublishBuilder<'a, P> {
    connection: &'a Connection,
    options: Publish<'a>,
    payload: P,
    once: Option<&'a str>,
}

impl Connection {
    /// Publishes a message, and waits until the node has it.
    ///
    /// Only the error `outcome_unknown` leaves open whether the message was published. Dropping the
    /// future cancels a publish that is not sent yet.
    pub fn publish<'a, P: AsRef<[u8]>>(
        &'a self,
        topic: &'a str,
        payload: P,
    ) -> PublishBuilder<'a, P> {
        let options = Publish::new(topic, &[]).confirm(Confirm::Node);
        PublishBuilder { connection: self, options, payload, once: None }
    }
}

impl<'a, P> PublishBuilder<'a, P> {
    pub fn event(self, event: &'a str) -> Self {
        Self { options: self.options.event(event), ..self }
    }

    pub fn headers(self, headers: &'a [(&'a str, &'a str)]) -> Self {
        Self { options: self.options.headers(headers), ..self }
    }

    /// With `Confirm::None`, the publish returns an empty result when the client has queued it.
    pub fn confirm(self, confirm: Confirm) -> Self {
        Self { options: self.options.confirm(confirm), ..self }
    }

    /// Skips all subscriptions and rooms of this connection, unless they read it from history.
    pub fn exclude_self(self) -> Self {
        Self { options: Publish { exclude_self: true, ..self.options }, ..self }
    }

    /// Sets an idempotency key. The client then repeats the publish until a node answers.
    pub fn once(self, key: &'a str) -> Self {
        Self { once: Some(key), ..self }
    }
}

impl<'a, P: AsRef<[u8]> + Send + 'a> IntoFuture for PublishBuilder<'a, P> {
    type Output = Result<Published, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { connection, options, payload, once } = self;
        Box::pin(async move {
            let publish = Publish { payload: payload.as_ref(), ..options };
            let Connection { client, timeout, .. } = connection;
            let outcome = if let Some(key) = once {
                client.publish_once(publish, key, *timeout).await?
            } else {
                let mut attempt = client.publish_queue.attempt();
                match tokio::time::timeout(*timeout, attempt.run(&publish, "")).await {
                    Ok(outcome) => outcome?,
                    Err(_) if attempt.cancel() => return Err(connection.timed_out()),
                    Err(_) => Outcome::Unknown,
                }
            };
            match outcome {
                Outcome::Confirmed(published) => Ok(published),
                Outcome::Sent => Ok(Published::default()),
                Outcome::Unknown => Err(Error::new(
                    "outcome_unknown",
                    "the message may have been published; only a publish with `once` is safe to repeat",
                )),
            }
        })
    }
}
