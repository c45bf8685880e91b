//! One stream of `Session.Open`.
//!
//! A node starts its response before the hello. So a client finds a running node first, and sends
//! its hello only to that one.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::timeout;
use tonic::Status;
use waxwing_base::grpc::messages;
use waxwing_proto::frames::FrameSource;

use crate::codec::{self, ServerEvent};
use crate::connect;
use crate::dial_options::{DIAL_MAX, DialOptions};
use crate::liveness::{Liveness, Pinging, Pings};
use crate::reader::Reader;
use crate::round::Try;
use crate::session::GoAway;
use crate::transport::Transport;

/// The reason of a move after a GOAWAY of HTTP/2.
pub(crate) const PROXY_CLOSES: &str = "the proxy closes the connection";
/// Requests an empty frame, because a proxy may pass the headers of a response only with data.
const EARLY_FRAME_HEADER: &str = "x-waxwing-early-frame";
/// The time without a response until the client sends an empty frame, because a proxy may pass a
/// request only with data.
const FLUSH_PROXY: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct SessionStream {
    reader: Reader,
    pings: Arc<Pings>,
    pub(crate) transport: Arc<Transport>,
    /// Set by the welcome.
    liveness: Option<Liveness>,
    has_go_away: bool,
    /// A GOAWAY of HTTP/2 begins a move.
    follows_proxy: bool,
    /// Follows the events that were decoded before it.
    failure: Option<Status>,
}

impl SessionStream {
    /// Returns when a node has started its response. The error names the step that was late.
    pub(crate) async fn reach(
        to: &Try,
        options: &DialOptions,
        source: impl FrameSource + Unpin,
        transport: Arc<Transport>,
    ) -> Result<Self, Status> {
        let pings = Pings::new();
        let source = Pinging { source, pings: Arc::clone(&pings) };
        let opening = Box::pin(async {
            let channel = transport.channel().await?;
            let mut metadata = options.metadata();
            metadata.insert(EARLY_FRAME_HEADER, 1.into());
            let mut response = pin!(connect::open(channel, &metadata, source));
            if let Ok(reader) = timeout(FLUSH_PROXY, &mut response).await {
                return reader;
            }
            pings.send_empty_frame();
            response.await
        });
        let limit = if to.repeat == 0 { options.timeout } else { options.timeout.min(DIAL_MAX) };
        let late = |_| Err(transport.too_late());
        let opened = timeout(limit, opening).await.unwrap_or_else(late);
        let reader = opened.inspect_err(|_| transport.retire())?;
        let (liveness, failure) = (None, None);
        Ok(Self {
            reader,
            pings,
            transport,
            liveness,
            has_go_away: false,
            follows_proxy: false,
            failure,
        })
    }

    /// The size of the largest message that the node accepts.
    pub(crate) const fn frame_max(&self) -> usize {
        self.reader.node_frame_max
    }

    /// Keeps the stream alive until it ends. `poll_events` then reports why.
    pub(crate) fn keep_alive(
        &mut self,
        cx: &mut Context<'_>,
        events: &mut Vec<ServerEvent>,
    ) -> Poll<()> {
        while let Some(result) = ready!(self.poll_events(cx, true, events)) {
            if let Err(status) = result {
                self.failure = Some(status);
                break;
            }
        }
        Poll::Ready(())
    }

    /// Appends the next events. `None`: the node has ended the stream without an error. While
    /// `is_paused`, this only keeps the stream alive.
    pub(crate) fn poll_events(
        &mut self,
        cx: &mut Context<'_>,
        is_paused: bool,
        events: &mut Vec<ServerEvent>,
    ) -> Poll<Option<Result<(), Status>>> {
        let read = ready!(self.poll_frames(cx, is_paused, events));
        if self.has_go_away || matches!(read, Some(Err(_))) {
            self.transport.retire();
        }
        Poll::Ready(read)
    }

    fn poll_frames(
        &mut self,
        cx: &mut Context<'_>,
        is_paused: bool,
        events: &mut Vec<ServerEvent>,
    ) -> Poll<Option<Result<(), Status>>> {
        self.failure.take().map_or(Ok(()), Err)?;
        if let Some(liveness) = &mut self.liveness {
            liveness.check(cx, !is_paused, &self.transport.arrivals)?;
        }
        let is_read = !is_paused || self.pings.is_awaited();
        let run = if is_read { self.reader.poll_run(cx) } else { Poll::Pending };
        if run.is_pending() && self.follows_proxy && self.transport.arrivals.has_go_away(cx) {
            (self.has_go_away, self.follows_proxy) = (true, false);
            let go_away = GoAway { reason: PROXY_CLOSES.to_owned(), endpoints: Vec::new() };
            events.push(ServerEvent::GoAway(go_away));
            return Poll::Ready(Some(Ok(())));
        }
        let Some(run) = ready!(run).transpose()? else { return Poll::Ready(None) };
        self.liveness.iter_mut().for_each(|liveness| liveness.has_frames = true);
        let decoded = messages(&run).try_for_each(|at| codec::events(&run.slice(at), events));
        self.failure = decoded.err().map(|malformed| Status::internal(malformed.to_string()));
        events.retain(|event| self.passes(event, cx));
        Poll::Ready(Some(Ok(())))
    }

    /// Whether the caller needs this event.
    fn passes(&mut self, event: &ServerEvent, cx: &Context<'_>) -> bool {
        match event {
            ServerEvent::Welcome(_) => {
                self.liveness = Some(Liveness::new(Arc::clone(&self.pings)));
                // A proxy that allows one call for each connection would cause endless moves.
                self.follows_proxy = !self.transport.arrivals.has_go_away(cx);
            }
            ServerEvent::Reply(reply) => return !self.pings.on_reply(reply.id),
            ServerEvent::GoAway(_) => {
                self.follows_proxy = false;
                return !std::mem::replace(&mut self.has_go_away, true);
            }
            _ => {}
        }
        true
    }
}
