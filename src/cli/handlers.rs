//! `waxwing handler`: shows the handlers that a node calls, or tests one.

mod live;

use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, Subcommand};
use serde::de::IgnoredAny;
use serde_json::Value;
use waxwing_config::secrets::read_private;
use waxwing_config::web::AddressRange;
use waxwing_handlers::{Answer, Sample, SampleResult};
use waxwing_rights::Handler;
use waxwing_rights::handler::{CALLS_MAX, RawHandler, check_url};
use waxwing_status::HandlersStatus;
use waxwing_webhook::HttpTransport;

use super::Globals;
use super::admin::Admin;
use super::failure::{Hinted, Usage};
use super::implied;
use super::members::seconds;
use super::output::{Mark, Table, age, counted, escape_line, json, line, print_notice, thousands};

/// The variable of the setting `security.handler_networks`.
pub(super) const NETWORKS_VARIABLE: &str = "WAXWING_SECURITY_HANDLER_NETWORKS";
/// This many bytes of an invalid answer or of HTML are shown.
const SHOWN_LEN: usize = 300;

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  waxwing handler\n  waxwing handler test http://localhost:8000/waxwing --secret-file chat.secret\n  \
                  waxwing handler test http://localhost:8000/waxwing --secret-file chat.secret --event chat --payload '{\"text\": \"hi\"}'\n  \
                  waxwing handler test http://localhost:8000/waxwing --live Counter --event add --state '{\"count\": 1}'"
)]
pub struct HandlerArgs {
    #[command(subcommand)]
    command: Option<HandlerCommand>,
}

#[derive(Debug, Subcommand)]
enum HandlerCommand {
    /// Send a signed sample call to a handler, and explain the answer.
    Test(TestArgs),
}

#[derive(Debug, Args)]
struct TestArgs {
    /// Address of the handler, as in its topic rule.
    #[arg(value_name = "URL", value_parser = url)]
    url: String,
    /// File with the secret that signs the calls. Default: the secret in WAXWING_APP or .env.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Topic of the sample call.
    #[arg(long, value_name = "TOPIC", default_value = "test")]
    topic: String,
    /// User of the sample call. Default: no user.
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Send this event. Default: a join, and a leave if the handler accepts it.
    #[arg(long, value_name = "NAME")]
    event: Option<String>,
    /// What the page sends with the join or the event.
    #[arg(long, value_name = "JSON", default_value = "{}", value_parser = payload)]
    payload: String,
    /// The state of the topic, as for a rule with --state; null if it has none yet. With --live,
    /// the state of the part.
    #[arg(long, value_name = "JSON", value_parser = payload)]
    state: Option<String>,
    /// Number of calls in the request. If it is more than 1, the request is a list, as for a rule
    /// with --handler-calls.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=i64::from(CALLS_MAX)))]
    calls: u32,
    /// Networks in which the handler may use http, as in the setting security.handler_networks.
    #[arg(long, value_name = "NETWORK", env = NETWORKS_VARIABLE, value_delimiter = ',')]
    security_handler_networks: Vec<String>,
    #[command(flatten)]
    part: live::PartArgs,
}

fn url(text: &str) -> Result<String, String> {
    check_url(text).map(|()| text.to_owned())
}

fn payload(text: &str) -> Result<String, String> {
    let parsed: Result<IgnoredAny, _> = serde_json::from_str(text);
    parsed.map(|_| text.to_owned()).map_err(|error| format!("is not JSON: {error}"))
}

pub(super) async fn run(args: HandlerArgs, globals: &Globals) -> anyhow::Result<()> {
    if let Some(HandlerCommand::Test(args)) = args.command {
        return test(args, globals).await;
    }
    let mut handlers = Admin::connect(globals).await?.status().await?.handlers;
    if let Some(named) = &globals.namespace {
        handlers.called.retain(|handler| handler.namespace == named.as_str());
    }
    if globals.wants_json() {
        return json(&handlers);
    }
    if handlers.called.is_empty() {
        let text = "this node has not called a handler in the last 10 minutes; it does so when a page joins a topic with a handler, sends an event, or has a live part. \
                    For jobs and the events of topics with state, run: waxwing status. \
                    See the rules: waxwing namespace show NAME. Test a handler: waxwing handler test URL --secret-file FILE";
        print_notice(globals, text);
    } else {
        line(&draw(&handlers))?;
    }
    if handlers.leaves_waiting > 0 {
        let clients = counted(handlers.leaves_waiting, "client");
        print_notice(globals, &format!("{clients} left, but the handler has not confirmed it yet"));
    }
    Ok(())
}

fn draw(handlers: &HandlersStatus) -> String {
    let mut table = Table::new(&[
        "NAMESPACE",
        "URL",
        "STATE",
        "WAITING",
        "ANSWERED",
        "FAILED",
        "MEAN",
        "LONGEST",
        "FOR",
    ]);
    let mut failures = Table::new(&["AGO", "HANDLER", "LAST FAILURE", "WHAT TO DO"]);
    let millis = |time: f64| format!("{time:.0} ms");
    for handler in &handlers.called {
        let cells = [
            handler.namespace.clone(),
            handler.url.clone(),
            handler.state.clone(),
            thousands(handler.waiting),
            thousands(handler.answered_total),
            thousands(handler.failed_total),
            millis(handler.mean_ms),
            millis(handler.longest_ms),
            if handler.is_live { "live pages" } else { "channels" }.to_owned(),
        ];
        let mark = match &*handler.state {
            "down" => Mark::Bad,
            "failing" => Mark::Warn,
            _ => Mark::Plain,
        };
        table.row(cells, mark);
        if !handler.last_failure.is_empty() {
            let cells = [
                age(seconds(handler.last_failure_s)),
                handler.url.clone(),
                handler.last_failure.clone(),
                handler.hint.clone(),
            ];
            failures.row(cells, mark);
        }
    }
    if failures.row_count() == 0 {
        return table.render();
    }
    format!("{}\n\n{}", table.render(), failures.render())
}

/// Sends the calls from this program, without a node.
async fn test(args: TestArgs, globals: &Globals) -> anyhow::Result<()> {
    let secret = match &args.secret_file {
        Some(file) => read_private(file).map_err(anyhow::Error::msg)?,
        None => {
            let what = "no secret to sign the call; add --secret-file FILE, or run this in the folder of the application's .env";
            let app = implied::app().map_err(Usage)?.ok_or_else(|| Usage(what.to_owned()))?;
            app.secret.handler_secret()
        }
    };
    let raw = RawHandler {
        url: Some(args.url.clone()),
        secret: Some(secret.trim().to_owned()),
        calls: Some(args.calls),
        timeout: Some(humantime::format_duration(globals.timeout).to_string()),
        ..RawHandler::default()
    };
    let handler = Arc::new(Handler::new(&raw).map_err(Usage)?);
    let networks = args.security_handler_networks.iter().map(|text| text.trim());
    let networks = networks.filter(|text| !text.is_empty()).map(AddressRange::parse);
    let transport = HttpTransport::new(networks.collect::<Result<_, _>>().map_err(Usage)?);
    if let Some(sample) = live::sample(&args, globals)? {
        return live::report(&sample, &sample.send(&handler, &transport).await, globals);
    }
    let namespace = globals.namespace.clone().unwrap_or_default();
    let sample = Sample {
        namespace,
        topic: args.topic,
        user: args.user,
        event: args.event,
        payload: args.payload,
        state: args.state,
    };
    let result = sample.send(&handler, &transport).await;
    if globals.wants_json() {
        json(&object(&result)?)?;
    } else {
        line(&format!("request  {}", escape_line(&result.request)))?;
        if let Ok(answers) = &result.answers {
            line(&format!("answer   after {} ms", result.took.as_millis()))?;
            let mut meanings: Vec<_> =
                answers.iter().map(|answer| explain(&sample, answer)).collect();
            meanings.dedup();
            for meaning in meanings {
                line(&format!("meaning  {}", escape_line(&meaning)))?;
            }
            if sample.state.is_some() {
                line(&format!("body     {}", start_of(&result.body)))?;
            }
        } else if !result.body.is_empty() {
            line(&format!("answer   {}", start_of(&result.body)))?;
        }
    }
    if !result.ignored.is_empty() {
        let text = format!(
            "warning: nodes ignore these members of the answer: {}; an answer can have status, response, retry and effects",
            result.ignored.join(", ")
        );
        print_notice(globals, &text);
    }
    let (call, failure) = match (&result.answers, &result.leave_failure) {
        (Err(failure), _) if sample.event.is_some() => ("event", failure),
        (Err(failure), _) => ("join", failure),
        (_, Some(failure)) => ("leave", failure),
        _ => return Ok(()),
    };
    let what = format!("the {call} call failed: {failure}");
    Err(Hinted { what, hint: failure.advice().to_owned() }.into())
}

fn start_of(body: &[u8]) -> String {
    escape_line(&String::from_utf8_lossy(&body[..body.len().min(SHOWN_LEN)]))
}

/// Explains an answer in one sentence.
fn explain(sample: &Sample, answer: &Answer) -> String {
    let who = sample.user.as_deref().unwrap_or("a client without a user");
    let may = if answer.is_ok { "may" } else { "may not" };
    let action = match &sample.event {
        Some(event) => format!("send {event} to"),
        None => "join".to_owned(),
    };
    let then = match (&sample.event, answer.is_ok, answer.may_retry) {
        (Some(_), ..) | (None, true, _) => "",
        (None, false, true) => ", and tries again later",
        (None, false, false) => ", and does not try again",
    };
    // The node ignores the effects of a refused join.
    let has_effects = answer.is_ok || sample.event.is_some();
    // With a state, the body shows the effects, which include jobs and timers.
    let has_effects = has_effects && sample.state.is_none();
    let effects = match answer.messages.len() + answer.effects.len() {
        effects if has_effects && effects > 0 => {
            format!("; the node would carry out {}", counted(effects as u64, "effect"))
        }
        _ => String::new(),
    };
    let (topic, response) = (&sample.topic, answer.response.get());
    format!("{who} {may} {action} {topic}; the page receives {response}{then}{effects}")
}

fn object(result: &SampleResult) -> anyhow::Result<Value> {
    let answers = result.answers.iter().flatten().map(|answer| {
        serde_json::json!({
            "accepted": answer.is_ok,
            "retry": answer.may_retry,
            "response": answer.response,
        })
    });
    let failure = result.answers.as_ref().err().or(result.leave_failure.as_ref());
    Ok(serde_json::json!({
        "request": serde_json::from_str::<Value>(&result.request)?,
        "took_ms": result.took.as_millis() as u64,
        "answers": answers.collect::<Vec<Value>>(),
        "ignored": result.ignored,
        "failure": failure.map(ToString::to_string),
    }))
}
