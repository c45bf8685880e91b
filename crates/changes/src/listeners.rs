//! The channels of a feed, by the value that their filter requires.
//!
//! Invariant: a listener that has ended sends nothing more.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use waxwing_pubsub::{Mailbox, WebForm, WebMessage};
use waxwing_runtime::metrics::names;

use crate::ChangesError;
use crate::change::Change;
use crate::table::{self, Selector};

/// A channel ends if its mailbox has this many times its limit, as after a burst of messages.
const BURST: usize = 16;

/// Where the messages of a channel go.
#[derive(Debug)]
pub struct Recipient {
    pub mailbox: Arc<Mailbox>,
    pub form: WebForm,
    /// As the client names it, with its prefix.
    pub topic: String,
}

#[derive(Debug)]
pub(crate) struct Listener {
    pub(crate) selectors: Vec<Selector>,
    /// The result of `table::filters` for each table.
    pub(crate) filters: Vec<Arc<[Arc<str>]>>,
    claims: Mutex<Arc<str>>,
    recipient: Recipient,
    /// `None` after the end.
    end: Mutex<Option<oneshot::Sender<ChangesError>>>,
}

/// The address of a listener.
pub(crate) type ListenerId = usize;
/// A table, and `Selector::equal`.
type Interest = (usize, Option<(usize, String)>);

#[derive(Debug, Default)]
pub(crate) struct Listeners {
    by_interest: HashMap<Interest, HashMap<ListenerId, Arc<Listener>>>,
    /// The tables and columns that interests have had.
    columns: BTreeSet<(usize, usize)>,
    ended: Option<ChangesError>,
}

/// A listener, with the places of its selectors that may want a change.
pub(crate) type Candidate = (Arc<Listener>, Vec<usize>);

impl Listener {
    pub(crate) fn new(
        selectors: Vec<Selector>,
        claims: Arc<str>,
        recipient: Recipient,
        end: oneshot::Sender<ChangesError>,
    ) -> Self {
        let tables = selectors.iter().map(|it| it.table + 1).max().unwrap_or_default();
        let filters = (0..tables).map(|at| table::filters(&selectors, at)).collect();
        Self { selectors, filters, claims: claims.into(), recipient, end: Some(end).into() }
    }

    pub(crate) fn id(self: &Arc<Self>) -> ListenerId {
        Arc::as_ptr(self).addr()
    }

    pub(crate) fn claims(&self) -> Arc<str> {
        self.claims.lock().clone()
    }

    pub(crate) fn set_claims(&self, claims: Arc<str>) {
        *self.claims.lock() = claims;
    }

    /// Appends the message for some bindings.
    pub(crate) fn put(&self, ids: &[usize], data: &str, out: &mut Vec<u8>) {
        let Recipient { form, topic, .. } = &self.recipient;
        let (event, payload) = ("postgres_changes", &format!(r#"{{"ids":{ids:?},"data":{data}}}"#));
        WebMessage { join_ref: None, reference: None, topic, event, payload }.put(*form, out);
    }

    /// Returns whether the channel continues.
    pub(crate) fn send(&self, messages: Vec<u8>) -> bool {
        let waiting = self.recipient.mailbox.report();
        if waiting.bytes > waiting.limit.saturating_mul(BURST) {
            self.end(&ChangesError::TooSlow);
        }
        let end = self.end.lock();
        if end.is_some() {
            self.recipient.mailbox.push_event(messages.into());
        }
        end.is_some()
    }

    pub(crate) fn end(&self, error: &ChangesError) {
        if let Some(end) = self.end.lock().take() {
            metrics::counter!(names::CHANGE_GAPS, "reason" => error.code()).increment(1);
            let _ = end.send(error.clone());
        }
    }

    pub(crate) fn close(&self) {
        self.end.lock().take();
    }

    fn interests(&self) -> impl Iterator<Item = Interest> {
        self.selectors.iter().map(|selector| (selector.table, selector.equal.clone()))
    }
}

impl Listeners {
    pub(crate) fn add(&mut self, listener: &Arc<Listener>) {
        if let Some(error) = &self.ended {
            return listener.end(error);
        }
        for interest in listener.interests() {
            self.columns.extend(interest.1.as_ref().map(|(column, _)| (interest.0, *column)));
            self.by_interest.entry(interest).or_default().insert(listener.id(), listener.clone());
        }
    }

    pub(crate) fn remove(&mut self, listener: &Arc<Listener>) {
        for interest in listener.interests() {
            if let Some(listeners) = self.by_interest.get_mut(&interest) {
                listeners.remove(&listener.id());
                if listeners.is_empty() {
                    self.by_interest.remove(&interest);
                }
            }
        }
    }

    /// Ends all listeners, and those that are added later. The first error counts.
    pub(crate) fn end(&mut self, error: ChangesError) {
        let error = self.ended.get_or_insert(error);
        for (_, listeners) in self.by_interest.drain() {
            listeners.values().for_each(|listener| listener.end(error));
        }
    }

    pub(crate) fn candidates(&self, change: &Change<'_>) -> Vec<Candidate> {
        let columns = self.columns.range((change.table, 0)..(change.table + 1, 0));
        let values = columns.filter_map(|(_, at)| Some((*at, change.row.plain_value(*at)?.into())));
        let equals: Vec<Option<(usize, String)>> = values.map(Some).chain([None]).collect();
        let found =
            equals.iter().filter_map(|it| self.by_interest.get(&(change.table, it.clone())));
        let mut listeners: Vec<_> = found.flat_map(HashMap::values).collect();
        listeners.sort_unstable_by_key(|listener| listener.id());
        listeners.dedup_by_key(|listener| listener.id());
        let wants = |selector: &Selector| {
            selector.table == change.table
                && selector.operation.is_none_or(|operation| operation == change.operation)
                && equals.contains(&selector.equal)
        };
        let candidate = |listener: &Arc<Listener>| {
            let all = 0..listener.selectors.len();
            let places: Vec<_> = all.filter(|at| wants(&listener.selectors[*at])).collect();
            (!places.is_empty()).then(|| (listener.clone(), places))
        };
        listeners.into_iter().filter_map(candidate).collect()
    }
}
