//! Tests of the rules and quotas that a developer sets on `waxwing dev` without an application's
//! file.

use cluster_tests::cli;
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::until;

use super::{Dev, call, demo_token};

async fn run(node: &str, command: &str) -> cli::Output {
    let args: Vec<&str> = ["--node", node].into_iter().chain(command.split(' ')).collect();
    cli::run_async(&args).await
}

#[tokio::test]
async fn open_cluster_applies_rules_and_quotas() {
    let mut dev = Dev::start();
    dev.rows().await;
    let node = dev.at(0).to_string();
    let create = "namespace create default --payload 64";
    until("the namespace exists", async || run(&node, create).await.code == 0).await;
    for rule in ["room:* --history 10", "closed --join off"] {
        let set = run(&node, &format!("namespace rule default {rule}")).await.expect_code(0);
        assert!(!set.stderr.contains("do not apply"), "{}", set.stderr);
    }
    for topic in ["room:1", "history:1"] {
        assert_eq!(run(&node, &format!("publish {topic} hello")).await.code, 0);
        assert!(run(&node, &format!("history {topic}")).await.stdout.contains("hello"), "{topic}");
    }
    assert_ne!(run(&node, &format!("publish room:1 {}", "x".repeat(65))).await.code, 0);

    let ann = demo_token(&dev, "user=ann").await;
    let tenant = demo_token(&dev, "user=ann&namespace=tenant-7").await;
    let closed = "GET /v1/topics/closed/presence";
    for (offset, token, expected) in [(12, "", 403), (24, &*ann, 403), (24, &tenant, 200)] {
        assert_eq!(call(dev.at(offset), closed, token, "").await.0, expected, "port {offset}");
    }
    let history = "GET /v1/topics/history:1/history";
    assert!(call(dev.at(4), history, &ann, "").await.1.contains("hello"));
    let (status, of_tenant) = call(dev.at(4), history, &tenant, "").await;
    assert!(status == 200 && !of_tenant.contains("hello"), "{of_tenant}");

    for keys in ["k1", "k2", "k3", "r1"] {
        dev.keys(keys).await;
    }
    dev.expect_line("node a is ready").await;
    until("the rule is back", async || call(dev.at(4), closed, &ann, "").await.0 == 403).await;
    dev.quit().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_keys_reports_changes_without_effect() {
    let node = TestNode::start().await;
    let node = node.bound().grpc.to_string();
    for (command, expected) in [
        ("namespace create default --sessions 1", "this change has no effect"),
        ("namespace rule default room --join off", "do not apply the rules"),
        ("key create --publish room", "this key has no effect"),
    ] {
        let output = run(&node, command).await.expect_code(0);
        assert!(output.stderr.contains(expected), "{command}: {}", output.stderr);
    }
}
