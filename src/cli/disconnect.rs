//! `waxwing disconnect`: ends the sessions of a user, and refuses the tokens that the user has.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::json;
use tonic::Request;
use waxwing_config::value::parse_duration;
use waxwing_proto::v1;
use waxwing_status::Question;

use super::Globals;
use super::admin::Admin;
use super::control::client::Control;
use super::control::warn_if_not_on_disk;
use super::output::{self, print_notice};

/// A node waits for a quorum, and then for the other nodes.
const ANSWER_WITHIN: Duration = Duration::from_secs(15);
/// Nodes shorten longer times anyway, and a request has no room for every duration.
const REFUSE_FOR_MAX: Duration = Duration::from_secs(1 << 32);

#[derive(Debug, clap::Args)]
#[command(
    after_help = "The user can connect again with a new token. To keep a user out, stop issuing tokens first. Tokens without \
                  a time of issue (iat) count as old ones.\n\nExamples:\n  waxwing disconnect alice\n  waxwing disconnect alice --topic board:1\n  \
                  waxwing -n acme disconnect alice --refuse-for 90d"
)]
pub struct DisconnectArgs {
    /// The user: `sub` of the tokens.
    #[arg(value_name = "USER")]
    user: String,

    /// Refuse the tokens only for this topic. The user's clients connect again, and keep their
    /// other topics.
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,

    /// How long to refuse these tokens: at least until the last of them has expired.
    /// [default: the app's `token_lifetime`, or else 30d]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    refuse_for: Option<Duration>,
}

pub(super) async fn run(args: &DisconnectArgs, globals: &Globals) -> anyhow::Result<()> {
    let DisconnectArgs { user, topic, refuse_for } = args;
    let namespace = globals.namespace.clone().unwrap_or_default().to_string();
    let refuse_for = refuse_for.map(|time| time.min(REFUSE_FOR_MAX).try_into()).transpose()?;
    let control = Control::connect(globals).await?.with_min_timeout(ANSWER_WITHIN);
    let sessions = sessions_of(user, globals).await;
    let request = v1::RemoveUserRequest { user: user.clone(), topic: topic.clone(), refuse_for };
    let mut request = Request::new(request);
    // A derived key has the default namespace of its app.
    let is_named = globals.namespace.is_some() || !globals.has_derived_key();
    if is_named {
        request.metadata_mut().insert("waxwing-namespace", namespace.parse()?);
    }
    let call = async {
        let removed = control.client().remove_user(request).await?;
        let used = removed.metadata().get("waxwing-namespace");
        let used = used.and_then(|name| name.to_str().ok()).map(str::to_owned);
        Ok(removed.map(|it| (used, it.unconfirmed)))
    };
    let (used, unconfirmed) = control.call("disconnect the user", call).await?;
    let namespace = used.or_else(|| is_named.then_some(namespace));
    let (ended, elsewhere) = match (sessions, &namespace) {
        (Some(Sessions { mut by_namespace, is_complete }), Some(namespace)) => {
            let count = by_namespace.remove(namespace).map_or(0, |sessions| sessions.len());
            // With a topic, only some of the sessions end.
            (topic.is_none().then_some((count, is_complete)), by_namespace.into_keys().collect())
        }
        _ => (None, Vec::new()),
    };
    if globals.wants_json() {
        let sessions = ended.map(|(count, _)| count);
        output::json(&json!({
            "namespace": namespace, "sessions": sessions, "elsewhere": elsewhere, "unconfirmed": unconfirmed,
        }))?;
    }
    let from = topic.as_ref().map(|topic| format!(" from {topic}")).unwrap_or_default();
    let place = namespace.map_or_else(
        || "the app's default namespace".to_owned(),
        |it| format!("the namespace {it}"),
    );
    let notice = match ended {
        None if topic.is_some() => format!("removed {user}{from} in {place}"),
        None => format!("disconnected {user} in {place}; its sessions could not be counted"),
        Some((0, true)) => {
            format!("{user} had no session in {place}; its tokens there are refused")
        }
        Some((count, is_complete)) => {
            let (least, s) =
                (if is_complete { "" } else { "at least " }, if count == 1 { "" } else { "s" });
            format!("disconnected {user} in {place}: {least}{count} session{s}")
        }
    };
    print_notice(globals, &notice);
    if let Some(first) = elsewhere.first() {
        let topic = topic.as_ref().map(|topic| format!(" --topic {topic}")).unwrap_or_default();
        let text = format!(
            "warning: a user {user} is still connected in {}; if it is the same one, run: waxwing -n {first} disconnect {user}{topic}",
            elsewhere.join(", ")
        );
        print_notice(globals, &text);
    }
    if !unconfirmed.is_empty() {
        let nodes = unconfirmed.join(", ");
        let text = format!(
            "warning: these nodes have not confirmed, and may still serve the user: {nodes}; see: waxwing members"
        );
        print_notice(globals, &text);
    }
    warn_if_not_on_disk(&control, globals).await;
    Ok(())
}

/// The ids of a user's sessions.
struct Sessions {
    by_namespace: BTreeMap<String, BTreeSet<String>>,
    /// False if a node has not answered, or has listed only the first sessions.
    is_complete: bool,
}

/// Searches all namespaces that the key may see. `None` if it lacks the right `observe`.
async fn sessions_of(user: &str, globals: &Globals) -> Option<Sessions> {
    let admin = Admin::connect(&Globals { namespace: None, ..globals.clone() }).await.ok()?;
    let question = Question { about: user.to_owned(), topic: String::new() };
    let answer = admin.why(&question, None, false).await.ok()?;
    let is_complete = answer.silent.is_empty() && answer.total <= answer.clients.len() as u64;
    let mut by_namespace = BTreeMap::<_, BTreeSet<_>>::new();
    for client in answer.clients.into_iter().filter(|client| client.who.user == user) {
        by_namespace.entry(client.who.namespace).or_default().insert(client.who.session);
    }
    Some(Sessions { by_namespace, is_complete })
}
