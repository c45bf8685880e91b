//! `waxwing disconnect`: ends the sessions of a user, and refuses the tokens that the user has.

use std::time::Duration;

use serde_json::json;
use tonic::{Code, Request, Status};
use waxwing_config::value::parse_duration;
use waxwing_proto::v1;

use super::Globals;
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
    let request = v1::RemoveUserRequest { user: user.clone(), topic: topic.clone(), refuse_for };
    let mut request = Request::new(request);
    // A derived key has the default namespace of its app.
    let is_named = globals.namespace.is_some() || !globals.has_derived_key();
    if is_named {
        request.metadata_mut().insert("waxwing-namespace", namespace.parse()?);
    }
    let call = async {
        match control.client().remove_user(request).await {
            Err(status) if status.code() == Code::Unimplemented && topic.is_some() => {
                Err(Status::failed_precondition("this node has no --topic; upgrade it"))
            }
            // Earlier versions have only this method.
            Err(status) if status.code() == Code::Unimplemented => {
                let (namespace, user) = (namespace.clone(), user.clone());
                let request = v1::DisconnectUserRequest { namespace, user, refuse_for };
                Ok(control.client().disconnect_user(request).await?.map(|it| it.unconfirmed))
            }
            removed => Ok(removed?.map(|it| it.unconfirmed)),
        }
    };
    let unconfirmed = control.call("disconnect the user", call).await?;
    if globals.wants_json() {
        output::json(&json!({ "unconfirmed": unconfirmed }))?;
    }
    let from = topic.as_ref().map(|topic| format!(" from {topic}")).unwrap_or_default();
    let place = if is_named {
        format!("the namespace {namespace}")
    } else {
        "the app's default namespace".to_owned()
    };
    print_notice(globals, &format!("disconnected {user}{from} in {place}"));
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
