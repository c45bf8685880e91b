//! Sample calls from the command line, which test a handler.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_rights::Handler;
use waxwing_runtime::supervise::Clock;
use waxwing_webhook::{Call, Request, RequestError, Transport};

use super::answer::{Answer, ignored_members, parse, split_answers};
use super::call::{Channel, Participant, Purpose};

/// A call of a client that does not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sample {
    pub namespace: Namespace,
    pub topic: String,
    pub user: Option<String>,
    /// The name of an event. `None` for a `join`.
    pub event: Option<String>,
    pub payload: String,
    /// The state of the topic, as JSON. `None` for a topic without state.
    pub state: Option<String>,
}

#[derive(Debug)]
pub struct SampleResult {
    /// The body of the request, as JSON.
    pub request: String,
    /// The body of the answer, if it has arrived with a status of 200 to 299.
    pub body: Bytes,
    /// One answer for each call.
    pub answers: Result<Vec<Answer>, RequestError>,
    /// Members of the answers that nodes ignore.
    pub ignored: Vec<String>,
    /// Time until the answer.
    pub took: Duration,
    /// Why the `leave` after a `join` has no answer.
    pub leave_failure: Option<RequestError>,
}

impl Sample {
    /// Sends one request, with as many calls as the handler takes. For each `join` that it accepts,
    /// the matching `leave` follows.
    pub async fn send(&self, handler: &Arc<Handler>, transport: &dyn Transport) -> SampleResult {
        let clock = Clock::new();
        let epoch = clock.unix_ms();
        let call = |participant: &Participant, purpose: Purpose<'_>| {
            self.with_state(participant.call(Some(epoch), purpose, clock.unix_ms()))
        };
        let payload = self.payload.as_bytes();
        let purpose = match &self.event {
            Some(event) => Purpose::Event { event, payload },
            None => Purpose::Join { payload, returns: false },
        };
        let clients: Vec<Participant> = (0..handler.calls()).map(|_| self.participant()).collect();
        let calls: Vec<Call> = clients.iter().map(|client| call(client, purpose)).collect();
        let request = Request::new(handler.clone(), &calls, clock.unix_ms());
        let received = transport.send(request.clone()).await;
        let took = clock.now().since(Time::ZERO);
        let body = received.clone().unwrap_or_default();
        let mut ignored = ignored_members(&body);
        let answers = received.and_then(|body| {
            let read = if self.state.is_some() && self.event.is_some() {
                ignored.retain(|name| {
                    !matches!(&**name, "state" | "runs") && !name.starts_with("effects.")
                });
                let values = split_answers(&body, calls.len(), calls.len() > 1);
                values.and_then(|values| values.into_iter().map(Answer::read_for_state).collect())
            } else {
                parse(&body, &calls, calls.len() > 1)
            };
            read.map_err(RequestError::Invalid)
        });

        let accepted = answers.iter().flatten().map(|answer| answer.is_ok && self.event.is_none());
        let leaving = clients.iter().zip(accepted).filter(|(_, is_accepted)| *is_accepted);
        let leaves: Vec<Call> = leaving.map(|(client, _)| call(client, Purpose::Leave)).collect();
        let leave_failure = if leaves.is_empty() {
            None
        } else {
            transport.send(Request::new(handler.clone(), &leaves, clock.unix_ms())).await.err()
        };
        let request = String::from_utf8_lossy(&request.body).into_owned();
        SampleResult { request, body, answers, ignored, took, leave_failure }
    }

    fn with_state(&self, call: Call) -> Call {
        let Some((state, members)) = self.state.as_deref().zip(call.body.strip_suffix('}')) else {
            return call;
        };
        let version = u8::from(state.trim() != "null");
        let attempt = if call.kind == "join" { "" } else { r#","attempt":1"# };
        let body = format!(r#"{members}{attempt},"state":{state},"version":{version}}}"#);
        Call { body: body.into(), ..call }
    }

    fn participant(&self) -> Participant {
        let mut client = [0; 16];
        getrandom::fill(&mut client).expect("the operating system provides random numbers");
        Participant {
            channel: Channel {
                namespace: self.namespace.clone(),
                topic: self.topic.as_str().into(),
                client: SessionId(client),
            },
            user: self.user.as_deref().map(Into::into),
            info: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use futures_util::future::BoxFuture;
    use parking_lot::Mutex;
    use serde_json::Value;
    use waxwing_base::types::Namespace;
    use waxwing_rights::handler::{Handler, RawHandler};

    use super::{Request, RequestError, Sample, Transport};

    /// Gives the same answer to each request.
    #[derive(Debug)]
    struct Backend {
        answer: Result<&'static str, RequestError>,
        calls: Mutex<Vec<Value>>,
    }

    impl Transport for Backend {
        fn send(&self, request: Request) -> BoxFuture<'static, Result<Bytes, RequestError>> {
            let body: Value = serde_json::from_slice(&request.body).unwrap();
            if let Some(id) = body.get("id") {
                assert_eq!(*id, *request.id);
            }
            self.calls.lock().push(body);
            let answer = self.answer.clone().map(|text| Bytes::from_static(text.as_bytes()));
            Box::pin(std::future::ready(answer))
        }
    }

    fn handler(calls: u32) -> Arc<Handler> {
        let raw = RawHandler {
            url: Some("http://localhost/waxwing".to_owned()),
            secret: Some(waxwing_rights::development::HANDLER_SECRET.to_owned()),
            calls: Some(calls),
            ..RawHandler::default()
        };
        Arc::new(Handler::new(&raw).unwrap())
    }

    fn sample(event: Option<&str>) -> Sample {
        Sample {
            namespace: Namespace::default(),
            topic: "t".to_owned(),
            user: Some("ann".to_owned()),
            event: event.map(str::to_owned),
            payload: r#"{"x":1}"#.to_owned(),
            state: None,
        }
    }

    #[tokio::test]
    async fn event_with_state_may_set_a_timer() {
        let answer = r#"{"state":2,"effects":[{"type":"timer","event":"end","after":5}]}"#;
        let backend = Backend { answer: Ok(answer), calls: Mutex::default() };
        let sample = Sample { state: Some("1".to_owned()), ..sample(Some("add")) };
        let result = sample.send(&handler(1), &backend).await;
        assert!(result.answers.is_ok() && result.ignored.is_empty(), "{result:?}");
        let calls = backend.calls.into_inner();
        assert_eq!((&calls[0]["state"], &calls[0]["version"]), (&1.into(), &1.into()));
    }

    #[tokio::test]
    async fn event_has_its_payload_and_no_leave() {
        let backend = Backend { answer: Ok(r#"{"allowed":true}"#), calls: Mutex::default() };
        let result = sample(Some("vote")).send(&handler(1), &backend).await;
        assert_eq!(
            (result.answers.unwrap().len(), result.ignored),
            (1, vec!["allowed".to_owned()])
        );
        let calls = backend.calls.into_inner();
        assert_eq!(calls.len(), 1);
        assert_eq!((&calls[0]["event"], &calls[0]["payload"]["x"]), (&"vote".into(), &1.into()));
    }

    #[tokio::test]
    async fn list_has_a_leave_for_each_accepted_join() {
        let answer = r#"[{},{"status":"error"},{}]"#;
        let backend = Backend { answer: Ok(answer), calls: Mutex::default() };
        let result = sample(None).send(&handler(3), &backend).await;
        assert_eq!(result.answers.unwrap().len(), 3);
        let calls = backend.calls.into_inner();
        let clients = |at: usize| -> Vec<&Value> {
            calls[at].as_array().unwrap().iter().map(|call| &call["client"]).collect()
        };
        assert_eq!(clients(1), [clients(0)[0], clients(0)[2]]);
    }

    #[tokio::test]
    async fn leave_follows_accepted_join() {
        for (answer, expected) in [
            (Ok(""), &["join", "leave"][..]),
            (Ok(r#"{"status":"error"}"#), &["join"]),
            (Ok("<html>"), &["join"]),
            (Err(RequestError::Status(403)), &["join"]),
        ] {
            let is_answer = matches!(answer, Ok("" | r#"{"status":"error"}"#));
            let backend = Backend { answer, calls: Mutex::default() };
            let result = sample(None).send(&handler(1), &backend).await;
            assert_eq!(result.answers.is_ok(), is_answer, "{result:?}");
            assert_eq!(result.leave_failure, None);
            let calls = backend.calls.into_inner();
            let kinds: Vec<&Value> = calls.iter().map(|call| &call["type"]).collect();
            assert_eq!(kinds, expected);
            let epochs: Vec<&Value> = calls.iter().map(|call| &call["epoch"]).collect();
            assert!(epochs.iter().all(|epoch| *epoch == epochs[0]), "{calls:?}");
        }
    }
}
