//! A cheap presence client for load generators. It opens one attachment, tracks one presence and
//! watches its topic. It reads presence entries directly from the receive buffer.
//!
//! It does not reconnect.

use std::sync::Arc;

use bytes::Bytes;
use http::HeaderMap;
use tonic::transport::Channel;
use waxwing_base::protobuf::{Fields, Value};

use super::codec::ServerEvent;
use super::presence::Track;
use super::raw_stream::{RawStream, for_each_event};
use super::session::Request;

/// Receives the presence changes of a `RawWatcher`. Keys are passed as encoded.
pub trait WatchSink {
    /// An event starts. `is_new_list`: a snapshot starts, which replaces all earlier entries.
    fn event(&mut self, is_new_list: bool, reset: bool);
    fn join(&mut self, key: &[u8]);
    fn update(&mut self, key: &[u8]);
    fn leave(&mut self, key: &[u8]);
    /// All content of the arrived data has been reported.
    fn end(&mut self);
}

#[derive(Debug)]
pub struct RawWatcher {
    stream: RawStream,
    /// The next event continues a snapshot.
    more: bool,
}

const TRACK_ID: u64 = 4;
const WATCH_ID: u64 = 6;

impl RawWatcher {
    /// Tracks the presence, watches its topic and waits for the node's replies. The session ends
    /// with the stream.
    pub async fn open(
        channel: Channel,
        metadata: &HeaderMap,
        client: &str,
        track: Track,
        sink: &mut impl WatchSink,
    ) -> Result<Self, String> {
        let topic = track.topic.clone();
        let track = Arc::new(track);
        let track =
            Request::Track { id: TRACK_ID, update: false, restores: false, track, revision: 1 };
        let watch = Request::Watch { id: WATCH_ID, topic, counts_only: false };
        let stream = RawStream::open(channel, metadata, client, vec![track, watch]).await?;
        let mut watcher = Self { stream, more: false };
        while !watcher.next(sink).await? {}
        Ok(watcher)
    }

    /// Reports the next received messages to `sink`. Returns true if they contain the reply to the
    /// watch. Fails if the node rejects a request or ends the stream.
    pub async fn next(&mut self, sink: &mut impl WatchSink) -> Result<bool, String> {
        let run = self.stream.next_run().await?;
        let mut watching = false;
        for_each_event(&run, |event| match Fields::new(&run, event.clone()).next_field() {
            Ok(Some((5, Value::Bytes(presence)))) => {
                self.presence(&run, presence, sink).ok_or_else(invalid_event)
            }
            _ => self.other(run.slice(event), &mut watching),
        })?;
        sink.end();
        Ok(watching)
    }

    /// Reports a presence event to `sink`. Returns `None` if the event is invalid.
    fn presence(
        &mut self,
        run: &[u8],
        event: std::ops::Range<usize>,
        sink: &mut impl WatchSink,
    ) -> Option<()> {
        // Reads the flags first, because protobuf does not guarantee that they precede the entries.
        let (mut snapshot, mut more, mut reset) = (false, false, false);
        let mut flags = Fields::new(run, event.clone());
        while let Some((field, value)) = flags.next_field().ok()? {
            match (field, value) {
                (2, Value::Varint(value)) => snapshot = value != 0,
                (3, Value::Varint(value)) => more = value != 0,
                (9, Value::Varint(value)) => reset = value != 0,
                _ => {}
            }
        }
        let continues = std::mem::replace(&mut self.more, more);
        sink.event(snapshot && !continues, reset);
        let mut entries = Fields::new(run, event);
        while let Some((field, value)) = entries.next_field().ok()? {
            let (4..=6, Value::Bytes(entry)) = (field, value) else { continue };
            let (1, Value::Bytes(key)) = Fields::new(run, entry).next_field().ok()?? else {
                return None;
            };
            match field {
                4 => sink.join(&run[key]),
                5 => sink.update(&run[key]),
                _ => sink.leave(&run[key]),
            }
        }
        Some(())
    }

    fn other(&mut self, event: Bytes, watching: &mut bool) -> Result<(), String> {
        for event in self.stream.decode(event)? {
            let ServerEvent::Reply(reply) = event else { continue };
            if let Some(error) = reply.error {
                return Err(error.to_string());
            }
            *watching |= reply.id == WATCH_ID;
        }
        Ok(())
    }
}

fn invalid_event() -> String {
    "invalid event from the node".to_owned()
}
