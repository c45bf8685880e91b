//! Sample calls from the command line, which test a part of a backend.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use serde_json::value::RawValue;
use waxwing_base::types::{Namespace, Time};
use waxwing_rights::Handler;
use waxwing_runtime::supervise::Clock;
use waxwing_webhook::{Call, Request, RequestError, Transport};

use super::answer::{LiveAnswer, parse};
use super::call::Subject;
use super::event::PageEvent;
use super::view::{View, Viewer};

/// A call for a part of a page that does not exist.
#[derive(Debug)]
pub struct Sample {
    pub namespace: Namespace,
    pub name: String,
    /// A JSON object.
    pub args: String,
    /// A JSON object.
    pub state: String,
    pub user: Option<String>,
    /// `None` for a render.
    pub event: Option<PageEvent>,
}

#[derive(Debug)]
pub struct SampleResult {
    /// The body of the request, as JSON.
    pub request: String,
    /// The body of the answer, if it has arrived with a status of 200 to 299.
    pub body: Bytes,
    /// One answer for each call.
    pub answers: Result<Vec<SampleAnswer>, RequestError>,
    /// Time until the answer.
    pub took: Duration,
}

/// What a node takes from an answer.
#[derive(Debug, Default, Serialize)]
pub struct SampleAnswer {
    /// The code of the error that the page receives in place of a result.
    pub reason: Option<String>,
    /// The text of that error.
    pub message: Option<String>,
    pub html: Option<String>,
    pub state: Option<Box<RawValue>>,
    pub title: Option<String>,
    pub topics: Option<Vec<String>>,
    pub track: Option<String>,
    pub url: Option<String>,
    pub redirect: Option<String>,
    pub response: Option<Box<RawValue>>,
    /// The topics of the effects `publish`.
    pub publish: Vec<Box<str>>,
    /// The events of the effects `push`.
    pub push: Vec<Box<str>>,
}

impl Sample {
    /// Sends one request, with as many calls as the handler takes.
    pub async fn send(&self, handler: &Arc<Handler>, transport: &dyn Transport) -> SampleResult {
        let clock = Clock::new();
        let view = View {
            channel: "".into(),
            name: self.name.as_str().into(),
            args: self.args.as_str().into(),
            state: self.state.as_str().into(),
            topics: Vec::new(),
            track: None,
            viewer: Viewer::All,
        };
        let (namespace, at_ms) = (self.namespace.as_str(), clock.unix_ms());
        let subject = Subject { namespace, view: &view, presences: None, at_ms };
        let call = |_| subject.call(self.user.as_deref(), None, self.event.as_ref());
        let calls: Vec<Call> = (0..handler.calls()).map(call).collect();
        let request = Request::new(handler.clone(), &calls, at_ms);
        let received = transport.send(request.clone()).await;
        let took = clock.now().since(Time::ZERO);
        let body = received.clone().unwrap_or_default();
        let answers = received
            .and_then(|body| parse(&body, &calls, calls.len() > 1).map_err(RequestError::Invalid))
            .map(|answers| answers.into_iter().map(SampleAnswer::of).collect());
        let request = String::from_utf8_lossy(&request.body).into_owned();
        SampleResult { request, body, answers, took }
    }
}

impl SampleAnswer {
    fn of(answer: LiveAnswer) -> Self {
        match answer {
            Err(error) => Self {
                reason: Some(error.reason().to_owned()),
                message: Some(error.to_string()),
                ..Self::default()
            },
            Ok(it) => Self {
                reason: None,
                message: None,
                html: it.html,
                state: it.state.and_then(|state| RawValue::from_string(state.into()).ok()),
                title: it.title,
                topics: it.topics,
                track: it.track.flatten(),
                url: it.url,
                redirect: it.redirect,
                response: it.response,
                publish: it.messages.into_iter().filter_map(|message| message.topic).collect(),
                push: it.pushes.into_iter().map(|(event, _)| event).collect(),
            },
        }
    }
}
