//! Client of the admin service, with the calls that return documents of `waxwing_status`.

use std::time::Duration;

use anyhow::Context as _;
use tonic::{Status, Streaming};
use waxwing_base::types::Namespace;
use waxwing_membership::MemberState;
use waxwing_proto::v1;
use waxwing_proto::v1::admin_client::AdminClient;
use waxwing_status::{Answer, Overview, Question, StatusReport, UsageReport};

use super::Globals;
use super::connect::connect_any;
use super::failure::Hinted;
use super::service::{Service, Transport, error_code, status_error};
use super::unreachable;

/// Room for the status of a large cluster with many problems.
const ANSWER_LEN_MAX: usize = 64 << 20;
/// The minimum timeout of calls in which the node waits several seconds for the other nodes.
const PEERS_TIMEOUT_MIN: Duration = Duration::from_secs(8);

pub(super) type Admin = Service<AdminClient<Transport>>;

/// The state of the cluster, every second.
#[derive(Debug)]
pub(super) struct Documents(Streaming<v1::WatchClusterResponse>);

impl Documents {
    /// Waits for the next document. Returns `None` when the node has drained.
    pub(super) async fn next(&mut self) -> anyhow::Result<Option<Overview>> {
        let response = self.0.message().await.map_err(status_error)?;
        let document = response.map(|response| serde_json::from_str(&response.json));
        document.transpose().context("read the state of the cluster")
    }
}

impl Admin {
    pub(super) async fn connect(globals: &Globals) -> anyhow::Result<Self> {
        Self::at_any(&globals.node, globals).await
    }

    pub(super) async fn at(address: &str, globals: &Globals) -> anyhow::Result<Self> {
        Self::at_any(&[address.to_owned()], globals).await
    }

    async fn at_any(addresses: &[String], globals: &Globals) -> anyhow::Result<Self> {
        Self::new(connect_any(addresses, globals).await?, globals, |transport| {
            AdminClient::new(transport).max_decoding_message_size(ANSWER_LEN_MAX)
        })
    }

    /// Connects to the member with this name, at the address that it advertises. Returns `None` if
    /// the member is down or lost, because another node may have its address.
    pub(super) async fn member(
        &self,
        name: &str,
        globals: &Globals,
    ) -> anyhow::Result<Option<Self>> {
        let report = self.status().await?;
        let Some(member) = report.members.iter().find(|member| member.name == name) else {
            return Ok(None);
        };
        if member.me || member.state == MemberState::Down.as_str() {
            return Ok(member.me.then(|| self.clone()));
        }
        let mut admin = Self::at(&member.addresses.grpc, globals)
            .await
            .map_err(unreachable::of_member)
            .with_context(|| format!("connect to {name} at its advertised address"))?;
        admin.explain = other_node_error;
        Ok(Some(admin))
    }

    /// The error for a name that no running member has.
    pub(super) async fn not_running(&self, name: &str) -> anyhow::Error {
        let members = self.status().await.map(|report| report.members).unwrap_or_default();
        let names: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
        if names.contains(&name) {
            let hint = format!("start it; if it is gone for good, run: waxwing leave {name}");
            return Hinted { what: format!("{name} is down"), hint }.into();
        }
        let hint = match waxwing_config::unknown::closest(name, names.iter().copied()) {
            Some(meant) => format!("did you mean {meant}?"),
            None => format!("it knows {}", names.join(", ")),
        };
        Hinted { what: format!("{} knows no member named {name:?}", self.address), hint }.into()
    }

    pub(super) async fn status(&self) -> anyhow::Result<StatusReport> {
        let response = self.call("get status", self.client().status(v1::StatusRequest {})).await?;
        serde_json::from_str(&response.json).context("read status")
    }

    pub(super) async fn watch_cluster(
        &self,
        namespace: Option<&Namespace>,
    ) -> anyhow::Result<Documents> {
        let namespace = namespace.map(ToString::to_string).unwrap_or_default();
        let request = v1::WatchClusterRequest { namespace };
        Ok(Documents(self.call("watch the cluster", self.client().watch_cluster(request)).await?))
    }

    /// Finds out why a client gets no messages. With `follow`, the node also begins to record the
    /// topic.
    pub(super) async fn why(
        &self,
        question: &Question,
        namespace: Option<&Namespace>,
        follow: bool,
    ) -> anyhow::Result<Answer> {
        let namespace = namespace.map(ToString::to_string).unwrap_or_default();
        let Question { about, topic } = question.clone();
        let request = v1::WhyRequest { about, topic, namespace, follow };
        let slow = self.with_min_timeout(PEERS_TIMEOUT_MIN);
        let response = slow.call("find the cause", self.client().why(request)).await?;
        serde_json::from_str(&response.json).context("read the answer")
    }

    pub(super) async fn usage(&self, namespace: Option<&Namespace>) -> anyhow::Result<UsageReport> {
        let namespace = namespace.map(ToString::to_string).unwrap_or_default();
        let request = v1::UsageRequest { namespace };
        let slow = self.with_min_timeout(PEERS_TIMEOUT_MIN);
        let response = slow.call("get the usage", self.client().usage(request)).await?;
        serde_json::from_str(&response.json).context("read the usage")
    }
}

/// Explains the refusal of a node that is not the named one.
fn other_node_error(status: Status) -> anyhow::Error {
    if !matches!(error_code(&status), "other_node" | "unknown_node") {
        return status_error(status);
    }
    let hint = "the advertised address leads to another node, as behind a load balancer; give the \
                member's own address with --node";
    Hinted { what: status.message().to_owned(), hint: hint.to_owned() }.into()
}
