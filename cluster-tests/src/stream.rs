//! The `Session.Open` stream below the test clients in `client` and `grpc`. It uses tonic and the
//! generated types instead of `waxwing_client`, which is under test itself.
//!
//! The stream sends any bytes as a frame. It has no time limits, because each client has its own.

use bytes::{BufMut, Bytes};
use http::uri::PathAndQuery;
use prost::Message;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::SendError;
use tokio_stream::wrappers::ReceiverStream;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::service::Interceptor;
use tonic::transport::Channel;
use tonic::{Status, Streaming};
use waxwing_proto::v1::{ClientFrame, Request, ServerFrame, request};

use crate::caller::Caller;

/// Frames with many messages are larger than tonic's default limit.
const FRAME_BYTES_MAX: usize = 64 << 20;

/// Encodes requests with their ids as one frame.
pub fn frame(requests: Vec<(u64, request::Kind)>) -> Bytes {
    encode(
        requests
            .into_iter()
            .map(|(id, kind)| Request { id, kind: Some(kind), prefetch: 0 })
            .collect(),
    )
}

/// Like `frame`, for complete requests.
pub fn encode(requests: Vec<Request>) -> Bytes {
    ClientFrame { requests }.encode_to_vec().into()
}

#[derive(Debug)]
pub(crate) struct SessionStream {
    /// `None` after a half-close.
    outgoing: Option<mpsc::Sender<Bytes>>,
    incoming: Streaming<ServerFrame>,
}

impl SessionStream {
    /// Sends the `first` frame and waits for the response headers. `queue_len` frames may wait for
    /// the transport, and `send` waits while there are more.
    pub(crate) async fn open(
        channel: Channel,
        mut caller: Caller,
        queue_len: usize,
        first: Option<Bytes>,
    ) -> Result<Self, Status> {
        let (outgoing, queued) = mpsc::channel(queue_len);
        if let Some(first) = first {
            outgoing.try_send(first).expect("the queue is empty");
        }
        let request = caller.call(tonic::Request::new(()))?.map(|()| ReceiverStream::new(queued));
        let mut grpc = Grpc::new(channel).max_decoding_message_size(FRAME_BYTES_MAX);
        grpc.ready().await.map_err(|error| Status::unknown(error.to_string()))?;
        let path = PathAndQuery::from_static("/waxwing.v1.Session/Open");
        let incoming = grpc.streaming(request, path, FrameCodec).await?.into_inner();
        Ok(Self { outgoing: Some(outgoing), incoming })
    }

    /// Fails if the stream has ended. `receive` then has the reason.
    pub(crate) async fn send(&self, frame: Bytes) -> Result<(), SendError<Bytes>> {
        self.outgoing.as_ref().expect("the stream is not half-closed").send(frame).await
    }

    pub(crate) fn half_close(&mut self) {
        self.outgoing = None;
    }

    /// Returns the next frame, or `None` if the node has ended the stream without an error.
    pub(crate) async fn receive(&mut self) -> Result<Option<ServerFrame>, Status> {
        self.incoming.message().await
    }
}

/// Sends bytes unchanged, and decodes the frames of the node.
#[derive(Debug, Clone, Copy)]
struct FrameCodec;

impl Codec for FrameCodec {
    type Encode = Bytes;
    type Decode = ServerFrame;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for FrameCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(item);
        Ok(())
    }
}

impl Decoder for FrameCodec {
    type Item = ServerFrame;
    type Error = Status;

    fn decode(&mut self, input: &mut DecodeBuf<'_>) -> Result<Option<ServerFrame>, Status> {
        Ok(Some(ServerFrame::decode(input).expect("nodes send valid frames")))
    }
}
