use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::{Event, Finding, Run};
use crate::calls::{Outcome, Ticket};

/// The events 1 to 4, on the state 0 with the version 5.
fn run() -> Run {
    let ticket = Ticket { job: 1, text: "t".into(), runs_alone: false, needs_probe: false };
    let events = (1..=4).map(|job| Event {
        job,
        attempt: 1,
        payload: r#"{"type":"event","event":"add"}"#.into(),
        is_of_page: false,
        has_reserved_name: false,
    });
    Run::new(ticket, "cart:7".into(), 1_000, ("0".into(), 5), events.collect())
}

/// `None` is a failed request.
fn receive(run: &mut Run, answer: Option<Value>, results: &mut Vec<(Ticket, Outcome)>) -> Finding {
    let is_joint = answer.as_ref().is_none_or(|it| it.is_array() || it.is_null());
    let body = answer.map(|it| match it {
        Value::Array(_) => json!({"answers": it}),
        Value::Null => json!({}),
        single => single,
    });
    let body = body.map(|it| RawValue::from_string(it.to_string()).unwrap());
    run.receive(body.as_deref().ok_or_else(|| Outcome::Error("500".into())), is_joint, results)
}

/// Writes each answer as `ID:BEFORE>AFTER`, with `=STATE` and `+NEXT`, and `|` between commits.
fn shown(results: &[(Ticket, Outcome)]) -> String {
    let row = |(job, _, detail): (i64, &str, String)| {
        let detail: Value = serde_json::from_str(&detail).unwrap();
        let state = detail["answer"].get("state").map(|it| format!("={:.5}", it.to_string()));
        let next = detail.get("next").map(|it| format!("+{it}"));
        let (state, next) = (state.unwrap_or_default(), next.unwrap_or_default());
        format!("{job}:{}>{}{state}{next}", detail["version"], detail["after"])
    };
    let results = results.iter().map(|(ticket, outcome)| match outcome {
        Outcome::Run(answers) => {
            assert_eq!(answers.rows().next().unwrap().0, ticket.job);
            answers.rows().map(row).collect::<Vec<_>>().join(" ")
        }
        other => format!("{}:{}", ticket.job, other.columns().0),
    });
    results.collect::<Vec<_>>().join(" | ")
}

#[test]
fn answers_become_the_results_of_their_case() {
    use Finding::{JointCallFailed, Nothing, TakesNoRuns, TakesRuns};
    let (state, changed) = (|value: i32| json!({"state": value}), || json!({"changed": true}));
    let failed = || json!({"status": "failed", "error": "boom"});
    let invalid = || json!({"state": 9, "effects": 1});
    let oversize = || json!({"state": "x".repeat(300_000)});
    let some = |answers: &[Value]| answers.iter().cloned().map(Some).collect::<Vec<_>>();
    let joint = |answers: &[Value]| vec![Some(Value::from(answers))];
    for (answers, expected, last_finding) in [
        (some(&[state(1), state(2), json!({})]), "1:5>6 2:6>7=2 3:7>7", TakesNoRuns),
        (some(&[json!({"state": null}), state(2)]), "1:5>0 2:0>1=2", TakesNoRuns),
        (some(&[state(1), json!({"state": null})]), "1:5>6 2:6>0=null", TakesNoRuns),
        (some(&[json!({"status": "error", "state": 1})]), "1:5>6=1", TakesNoRuns),
        (some(&[json!({"runs": true})]), "1:5>5", TakesRuns),
        // Only a joint call can omit a state.
        (some(&[changed()]), "1:5>5", TakesNoRuns),
        (some(&[failed()]), "1:error", Nothing),
        (some(&[state(1), failed()]), "1:5>6=1+2 | 2:error", Nothing),
        (some(&[state(1), invalid()]), "1:5>6=1+2 | 2:error", Nothing),
        (joint(&[changed(), json!({}), state(3)]), "1:5>6 2:6>6 3:6>7=3", TakesRuns),
        (joint(&[changed(), state(2), failed()]), "1:5>6 2:6>7=2+3 | 3:error", TakesRuns),
        (joint(&[state(1), oversize(), state(3)]), r#"1:5>6 2:6>7="xxxx"#, TakesRuns),
        // The state before the invalid answer is unknown, so its events run again.
        (joint(&[state(1), changed(), invalid()]), "1:5>6=1", JointCallFailed(4)),
        (joint(&[changed()]), "", JointCallFailed(4)),
        // A handler that doesn't know the form, or fails, uses no attempt.
        (vec![Some(Value::Null)], "", TakesNoRuns),
        (joint(&[]), "", TakesNoRuns),
        (joint(&[state(1), state(2), state(3), state(4), state(5)]), "", TakesNoRuns),
        (vec![None], "", JointCallFailed(4)),
        (vec![Some(state(1)), None, Some(state(2))], "1:5>6 2:6>7=2", TakesNoRuns),
    ] {
        let (mut run, mut results) = (run(), Vec::new());
        let findings = answers.into_iter().map(|it| receive(&mut run, it, &mut results));
        let findings: Vec<_> = findings.collect();
        run.end(&mut results);
        assert_eq!((&*shown(&results), findings.last()), (expected, Some(&last_finding)));
    }
}

#[test]
fn event_of_failed_joint_call_is_never_unsent() {
    let unsent = || Outcome::Unsent("refused".into());
    for (first, expected) in [(unsent(), "unsent"), (Outcome::Crashed("closed".into()), "down")] {
        let (mut run, mut results) = (run(), Vec::new());
        run.receive(Err(first), true, &mut results);
        run.receive(Err(unsent()), false, &mut results);
        assert_eq!(results[0].1.columns().0, expected);
    }
}

#[test]
fn followers_of_pages_are_unseen_unless_they_have_run() {
    let (failed, invalid) = (json!({"status": "failed", "error": "boom"}), json!({"effects": 1}));
    for (answer, expected) in [
        (json!({}), "1:5>5 | 2:unseen | 3:unseen | 4:unseen"),
        (json!([{}, failed]), "1:5>5+2 | 2:error | 3:unseen | 4:unseen"),
        (json!([{}, invalid, {}]), "1:5>5+2 | 2:error"),
    ] {
        let (mut run, mut results) = (run(), Vec::new());
        run.events.iter_mut().for_each(|event| event.is_of_page = true);
        receive(&mut run, Some(answer), &mut results);
        run.end(&mut results);
        assert_eq!(shown(&results), expected);
    }
}

#[test]
fn follower_receives_the_previous_state_and_version() {
    let mut run = run();
    receive(&mut run, Some(json!({"state": [1]})), &mut Vec::new());
    let call =
        |is_joint| serde_json::from_str::<Value>(&run.call("acme", 3, is_joint).body).unwrap();
    let expected = json!({
        "id": "event_2", "namespace": "acme", "topic": "cart:7", "attempt": 1, "time": 1_003,
        "state": [1], "version": 6, "type": "event", "event": "add",
    });
    assert_eq!(call(false), expected);
    let event = |id| json!({"id": id, "attempt": 1, "type": "event", "event": "add"});
    let events = ["event_2", "event_3", "event_4"].map(event);
    let joint = call(true);
    assert_eq!(joint["type"], "probe");
    assert_eq!(
        joint["run"],
        json!({"topic": "cart:7", "state": [1], "version": 6, "events": events})
    );
}

#[test]
fn open_follower_takes_the_ticket_over() {
    let (mut run, mut results) = (run(), Vec::new());
    assert_eq!(run.hand_over(), None);
    receive(&mut run, Some(json!({"state": 1})), &mut results);
    results.extend(run.hand_over());
    receive(&mut run, Some(json!({"state": 2})), &mut results);
    run.end(&mut results);
    assert_eq!(shown(&results), "1:5>6=1+2 | 2:6>7=2");
}

#[test]
fn refused_answers_are_divided_at_known_states() {
    let (state, changed) = (json!({"state": 1}), json!({"changed": true}));
    for (answers, expected, repeats_until) in [
        (json!([state, {}, state]), "1:5>6=1+2 | 2:6>6+3 | 3:6>7=1", None),
        (json!([changed, {}, state, {}]), "1:5>6 2:6>6 3:6>7=1+4 | 4:7>7", None),
        (json!([changed, changed, state]), "1:again", Some(3)),
    ] {
        let mut run = run();
        receive(&mut run, Some(answers), &mut Vec::new());
        let mut results = Vec::new();
        run.end(&mut results);
        let Some((ticket, Outcome::Run(answers))) = results.pop() else { panic!("no answers") };
        let (results, until) = answers.divide(&ticket);
        assert_eq!((&*shown(&results), until), (expected, repeats_until));
    }
}
