//! `waxwing disconnect`: ends the sessions of a user, and refuses the tokens that the user has.

use std::time::Duration;

use waxwing_config::value::parse_duration;
use waxwing_proto::v1;

use super::Globals;
use super::control::client::Control;
use super::control::warn_if_not_on_disk;
use super::output::print_notice;

#[derive(Debug, clap::Args)]
#[command(
    after_help = "The user can connect again with a new token. To keep a user out, stop issuing tokens first. Tokens without \
                  a time of issue (iat) count as old ones.\n\nExamples:\n  waxwing disconnect alice\n  waxwing -n acme disconnect alice --refuse-for 90d"
)]
pub struct DisconnectArgs {
    /// The user: `sub` of the tokens.
    #[arg(value_name = "USER")]
    user: String,
    /// How long to refuse these tokens: at least until the last of them has expired.
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_duration)]
    refuse_for: Duration,
}

pub(super) async fn run(args: &DisconnectArgs, globals: &Globals) -> anyhow::Result<()> {
    let namespace = globals.namespace.clone().unwrap_or_default();
    let control = Control::connect(globals).await?;
    let request = v1::DisconnectUserRequest {
        namespace: namespace.to_string(),
        user: args.user.clone(),
        refuse_for: args.refuse_for.try_into().ok(),
    };
    control.call("disconnect the user", control.client().disconnect_user(request)).await?;
    print_notice(globals, &format!("disconnected {} in the namespace {namespace}", args.user));
    warn_if_not_on_disk(&control, globals).await;
    Ok(())
}
