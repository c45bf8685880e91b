//! Sends the response of a call, within the client's flow control.
//!
//! Invariant: each wait ends when the client resets the stream.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::FutureExt as _;
use h2::server::SendResponse;
use h2::{Reason, SendStream};
use http::Response;
use http_body::{Body as _, Frame};
use tonic::body::Body;

use super::long_streams::Place;
use crate::routes::Answer;

/// Waits for the answer and sends its headers. Fails if the client has cancelled the call.
pub(super) async fn begin(
    mut answer: Answer,
    respond: &mut SendResponse<Bytes>,
) -> Result<SendBody, h2::Error> {
    let response = poll_fn(|cx| match answer.poll_unpin(cx) {
        Poll::Ready(Ok(response)) => Poll::Ready(Ok(response)),
        Poll::Pending => respond.poll_reset(cx).map(|reason| Err(h2::Error::from(reason?))),
    });
    let (mut head, body) = response.await?.into_parts();
    let (is_done, place) = (body.is_end_stream(), head.extensions.remove());
    let stream = respond.send_response(Response::from_parts(head, ()), is_done)?;
    Ok(SendBody { stream, body, waiting: None, is_done, _place: place })
}

/// A future that sends the data and the trailers of a response.
pub(super) struct SendBody {
    stream: SendStream<Bytes>,
    body: Body,
    /// Data that waits for the client's window. An idle stream must reserve none of that window.
    waiting: Option<Bytes>,
    is_done: bool,
    _place: Option<Place>,
}

impl Future for SendBody {
    type Output = Result<(), h2::Error>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { stream, body, waiting, is_done, .. } = self.get_mut();
        while !*is_done {
            while waiting.is_some() && stream.capacity() == 0 {
                ready!(stream.poll_capacity(cx)).ok_or(Reason::CANCEL)??;
            }
            if let Some(data) = waiting.take() {
                stream.send_data(data, false)?;
            }
            let Poll::Ready(frame) = Pin::new(&mut *body).poll_frame(cx) else {
                return stream.poll_reset(cx).map(|reason| Err(reason?.into()));
            };
            match frame.map(|frame| frame.map(Frame::into_data)) {
                // A client's guard would count empty frames.
                Some(Ok(Ok(data))) if data.is_empty() => continue,
                Some(Ok(Ok(data))) => {
                    stream.reserve_capacity(1);
                    *waiting = Some(data);
                    continue;
                }
                Some(Ok(Err(last))) => {
                    stream.send_trailers(last.into_trailers().unwrap_or_default())?;
                }
                Some(Err(_)) => stream.send_reset(Reason::INTERNAL_ERROR),
                None => stream.send_data(Bytes::new(), true)?,
            }
            *is_done = true;
        }
        Poll::Ready(Ok(()))
    }
}
