//! The stream of a `RawSubscriber` or a `RawWatcher`. It sends all requests at its start, and then
//! only reads.

use std::future::poll_fn;
use std::ops::Range;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::HeaderMap;
use tonic::Status;
use tonic::transport::Channel;
use waxwing_base::grpc::messages;
use waxwing_base::protobuf::{Fields, Value};
use waxwing_base::types::TokenBytes;
use waxwing_proto::frames::FrameSource;

use super::codec::{self, ServerEvent};
use super::connect::{self, status_reason};
use super::reader::Reader;
use super::session::Request;

const HELLO_ID: u64 = 2;

#[derive(Debug)]
pub(crate) struct RawStream {
    reader: Reader,
    /// Buffer of `decode`.
    events: Vec<ServerEvent>,
}

impl RawStream {
    /// Sends a hello and the requests. The session ends with the stream.
    pub(crate) async fn open(
        channel: Channel,
        metadata: &HeaderMap,
        client: &str,
        requests: Vec<Request>,
    ) -> Result<Self, String> {
        let hello = Request::Hello {
            id: HELLO_ID,
            token: TokenBytes::default(),
            client: client.to_owned(),
            name: String::new(),
            can_move: false,
            linger: Some(Duration::ZERO),
            epoch: 0,
            overlap: false,
        };
        let mut encoded = BytesMut::new();
        for request in std::iter::once(hello).chain(requests) {
            codec::put_request(&mut encoded, request);
        }
        let opened = connect::open(channel, metadata, Once(Some(encoded.freeze()))).await;
        let reader = opened.map_err(|status| status_reason(&status))?;
        Ok(Self { reader, events: Vec::new() })
    }

    /// The next run, which is one or more complete gRPC messages. Cancel safe.
    pub(crate) async fn next_run(&mut self) -> Result<Bytes, String> {
        match poll_fn(|cx| self.reader.poll_run(cx)).await {
            Some(run) => run.map_err(|status| status_reason(&status)),
            None => Err("the node ended the stream".to_owned()),
        }
    }

    /// Decodes an event that the caller does not read directly. Fails for a GOAWAY.
    pub(crate) fn decode(
        &mut self,
        event: Bytes,
    ) -> Result<impl Iterator<Item = ServerEvent>, String> {
        self.events.clear();
        codec::event(event, &mut self.events).map_err(|err| err.to_string())?;
        for event in &self.events {
            if let ServerEvent::GoAway(go_away) = event {
                return Err(format!("the node sent GOAWAY: {}", go_away.reason));
            }
        }
        Ok(self.events.drain(..))
    }
}

/// Calls `each` with the place of each event in a run.
pub(crate) fn for_each_event(
    run: &[u8],
    mut each: impl FnMut(Range<usize>) -> Result<(), String>,
) -> Result<(), String> {
    for message in messages(run) {
        let mut fields = Fields::new(run, message);
        while let Some(field) = fields.next_field().map_err(|_| "invalid frame from the node")? {
            if let (1, Value::Bytes(event)) = field {
                each(event)?;
            }
        }
    }
    Ok(())
}

/// Sends its data once and keeps the stream open.
struct Once(Option<Bytes>);

impl FrameSource for Once {
    fn poll_next(&mut self, _: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        // No wake-up is needed, because the stream ends when the reader is dropped.
        self.0.take().map_or(Poll::Pending, |bytes| Poll::Ready(Some(Ok(bytes))))
    }
}
