//! A session that sends raw bytes, for frames that no valid client would send.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use tokio::time::timeout;
use tokio_stream::StreamExt;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::Channel;
use tonic::{Request, Status};
use waxwing_proto::v1::event::Kind;
use waxwing_proto::v1::{Error, ServerFrame};

use crate::client::{ClientError, TIMEOUT, channel};

/// How a node reacted.
#[derive(Debug)]
pub struct Answer {
    /// Errors of single requests, in order.
    pub errors: Vec<Error>,
    /// Status with which the stream ended. `None` if the client left because it received nothing
    /// for the time `quiet`.
    pub status: Option<Status>,
}

impl Answer {
    pub fn codes(&self) -> Vec<&str> {
        self.errors.iter().map(|error| error.code.as_str()).collect()
    }
}

/// Sends each of `frames` as one gRPC message. Returns after the first error, at the end of the
/// stream, or when nothing arrives for the time `quiet`.
pub async fn converse(
    node: &str,
    frames: Vec<Bytes>,
    quiet: Duration,
) -> Result<Answer, ClientError> {
    let mut grpc = Grpc::new(channel(node).await?);
    let refused = |error: tonic::transport::Error| ClientError::Connect(error);
    grpc.ready().await.map_err(refused)?;
    // The request stream stays open after the frames, so that its end does not cause the node's
    // answer.
    let outgoing = tokio_stream::iter(frames).chain(tokio_stream::pending());
    let mut answer = Answer { errors: Vec::new(), status: None };
    let opening = open(&mut grpc, outgoing);
    let mut incoming = match timeout(TIMEOUT, opening).await {
        Err(_) => return Err(ClientError::Timeout { what: "response headers", within: TIMEOUT }),
        Ok(Err(status)) => return Ok(Answer { status: Some(status), ..answer }),
        Ok(Ok(incoming)) => incoming,
    };
    loop {
        match timeout(quiet, incoming.message()).await {
            Err(_) => return Ok(answer),
            Ok(Err(status)) => return Ok(Answer { status: Some(status), ..answer }),
            Ok(Ok(None)) => return Ok(Answer { status: Some(Status::ok("")), ..answer }),
            Ok(Ok(Some(frame))) => answer.errors.extend(errors(&frame)),
        }
        if !answer.errors.is_empty() {
            return Ok(answer);
        }
    }
}

async fn open(
    grpc: &mut Grpc<Channel>,
    outgoing: impl tokio_stream::Stream<Item = Bytes> + Send + 'static,
) -> Result<tonic::Streaming<Bytes>, Status> {
    let path = ::http::uri::PathAndQuery::from_static("/waxwing.v1.Session/Open");
    let response = grpc.streaming(Request::new(outgoing), path, RawCodec).await?;
    Ok(response.into_inner())
}

fn errors(frame: &Bytes) -> Vec<Error> {
    let frame =
        <ServerFrame as prost::Message>::decode(frame.clone()).expect("nodes send valid frames");
    let mut all = Vec::new();
    for event in frame.events {
        if let Some(Kind::Reply(reply)) = event.kind {
            all.extend(reply.error);
            all.extend(reply.topics.into_iter().filter_map(|result| result.error));
        }
    }
    all
}

#[derive(Debug, Clone, Copy)]
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(item);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, input: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(input.copy_to_bytes(input.remaining())))
    }
}
