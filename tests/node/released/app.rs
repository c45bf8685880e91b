//! Tests that open an application of each release: its file, deployments, keys and seals.

use std::fs;
use std::process::Command;

use cluster_tests::cli;
use cluster_tests::live::{Page, merge, sign};
use cluster_tests::ports::{Ports, reserve_tcp};
use cluster_tests::process::Process;
use cluster_tests::wait::eventually;
use serde_json::{Value, json};

use super::{ReleasedFiles, check, copies};
use crate::backend::Backend;
use crate::rights::tokens::now_s;

fn applications() -> impl Iterator<Item = ReleasedFiles> {
    copies("app").into_iter().inspect(|copy| {
        let mut tar = Command::new("tar");
        tar.args(["--no-same-owner", "-xf", "deployments.tar"]).current_dir(copy.folder.path());
        let _ = cli::output(&mut tar).expect_code(0);
    })
}

/// Returns a command for a node, with the files that `apply.sh` would install for it.
fn node_command(copy: &ReleasedFiles, platform: &str, name: &str) -> Command {
    let applied = copy.path(platform).join("applied/nodes");
    let mut command = cli::waxwing(&[name, "--data-dir", "."]);
    command.arg("--app-file").arg(applied.join("waxwing.app.toml"));
    command.arg("--secret-file").arg(applied.join("cluster.secret"));
    command.current_dir(copy.folder.path());
    command
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// Replaces `${NAME:-DEFAULT}` with the default, as Compose does for an unset variable.
fn interpolate(value: &str) -> &str {
    let variable = value.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    variable.and_then(|it| it.split_once(":-")).map_or(value, |(_, default)| default)
}

/// Returns a node's variables, and writes the number of nodes to the file `expect`.
/// Since 0.6.0, Kubernetes provides that number from a `ConfigMap`, as a variable and as a file.
fn variables<'a>(copy: &ReleasedFiles, facts: &'a Value) -> Vec<(&'a str, &'a str)> {
    const NODES: &str = "3";
    fs::write(copy.path("expect"), NODES).unwrap();
    let resolve = |value| match value {
        "$(NODES)" => NODES,
        "/etc/size/expect" => "expect",
        other => interpolate(other),
    };
    let variables = facts["variables"].as_object().unwrap();
    variables.iter().map(|(name, value)| (name.as_str(), resolve(text(value)))).collect()
}

#[test]
fn deployments_of_release_keep_keys_and_settings() {
    for copy in applications() {
        for (platform, facts) in copy.facts["deployments"].as_object().unwrap() {
            let _ = copy.run(&["app", "prepare", "--dir", platform]).expect_code(0);
            for name in ["env", "show"] {
                let at = format!("{}: {platform}", copy.from.display());
                check(&copy.command(&["app", name, "--dir", platform]), &facts[name], &at);
            }
            let mut command = node_command(&copy, platform, "check-config");
            command.envs(variables(&copy, facts));
            let _ = cli::output(command.env("APP_URL", "https://localhost")).expect_code(0);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backend_and_live_page_of_release_continue() {
    for copy in applications() {
        let app = &copy.facts["deployments"]["compose"]["show"];
        let secrets = [text(&app["handler_secret"]).to_owned()];
        let backend = Backend::start_raw(reserve_tcp(), &secrets, |call| async move {
            (200, json!({ "html": call["state"].to_string() }).to_string().into_bytes())
        })
        .await;
        let (ports, web) = (Ports::reserve(), reserve_tcp());
        let mut start = node_command(&copy, "compose", "start");
        start.args(["--name", "a", "--exit-with-parent"]).env("WAXWING_TLS_DERIVE", "true");
        start.env("APP_URL", format!("http://{}", backend.address()));
        for (port, address) in
            [("grpc", ports.grpc), ("peer", ports.peer), ("http", ports.http), ("web", web)]
        {
            start.arg(format!("--listen-{port}={address}"));
        }
        let _node = Process::run(start, &copy.path("log")).unwrap();

        // The backend has only the key and the authority that the release derived.
        let variable = text(&copy.facts["deployments"]["compose"]["env"]["WAXWING_APP"]);
        let addresses: Vec<_> = app["grpc"].as_array().unwrap().iter().map(text).collect();
        let variable = variable.replace(&addresses.join("+"), &ports.grpc.to_string());
        let mut publish = cli::waxwing(&["publish", "room:1", "hello"]);
        publish.env("WAXWING_APP", variable);
        eventually("the backend publishes", async || match cli::output(&mut publish) {
            output if output.code == 0 => Ok(()),
            output => Err(format!("{output:?}\n{:?}", fs::read_to_string(copy.path("log")))),
        })
        .await;

        let mut claims = copy.facts["claims"].clone();
        merge(&mut claims, json!({ "iat": now_s(), "exp": now_s() + 3_600 }));
        let token = sign(text(&app["token_secret"]), &claims);
        let mut page = Page::connect(web).await;
        assert_eq!(page.join_with(&token, json!({ "seal": copy.facts["seal"] })).await, Ok(()));
        assert_eq!(page.html, copy.facts["state"].to_string());
    }
}
