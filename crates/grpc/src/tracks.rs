//! Collects consecutive tracks of one read, so that they are processed together.

use waxwing_broker::{TrackRequest, Verb};

use super::codec::SessionRequest;
use super::decode::Part;

/// The limits of one batch. Other sessions need the shards too.
const TRACKS_MAX: usize = 4_096;
const BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub(super) struct TrackBatch {
    pub(super) verb: Verb,
    pub(super) ids: Vec<u64>,
    pub(super) requests: Vec<TrackRequest>,
    bytes: usize,
}

#[derive(Debug, Default)]
pub(super) struct TrackBatcher(Option<TrackBatch>);

impl TrackBatcher {
    pub(super) fn push(&mut self, id: u64, verb: Verb, request: TrackRequest) {
        let tracks = self.0.get_or_insert_with(|| TrackBatch {
            verb,
            ids: Vec::new(),
            requests: Vec::new(),
            bytes: 0,
        });
        tracks.bytes +=
            request.topic.len() + request.key.len() + request.id.len() + request.meta.len();
        tracks.ids.push(id);
        tracks.requests.push(request);
    }

    /// Returns the collected tracks if they must be processed before `part`.
    pub(super) fn take_before(&mut self, part: &Part) -> Option<TrackBatch> {
        let joins = |tracks: &TrackBatch| {
            let same = matches!(part, Part::Request { request: SessionRequest::Track(verb, _), .. } if *verb == tracks.verb);
            same && tracks.requests.len() < TRACKS_MAX && tracks.bytes < BYTES_MAX
        };
        self.0.take_if(|tracks| !joins(tracks))
    }

    pub(super) fn take(&mut self) -> Option<TrackBatch> {
        self.0.take()
    }
}
