//! Unary calls that only read. They use the session's connection, and repeat until a node answers.

mod codec;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Code, Extensions, Request, Response, Status};

use crate::connect::{error_code, status_message};
use crate::dial_options::DialOptions;
use crate::driver::ConnectionInfo;
use crate::frame_watch::Arrivals;
use crate::session::AttachmentId;
use crate::{Batch, Error};

const RETRY_PAUSE: Duration = Duration::from_millis(100);
const CONNECTION_CHECK: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub(crate) struct Queries {
    options: Arc<DialOptions>,
    connection: Arc<Mutex<ConnectionInfo>>,
}

#[derive(Debug, Clone)]
pub(crate) struct QueryChannel {
    pub(crate) channel: Channel,
    /// Those of the session's connection.
    pub(crate) arrivals: Arc<Arrivals>,
}

/// A part of a topic's history.
#[derive(Debug, Default)]
pub(crate) struct HistoryPage {
    pub(crate) topic: String,
    pub(crate) batches: Vec<Batch>,
    /// The position after the page. Empty: the topic has no history.
    pub(crate) position: String,
    /// No message is missing before the page.
    pub(crate) is_recovered: bool,
    pub(crate) has_more: bool,
}

impl Queries {
    pub(crate) fn new(options: Arc<DialOptions>, connection: Arc<Mutex<ConnectionInfo>>) -> Self {
        Self { options, connection }
    }

    async fn call<Q: Clone, A, F>(
        &self,
        query: Q,
        send: fn(Channel, Request<Q>) -> F,
    ) -> Result<A, Error>
    where
        F: Future<Output = Result<Response<A>, Status>>,
    {
        while !self.connection.lock().is_closed {
            let channel = self.connection.lock().channel.clone();
            if let Some((attachment, QueryChannel { channel, arrivals })) = channel {
                arrivals.note_query();
                let metadata = MetadataMap::from_headers(self.options.metadata());
                let request = Request::from_parts(metadata, Extensions::new(), query.clone());
                let answer = tokio::select! {
                    biased;
                    answer = send(channel, request) => answer,
                    // A proxy keeps the connection to a frozen node.
                    () = self.replaced(attachment) => continue,
                };
                match answer {
                    Ok(answer) => return Ok(answer.into_inner()),
                    Err(status) if is_temporary(&status) => {}
                    Err(status) => {
                        let code = Some(error_code(&status)).filter(|code| !code.is_empty());
                        return Err(Error::new(code.unwrap_or("invalid"), status_message(&status)));
                    }
                }
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        Err(Error::closed())
    }

    async fn replaced(&self, attachment: AttachmentId) {
        while self.connection.lock().channel.as_ref().is_some_and(|(of, _)| *of == attachment) {
            tokio::time::sleep(CONNECTION_CHECK).await;
        }
    }
}

/// tonic reports a broken connection with several codes.
fn is_temporary(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unavailable
            | Code::Cancelled
            | Code::Unknown
            | Code::Internal
            | Code::DeadlineExceeded
    )
}
