//! The subscriptions of one connection that receive each stream.
//!
//! Each frame repeats the identifier that the page has chosen. Pages with the same identifier and
//! style share their frames.

use std::ops::Range;
use std::sync::Arc;

use sha2::{Digest as _, Sha256};
use waxwing_pubsub::web::FormId;

/// Sorted by stream.
#[derive(Debug, Default)]
pub(crate) struct Routes(Vec<Route>);

#[derive(Debug)]
pub(crate) struct Route {
    pub(crate) stream: Arc<str>,
    pub(crate) identifier: Arc<str>,
    pub(crate) style: Style,
    /// The first bytes of the identifier's SHA-256.
    hash: [u8; 16],
}

impl Route {
    pub(crate) fn form(&self, style: Style) -> FormId {
        let mut form = FormId(self.hash);
        form.0[0] = u8::from(style.has_json) << 1 | u8::from(style.has_positions);
        form
    }
}

/// The format of a subscription's frames.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Style {
    /// Whether it receives any JSON, and not only HTML.
    pub(crate) has_json: bool,
    pub(crate) has_positions: bool,
}

impl Routes {
    pub(crate) fn all(&self) -> &[Route] {
        &self.0
    }

    pub(crate) fn of(&self, stream: &[u8]) -> &[Route] {
        &self.0[self.places(stream)]
    }

    fn places(&self, stream: &[u8]) -> Range<usize> {
        let start = self.0.partition_point(|it| it.stream.as_bytes() < stream);
        let same = self.0[start..].iter().take_while(|it| it.stream.as_bytes() == stream);
        start..start + same.count()
    }

    /// Returns whether the stream is new for the connection.
    pub(crate) fn add(&mut self, stream: &Arc<str>, identifier: &Arc<str>, style: Style) -> bool {
        let places = self.places(stream.as_bytes());
        if self.0[places.clone()].iter().all(|it| it.identifier != *identifier) {
            let mut hash = [0; 16];
            hash.copy_from_slice(&Sha256::digest(&**identifier)[..16]);
            let (stream, identifier) = (stream.clone(), identifier.clone());
            self.0.insert(places.end, Route { stream, identifier, style, hash });
        }
        places.is_empty()
    }

    /// Removes the other streams of a subscription. Returns those that the connection no longer has.
    pub(crate) fn keep(&mut self, identifier: &str, kept: &[Arc<str>]) -> Vec<Arc<str>> {
        let ends = |it: &mut Route| *it.identifier == *identifier && !kept.contains(&it.stream);
        let mut ended: Vec<_> = self.0.extract_if(.., ends).map(|it| it.stream).collect();
        ended.retain(|stream| self.of(stream.as_bytes()).is_empty());
        ended
    }
}
