//! Client of the control service. It returns rows for output.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context as _;
use serde::Serialize;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Status, Streaming};
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;
use waxwing_rights::convert_rights;
use waxwing_rights::raw::RawRights;
use waxwing_rights::topic_rules::RawTopicRule;

use crate::cli::Globals;
use crate::cli::connect::{Credentials, connect, timed_out};
use crate::cli::control::convert::{key_row, namespace_row, to_quota, to_rule};
use crate::cli::control::errors::control_error;

/// Room for a list of 100,000 keys. Older nodes send lists without pages.
const ANSWER_LEN_MAX: usize = 128 << 20;
/// Maximum number of keys or namespaces in one answer.
const PAGE_LEN: u32 = 10_000;
/// Bytes of a backup in one message.
const PART_LEN: usize = 64 << 10;
/// Minimum timeout for creating a group. The node first waits until the membership is stable, and
/// then for a leader.
const BOOTSTRAP_TIMEOUT_MIN: Duration = Duration::from_secs(20);
/// Minimum timeout for a change of the topic rules. The node waits until all nodes apply them.
const RULE_TIMEOUT_MIN: Duration = Duration::from_secs(10);

/// Client of one node's control service.
#[derive(Debug, Clone)]
pub(in crate::cli) struct Control {
    client: ControlClient<InterceptedService<Channel, Credentials>>,
    timeout: Duration,
    pub(in crate::cli) address: String,
}

/// Limits of a namespace. `None` means that it has no limit of its own.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(in crate::cli) struct QuotaRow {
    pub(in crate::cli) sessions: Option<u64>,
    pub(in crate::cli) subscriptions: Option<u64>,
    pub(in crate::cli) topics: Option<u64>,
    pub(in crate::cli) presences: Option<u64>,
    /// Such as `100/s burst 500`. `None` is the default.
    pub(in crate::cli) publish_rate: Option<String>,
    pub(in crate::cli) publish_bytes_rate: Option<String>,
    pub(in crate::cli) payload_bytes: Option<u64>,
    pub(in crate::cli) patterns: bool,
}

#[derive(Debug, Clone, Serialize)]
pub(in crate::cli) struct NamespaceRow {
    pub(in crate::cli) name: String,
    pub(in crate::cli) quota: QuotaRow,
    pub(in crate::cli) rules: Vec<RawTopicRule>,
    pub(in crate::cli) keys: u64,
    pub(in crate::cli) leases: u64,
    pub(in crate::cli) revision: u64,
    /// Whether the node ignores this namespace, because its access file has an entry for it.
    pub(in crate::cli) overridden: bool,
}

/// A key that is stored in the cluster.
#[derive(Debug, Clone)]
pub(in crate::cli) struct ClusterKeyRow {
    pub(in crate::cli) id: String,
    pub(in crate::cli) namespace: String,
    pub(in crate::cli) note: String,
    /// Unix time in seconds.
    pub(in crate::cli) ends_s: Option<u64>,
    pub(in crate::cli) rights: RawRights,
    pub(in crate::cli) overridden: bool,
}

#[derive(Debug, Serialize)]
pub(in crate::cli) struct GroupRow {
    pub(in crate::cli) group: String,
    pub(in crate::cli) leader: String,
    pub(in crate::cli) term: u64,
    pub(in crate::cli) quorum: bool,
    pub(in crate::cli) applied: u64,
    pub(in crate::cli) written: bool,
    pub(in crate::cli) problem: String,
    pub(in crate::cli) members: Vec<MemberRow>,
}

#[derive(Debug, Serialize)]
pub(in crate::cli) struct MemberRow {
    pub(in crate::cli) node: String,
    pub(in crate::cli) role: String,
    pub(in crate::cli) state: String,
    pub(in crate::cli) durable: bool,
    pub(in crate::cli) raft_id: String,
}

#[derive(Debug, Serialize)]
pub(in crate::cli) struct AuditRow {
    pub(in crate::cli) number: u64,
    /// RFC 3339
    pub(in crate::cli) at: String,
    pub(in crate::cli) by: String,
    pub(in crate::cli) what: String,
}

#[derive(Debug, Serialize)]
pub(in crate::cli) struct RestoredRow {
    pub(in crate::cli) group: String,
    pub(in crate::cli) namespaces: u64,
    pub(in crate::cli) keys: u64,
    pub(in crate::cli) leases: u64,
}

/// A backup that is being received.
#[derive(Debug)]
pub(in crate::cli) struct Backup {
    parts: Streaming<v1::BackupPart>,
    timeout: Duration,
}

impl Backup {
    /// Waits for the next part. Returns `None` after the last one.
    pub(in crate::cli) async fn next(&mut self) -> anyhow::Result<Option<Vec<u8>>> {
        match tokio::time::timeout(self.timeout, self.parts.message()).await {
            Ok(part) => Ok(part.map_err(control_error)?.map(|part| part.data.into())),
            Err(_) => anyhow::bail!(timed_out(self.timeout)),
        }
    }
}

impl Control {
    pub(in crate::cli) async fn connect(globals: &Globals) -> anyhow::Result<Self> {
        let connection = connect(globals).await?;
        let client = ControlClient::with_interceptor(connection.channel, Credentials::of(globals)?)
            .max_decoding_message_size(ANSWER_LEN_MAX);
        Ok(Self { client, timeout: globals.timeout, address: connection.address })
    }

    pub(in crate::cli) async fn create_namespace(
        &self,
        name: &str,
        quota: QuotaRow,
    ) -> anyhow::Result<NamespaceRow> {
        let mut client = self.client.clone();
        let request =
            v1::CreateNamespaceRequest { name: name.to_owned(), quota: Some(to_quota(quota)) };
        let made = self.within(client.create_namespace(request)).await;
        Ok(namespace_row(made.context("create namespace")?))
    }

    /// Changes the quota, but only if the namespace still has this revision.
    pub(in crate::cli) async fn update_namespace(
        &self,
        name: &str,
        quota: QuotaRow,
        revision: u64,
    ) -> anyhow::Result<NamespaceRow> {
        let mut client = self.client.clone();
        let quota = Some(to_quota(quota));
        let request = v1::UpdateNamespaceRequest { name: name.to_owned(), quota, revision };
        let made = self.within(client.update_namespace(request)).await;
        Ok(namespace_row(made.context("update namespace")?))
    }

    pub(in crate::cli) async fn delete_namespace(
        &self,
        name: &str,
        contents: bool,
    ) -> anyhow::Result<()> {
        let mut client = self.client.clone();
        let request = v1::DeleteNamespaceRequest { name: name.to_owned(), contents };
        self.within(client.delete_namespace(request)).await.context("delete namespace")?;
        Ok(())
    }

    pub(in crate::cli) async fn namespace(&self, name: &str) -> anyhow::Result<NamespaceRow> {
        let mut client = self.client.clone();
        let request = v1::GetNamespaceRequest { name: name.to_owned() };
        let found = self.within(client.get_namespace(request)).await;
        Ok(namespace_row(found.context("get namespace")?))
    }

    pub(in crate::cli) async fn namespaces(&self) -> anyhow::Result<Vec<NamespaceRow>> {
        let mut client = self.client.clone();
        let (mut rows, mut page_token) = (Vec::new(), String::new());
        loop {
            let request = v1::ListNamespacesRequest { page_size: PAGE_LEN, page_token };
            let listed = self.within(client.list_namespaces(request)).await;
            let listed = listed.context("list namespaces")?;
            rows.extend(listed.namespaces.into_iter().map(namespace_row));
            page_token = listed.next_page_token;
            if page_token.is_empty() {
                return Ok(rows);
            }
        }
    }

    /// Sets the given settings of a topic rule, or removes the rule. Returns the namespace, and the
    /// nodes that don't apply its rules.
    pub(in crate::cli) async fn set_rule(
        &self,
        namespace: &str,
        rule: RawTopicRule,
        remove: bool,
    ) -> anyhow::Result<(NamespaceRow, Vec<String>)> {
        let mut client = self.client.clone();
        let (namespace, rule) = (namespace.to_owned(), Some(to_rule(rule)));
        let request = v1::SetTopicRuleRequest { namespace, rule, remove };
        let timeout = self.timeout.max(RULE_TIMEOUT_MIN);
        let changed = self.within_time(timeout, client.set_topic_rule(request)).await;
        let v1::SetTopicRuleResponse { namespace, not_applied } =
            changed.context("change a topic rule")?;
        Ok((namespace_row(namespace.unwrap_or_default()), not_applied))
    }

    pub(in crate::cli) async fn disconnect_user(
        &self,
        namespace: &str,
        user: &str,
        refuse_for: Duration,
    ) -> anyhow::Result<()> {
        let mut client = self.client.clone();
        let (namespace, user) = (namespace.to_owned(), user.to_owned());
        let refuse_for = refuse_for.try_into().ok();
        let request = v1::DisconnectUserRequest { namespace, user, refuse_for };
        self.within(client.disconnect_user(request)).await.context("disconnect the user")?;
        Ok(())
    }

    /// Returns the key and its text.
    pub(in crate::cli) async fn create_key(
        &self,
        namespace: &str,
        note: &str,
        ends_s: Option<u64>,
        rights: RawRights,
    ) -> anyhow::Result<(ClusterKeyRow, String)> {
        let mut client = self.client.clone();
        let expires = ends_s.map(|ends| (UNIX_EPOCH + Duration::from_secs(ends)).into());
        let request = v1::CreateKeyRequest {
            namespace: namespace.to_owned(),
            note: note.to_owned(),
            expires,
            rights: Some(convert_rights!(rights => v1::Rights {})),
        };
        let made = self.within(client.create_key(request)).await.context("create key")?;
        Ok((key_row(made.key.unwrap_or_default()), made.text))
    }

    pub(in crate::cli) async fn revoke_key(&self, id: &str) -> anyhow::Result<()> {
        let mut client = self.client.clone();
        let request = v1::RevokeKeyRequest { id: id.to_owned() };
        self.within(client.revoke_key(request)).await.context("revoke key")?;
        Ok(())
    }

    /// Lists the keys of a namespace, or all keys if `namespace` is empty.
    pub(in crate::cli) async fn keys(&self, namespace: &str) -> anyhow::Result<Vec<ClusterKeyRow>> {
        let mut client = self.client.clone();
        let (mut rows, mut page_token) = (Vec::new(), String::new());
        loop {
            let namespace = namespace.to_owned();
            let request = v1::ListKeysRequest { namespace, page_size: PAGE_LEN, page_token };
            let listed = self.within(client.list_keys(request)).await.context("list keys")?;
            rows.extend(listed.keys.into_iter().map(key_row));
            page_token = listed.next_page_token;
            if page_token.is_empty() {
                return Ok(rows);
            }
        }
    }

    /// Creates a group, and returns its id.
    pub(in crate::cli) async fn init(&self, from_copy: bool) -> anyhow::Result<String> {
        let mut client = self.client.clone();
        let timeout = self.timeout.max(BOOTSTRAP_TIMEOUT_MIN);
        let request = v1::InitControlRequest { from_copy };
        let created = self.within_time(timeout, client.init_control(request)).await;
        Ok(created.context("create a group")?.group)
    }

    pub(in crate::cli) async fn status(&self) -> anyhow::Result<GroupRow> {
        let mut client = self.client.clone();
        let answer = self.within(client.control_status(v1::ControlStatusRequest {})).await;
        let answer = answer.context("get the status of the group")?;
        let member = |member: v1::ControlMember| MemberRow {
            node: member.node,
            role: member.role,
            state: member.state,
            durable: member.durable,
            raft_id: member.raft_id,
        };
        Ok(GroupRow {
            group: answer.group,
            leader: answer.leader,
            term: answer.term,
            quorum: answer.quorum,
            applied: answer.applied,
            written: answer.written,
            problem: answer.problem,
            members: answer.members.into_iter().map(member).collect(),
        })
    }

    pub(in crate::cli) async fn audit(&self, limit: u32) -> anyhow::Result<Vec<AuditRow>> {
        let mut client = self.client.clone();
        let answer = self.within(client.list_audit(v1::ListAuditRequest { limit })).await;
        let row = |line: v1::AuditLine| AuditRow {
            number: line.number,
            at: line.at.map(|at| at.to_string()).unwrap_or_default(),
            by: line.by,
            what: line.what,
        };
        Ok(answer.context("list the audit log")?.lines.into_iter().map(row).collect())
    }

    pub(in crate::cli) async fn backup(&self) -> anyhow::Result<Backup> {
        let mut client = self.client.clone();
        let parts = self.within(client.backup_control(v1::BackupControlRequest {})).await;
        Ok(Backup { parts: parts.context("save the state of the group")?, timeout: self.timeout })
    }

    pub(in crate::cli) async fn restore(&self, backup: Vec<u8>) -> anyhow::Result<RestoredRow> {
        let mut client = self.client.clone();
        let mut rest = bytes::Bytes::from(backup);
        let parts = std::iter::from_fn(move || {
            let len = rest.len().min(PART_LEN);
            (len > 0).then(|| v1::BackupPart { data: rest.split_to(len) })
        });
        let parts = tokio_stream::iter(parts);
        let timeout = self.timeout.max(3 * BOOTSTRAP_TIMEOUT_MIN);
        let answer = self.within_time(timeout, client.restore_control(parts)).await;
        let v1::RestoreControlResponse { group, namespaces, keys, leases } =
            answer.context("restore a backup")?;
        Ok(RestoredRow { group, namespaces, keys, leases })
    }

    async fn within<T>(
        &self,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> anyhow::Result<T> {
        self.within_time(self.timeout, call).await
    }

    async fn within_time<T>(
        &self,
        timeout: Duration,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> anyhow::Result<T> {
        match tokio::time::timeout(timeout, call).await {
            Ok(answer) => Ok(answer.map_err(control_error)?.into_inner()),
            Err(_) => anyhow::bail!("{}: {}", self.address, timed_out(timeout)),
        }
    }
}
