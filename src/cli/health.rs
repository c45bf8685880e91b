//! `waxwing health`: checks one node, for example as a container's health check.

use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use super::Globals;
use super::connect::{Connection, connect};
use super::output::{json, line};
use super::service::{status_error, within};

#[derive(Debug, clap::Args)]
#[command(after_help = "In a Dockerfile: HEALTHCHECK CMD [\"waxwing\", \"health\"]")]
pub struct HealthArgs {
    /// Also fail if the node is not ready for clients.
    #[arg(long)]
    ready: bool,
}

pub(super) async fn run(args: &HealthArgs, globals: &Globals) -> anyhow::Result<()> {
    let Connection { channel, address } = connect(globals).await?;
    // The standard health service needs no key.
    let mut client = HealthClient::new(channel);
    let check = client.check(HealthCheckRequest::default());
    let response = within(globals.timeout, &address, check).await?.map_err(status_error)?;
    let serving = response.status() == ServingStatus::Serving;
    if globals.wants_json() {
        json(&serde_json::json!({ "node": address, "alive": true, "serving": serving }))?;
    } else if !globals.quiet {
        line(&format!(
            "{address} {}",
            if serving { "is ready" } else { "is alive, but not ready for clients" }
        ))?;
    }
    if args.ready && !serving {
        anyhow::bail!("{address} is not ready for clients");
    }
    Ok(())
}
