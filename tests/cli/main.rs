//! Runs the real program, and checks its output and exit codes. A mock service stands in for the
//! nodes.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod access;
mod certificates;
mod client_variables;
mod handlers;
mod history;
mod init;
mod mock_nodes;
mod new;
mod nodes;
mod operators;
mod settings;

use std::process::Stdio;

use cluster_tests::cli::{Output, run, waxwing};

#[test]
fn help_and_version_go_to_stdout() {
    for (args, expected) in [
        (vec!["--help"], "Usage: waxwing"),
        (vec!["help"], "Usage: waxwing"),
        (vec!["help", "start"], "WAXWING_LIMITS_PAYLOAD"),
        (vec!["help", "job", "add"], "--tls-ca"),
        (vec!["start", "-h"], "waxwing start --name a"),
        (vec!["drain", "--help"], "waxwing drain b --wait"),
        (vec!["dev", "--help"], "+ 6"),
        (vec!["--version"], "waxwing 0."),
    ] {
        let ran = run(&args);
        assert_eq!((ran.code, ran.stderr.as_str()), (0, ""), "{args:?}");
        assert!(ran.stdout.contains(expected), "{args:?}: {}", ran.stdout);
    }
    assert!(!run(&["help", "start"]).stdout.contains("--dial"), "--dial is hidden");
}

#[test]
fn help_flag_shows_only_own_options() {
    for (command, own, lines_max) in [
        ("new", "--client <PATH>", 40),
        ("job add", "--key", 90),
        ("start", "--join", 110),
        ("database migrate", "--database <URL>", 60),
        ("wait", "--timeout <TIME>", 60),
        ("reload", "--pid", 40),
        ("config show", "--config", 40),
    ] {
        let help = run(&[command.split(' ').collect(), vec!["--help"]].concat()).stdout;
        assert!(help.contains(own) && help.lines().count() <= lines_max, "{help}");
        assert!(help.contains(&format!("`waxwing help {command}`")), "{help}");
        assert!(!help.contains("--tls-ca") && !help.contains("--limits-payload"), "{help}");
    }
}

#[test]
fn wrong_arguments_exit_with_64() {
    for (args, expected) in [
        (vec!["nonsense"], "unrecognized subcommand"),
        (vec!["member"], "members"),
        (vec!["members", "--wtch"], "--watch"),
        (vec!["start", "--limits-paylod", "1"], "--limits-payload"),
        (vec!["drain", "b", "--self"], "cannot be used with"),
        (vec!["members", "--node", "a:b"], "the port must be 1 to 65535"),
        (vec!["start", "--threads", "0"], "must be 1 to 1024"),
        (vec!["subscribe", "room:1", "--count", "0"], "0 is not in 1.."),
        (vec!["log-level", "inof"], "did you mean info?"),
        (vec!["start", "--listen-grpc", "not an address"], "not an address"),
        (vec!["start", "--name", "with space"], "with space"),
        (vec!["check-config", "/no/such/file.toml"], "/no/such/file.toml"),
        (vec!["check-config", "--listen-grpc", "0.0.0.0:0"], "insecure"),
        (vec!["publish"], "TOPIC"),
        (vec![], "Usage: waxwing"),
    ] {
        let ran = run(&args);
        assert_eq!((ran.code, ran.stdout.as_str()), (64, ""), "{args:?}: {}", ran.stderr);
        assert!(ran.stderr.contains(expected), "{args:?}: {}", ran.stderr);
    }
}

#[test]
fn completions_exist_for_each_shell() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let ran = run(&["completions", shell]);
        assert_eq!((ran.code, ran.stderr.as_str()), (0, ""), "{shell}");
        assert!(ran.stdout.contains("check-config"), "{shell}");
    }
    assert_eq!(run(&["completions", "tcsh"]).code, 64);
}

#[test]
fn closed_pipe_is_not_an_error() {
    let mut child = waxwing(&["completions", "zsh"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("run");
    drop(child.stdout.take());
    let ran = Output::from(child.wait_with_output().expect("wait"));
    assert_eq!((ran.code, ran.stderr.as_str()), (0, ""));
}

#[test]
fn unoptimized_program_warns_outside_of_dev() {
    // Each command fails after its warning: `start` can't listen, and `bench` can't connect.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let used = listener.local_addr().unwrap().to_string();
    let closed = format!("127.0.0.1:{}", cluster_tests::ports::reserve_row(1));
    for (args, address, warns) in [
        (&["start", "--listen-grpc"][..], &used, cfg!(debug_assertions)),
        (&["bench", "pubsub", "--node"], &closed, cfg!(debug_assertions)),
        (&["start", "--development", "--listen-grpc"], &used, false),
    ] {
        let Output { stderr, .. } = run(&[args, &[address.as_str()]].concat());
        assert!(stderr.contains(address), "{args:?}: {stderr}");
        assert_eq!(stderr.contains("not optimized"), warns, "{args:?}: {stderr}");
    }
}
