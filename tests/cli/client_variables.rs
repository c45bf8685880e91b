//! Tests of commands with the variables of the clients.

use cluster_tests::cli::{output, run, waxwing};
use cluster_tests::in_process::TestNode;
use waxwing_config::Config;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn variables_apply_only_where_command_would_fail() {
    let dir = tempfile::tempdir().expect("a directory");
    let place = dir.path().to_str().expect("text");
    for arguments in [&["ca"][..], &["node", "a"]] {
        let _ = run(&[&["certs"], arguments, &["--dir", place]].concat()).expect_code(0);
    }
    let mut config = Config::for_test("a");
    (config.tls.cert, config.tls.key) =
        (Some(dir.path().join("a.pem")), Some(dir.path().join("a.key")));
    config.tls = config.reload_tls().expect("the certificate is valid");
    let nodes = [TestNode::ready(config).await, TestNode::start().await];
    let [secured, plain] = nodes.each_ref().map(|node| node.bound().grpc.to_string());
    for variables in [
        vec![("WAXWING_NODES", &secured)],
        vec![("WAXWING_NODE", &secured)],
        vec![("WAXWING_NODE", &plain), ("WAXWING_NODES", &"127.0.0.1:1".to_owned())],
    ] {
        let mut command = waxwing(&["members"]);
        let ran =
            output(command.envs(variables.clone()).env("WAXWING_CA", dir.path().join("ca.pem")));
        assert_eq!(ran.code, 0, "{variables:?}: {}", ran.stderr);
    }
    let ran = output(waxwing(&["health"]).env("WAXWING_NODES", &plain));
    assert!(ran.code != 0 && ran.stderr.contains("127.0.0.1:7400"), "{}", ran.stderr);
}
