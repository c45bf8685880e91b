//! Tests of the commands that send requests to nodes.

use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;

use cluster_tests::cli::{output, run};
use cluster_tests::ports::reserve_tcp;

use crate::mock_nodes::MockNodes;

#[test]
fn unreachable_node_reports_each_attempt_and_a_hint() {
    let port = reserve_tcp().port();
    for command in [
        vec!["members"],
        vec!["status"],
        vec!["health"],
        vec!["leave", "--self"],
        vec!["drain", "--self"],
        vec!["publish", "t", "x"],
    ] {
        let nodes = format!("127.0.0.1:{port},localhost:{port}");
        let ran = run(&[command.as_slice(), &["--node", &nodes]].concat());
        assert_eq!((ran.code, ran.stdout.as_str()), (1, ""), "{command:?}");
        for expected in [
            &format!("127.0.0.1:{port}: connection refused"),
            &format!("localhost:{port}: connection refused"),
            "hint: check that the node is running",
        ] {
            assert!(ran.stderr.contains(expected), "{}", ran.stderr);
        }
    }
    let waited =
        run(&["wait", "--ready", "--timeout", "200ms", "--node", &format!("127.0.0.1:{port}")]);
    assert_eq!(waited.code, 1);
    assert!(waited.stderr.contains("timed out after 200ms"), "{}", waited.stderr);
}

#[test]
fn colours_follow_the_option() {
    let nodes = MockNodes::start();
    let escapes = |args: &[&str]| nodes.run(args).stdout.contains('\u{1b}');
    assert!(!escapes(&["members"]));
    assert!(escapes(&["members", "--color", "always"]));
    assert!(!escapes(&["members", "--color", "never"]));
}

#[test]
fn node_state_is_shown() {
    let nodes = MockNodes::start();
    let members = nodes.run(&["members"]);
    assert_eq!(members.code, 0, "{}", members.stderr);
    assert!(members.stdout.starts_with("NAME  STATE"), "{}", members.stdout);
    assert!(
        members.stdout.contains("a *") && !members.stdout.contains('\u{7}'),
        "{}",
        members.stdout
    );
    let json: serde_json::Value =
        serde_json::from_str(&nodes.run(&["members", "-o", "json"]).stdout).expect("JSON");
    assert_eq!((&json[1]["name"], &json[1]["state"]), (&"b".into(), &"ready".into()));
    assert_eq!(json[1]["addresses"]["grpc"], nodes.addresses[1].to_string());

    let status = nodes.run(&["status"]);
    assert!(
        status.stdout.contains("cluster   test: 2 live members, 2 ready, converged"),
        "{}",
        status.stdout
    );
    assert!(status.stdout.ends_with("\n\nno problems\n"), "{}", status.stdout);
    assert_eq!(nodes.run(&["wait", "--members", "2", "--converged", "--ready"]).code, 0);
    // On a slow machine, the time can end before the node's first answer.
    let waited = ["300ms", "3s", "20s"]
        .into_iter()
        .map(|timeout| nodes.run(&["wait", "--members", "3", "--timeout", timeout]))
        .find(|waited| waited.stderr.contains("2 of 3 members"))
        .expect("the error names the missing members");
    assert_eq!(waited.code, 1);

    assert_eq!(nodes.run(&["health"]).code, 0);
    assert_eq!(nodes.run(&["health", "--ready"]).code, 0);
    let topics = nodes.run(&["topics", "list", "room:"]);
    assert!(
        topics.stdout.contains("room:1") && topics.stdout.contains("1,204"),
        "{}",
        topics.stdout
    );
    assert!(topics.stderr.contains("there are more"), "{}", topics.stderr);
    assert!(nodes.run(&["sessions", "list", "--slow"]).stdout.contains("8.0 MiB"));
    let unknown = nodes.run(&["sessions", "info", "zz"]);
    assert_eq!(unknown.code, 1);
    assert!(unknown.stderr.contains("no session zz"), "{}", unknown.stderr);
}

#[test]
fn name_like_a_pattern_causes_a_hint() {
    let nodes = MockNodes::start();
    for (args, advice) in [
        (["topics", "list", "room:*"], "write the start of the names"),
        (["topics", "info", "room:?"], "waxwing topics list"),
    ] {
        let ran = nodes.run(&args);
        assert!(
            ran.stderr.contains("not a pattern") && ran.stderr.contains(advice),
            "{}",
            ran.stderr
        );
    }
    assert!(!nodes.run(&["topics", "list", "room:"]).stderr.contains("hint"));
}

#[test]
fn watch_repeats_the_requested_output() {
    let nodes = MockNodes::start();
    let watched = |args: &[&str]| {
        let mut child = nodes.command(args).stdout(Stdio::piped()).spawn().expect("run");
        let lines = BufReader::new(child.stdout.take().expect("stdout")).lines();
        let lines: Vec<String> = lines.take(2).map(|line| line.expect("a line")).collect();
        child.kill().expect("kill");
        child.wait().expect("wait");
        lines
    };
    let json = |args: &[&str]| -> Vec<serde_json::Value> {
        watched(args).iter().map(|line| serde_json::from_str(line).expect("JSON")).collect()
    };
    assert!(json(&["members", "-w", "-o", "json"]).iter().all(serde_json::Value::is_array));
    assert!(json(&["status", "-w", "-o", "json"]).iter().all(|all| all.get("cluster").is_some()));
    let table = watched(&["members", "-w"]);
    assert!(table[0].starts_with("NAME") && table[1].starts_with('a'), "{table:?}");
}

#[test]
fn commands_reach_the_requested_node() {
    let nodes = MockNodes::start();
    for (args, target, request) in [
        (vec!["drain", "b", "--grace", "5s", "--wait"], 1, "drain 5"),
        (vec!["drain", "--self", "--wait"], 0, "drain 30"),
        (vec!["drain", "a"], 0, "drain 30"),
        (vec!["leave", "b"], 1, "leave"),
        (vec!["leave", "--self"], 0, "leave"),
        (vec!["join", "10.0.0.5:7401"], 0, "join 10.0.0.5:7401"),
        (vec!["log-level", "debug", "--for", "5m"], 0, "log debug 300"),
        (vec!["sessions", "kill", "s1"], 0, "kill s1"),
    ] {
        let ran = nodes.run(&args);
        assert_eq!(ran.code, 0, "{args:?}: {}", ran.stderr);
        assert_eq!(nodes.take_requests(target), [request], "{args:?}");
        assert_eq!(nodes.take_requests(1 - target), Vec::<String>::new(), "{args:?}");
    }
    let unknown = nodes.run(&["drain", "bb"]);
    assert_eq!(unknown.code, 1);
    assert!(unknown.stderr.contains("knows no member named \"bb\""), "{}", unknown.stderr);

    let steps = nodes.run(&["drain", "b", "--wait", "-o", "json"]);
    let lines: Vec<&str> = steps.stdout.lines().collect();
    assert_eq!(lines.len(), 2, "{}", steps.stdout);
    assert!(lines.iter().all(|line| serde_json::from_str::<serde_json::Value>(line).is_ok()));
}

#[test]
fn key_and_namespace_are_sent_as_metadata() {
    let nodes = MockNodes::start();
    let dir = tempfile::tempdir().expect("a directory");
    let key = dir.path().join("key");
    std::fs::write(&key, "# mine\nsesame\n").expect("write");
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o600)).expect("chmod");
    let by_file =
        nodes.run(&["leave", "--self", "-n", "team-a", "--key-file", key.to_str().unwrap()]);
    assert_eq!(by_file.code, 0, "{}", by_file.stderr);
    assert_eq!(nodes.take_requests(0), ["leave Bearer sesame team-a"]);
    let mut command = nodes.command(&["leave", "--self"]);
    assert_eq!(output(command.env("WAXWING_KEY", "sesame")).code, 0);
    assert_eq!(nodes.take_requests(0), ["leave Bearer sesame"]);
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o644)).expect("chmod");
    let open = nodes.run(&["members", "--key-file", key.to_str().unwrap()]);
    assert_eq!(open.code, 1);
    assert!(
        open.stderr.contains("chmod 600") && !open.stderr.contains("sesame"),
        "{}",
        open.stderr
    );
}
