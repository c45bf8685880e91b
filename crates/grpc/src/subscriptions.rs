//! Subscribes and unsubscribes of a session that have no reply yet.
//!
//! - Replies keep the order of the requests. Otherwise a second subscribe to a topic could be
//!   confirmed before the first one delivers.
//! - A subscribe that reads missed messages has no place in this order, because the read can take 8
//!   seconds. Other requests pass it. Only a change of the same names waits for it, and other
//!   requests pass this change, too.
//! - A subscribe can't be undone before its reply. So an unsubscribe of the same names waits for
//!   that reply, in the same way.

pub(super) mod codec;

use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::BuildHasher as _;
use std::mem;
use std::pin::Pin;
use std::task::{Context, Poll};

use foldhash::fast::RandomState;
use futures_util::stream::{FuturesOrdered, FuturesUnordered};
use futures_util::{FutureExt as _, StreamExt as _};
use waxwing_base::types::Topic;
use waxwing_broker::{Attachment, BrokerError, ParsedNames};

use codec::Names;

/// A request to subscribe or to unsubscribe.
#[derive(Debug)]
pub(super) struct ChangeRequest {
    pub(super) id: u64,
    pub(super) names: Names,
    pub(super) unsubscribes: bool,
}

/// What the session has to do next.
#[derive(Debug)]
pub(super) enum ChangeStep<T> {
    Answer(T),
    /// The request has waited, and can be carried out.
    CarryOut(ChangeRequest),
}

/// `T` is what the session needs for an answer.
pub(super) struct ChangeQueue<T> {
    /// In the order of their requests.
    ordered: FuturesOrdered<BoxFuture<Done<T>>>,
    /// The names of the subscribes in `ordered`.
    subscribing: UsedNames,
    /// Subscribes that read missed messages. `None` if there are none.
    reading: Option<FuturesUnordered<BoxFuture<Done<T>>>>,
    /// Requests that share a name with a subscribe in `reading`, or with an earlier request here.
    /// Also unsubscribes that share one with `subscribing`.
    waiting: VecDeque<(ChangeRequest, Hashes)>,
    /// The part of `waiting` that may no longer have to wait.
    retried: VecDeque<(ChangeRequest, Hashes)>,
    /// A subscribe has ended, so requests in `waiting` may continue.
    may_retry: bool,
    /// The names of `reading` and `waiting`.
    used: UsedNames,
    hasher: RandomState,
    /// The size of all names.
    names_bytes: usize,
}

type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

struct Done<T> {
    answer: T,
    /// Empty unless the change is a subscribe.
    hashes: Hashes,
    names_bytes: usize,
}

impl<T> Default for ChangeQueue<T> {
    fn default() -> Self {
        Self {
            ordered: FuturesOrdered::new(),
            subscribing: UsedNames::default(),
            reading: None,
            waiting: VecDeque::new(),
            retried: VecDeque::new(),
            may_retry: false,
            hasher: RandomState::default(),
            used: UsedNames::default(),
            names_bytes: 0,
        }
    }
}

impl<T: Send + 'static> ChangeQueue<T> {
    pub(super) fn len(&self) -> usize {
        let reading = self.reading.as_ref().map_or(0, FuturesUnordered::len);
        self.ordered.len() + reading + self.waiting.len() + self.retried.len()
    }

    pub(super) const fn names_bytes(&self) -> usize {
        self.names_bytes
    }

    /// Whether a request waits while a subscribe lacks the confirmation of other nodes.
    pub(super) fn waits_for_confirmation(&self) -> bool {
        !self.waiting.is_empty() && !self.subscribing.is_empty()
    }

    /// Whether a request that waits names the topic, or has a pattern that begins like it. These
    /// patterns have passed no limit yet, so a complete match could cost too much.
    pub(super) fn has_waiting(&self, topic: &Topic) -> bool {
        let hash = topic.as_str().map(|name| self.hasher.hash_one(name));
        let hash = hash.filter(|hash| self.used.has_any(&[*hash]));
        let begins_alike = |glob: &String| {
            let literal = glob.bytes().take_while(|byte| !br"*?[\".contains(byte));
            literal.zip(topic.name()).all(|(one, other)| one == *other)
        };
        self.waiting.iter().any(|(request, hashes)| {
            hash.is_some_and(|hash| hashes.contains(&hash))
                || request.names.patterns.iter().any(begins_alike)
        })
    }

    pub(super) fn waiting_subscribes(&self) -> impl Iterator<Item = &Names> {
        let requests = self.waiting.iter().map(|(request, _)| request);
        requests.filter(|request| !request.unsubscribes).map(|request| &request.names)
    }

    /// Whether a change has a place in the order, and no answer.
    pub(super) fn has_ordered(&self) -> bool {
        !self.ordered.is_empty()
    }

    /// Returns the request if it can be carried out now. Otherwise, `poll_step` returns it later.
    ///
    /// A client that moves to another node sends an unsubscribe without names, whose reply must
    /// follow all others. So this request waits for every request that reads or waits.
    pub(super) fn admit(&mut self, request: ChangeRequest) -> Option<ChangeRequest> {
        if self.used.is_empty() && (!request.unsubscribes || self.subscribing.is_empty()) {
            return Some(request);
        }
        let hashes = self.hashes(&request.names);
        self.admit_hashed(request, hashes)
    }

    fn admit_hashed(&mut self, request: ChangeRequest, hashes: Hashes) -> Option<ChangeRequest> {
        let must_wait = self.used.has_any(&hashes)
            || hashes.is_empty() && !self.used.is_empty()
            || request.unsubscribes && self.subscribing.has_any(&hashes);
        if !must_wait {
            return Some(request);
        }
        self.used.add(&hashes);
        self.names_bytes += request.names.bytes();
        self.waiting.push_back((request, hashes));
        None
    }

    fn hashes(&self, names: &Names) -> Hashes {
        names.topics.iter().chain(&names.patterns).map(|name| self.hasher.hash_one(name)).collect()
    }

    /// Adds a change whose answer follows the earlier ones.
    pub(super) fn push(
        &mut self,
        names_bytes: usize,
        answer: impl Future<Output = T> + Send + 'static,
    ) {
        self.names_bytes += names_bytes;
        let done = move |answer| Done { answer, hashes: Hashes::default(), names_bytes };
        self.ordered.push_back(Box::pin(answer.map(done)));
    }

    /// Like `push`, for a subscribe to `names`. `answer` returns its result.
    pub(super) fn push_subscribe<F>(&mut self, names: Names, answer: impl FnOnce(Names) -> F)
    where
        F: Future<Output = T> + Send + 'static,
    {
        let (hashes, names_bytes) = (self.hashes(&names), names.bytes());
        self.subscribing.add(&hashes);
        self.names_bytes += names_bytes;
        let done = move |answer| Done { answer, hashes, names_bytes };
        self.ordered.push_back(Box::pin(answer(names).map(done)));
    }

    /// Adds a subscribe that reads missed messages of `names`. `answer` returns its result.
    pub(super) fn push_reading<F>(&mut self, names: Names, answer: impl FnOnce(Names) -> F)
    where
        F: Future<Output = T> + Send + 'static,
    {
        let (hashes, names_bytes) = (self.hashes(&names), names.bytes());
        self.used.add(&hashes);
        self.names_bytes += names_bytes;
        let answer = answer(names);
        self.reading
            .get_or_insert_default()
            .push(Box::pin(async move { Done { answer: answer.await, hashes, names_bytes } }));
    }

    /// Call this until it returns `Pending`, and after each change.
    pub(super) fn poll_step(&mut self, cx: &mut Context<'_>) -> Poll<ChangeStep<T>> {
        loop {
            while let Some((request, hashes)) = self.retried.pop_front() {
                self.names_bytes -= request.names.bytes();
                if let Some(request) = self.admit_hashed(request, hashes) {
                    return Poll::Ready(ChangeStep::CarryOut(request));
                }
            }
            if let Poll::Ready(Some(done)) = self.ordered.poll_next_unpin(cx) {
                self.names_bytes -= done.names_bytes;
                self.subscribing.remove(&done.hashes);
                self.may_retry |= self.used.has_any(&done.hashes);
                return Poll::Ready(ChangeStep::Answer(done.answer));
            }
            if let Some(reading) = &mut self.reading {
                match reading.poll_next_unpin(cx) {
                    Poll::Ready(Some(done)) => {
                        self.names_bytes -= done.names_bytes;
                        self.used.remove(&done.hashes);
                        self.may_retry = true;
                        return Poll::Ready(ChangeStep::Answer(done.answer));
                    }
                    Poll::Ready(None) => self.reading = None,
                    Poll::Pending => {}
                }
            }
            if !mem::take(&mut self.may_retry) || self.waiting.is_empty() {
                return Poll::Pending;
            }
            self.retried = mem::take(&mut self.waiting);
            for (_, hashes) in &self.retried {
                self.used.remove(hashes);
            }
        }
    }
}

/// One hash for each name.
type Hashes = Box<[u64]>;

/// Names, with the number of requests that use each. Two names with the same hash only make a
/// request wait without need.
#[derive(Debug, Default)]
struct UsedNames(HashMap<u64, u32, RandomState>);

impl UsedNames {
    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn has_any(&self, hashes: &[u64]) -> bool {
        hashes.iter().any(|hash| self.0.contains_key(hash))
    }

    fn add(&mut self, hashes: &[u64]) {
        for hash in hashes {
            *self.0.entry(*hash).or_default() += 1;
        }
    }

    fn remove(&mut self, hashes: &[u64]) {
        for hash in hashes {
            match self.0.get_mut(hash) {
                Some(requests) if *requests > 1 => *requests -= 1,
                _ => {
                    self.0.remove(hash);
                }
            }
        }
        if self.0.is_empty() {
            self.0.shrink_to_fit();
        }
    }
}

/// Parses the names of a subscribe, with the client's `since` for each topic.
pub(super) fn parse(attachment: &Attachment, names: &Names) -> Result<ParsedNames, BrokerError> {
    let mut parsed = attachment.parse(&names.topics, &names.patterns)?;
    if names.since.is_empty() {
        return Ok(parsed);
    }
    if attachment.mailbox().is_member() {
        return Err(BrokerError::Invalid("a group has no history; remove since".to_owned()));
    }
    let known: HashSet<&str> = names.topics.iter().map(String::as_str).collect();
    if let Some(name) = names.since.keys().find(|name| !known.contains(name.as_str())) {
        let name: String = name.chars().take(64).collect();
        let what = format!("since names the topic {name:?}, but topics does not");
        return Err(BrokerError::Invalid(what));
    }
    let topics: Vec<Topic> = parsed.topics.iter().flatten().cloned().collect();
    for topic in topics {
        if let Some(since) = topic.as_str().and_then(|name| names.since.get(name)) {
            attachment.set_since(&mut parsed, &topic, since);
        }
    }
    Ok(parsed)
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};
    use std::task::{Context, Poll, Waker};

    use tokio::sync::oneshot;

    use super::{ChangeQueue, ChangeRequest, ChangeStep, Names};

    fn names(topics: &[&str]) -> Names {
        let topics = topics.iter().map(|name| (*name).to_owned()).collect();
        Names { topics, ..Names::default() }
    }

    /// Returns whether the request has to wait.
    fn waits(queue: &mut ChangeQueue<String>, id: u64, topics: &[&str]) -> bool {
        queue.admit(ChangeRequest { id, names: names(topics), unsubscribes: true }).is_none()
    }

    /// Takes all steps that are possible. Request 1 becomes a subscribe to "a" that reads.
    fn steps(queue: &mut ChangeQueue<String>) -> Vec<String> {
        let mut cx = Context::from_waker(Waker::noop());
        let mut steps = Vec::new();
        while let Poll::Ready(step) = queue.poll_step(&mut cx) {
            steps.push(match step {
                ChangeStep::Answer(answer) => answer,
                ChangeStep::CarryOut(request) => {
                    if request.id == 1 {
                        queue.push_reading(names(&["a"]), |_| pending());
                    }
                    request.id.to_string()
                }
            });
        }
        steps
    }

    #[test]
    fn only_same_names_wait_for_read() {
        let mut queue = ChangeQueue::default();
        let (end_read, is_read) = oneshot::channel::<()>();
        queue.push_reading(names(&["a", "b"]), |_| async move {
            let _ = is_read.await;
            "read".to_owned()
        });
        queue.push(0, ready("later".to_owned()));
        assert_eq!(steps(&mut queue), ["later"]);
        assert!(!waits(&mut queue, 2, &["c"]));
        assert!(waits(&mut queue, 3, &["c", "b"]));
        // An earlier request that waits has the name.
        assert!(waits(&mut queue, 4, &["c"]));
        assert!(waits(&mut queue, 5, &[]));
        assert!(steps(&mut queue).is_empty());
        end_read.send(()).unwrap();
        assert_eq!(steps(&mut queue), ["read", "3", "4", "5"]);
        assert_eq!((queue.len(), queue.names_bytes()), (0, 0));
        assert!(!waits(&mut queue, 6, &["a"]));
    }

    #[test]
    fn waiting_requests_keep_their_order() {
        let mut queue = ChangeQueue::default();
        let (end_read, is_read) = oneshot::channel::<()>();
        queue.push_reading(names(&["a", "b"]), |_| async move {
            let _ = is_read.await;
            "read".to_owned()
        });
        assert!(waits(&mut queue, 1, &["a"]));
        assert!(waits(&mut queue, 2, &["a", "c"]));
        assert!(waits(&mut queue, 3, &["b"]));
        assert!(waits(&mut queue, 4, &["c"]));
        end_read.send(()).unwrap();
        // The subscribe of request 1 reads again, so requests 2 and 4 wait for it.
        assert_eq!(steps(&mut queue), ["read", "1", "3"]);
        assert_eq!(queue.len(), 3);
    }
}
