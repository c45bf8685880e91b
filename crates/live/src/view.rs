//! Everything that the render of a part depends on.
//!
//! Invariant: the call for a render contains nothing but its view and the people in its topic. So
//! parts with equal views can share the result.

use std::sync::Arc;

use serde_json::value::RawValue;

use super::answer::Rendered;
use super::schedule::PartId;

/// Largest number of topics that a backend can name for a part.
pub(crate) const TOPICS_MAX: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct View {
    /// `lv:` and the part's id.
    pub(crate) channel: Arc<str>,
    pub(crate) name: Arc<str>,
    /// A JSON object with sorted keys.
    pub(crate) args: Arc<str>,
    /// A JSON object.
    pub(crate) state: Arc<str>,
    /// Sorted. Includes `track`.
    pub(crate) topics: Vec<Arc<str>>,
    /// The topic in which the user is online.
    pub(crate) track: Option<Arc<str>>,
    pub(crate) viewer: Viewer,
}

/// The user that a render is for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Viewer {
    /// The part is shared.
    All,
    User {
        name: Box<str>,
        info: Option<Box<str>>,
    },
    /// The node can't identify guests, so each has its own render.
    Guest {
        part: PartId,
        info: Option<Box<str>>,
    },
}

impl View {
    /// The same view with these topics and `track`.
    pub(crate) fn with_topics(self, topics: &[String]) -> Self {
        let named = topics.iter().map(|topic| Arc::from(topic.as_str()));
        let mut topics: Vec<Arc<str>> = named.chain(self.track.clone()).collect();
        topics.sort_unstable();
        topics.dedup();
        Self { topics, ..self }
    }

    /// The view with the `topics` and `track` of an answer. `None` if both are unchanged.
    pub(crate) fn after(&self, answer: &Rendered) -> Option<Self> {
        let topics = answer.topics.as_ref()?;
        let track = match &answer.track {
            Some(track) => track.as_deref().map(Arc::from),
            None => self.track.clone(),
        };
        let view = Self { track, ..self.clone() }.with_topics(topics);
        ((&view.topics, &view.track) != (&self.topics, &self.track)).then_some(view)
    }
}

/// The text of a JSON object. PHP writes an empty one as `[]`.
pub(crate) fn object_text(value: &RawValue) -> Option<&str> {
    match value.get() {
        "[]" => Some("{}"),
        text => text.starts_with('{').then_some(text),
    }
}
