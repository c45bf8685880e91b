//! Tests of settings and of configuration files.

use std::os::unix::fs::PermissionsExt as _;

use cluster_tests::cli::{output, run, waxwing};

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
