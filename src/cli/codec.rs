//! Client of the admin service. It converts the generated types to rows for output.

use std::time::Duration;

use anyhow::Context as _;
use serde::Serialize;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use waxwing_base::types::Namespace;
use waxwing_proto::v1;
use waxwing_proto::v1::admin_client::AdminClient;
use waxwing_status::{Answer, Overview, Question, StatusReport};

use super::Globals;
use super::connect::{Connection, Credentials, connect, connect_any, timed_out};
use super::convert::{session_row, topic_row};
use super::failure::Hinted;

/// Room for the status of a large cluster with many problems.
const ANSWER_LEN_MAX: usize = 64 << 20;
/// The minimum timeout for `why`, because the node waits several seconds for the other nodes.
const WHY_TIMEOUT_MIN: Duration = Duration::from_secs(8);

/// Client of one node's admin service.
#[derive(Debug, Clone)]
pub(super) struct Admin {
    client: AdminClient<InterceptedService<Channel, Credentials>>,
    timeout: Duration,
    pub(super) address: String,
}

#[derive(Debug, Serialize)]
pub(super) struct TopicRow {
    pub(super) topic: String,
    pub(super) subscriptions: u64,
    pub(super) local_subscriptions: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) members: Vec<TopicMemberRow>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) patterns: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct TopicMemberRow {
    pub(super) node: String,
    pub(super) subscriptions: u64,
}

#[derive(Debug, Serialize)]
pub(super) struct SessionRow {
    pub(super) id: String,
    pub(super) node: String,
    pub(super) namespace: String,
    pub(super) front: String,
    pub(super) client: String,
    pub(super) address: String,
    pub(super) state: String,
    pub(super) epoch: u64,
    /// RFC 3339
    pub(super) since: Option<String>,
    pub(super) subscriptions: u32,
    pub(super) mailbox_bytes: u64,
    pub(super) mailbox_limit: u64,
    pub(super) delivered: u64,
    pub(super) dropped: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) topics: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) patterns: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Step {
    pub(super) step: String,
    pub(super) detail: String,
    pub(super) done: bool,
}

/// The steps of a running drain.
#[derive(Debug)]
pub(super) struct Steps(Streaming<v1::DrainEvent>);

impl Steps {
    /// Waits for the next step. Returns `None` after the drain has ended.
    pub(super) async fn next(&mut self) -> anyhow::Result<Option<Step>> {
        let event = self.0.message().await.map_err(status_error)?;
        Ok(event.map(|v1::DrainEvent { step, detail, done }| Step { step, detail, done }))
    }
}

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
        Self::over(connect(globals).await?, globals)
    }

    pub(super) async fn at(address: &str, globals: &Globals) -> anyhow::Result<Self> {
        let addresses = [address.to_owned()];
        Self::over(connect_any(&addresses, globals).await?, globals)
    }

    /// Connects to the member with this name, at the address that it advertises.
    pub(super) async fn of_member(name: &str, globals: &Globals) -> anyhow::Result<Self> {
        let first = Self::connect(globals).await?;
        let report = first.status().await?;
        let Some(member) = report.members.iter().find(|member| member.name == name) else {
            let names: Vec<&str> =
                report.members.iter().map(|member| member.name.as_str()).collect();
            let hint = match waxwing_config::unknown::closest(name, names.iter().copied()) {
                Some(meant) => format!("did you mean {meant}?"),
                None => format!("it knows {}", names.join(", ")),
            };
            let what = format!("{} knows no member named {name:?}", first.address);
            return Err(Hinted { what, hint }.into());
        };
        if member.me {
            return Ok(first);
        }
        Self::at(&member.addresses.grpc, globals)
            .await
            .with_context(|| format!("connect to {name} at its advertised address"))
    }

    fn over(connection: Connection, globals: &Globals) -> anyhow::Result<Self> {
        let credentials = Credentials::of(globals)?;
        let client = AdminClient::with_interceptor(connection.channel, credentials)
            .max_decoding_message_size(ANSWER_LEN_MAX);
        Ok(Self { client, timeout: globals.timeout, address: connection.address })
    }

    pub(super) async fn status(&self) -> anyhow::Result<StatusReport> {
        let mut client = self.client.clone();
        let answer =
            self.within(client.status(v1::StatusRequest {})).await.context("get status")?;
        serde_json::from_str(&answer.json).context("read status")
    }

    pub(super) async fn watch_cluster(
        &self,
        namespace: Option<&Namespace>,
    ) -> anyhow::Result<Documents> {
        let mut client = self.client.clone();
        let namespace = namespace.map(ToString::to_string).unwrap_or_default();
        let request = v1::WatchClusterRequest { namespace };
        let responses = self.within_newer(self.timeout, client.watch_cluster(request)).await;
        Ok(Documents(responses.context("watch the cluster")?))
    }

    /// Finds out why a client gets no messages. With `follow`, the node also begins to record the
    /// topic.
    pub(super) async fn why(
        &self,
        question: &Question,
        namespace: Option<&Namespace>,
        follow: bool,
    ) -> anyhow::Result<Answer> {
        let mut client = self.client.clone();
        let namespace = namespace.map(ToString::to_string).unwrap_or_default();
        let Question { about, topic } = question.clone();
        let request = v1::WhyRequest { about, topic, namespace, follow };
        let timeout = self.timeout.max(WHY_TIMEOUT_MIN);
        let response = self.within_newer(timeout, client.why(request)).await;
        let response = response.context("find the cause")?;
        serde_json::from_str(&response.json).context("read the answer")
    }

    /// Returns the names of the members that the node knows afterwards.
    pub(super) async fn join(&self, seeds: Vec<String>) -> anyhow::Result<Vec<String>> {
        let mut client = self.client.clone();
        let answer = self.within(client.join(v1::JoinRequest { seeds })).await.context("join")?;
        Ok(answer.joined)
    }

    pub(super) async fn drain(&self, grace: Duration) -> anyhow::Result<Steps> {
        let mut client = self.client.clone();
        let grace = prost_types::Duration::try_from(grace).ok();
        let request = v1::DrainRequest { node: String::new(), grace };
        Ok(Steps(self.within(client.drain(request)).await.context("drain")?))
    }

    pub(super) async fn leave(&self) -> anyhow::Result<()> {
        let mut client = self.client.clone();
        let request = v1::LeaveRequest { node: String::new() };
        self.within(client.leave(request)).await.context("leave")?;
        Ok(())
    }

    /// Returns the previous level.
    pub(super) async fn set_log_level(
        &self,
        level: String,
        for_time: Option<Duration>,
    ) -> anyhow::Result<String> {
        let mut client = self.client.clone();
        let for_time = for_time.and_then(|time| prost_types::Duration::try_from(time).ok());
        let request = v1::SetLogLevelRequest { level, for_time };
        Ok(self.within(client.set_log_level(request)).await.context("set log level")?.before)
    }

    /// Returns at most `limit` topics, and whether there are more.
    pub(super) async fn topics(
        &self,
        prefix: String,
        limit: u32,
    ) -> anyhow::Result<(Vec<TopicRow>, bool)> {
        let mut client = self.client.clone();
        let (mut rows, mut page_token) = (Vec::new(), String::new());
        loop {
            let left = limit - rows.len() as u32;
            let request = v1::ListTopicsRequest { prefix: prefix.clone(), limit: left, page_token };
            let answer = self.within(client.list_topics(request)).await.context("list topics")?;
            rows.extend(answer.topics.into_iter().map(topic_row).take(left as usize));
            page_token = answer.next_page_token;
            if page_token.is_empty() || rows.len() as u32 == limit {
                return Ok((rows, answer.more));
            }
        }
    }

    pub(super) async fn topic(&self, topic: String) -> anyhow::Result<TopicRow> {
        let mut client = self.client.clone();
        let request = v1::DescribeTopicRequest { topic };
        Ok(topic_row(self.within(client.describe_topic(request)).await.context("describe topic")?))
    }

    /// Returns at most `limit` sessions, and the total number.
    pub(super) async fn sessions(
        &self,
        slow: bool,
        front: String,
        limit: u32,
    ) -> anyhow::Result<(Vec<SessionRow>, u64)> {
        let mut client = self.client.clone();
        let (mut rows, mut page_token) = (Vec::new(), String::new());
        loop {
            let left = limit - rows.len() as u32;
            let request =
                v1::ListSessionsRequest { slow, front: front.clone(), limit: left, page_token };
            let answer = self.within(client.list_sessions(request)).await;
            let answer = answer.context("list sessions")?;
            rows.extend(answer.sessions.into_iter().map(session_row).take(left as usize));
            page_token = answer.next_page_token;
            if page_token.is_empty() || rows.len() as u32 == limit {
                return Ok((rows, answer.total));
            }
        }
    }

    pub(super) async fn session(&self, id: String) -> anyhow::Result<SessionRow> {
        let mut client = self.client.clone();
        let request = v1::DescribeSessionRequest { id };
        Ok(session_row(
            self.within(client.describe_session(request)).await.context("describe session")?,
        ))
    }

    pub(super) async fn kill_session(&self, id: String) -> anyhow::Result<()> {
        let mut client = self.client.clone();
        let request = v1::KillSessionRequest { id };
        self.within(client.kill_session(request)).await.context("kill session")?;
        Ok(())
    }

    async fn within<T>(
        &self,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> anyhow::Result<T> {
        self.answer(self.timeout, call).await?.map_err(status_error)
    }

    /// Like `within`, for calls that earlier versions don't have.
    async fn within_newer<T>(
        &self,
        timeout: Duration,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> anyhow::Result<T> {
        match self.answer(timeout, call).await? {
            Err(status) if status.code() == Code::Unimplemented => {
                Err(self.unknown_call(status).await)
            }
            answer => answer.map_err(status_error),
        }
    }

    async fn answer<T>(
        &self,
        timeout: Duration,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> anyhow::Result<Result<T, Status>> {
        match tokio::time::timeout(timeout, call).await {
            Ok(answer) => Ok(answer.map(tonic::Response::into_inner)),
            Err(_) => anyhow::bail!("{}: {}", self.address, timed_out(timeout)),
        }
    }

    /// The error of a call that the server does not know. If it is a node, the error names its
    /// version.
    async fn unknown_call(&self, status: Status) -> anyhow::Error {
        let Ok(report) = self.status().await else { return status_error(status) };
        let (name, version) = (report.node.name, report.node.version);
        let what = format!("node {name} has version {version}, which does not know this command");
        let own = env!("CARGO_PKG_VERSION");
        let hint = format!("upgrade the node to {own}, or use another one: --node ADDR");
        Hinted { what, hint }.into()
    }
}

/// Whether the node is ready for clients, according to the standard health service. It needs no
/// key.
pub(super) async fn is_serving(connection: Connection, timeout: Duration) -> anyhow::Result<bool> {
    let mut client = HealthClient::new(connection.channel);
    let request = HealthCheckRequest { service: String::new() };
    match tokio::time::timeout(timeout, client.check(request)).await {
        Ok(Ok(answer)) => Ok(answer.into_inner().status() == ServingStatus::Serving),
        Ok(Err(status)) => Err(status_error(status)),
        Err(_) => anyhow::bail!("{}: {}", connection.address, timed_out(timeout)),
    }
}

pub(super) const OTHER_PORT: &str = "check the port: 7400 is for gRPC by default, 7401 for other nodes, 7402 for HTTP, 7403 for Redis clients, 7404 for browsers. If the node uses TLS, check --tls-ca and --client-cert";

pub(super) const GIVE_KEY: &str = "add a key: --key-file FILE, or WAXWING_KEY";

/// A node names this command if a token is invalid. Its error code is the same as for keys.
pub(super) const TOKEN_COMMAND: &str = "waxwing token inspect";

pub(super) const CHECK_TOKEN: &str =
    "check the token: waxwing token inspect TOKEN_FILE --file access.toml";

/// Whether this error comes from the connection and not from a node. The connection broke, or the
/// server does not speak gRPC.
fn is_transport_error(status: &Status) -> bool {
    std::error::Error::source(status).is_some()
}

/// Converts a gRPC error to its message, with a hint if there is one. The code is shown only if the
/// message is empty.
#[expect(clippy::needless_pass_by_value, reason = "map_err passes the status by value")]
pub(super) fn status_error(status: Status) -> anyhow::Error {
    let message = match status.message() {
        "" => status.code().description().to_owned(),
        message => message.to_owned(),
    };
    let hint = match status.code() {
        Code::Unauthenticated if message.contains(TOKEN_COMMAND) => CHECK_TOKEN,
        Code::Unauthenticated => GIVE_KEY,
        // The HTTP port and the peer port refuse with errors that tonic can't read. The message is
        // then empty.
        Code::Unimplemented if status.message().is_empty() => OTHER_PORT,
        Code::Unknown | Code::Unavailable | Code::Internal | Code::Cancelled
            if is_transport_error(&status) =>
        {
            OTHER_PORT
        }
        Code::Unimplemented => {
            "the node may have another version; compare it with: waxwing --version"
        }
        _ => return anyhow::Error::msg(message),
    };
    Hinted { what: message, hint: hint.to_owned() }.into()
}
