//! The calls that backends receive, as JSON. `docs/reference/live-calls.md` explains their members.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use waxwing_broker::AuthContext;
use waxwing_handlers::HandlerError;
use waxwing_replicator::Page;
use waxwing_webhook::{Call, GuardedAnswer, Protocol, Reply, RequestError, random_id};

use super::PartError;
use super::answer::{self, LiveAnswer};
use super::event::PageEvent;
use super::schedule::{GroupId, PartId};
use super::view::{View, Viewer};

/// Largest number of people in a call.
const PEOPLE_MAX: usize = 100;
pub(crate) const RENDER: &str = "live_render";

/// Renders, events and new addresses.
#[derive(Debug)]
pub(crate) struct LiveCalls;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Caller {
    Group(GroupId),
    Part(PartId),
}

impl Protocol for LiveCalls {
    type Key = Caller;
    type Answer = LiveAnswer;
    type FollowUp = Infallible;
    type Error = HandlerError;

    /// A second more than the longest time limit of a handler.
    const ANSWER_WITHIN: Duration = Duration::from_secs(9);

    fn parse(body: &Bytes, calls: &[Call], is_list: bool) -> Result<Vec<LiveAnswer>, String> {
        answer::parse(body, calls, is_list)
    }

    fn follow_up(work: Infallible, _: GuardedAnswer<Self>, _: Reply<Self>) {
        match work {}
    }

    fn failure(answer: &LiveAnswer) -> Option<RequestError> {
        let why = || RequestError::Invalid("to a call reports a failure, or is invalid".to_owned());
        matches!(answer, Err(PartError::Handler(_))).then(why)
    }

    fn advice(why: &RequestError) -> &'static str {
        advice(why)
    }
}

/// The first thing that an operator can do about a failed call for live pages.
pub const fn advice(why: &RequestError) -> &'static str {
    match why {
        RequestError::Invalid(_) => {
            r#"look at the log of the application, which must answer with JSON, such as {"html": "<p>Hello</p>"}"#
        }
        other => other.advice(),
    }
}

/// What a call is about.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Subject<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) view: &'a View,
    /// The presences in the topic `track`.
    pub(crate) presences: Option<&'a Page>,
    pub(crate) at_ms: u64,
}

#[derive(Serialize)]
struct CallBody<'a> {
    id: &'a str,
    r#type: &'static str,
    time: u64,
    namespace: &'a str,
    name: &'a str,
    args: Option<&'a RawValue>,
    state: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    track: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    people: Option<Vec<Person<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    people_count: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    info: Option<&'a RawValue>,
    #[serde(flatten)]
    event: Option<&'a PageEvent>,
}

#[derive(Serialize)]
struct Person<'a> {
    key: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    info: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Meta<'a> {
    #[serde(borrow)]
    info: Option<&'a RawValue>,
}

impl Subject<'_> {
    pub(crate) fn render(self) -> Call {
        let (user, info) = match &self.view.viewer {
            Viewer::All => (None, None),
            Viewer::User { name, info } => (Some(&**name), info.as_deref()),
            Viewer::Guest { info, .. } => (None, info.as_deref()),
        };
        self.call(user, info, None)
    }

    pub(crate) fn event(self, auth: &AuthContext, event: &PageEvent) -> Call {
        self.call(auth.subject(), auth.info(), Some(event))
    }

    pub(crate) fn call(
        self,
        user: Option<&str>,
        info: Option<&str>,
        event: Option<&PageEvent>,
    ) -> Call {
        let Self { namespace, view, presences, at_ms } = self;
        let kind = event.map_or(RENDER, PageEvent::kind);
        let id = random_id(kind);
        let members = CallBody {
            id: &id,
            r#type: kind,
            time: at_ms,
            namespace,
            name: &view.name,
            args: json(&view.args),
            state: json(&view.state),
            track: view.track.as_deref(),
            people: presences.map(people),
            people_count: presences.map(|page| page.count.keys as u64),
            user,
            info: info.and_then(json),
            event,
        };
        let body = serde_json::to_string(&members).expect("texts and JSON can be encoded");
        let may_repeat = event.and_then(PageEvent::name).is_none();
        Call { id, kind, body: body.into(), needs_body: true, goes_alone: false, may_repeat }
    }
}

fn json(text: &str) -> Option<&RawValue> {
    serde_json::from_str(text).ok()
}

fn people(presences: &Page) -> Vec<Person<'_>> {
    let firsts = presences.entries.iter().filter(|entry| entry.first_of_key).take(PEOPLE_MAX);
    let people = firsts.map(|entry| {
        let meta = serde_json::from_slice::<Meta<'_>>(entry.shown.meta()).ok();
        Person { key: entry.shown.key(), info: meta.and_then(|meta| meta.info) }
    });
    people.collect()
}
