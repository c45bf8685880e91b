//! `waxwing handler test --live`: sends a render or an event to a part of a live page.

use serde_json::{Map, Value, json};
use waxwing_live::{PageEvent, Sample, SampleAnswer, SampleResult};

use super::{TestArgs, start_of};
use crate::cli::failure::Hinted;
use crate::cli::output::{self, counted, escape_line, line};
use crate::cli::{Globals, Usage};

/// The members of an answer that get a line each, after the HTML.
const MEMBERS: [&str; 9] =
    ["state", "title", "topics", "track", "url", "redirect", "response", "publish", "push"];

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Live pages")]
pub(super) struct PartArgs {
    /// Render the part with this name. With --event, send the event to this part.
    #[arg(long, value_name = "NAME", conflicts_with = "topic")]
    live: Option<String>,
    /// The args of the part.
    #[arg(long, value_name = "JSON", default_value = "{}", value_parser = object, requires = "live")]
    args: String,
    /// Submit a form with the event, such as 'title=Milk&count=2'.
    #[arg(long, value_name = "FIELDS", requires_all = ["live", "event"], conflicts_with = "payload")]
    form: Option<String>,
}

fn object(text: &str) -> Result<String, String> {
    let parsed = serde_json::from_str::<Map<String, Value>>(text);
    parsed.map(|_| text.trim().to_owned()).map_err(|error| format!("is no JSON object: {error}"))
}

/// `None` without `--live`.
pub(super) fn sample(test: &TestArgs, globals: &Globals) -> anyhow::Result<Option<Sample>> {
    let PartArgs { live: Some(name), args, form } = &test.part else { return Ok(None) };
    let state = object(test.state.as_deref().unwrap_or("{}"));
    let state = state.map_err(|what| Usage(format!("--state {what}")))?;
    let sent = match (&test.event, form) {
        (Some(event), Some(form)) => Some(json!({ "type": "form", "event": event, "value": form })),
        (Some(event), None) => {
            Some(json!({ "event": event, "value": serde_json::from_str::<Value>(&test.payload)? }))
        }
        (None, _) if test.payload == "{}" => None,
        (None, _) => return Err(Usage("a render has no payload; add --event NAME".into()).into()),
    };
    let event = sent.map(|sent| PageEvent::parse(sent.to_string().as_bytes())).transpose();
    Ok(Some(Sample {
        namespace: globals.namespace.clone().unwrap_or_default(),
        name: name.clone(),
        args: args.clone(),
        state,
        user: test.user.clone(),
        event: event.map_err(|error| Usage(error.to_string()))?,
    }))
}

pub(super) fn report(
    sample: &Sample,
    result: &SampleResult,
    globals: &Globals,
) -> anyhow::Result<()> {
    if globals.wants_json() {
        output::json(&json!({
            "request": serde_json::from_str::<Value>(&result.request)?,
            "took_ms": result.took.as_millis() as u64,
            "answers": result.answers.as_deref().unwrap_or_default(),
            "failure": result.answers.as_ref().err().map(ToString::to_string),
        }))?;
    } else {
        line(&format!("request  {}", escape_line(&result.request)))?;
        if let Ok(answers) = &result.answers {
            line(&format!("answer   after {} ms", result.took.as_millis()))?;
            let mut explained = answers.iter().map(explain).collect::<Result<Vec<_>, _>>()?;
            explained.dedup();
            explained.iter().flatten().try_for_each(|text| line(&escape_line(text)))?;
        } else if !result.body.is_empty() {
            line(&format!("answer   {}", start_of(&result.body)))?;
        }
    }
    let Err(failure) = &result.answers else { return Ok(()) };
    let call = if sample.event.is_some() { "live_event" } else { "live_render" };
    let what = format!("the {call} call failed: {failure}");
    Err(Hinted { what, hint: waxwing_live::advice(failure).to_owned() }.into())
}

/// The meaning of an answer, and a line for each member that a node uses.
fn explain(answer: &SampleAnswer) -> serde_json::Result<Vec<String>> {
    let html = answer.html.as_deref().unwrap_or_default();
    let meaning = match (answer.reason.as_ref().zip(answer.message.as_ref()), &answer.redirect) {
        (Some((reason, message)), _) => {
            format!("the part shows nothing new; the page receives the error {reason} ({message})")
        }
        (None, Some(_)) => "the browser loads another address".to_owned(),
        (None, None) => format!("the part shows {} of HTML", counted(html.len() as u64, "byte")),
    };
    let mut lines = vec![format!("meaning  {meaning}")];
    if !html.is_empty() {
        let words = html.split_whitespace().collect::<Vec<_>>().join(" ");
        lines.push(format!("html     {}", start_of(words.as_bytes())));
    }
    let members = serde_json::to_value(answer)?;
    let given = MEMBERS.iter().map(|name| (name, &members[name]));
    let given = given.filter(|(_, value)| !value.is_null() && **value != json!([]));
    lines.extend(given.map(|(name, value)| format!("{name:<9}{value}")));
    Ok(lines)
}
