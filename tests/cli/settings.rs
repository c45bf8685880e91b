//! Tests of settings and of configuration files.

use std::os::unix::fs::PermissionsExt as _;

use cluster_tests::cli::{output, run, run_async, waxwing};
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::until;

#[test]
fn check_config_reports_faults_with_their_lines() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("waxwing.toml");
    let file = path.to_str().expect("text");

    let default = run(&["config", "default"]);
    assert_eq!(default.code, 0);
    std::fs::write(&path, &default.stdout).expect("write");
    let good = run(&["check-config", file]);
    assert_eq!((good.code, good.stdout.as_str()), (0, ""), "{}", good.stderr);
    let keyless = run(&["check-config", file, "--control-keys"]);
    assert!(keyless.code == 0 && keyless.stderr.contains("can't create the first one"));
    let quiet = run(&["check-config", file, "-q"]);
    assert_eq!((quiet.code, quiet.stdout + &quiet.stderr), (0, String::new()));

    std::fs::write(&path, "[limits]\npayloda = 1\nidle = 30\n[listen]\ngrpc = \"0.0.0.0:7400\"\n")
        .expect("write");
    for args in [["check-config", file], ["start", "--config"]] {
        let mut command = waxwing(&args);
        if args[0] == "start" {
            command.arg(file);
        }
        let bad = output(command.env("WAXWING_LIMITS_STREAMS", "0"));
        assert_eq!((bad.code, bad.stdout.as_str()), (64, ""), "{}", bad.stderr);
        for expected in [
            "error: 4 faults",
            &format!("{file}:2: limits.payloda: is unknown; did you mean limits.payload?"),
            &format!("{file}:3: limits.idle: has no unit; write \"30s\""),
            &format!("{file}:5: listen.grpc: 0.0.0.0:7400 is open to other hosts"),
            "WAXWING_LIMITS_STREAMS: limits.streams: is 0; must be 1 to 1000000",
        ] {
            assert!(bad.stderr.contains(expected), "wanted {expected}\n{}", bad.stderr);
        }
    }
    for (text, expected) in [("[log]\nlevel = 7\n", "log.level"), ("limits = [\n", file)] {
        std::fs::write(&path, text).expect("write");
        run(&["check-config", file]).expect_error(64, expected);
    }
}

#[test]
fn waxwing_dev_replaces_no_configured_node() {
    for (value, args, variable, expected) in [
        ("1", vec!["start", "--config", "waxwing.toml"], "WAXWING_NODE", "--config waxwing.toml"),
        ("1", vec!["start", "--name", "a"], "WAXWING_NODE", "another node: --name;"),
        ("1", vec!["start"], "WAXWING_TLS_CERT", "another node: WAXWING_TLS_CERT;"),
        ("yes", vec!["start"], "WAXWING_NODE", "WAXWING_DEV must be 1"),
        ("yes", vec!["dev"], "WAXWING_NODE", "WAXWING_DEV must be 1"),
    ] {
        let mut command = waxwing(&args);
        let ran = output(command.env("WAXWING_DEV", value).env(variable, "a"));
        assert_eq!((ran.code, ran.stdout.as_str()), (64, ""), "{args:?}: {}", ran.stderr);
        assert!(ran.stderr.contains(expected), "wanted {expected}\n{}", ran.stderr);
    }
}

#[test]
fn settings_are_shown_with_sources_and_without_secrets() {
    let dir = tempfile::tempdir().expect("a directory");
    let keys = dir.path().join("gossip.keys");
    std::fs::write(&keys, "canary-canary-canary\n").expect("write");
    std::fs::set_permissions(&keys, std::fs::Permissions::from_mode(0o600)).expect("chmod");
    let show = |args: &[&str]| {
        let mut command = waxwing(&["config", "show", "--name", "n1", "--secret-file"]);
        command.arg(&keys).args(args).env("WAXWING_LIMITS_IDLE", "7s");
        output(&mut command)
    };
    let table = show(&[]);
    assert_eq!(table.code, 0, "{}", table.stderr);
    assert!(!format!("{}{}", table.stdout, table.stderr).contains("canary"));
    let json: serde_json::Value =
        serde_json::from_str(&show(&["-o", "json"]).stdout).expect("JSON");
    let of =
        |key: &str| json.as_array().unwrap().iter().find(|row| row["key"] == key).unwrap().clone();
    assert_eq!(
        of("node.name"),
        serde_json::json!({"key": "node.name", "value": "n1", "from": "--name"})
    );
    assert_eq!(of("limits.idle")["from"], "WAXWING_LIMITS_IDLE");
    assert_eq!(of("limits.payload")["from"], "default");

    std::fs::set_permissions(&keys, std::fs::Permissions::from_mode(0o644)).expect("chmod");
    let open = show(&[]);
    assert_eq!(open.code, 64);
    assert!(
        open.stderr.contains("chmod 600") && !open.stderr.contains("canary"),
        "{}",
        open.stderr
    );
}

#[test]
fn check_config_fails_on_files_that_stop_a_start() {
    let dir = tempfile::tempdir().expect("a directory");
    let place = dir.path().to_str().expect("text");
    for (file, flag, expected) in [
        ("control.redb", "--name=a", "control.redb is not a control store"),
        ("incarnation", "--name=a", "does not hold an incarnation"),
        ("url", "--database-url-file=url", "database.url_file: "),
    ] {
        let path = dir.path().join(file);
        std::fs::write(&path, "other text").expect("write");
        let mut check = waxwing(&["check-config", "--data-dir", place, flag]);
        output(check.current_dir(place)).expect_error(64, expected);
        assert_eq!(std::fs::read_to_string(&path).expect("read"), "other text");
        std::fs::remove_file(path).expect("remove");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_config_reads_store_of_running_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = TestNode::with_config(|config| config.node.data_dir = Some(dir.path().into())).await;
    let data_dir = format!("--data-dir={}", dir.path().display());
    let own = format!("--cluster-name={}", node.status().report().cluster.name);
    let _ = run_async(&["check-config", &data_dir, &own]).await.expect_code(0);
    // The check skips a store that changes meanwhile.
    until("the check reads the store", async || {
        let other = run_async(&["check-config", &data_dir, "--cluster-name=other"]).await;
        other.code == 64 && other.stderr.contains("belongs to the cluster")
    })
    .await;
}

#[test]
fn advertised_hosts_follow_the_certificate() {
    let dir = tempfile::tempdir().expect("a directory");
    let run = |line: &str| {
        output(waxwing(&Vec::from_iter(line.split(' '))).current_dir(dir.path())).expect_code(0)
    };
    let _ = (run("certs ca"), run("certs node a --host a.test"));
    for (ip, grpc, redis, warning) in [
        ("127.0.0.2", "a.test", "a.test:7403", None),
        ("127.0.0.1", "a.test", "", None),
        ("127.0.0.2", "b.test", "", Some("advertise.redis: clients receive 127.0.0.2:7403")),
        ("127.0.0.1", "b.test", "", Some("advertise.grpc: clients receive b.test:7400")),
    ] {
        let shown = run(&format!(
            "config show --tls-cert a.pem --tls-key a.key --listen-grpc {ip}:7400 --listen-redis {ip}:7403 --advertise-grpc {grpc}:7400"
        ));
        assert!(shown.stdout.contains(&format!("redis = \"{redis}\"")), "{shown:?}");
        assert!(
            warning.map_or(shown.stderr.is_empty(), |it| shown.stderr.contains(it)),
            "{shown:?}"
        );
    }
}
