//! Clients of a simulation of topic rules: an operator, and for each node a stranger who tries to
//! see who is in the closed topic.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::connector::Nodes;
use cluster_tests::rng::{self, Rng};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::{Code, Request, Status};
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;
use waxwing_proto::v1::presence_client::PresenceClient;
use waxwing_rights::AccessPolicy;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};

/// The codes of a node that has the rule, and of one that may lack it.
pub(super) const CLOSED: &str = "topic_off";
pub(super) const UNKNOWN: &str = "rules_unknown";
const TOPIC: &str = "closed:1";
/// The keys of the access file. Only the namespace of the second one has an entry there.
pub(crate) const OF_CLUSTER: u8 = 1;
const OF_FILE: u8 = 2;
/// A change of the rules waits 5 s for the other nodes.
const CHANGE_WITHIN: Duration = Duration::from_secs(9);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Namespace(&'static str),
    /// Closes the topic.
    Rule,
}

/// The answers of a node for both namespaces. An error is its code.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Answers {
    pub(super) of_cluster: Result<(), String>,
    pub(super) of_file: Result<(), String>,
}

/// What the simulation shares with its clients.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The change that the operator tries, until it has succeeded.
    pub(super) change: Cell<Option<Change>>,
    /// The latest answers of each node.
    pub(super) answers: RefCell<BTreeMap<usize, Answers>>,
    pub(super) violations: RefCell<BTreeSet<String>>,
    /// Hash of the order of all answers.
    pub(super) trace: Cell<u64>,
    has_rule: Cell<bool>,
}

/// The access file of all nodes. With its template, a node is ready only with the cluster's rules.
pub(crate) fn access() -> anyhow::Result<Arc<AccessPolicy>> {
    let key = |number: u8, namespace: &str| {
        let (id, text) = generate(&[number; RANDOM_LEN]);
        let hash = KeyHash::of(text.as_bytes());
        format!(
            "[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\nnamespace = \"{namespace}\"\n\
             subscribe = [\"*\"]\npresence = [\"*\"]\nadmin = true\n"
        )
    };
    let namespaces = "[[namespace]]\nname = \"local\"\n[[namespace]]\nname = \"*\"\n";
    let file = key(OF_CLUSTER, "default") + &key(OF_FILE, "local") + namespaces;
    let access = AccessPolicy::parse(&file, &|name, _| Err(name.to_owned()));
    Ok(Arc::new(access.map_err(|errors| anyhow::anyhow!("{errors:?}"))?))
}

pub(crate) fn with_key<T>(number: u8, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let header = format!("Bearer {}", generate(&[number; RANDOM_LEN]).1);
    request.metadata_mut().insert("authorization", header.parse().expect("a key is ASCII"));
    request
}

pub(super) async fn run(nodes: Nodes, progress: Rc<Progress>, mut rng: Rng) -> turmoil::Result {
    let mut strangers = JoinSet::new();
    for node in 0..nodes.names.len() {
        strangers.spawn_local(intrude(nodes.clone(), node, progress.clone(), rng.fork()));
    }
    loop {
        sleep(rng.ms(50..300)).await;
        let Some(change) = progress.change.get() else { continue };
        let storing = store(&nodes, rng.below(super::OLD), change);
        if let Ok(Some(())) = timeout(CHANGE_WITHIN, storing).await {
            progress.has_rule.set(change == Change::Rule);
            progress.change.set(None);
        }
    }
}

/// Returns `None` unless the group has the change, and all nodes apply it.
async fn store(nodes: &Nodes, node: usize, change: Change) -> Option<()> {
    let mut control = ControlClient::new(nodes.connector.connect(node).await.ok()?);
    match change {
        Change::Namespace(name) => {
            let request = v1::CreateNamespaceRequest { name: name.to_owned(), quota: None };
            let error = control.create_namespace(with_key(OF_CLUSTER, request)).await.err();
            error.is_none_or(|error| error.code() == Code::AlreadyExists).then_some(())
        }
        Change::Rule => {
            let (pattern, join) = (TOPIC.to_owned(), Some("off".to_owned()));
            let rule = Some(v1::TopicRule { pattern, join, ..Default::default() });
            let namespace = "default".to_owned();
            let request = v1::SetTopicRuleRequest { namespace, rule, remove: false };
            let set = control.set_topic_rule(with_key(OF_CLUSTER, request)).await.ok()?;
            set.into_inner().not_applied.is_empty().then_some(())
        }
    }
}

async fn intrude(nodes: Nodes, node: usize, progress: Rc<Progress>, mut rng: Rng) {
    loop {
        sleep(rng.ms(20..400)).await;
        if !progress.has_rule.get() {
            continue;
        }
        let Ok(channel) = nodes.connector.connect(node).await else { continue };
        let count = async |key| {
            let mut presence = PresenceClient::new(channel.clone());
            let request = with_key(key, v1::CountRequest { topic: TOPIC.to_owned() });
            let counted = timeout(ANSWER_WITHIN, presence.count(request)).await;
            let counted = counted.unwrap_or_else(|_| Err(Status::deadline_exceeded("")));
            counted.map(drop).map_err(|status| code(&status))
        };
        let answers =
            Answers { of_cluster: count(OF_CLUSTER).await, of_file: count(OF_FILE).await };
        let name = &nodes.names[node];
        let mut violations = progress.violations.borrow_mut();
        if answers.of_cluster.is_ok() {
            violations.insert(format!("{name} lets a client into a topic with join = off"));
        }
        if answers.of_file.as_ref().is_err_and(|code| code == UNKNOWN) {
            violations.insert(format!("{name} refuses a namespace of its access file"));
        }
        progress.trace.set(rng::mix(progress.trace.get() ^ node as u64));
        progress.answers.borrow_mut().insert(node, answers);
    }
}

fn code(status: &Status) -> String {
    let code = status.metadata().get("waxwing-code").and_then(|code| code.to_str().ok());
    code.map_or_else(|| status.code().to_string(), str::to_owned)
}
