//! The events as calls to a handler and as Pusher's webhooks. `docs/occupancy.md` explains them.
//!
//! Invariant: an id depends only on the subject and its progress, so each node uses the same one.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use serde_json::json;
use waxwing_webhook::{Call, CallError, GuardedAnswer, Protocol, Reply, call_id};

use crate::subject::{Phase, Progress, Receiver, Subject};

#[derive(Debug)]
pub(crate) struct OccupancyCalls;

impl Protocol for OccupancyCalls {
    type Key = Subject;
    type Answer = ();
    type FollowUp = Infallible;
    type Error = CallError;

    const ANSWER_WITHIN: Duration = Duration::from_secs(30);

    fn parse(_: &Bytes, calls: &[Call], _: bool) -> Result<Vec<()>, String> {
        Ok(vec![(); calls.len()])
    }

    fn follow_up(work: Infallible, _: GuardedAnswer<Self>, _: Reply<Self>) {
        match work {}
    }
}

pub(crate) fn call(subject: &Subject, Progress { epoch, phase }: Progress, at_ms: u64) -> Call {
    let (kind, pusher_name) = match (&subject.user, phase) {
        (None, Phase::Beginning) => ("occupied", "channel_occupied"),
        (None, _) => ("vacated", "channel_vacated"),
        (Some(_), Phase::Beginning) => ("member_added", "member_added"),
        (Some(_), _) => ("member_removed", "member_removed"),
    };
    let id = call_id(kind, &subject.digest(&epoch.to_string()).0);
    let (namespace, topic) = (subject.topic.namespace().as_str(), subject.topic.as_str());
    let with_user = |mut event: serde_json::Value, name: &str| {
        if let Some(user) = &subject.user {
            event[name] = json!(user);
        }
        event
    };
    let body = match subject.receiver {
        Receiver::Handler => {
            let call = json!({
                "id": id,
                "type": kind,
                "time": at_ms,
                "namespace": namespace,
                "topic": topic,
                "epoch": epoch,
            });
            with_user(call, "user")
        }
        Receiver::Pusher => {
            let event = json!({ "name": pusher_name, "channel": topic, "id": id, "epoch": epoch });
            with_user(event, "user_id")
        }
    };
    Call {
        id,
        kind,
        body: body.to_string().into(),
        needs_body: false,
        goes_alone: false,
        may_repeat: true,
    }
}
