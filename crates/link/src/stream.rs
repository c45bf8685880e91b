//! One link that is up. Passes received frames to the handlers, and answers to the writer.
//!
//! A `LinkReader` starts with `up` of the handlers, and always ends with their `down`. One task
//! delivers all frames in between, in order. The reader keeps its epoch claimed until it ends, so
//! the next epoch's `up` follows this epoch's `down`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use http_body::Body;
use waxwing_base::types::Time;
use waxwing_membership::LinkEvidence;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Shutdown, YieldBudget};

use super::codec;
use super::deframer::Deframer;
use super::error::LinkError;
use super::fence::ReaderGuard;
use super::frame::{Accepted, Frame};
use super::monitor::{Rtt, bytes_counter};
use super::received_bytes::ReceivedBytes;
use super::sequence::Silence;
use super::session::{Input, Output, Session, Up, Violation};
use super::window::{BadAck, Resumed};
use super::writer::{WindowWriter, WriterHandle, WriterSources};
use super::{Direction, LinkInfo, LinkSource, LinksInner, Pace, Pause, ResumeState};

pub(super) struct LinkReader {
    shared: Arc<LinksInner>,
    link: LinkInfo,
    writer: Arc<WriterHandle>,
    rtt: Rtt,
    /// Content is being delivered. If the delivery is cut off, some of the content is lost.
    is_delivering: AtomicBool,
    /// `Direction::In`. The last field, so that it is dropped last.
    reader_guard: Option<ReaderGuard>,
}

impl LinkReader {
    /// Starts a link that this node dialed, at the peer's position in `accepted`.
    pub(super) fn dialed(
        shared: Arc<LinksInner>,
        up: Up,
        accepted: Accepted,
        writer: Arc<WriterHandle>,
    ) -> Result<Self, LinkError> {
        let (window, resumed) = shared.windows.resume(&up.peer, up.epoch, accepted)?;
        if let Resumed::Again(items @ 1..) = resumed {
            log::info!(peer = %up.peer, items, "link resumed; sending unacknowledged items again");
        }
        let resume_state = match resumed {
            Resumed::Clean | Resumed::Again(_) => ResumeState::Kept,
            Resumed::Declared(_) => ResumeState::Declared,
            Resumed::Unknown(_) => ResumeState::Unknown,
        };
        let attempt = up.epoch.attempt;
        let (this, source) = Self::begin(shared, Direction::Out, up, resume_state, writer, None);
        window.attach(attempt, source.clone());
        this.up(source, Some(WindowWriter { window, attempt }), None);
        Ok(this)
    }

    /// Starts a link that the peer dialed. The older epoch's reader must have ended.
    pub(super) fn accepted(
        shared: Arc<LinksInner>,
        up: Up,
        writer: Arc<WriterHandle>,
        reader_guard: ReaderGuard,
        session: &mut Session,
    ) -> Self {
        let resume_state = if up.had_epoch { ResumeState::Kept } else { ResumeState::Unknown };
        let (this, source) =
            Self::begin(shared, Direction::In, up, resume_state, writer, Some(reader_guard));
        let resumed =
            this.reader_guard.as_ref().map(|reader_guard| reader_guard.resume(source.all_lost()));
        let accepted = resumed.map(|(received, accepted)| {
            session.resume(received);
            accepted
        });
        this.up(source, None, accepted);
        this.shared.gossip.add(&this.link.peer, &this.writer);
        this
    }

    fn begin(
        shared: Arc<LinksInner>,
        direction: Direction,
        up: Up,
        resume_state: ResumeState,
        writer: Arc<WriterHandle>,
        reader_guard: Option<ReaderGuard>,
    ) -> (Self, Arc<dyn LinkSource>) {
        let Up { peer, incarnation, epoch, version, had_epoch, accepted: _ } = up;
        let link =
            LinkInfo { peer, incarnation, direction, epoch, version, had_epoch, resume_state };
        let rtt = Rtt::default();
        log::info!(
            peer = %link.peer, %incarnation, attempt = epoch.attempt,
            direction = super::monitor::direction_word(direction), "link up"
        );
        shared.calls.end_pause(&link.peer);
        shared.monitor.up(&link, rtt.clone(), shared.clock.now());
        let is_delivering = AtomicBool::new(false);
        let this = Self { shared, link, writer, rtt, is_delivering, reader_guard };
        let source = this.shared.handler.up(&this.link);
        (this, source)
    }

    /// Notifies the replicator and the writer, after the router. Sends `accepted` to the peer, if
    /// it is set.
    fn up(
        &self,
        source: Arc<dyn LinkSource>,
        window_writer: Option<WindowWriter>,
        accepted: Option<Accepted>,
    ) {
        let state = self.shared.state.up(&self.link);
        let sent_bytes = bytes_counter(&self.link.peer, Direction::Out);
        self.writer.up(WriterSources { source, state, window_writer, sent_bytes }, accepted);
        self.evidence(LinkEvidence::Up);
    }

    pub(super) const fn link(&self) -> &LinkInfo {
        &self.link
    }

    /// Reads until the link ends or `end` is cancelled. A frame that was read is delivered first.
    /// The future may be dropped at any time. Content whose delivery is cut off then counts as
    /// lost.
    pub(super) async fn read<B>(
        &self,
        session: &mut Session,
        frames: &mut Deframer<B>,
        received: &ReceivedBytes,
        end: Shutdown,
    ) -> LinkError
    where
        B: Body<Data = Bytes> + Unpin,
        B::Error: std::error::Error + 'static,
    {
        let most = self.shared.config.limits.silence;
        let mut silence = Silence::new(most, self.shared.clock.now());
        let mut check = self.shared.clock.ticks(most / 6);
        let end = end.cancelled();
        tokio::pin!(end);
        let mut budget = YieldBudget::new(self.shared.clock);
        loop {
            let message = tokio::select! {
                biased;
                () = &mut end => return LinkError::Outdated,
                message = budget.next(frames.next()) => message,
                _ = check.tick() => {
                    let margin = self.shared.directory.margin();
                    if silence.check(received.count(), margin, self.shared.clock.now()) {
                        return LinkError::Silent(most);
                    }
                    continue;
                }
            };
            let now = self.shared.clock.now();
            silence.heard(received.count(), now);
            let pause = match message.and_then(|message| self.handle(session, message, now)) {
                Ok(pause) => pause,
                Err(error) => return error,
            };
            match pause {
                Some(pause) => {
                    pause.await;
                    self.is_delivering.store(false, Ordering::Relaxed);
                }
                // Yields, so that a peer that always has more data cannot keep this task from
                // ending.
                None => tokio::task::coop::consume_budget().await,
            }
        }
    }

    fn handle(
        &self,
        session: &mut Session,
        message: Bytes,
        now: Time,
    ) -> Result<Option<Pause>, LinkError> {
        let len = message.len();
        let frame = decode(message)?;
        let handler = &self.shared.handler;
        match session.handle(Input::Frame(frame))? {
            Output::Content { items, has_sequence_gap } => {
                if has_sequence_gap {
                    handler.on_sequence_gap(&self.link);
                }
                if !items.is_empty() {
                    let received = session.received();
                    // From here on, these items are not sent again. They are delivered, or reported
                    // as lost.
                    self.is_delivering.store(true, Ordering::Relaxed);
                    if let Some(reader_guard) = &self.reader_guard {
                        reader_guard.keep(received);
                    }
                    let pace = handler.content(&self.link, items).map_err(LinkError::Malformed)?;
                    let (upto, writer) = (received.expected(), self.writer.clone());
                    match pace {
                        Pace::ReadOn => {
                            self.is_delivering.store(false, Ordering::Relaxed);
                            writer.delivered(upto, len);
                        }
                        Pace::AckLater => {
                            self.is_delivering.store(false, Ordering::Relaxed);
                            writer.postpone_ack(upto);
                        }
                        Pace::Wait(pause) => {
                            return Ok(Some(Box::pin(async move {
                                pause.await;
                                writer.delivered(upto, len);
                            })));
                        }
                    }
                }
            }
            Output::Control(payload) => {
                handler.control(&self.link, payload).map_err(LinkError::Malformed)?;
            }
            Output::State(payload) => {
                let pace = self.shared.state.state(&self.link, payload);
                if let Pace::Wait(pause) = pace.map_err(LinkError::Malformed)? {
                    return Ok(Some(pause));
                }
            }
            Output::Ping { sent_us, control, state } => {
                self.writer.pong(sent_us, now);
                handler.ping(&self.link, control).map_err(LinkError::Malformed)?;
                self.shared.state.ping(&self.link, state).map_err(LinkError::Malformed)?;
            }
            Output::Pong { sent_us } => {
                let round_trip = now.since(Time::from_micros(sent_us));
                self.rtt.set(round_trip);
                let LinkInfo { peer, incarnation, direction, .. } = &self.link;
                let pong =
                    LinkEvidence::Pong { round_trip, is_dialed: *direction == Direction::Out };
                self.shared.directory.evidence(peer, *incarnation, pong);
            }
            Output::Gossip(datagram) => {
                return Ok(self.shared.directory.gossip(&self.link.peer, datagram));
            }
            Output::Acknowledged { upto } => {
                self.writer.acknowledged(upto)?;
            }
            Output::Refused(refusal) => return Err(LinkError::PeerRefused(refusal)),
            output @ (Output::Send(_)
            | Output::BeginEpoch { .. }
            | Output::Up(_)
            | Output::Refuse { .. }) => {
                unreachable!("{output:?} after the handshake")
            }
        }
        Ok(None)
    }

    /// Reports what the link shows about the peer. Only a dialed link counts, because it uses the
    /// peer's advertised address.
    fn evidence(&self, evidence: LinkEvidence) {
        if self.link.direction == Direction::Out {
            self.shared.directory.evidence(&self.link.peer, self.link.incarnation, evidence);
        }
    }
}

impl Drop for LinkReader {
    fn drop(&mut self) {
        self.writer.close(None);
        if self.is_delivering.load(Ordering::Relaxed) {
            self.shared.handler.on_sequence_gap(&self.link);
        }
        self.shared.monitor.down(&self.link);
        self.shared.state.down(&self.link);
        self.shared.handler.down(&self.link);
        self.evidence(LinkEvidence::Ended);
    }
}

pub(super) fn decode(message: Bytes) -> Result<Frame, LinkError> {
    codec::decode(message).map_err(|bad| LinkError::Malformed(bad.to_string()))
}

impl From<BadAck> for LinkError {
    fn from(BadAck { upto, next }: BadAck) -> Self {
        Self::Malformed(format!(
            "it acknowledges items below {upto}, but only items below {next} were sent"
        ))
    }
}

impl From<Violation> for LinkError {
    fn from(violation: Violation) -> Self {
        Self::Malformed(violation.to_string())
    }
}
