//! Tests of the commands for namespaces, keys and the Raft group.

mod cluster;
mod groups;

use std::path::Path;

use cluster_tests::cli::{self, Output};
use cluster_tests::in_process::TestNode;
use serde_json::{Value, json};
use waxwing_config::Config;
use waxwing_node::NodeHandle;

/// Runs a command. The node continues on other threads.
fn run(node: &NodeHandle, args: &[&str]) -> Output {
    let address = node.bound().grpc.to_string();
    tokio::task::block_in_place(|| cli::run(&[args, &["--node", &address]].concat()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_manage_namespaces_keys_and_backups() {
    let node = TestNode::launch(Config::for_test("a")).await;
    let a = node.handle();
    let waxwing = |line: &str| run(&a, &line.split(' ').collect::<Vec<_>>());
    let created = waxwing("namespace create acme --sessions 5 --publish-rate 5/s -o json");
    assert!(created.stderr.contains("run: waxwing namespace create default"), "{}", created.stderr);
    let created = created.expect_code(0).json();
    assert_eq!((&created["name"], &created["quota"]["sessions"]), (&json!("acme"), &json!(5)));
    assert_eq!(created["quota"]["publish_rate"], "5/s");
    waxwing("namespace create acme").expect_error(1, "there is such a namespace");
    waxwing("namespace create a/b").expect_error(64, "namespace");
    waxwing("namespace create shop --publish-rate fast").expect_error(64, "invalid rate");
    waxwing("namespace update acme").expect_error(64, "nothing to change");
    waxwing("namespace update unknown --sessions 1").expect_error(1, "there is no such namespace");
    let updated = waxwing("namespace update acme --sessions none --payload 64KiB -o json")
        .expect_code(0)
        .json();
    let quota = &updated["quota"];
    assert_eq!(
        (&quota["sessions"], &quota["payload_bytes"], &quota["publish_rate"]),
        (&Value::Null, &json!(65_536), &json!("5/s"))
    );
    let table = waxwing("namespace list");
    assert!(table.stdout.contains("acme") && table.stdout.contains("64.0 KiB"), "{}", table.stdout);
    assert!(waxwing("namespace show acme").stdout.contains("publish rate   5/s"));

    waxwing("key create --publish *").expect_error(1, "waxwing namespace create default");
    waxwing("key create -n acme").expect_error(64, "no rights");
    let key =
        waxwing("key create -n acme --publish room:* --lease job:* --note chat --expires 90d");
    assert!(key.code == 0 && key.stdout.starts_with("wx_"), "{}{}", key.stdout, key.stderr);
    assert_eq!(key.stdout.lines().count(), 1);
    let listed = waxwing("key list -o json").expect_code(0).json();
    let id = listed[0]["id"].as_str().unwrap().to_owned();
    assert!(key.stdout.contains(&format!("wx_{id}_")) && listed[0]["lease"] == json!(["job:*"]));
    assert!(waxwing("key list").stdout.contains("publish room:*; lease job:*"));
    assert_eq!(waxwing("key list -n shop -o json").expect_code(0).json(), json!([]));

    waxwing("namespace delete acme").expect_error(1, "--contents");
    waxwing("namespace delete acme --contents").expect_error(64, "add --yes");

    let status = waxwing("control status -o json").expect_code(0).json();
    assert_eq!((&status["leader"], &status["quorum"]), (&json!("a"), &json!(true)));
    assert!(waxwing("control status").stdout.contains("leader   a, term"));
    waxwing("control init").expect_error(1, "is in the group");
    waxwing("control init --from-copy").expect_error(64, "add --yes");
    waxwing("control init --from-copy --yes").expect_error(1, "has a quorum");
    let audit = waxwing("control audit -o json").expect_code(0).json();
    let last = audit.as_array().unwrap().last().unwrap();
    assert!(last["what"].as_str().unwrap().starts_with("created the key"), "{audit}");
    assert!(last["by"].as_str().unwrap().starts_with("anonymous at"), "{audit}");

    let dir = tempfile::tempdir().unwrap();
    check_backup(&a, &dir.path().join("control.backup")).await;

    assert_eq!(waxwing(&format!("key revoke {id}")).code, 0);
    waxwing(&format!("key revoke {id}")).expect_error(1, "there is no such key");
    assert_eq!(waxwing("namespace delete acme --contents").code, 0, "the namespace is empty");
    assert_eq!(waxwing("namespace list -o json").expect_code(0).json(), json!([]));
}

async fn check_backup(from: &NodeHandle, file: &Path) {
    let file = file.to_str().unwrap();
    let saved = run(from, &["control", "backup", file]);
    assert_eq!(saved.code, 0, "{}", saved.stderr);
    run(from, &["control", "backup", file]).expect_error(1, "already exists");
    run(from, &["control", "restore", file]).expect_error(1, "is not empty");
    let other = TestNode::launch(Config::for_test("b")).await;
    let other = other.handle();
    let broken = format!("{file}.broken");
    let mut bytes = std::fs::read(file).unwrap();
    bytes[40] ^= 1;
    std::fs::write(&broken, &bytes).unwrap();
    run(&other, &["control", "restore", &broken]).expect_error(1, "checksum");
    run(&other, &["control", "restore", "/dev/null"]).expect_error(1, "is not a backup");
    let restored = run(&other, &["control", "restore", file, "-o", "json"]).expect_code(0).json();
    assert_eq!((&restored["namespaces"], &restored["keys"]), (&json!(1), &json!(1)));
    for list in [&["key", "list", "-o", "json"][..], &["namespace", "list", "-o", "json"]] {
        assert_eq!(run(&other, list).expect_code(0).json(), run(from, list).expect_code(0).json());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn change_warns_if_no_node_stores_it_on_disk() {
    let dir = tempfile::tempdir().unwrap();
    for data_dir in [None, Some(dir.path().to_owned())] {
        let mut config = Config::for_test("a");
        config.node.data_dir.clone_from(&data_dir);
        let node = TestNode::launch(config).await;
        for change in [&["namespace", "create", "acme"][..], &["disconnect", "ann", "-n", "acme"]] {
            let changed = run(&node, change);
            assert_eq!(changed.code, 0, "{}", changed.stderr);
            assert_eq!(
                changed.stderr.contains("--data-dir"),
                data_dir.is_none(),
                "{}",
                changed.stderr
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn change_without_quorum_fails_with_hint() {
    let mut config = Config::for_test("a");
    config.cluster.expect = 3;
    let node = TestNode::launch(config).await;
    let a = node.handle();
    let failed = run(&a, &["namespace", "create", "acme"]);
    // This text is from the node, so the node has answered before the command's timeout.
    failed.expect_error(1, "publish, subscribe and presence still work");
    failed.expect_error(1, "waxwing control status");
    assert_eq!(run(&a, &["publish", "room:1", "hello"]).code, 0);
    let status = run(&a, &["control", "status"]);
    assert!(status.stdout.contains("group    none yet"), "{}", status.stdout);
    // `control init` starts the group without the missing nodes.
    let group = run(&a, &["control", "init", "-o", "json"]).expect_code(0).json();
    assert_eq!(group["group"].as_str().unwrap().len(), 32);
    assert_eq!(run(&a, &["namespace", "create", "acme"]).code, 0);
}
