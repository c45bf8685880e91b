//! Tests that open the files of earlier releases. `testdata/released` has a folder for each
//! release. Its `facts.json` has what the release reported about the files.

mod app;

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cluster_tests::cli;
use cluster_tests::in_process::{Cluster, TestNode, wait_for_quorum};
use cluster_tests::wait::until;
use openraft::storage::{RaftLogStorage as _, RaftStateMachine as _};
use openraft::{RaftLogReader as _, Vote};
use serde_json::Value;
use tempfile::TempDir;
use tokio::sync::watch;
use waxwing_base::types::{ClusterName, Namespace};
use waxwing_config::Config;
use waxwing_control::model::ControlState;
use waxwing_control::raft::store::{FILE, Store};
use waxwing_node::NodeHandle;
use waxwing_rights::access::AuthError;
use waxwing_rights::bucket::Rate;
use waxwing_rights::{AccessPolicy, Quota};

#[allow(dead_code, unused_imports, reason = "this code only has to compile")]
#[path = "../../testdata/released/clients.rs"]
mod rust_clients;

/// Unpacked copy of one folder of a release. Only the owner can read the files, as nodes require.
/// Git doesn't keep these permissions.
struct ReleasedFiles {
    folder: TempDir,
    from: PathBuf,
    facts: Value,
}

impl ReleasedFiles {
    fn of(from: PathBuf) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for entry in fs::read_dir(&from).unwrap() {
            let entry = entry.unwrap();
            let mut to = folder.path().join(entry.file_name());
            let mut bytes = fs::read(entry.path()).unwrap();
            if to.extension().is_some_and(|extension| extension == "zst") {
                to.set_extension("");
                bytes = zstd::decode_all(&*bytes).unwrap();
            }
            fs::write(&to, bytes).unwrap();
            fs::set_permissions(&to, Permissions::from_mode(0o600)).unwrap();
        }
        let facts = fs::read(folder.path().join("facts.json")).unwrap();
        Self { folder, from, facts: serde_json::from_slice(&facts).unwrap() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn name(&self) -> &str {
        self.facts["node"].as_str().unwrap()
    }

    /// Returns the Raft id of a member.
    fn raft_id(&self, node: &Value) -> u64 {
        let members = self.facts["control"]["members"].as_array().unwrap();
        let member = members.iter().find(|member| member["node"] == *node).unwrap();
        u64::from_str_radix(member["raft_id"].as_str().unwrap(), 16).unwrap()
    }

    fn config(&self) -> Config {
        let mut config = Config::for_test(self.name());
        config.node.data_dir = Some(self.folder.path().to_owned());
        config
    }

    fn access(&self) -> AccessPolicy {
        let text = fs::read_to_string(self.path("access.toml")).unwrap();
        let read = |name: &str, _| fs::read_to_string(self.path(name)).map_err(|e| e.to_string());
        AccessPolicy::parse(&text, &read).unwrap()
    }

    /// Runs a command in the folder of the files.
    fn run(&self, arguments: &[&str]) -> cli::Output {
        let mut command = cli::waxwing(&[&["-o", "json"], arguments].concat());
        cli::output(command.current_dir(self.folder.path()))
    }

    /// Returns the JSON output of a command that must succeed.
    fn command(&self, arguments: &[&str]) -> Value {
        self.run(arguments).expect_code(0).json()
    }
}

/// Returns copies of the folders with this name, one for each release that has it.
fn copies(name: &str) -> Vec<ReleasedFiles> {
    let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/released");
    let releases = fs::read_dir(releases).unwrap().map(|entry| entry.unwrap().path());
    let folders = releases.map(|release| release.join(name)).filter(|folder| folder.is_dir());
    let copies: Vec<_> = folders.map(ReleasedFiles::of).collect();
    assert!(!copies.is_empty());
    copies
}

/// Checks that `current` has all recorded values. Objects can have additional fields.
#[track_caller]
fn check(current: &Value, recorded: &Value, at: &str) {
    match (current, recorded) {
        (Value::Object(current), Value::Object(recorded)) => {
            for (name, value) in recorded {
                check(current.get(name).unwrap_or(&Value::Null), value, &format!("{at}.{name}"));
            }
        }
        (Value::Array(current), Value::Array(recorded)) => {
            assert_eq!(current.len(), recorded.len(), "{at}: {current:?}");
            for (index, (current, recorded)) in current.iter().zip(recorded).enumerate() {
                check(current, recorded, &format!("{at}[{index}]"));
            }
        }
        _ => assert_eq!(current, recorded, "{at}"),
    }
}

#[tokio::test]
async fn store_reads_raft_state_of_release() {
    for name in ["data/alone", "data/a", "data/b", "data/c"] {
        for copy in copies(name) {
            let at = copy.from.display();
            let control = &copy.facts["control"];
            let cluster = ClusterName::parse("waxwing").unwrap();
            let mut store = Store::open(&copy.path(FILE), &cluster, 0).unwrap();
            let identity = store.identity().clone();
            assert_eq!(identity.raft_id, copy.raft_id(&copy.facts["node"]), "{at}");
            assert_eq!(control["group"], identity.group.unwrap().to_string(), "{at}");

            let (mut log, mut machine, state) = store.split(watch::Sender::default());
            let term = control["term"].as_u64().unwrap();
            let vote = Vote::new_committed(term, copy.raft_id(&control["leader"]));
            assert_eq!(log.read_vote().await.unwrap(), Some(vote), "{at}");
            let purged = log.get_log_state().await.unwrap().last_purged_log_id;
            let snapshot = machine.get_current_snapshot().await.unwrap();
            let is_compacted = name != "data/alone";
            assert_eq!(
                (purged.is_some(), snapshot.is_some()),
                (is_compacted, is_compacted),
                "{at}"
            );

            let first = machine.applied_state().await.unwrap().0.map_or(0, |last| last.index + 1);
            let last = control["applied"].as_u64().unwrap();
            machine.apply(log.try_get_log_entries(first..=last).await.unwrap()).await.unwrap();
            assert_eq!(state.applied(), last, "{at}");
            let backup = fs::read(copy.path("control.backup")).unwrap();
            let state = state.state();
            assert_eq!(*state, ControlState::from_snapshot(&backup).unwrap(), "{at}");
            // The release can read what this version writes.
            assert!(state.to_snapshot().unwrap() == backup, "{at}: other bytes");
        }
    }
}

/// Checks what a node reports about namespaces, keys, leases and its group.
async fn check_node(copy: &ReleasedFiles, node: &NodeHandle) {
    // A killed node can have a quorum before it has applied the last entries of its log again.
    let last = copy.facts["control"]["applied"].as_u64().unwrap();
    until("the node has a quorum and has applied its log", async || {
        node.control().report().group.is_some_and(|group| group.quorum && group.applied >= last)
    })
    .await;
    let address = node.bound().grpc.to_string();
    let run = |arguments: &str| {
        let arguments: Vec<_> = arguments.split(' ').chain(["--node", &address]).collect();
        copy.command(&arguments)
    };
    for (name, arguments) in [
        ("namespaces", "namespace list"),
        ("keys", "key list"),
        ("leases", "lease list"),
        ("leases_of_acme", "-n acme lease list"),
        ("audit", "control audit --limit 1000"),
    ] {
        let mut recorded = copy.facts[name].clone();
        // Sessions don't outlive their node, so the state of their leases has changed.
        let leases = recorded.get_mut("leases").and_then(Value::as_array_mut);
        for lease in leases.into_iter().flatten() {
            let lease = lease.as_object_mut().unwrap();
            if !lease["session"].is_null() {
                lease.retain(|field, _| field != "state" && field != "node");
            }
        }
        check(&run(arguments), &recorded, &format!("{}: {name}", copy.from.display()));
    }
    let current = run("control status");
    assert_eq!(current["group"], copy.facts["control"]["group"]);
    let ids = |status: &Value| -> BTreeMap<String, Value> {
        let members = status["members"].as_array().unwrap().iter();
        members.map(|row| (row["node"].to_string(), row["raft_id"].clone())).collect()
    };
    assert_eq!(ids(&current), ids(&copy.facts["control"]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_reads_data_directory_of_release() {
    for copy in copies("data/alone") {
        let node = TestNode::launch(copy.config()).await;
        check_node(&copy, &node).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn group_reads_data_directories_of_release() {
    let of_nodes = ["data/a", "data/b", "data/c"].map(copies);
    for release in 0..of_nodes[0].len() {
        let cluster = Cluster::of(of_nodes.iter().map(|copies| copies[release].config())).await;
        for copies in &of_nodes {
            let node = cluster.node(copies[release].name());
            check_node(&copies[release], &node).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_restores_backup_of_release() {
    for copy in ["data/alone", "data/a"].into_iter().flat_map(copies) {
        let node = TestNode::launch(Config::for_test("new")).await;
        let node = node.handle();
        wait_for_quorum(&node).await;
        let address = node.bound().grpc.to_string();
        copy.command(&["control", "restore", "control.backup", "--node", &address]);
        for (name, arguments) in [("namespaces", "namespace"), ("keys", "key"), ("leases", "lease")]
        {
            let current = copy.command(&[arguments, "list", "--node", &address]);
            let recorded = &copy.facts[name];
            // A restored lease is new to the group, and expires unless its holder renews it. The
            // test therefore compares only the number of leases.
            if name == "leases" {
                assert_eq!(current["total"], recorded["total"]);
            } else {
                check(&current, recorded, &format!("{}: {name}", copy.from.display()));
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rules_refusals_and_positions_of_release_apply() {
    for copy in copies("rules") {
        let has_store = copy.path("history.redb").exists();
        let mut config = copy.config();
        config.security.access = Some(Arc::new(copy.access()));
        config.security.control_keys = true;
        let node = TestNode::ready(config).await;
        wait_for_quorum(&node).await;
        let address = node.bound().grpc.to_string();
        let since = copy.facts["position"].as_str().unwrap();
        let read = |token, topic| {
            copy.run(&["history", topic, "--since", since, "--key-file", token, "--node", &address])
        };
        // The release had not saved that its last entry is committed. The new leader commits it.
        until("the refusal applies", async || read("mallory.jwt", "room:1").code != 0).await;
        // The topic has history, and the position names a start of a node that has ended.
        assert_eq!(read("alice.jwt", "room:1").expect_code(0).json()["reason"], "unknown_start");
        read("alice.jwt", "room:old").expect_error(1, "this topic is off");
        read("mallory.jwt", "room:1").expect_error(1, "disconnected this user");
        if has_store {
            let read = ["history", "room:stored", "--key-file", "alice.jwt", "--node", &address];
            assert_eq!(copy.command(&read)["messages"][0]["payload"], "kept");
        }
    }
}

#[test]
fn access_file_of_release_accepts_its_keys() {
    for copy in copies("access") {
        let facts = &copy.facts;
        check(&copy.command(&["key", "list", "--file", "access.toml"]), &facts["keys"], "keys");
        let access = copy.access();
        for key in facts["made"].as_array().unwrap() {
            let grant = access.authenticate(key["key"].as_str().unwrap().as_bytes(), 0).unwrap();
            assert_eq!(key["id"], grant.principal.to_string().replace("key ", ""));
            assert_eq!(key["namespace"], grant.namespace.as_str());
        }
        for recorded in facts["tokens"].as_array().unwrap() {
            let file = recorded["file"].as_str().unwrap();
            check(&copy.command(&["token", "inspect", file])["claims"], &recorded["claims"], file);
            let token = fs::read_to_string(copy.path(file)).unwrap();
            let authenticate = |at: u64| access.authenticate(token.trim().as_bytes(), at);
            let expiry = recorded["claims"]["exp"].as_u64().unwrap();
            let namespace = recorded["claims"]["namespace"].as_str().unwrap_or("default");
            assert_eq!(authenticate(expiry - 1).unwrap().namespace.as_str(), namespace, "{file}");
            assert_eq!(authenticate(expiry), Err(AuthError::Expired), "{file}");
        }
        for row in facts["quotas"].as_array().unwrap() {
            let name = row["name"].as_str().unwrap().replace('*', "x");
            let quota = access.quotas().of(&Namespace::parse(&name).unwrap()).unwrap();
            assert_eq!(**quota, quota_of(row), "{name}");
        }
    }
}

fn quota_of(row: &Value) -> Quota {
    let size = |name: &str| row[name].as_u64().map(|size| usize::try_from(size).unwrap());
    let rate = |rate: &str, burst: &str| {
        let per_second = row[rate].as_u64()?;
        Some(Rate { per_second, burst: row[burst].as_u64().unwrap() })
    };
    Quota {
        sessions: row["sessions"].as_u64(),
        subscriptions: row["subscriptions"].as_u64(),
        topics: row["topics"].as_u64(),
        presences: size("presences"),
        publish: rate("publish_rate", "publish_burst"),
        publish_bytes: rate("publish_bytes", "publish_bytes_burst"),
        payload: size("payload"),
        patterns: row["patterns"].as_bool().unwrap(),
        rules: None,
    }
}

#[test]
fn settings_and_certificates_of_release_are_unchanged() {
    for copy in copies("settings") {
        let settings = copy.command(&["config", "show", "--config", "waxwing.toml"]);
        let current: BTreeMap<_, _> =
            settings.as_array().unwrap().iter().map(|row| (row["key"].to_string(), row)).collect();
        for recorded in copy.facts["settings"].as_array().unwrap() {
            let mut expected = recorded.clone();
            // The changelog of 0.6.0 raises this default.
            if expected["key"] == "limits.web_channels" && expected["from"] == "default" {
                expected["value"] = 1_000.into();
            }
            check(current[&recorded["key"].to_string()], &expected, "settings");
        }
        let certificates = copy.command(&["certs", "show", "ca.pem", "a.pem", "backend.pem"]);
        let mut recorded = copy.facts["certificates"].clone();
        for certificate in recorded.as_array_mut().unwrap() {
            certificate.as_object_mut().unwrap().remove("days_left");
        }
        check(&certificates, &recorded, "certificates");
    }
}
