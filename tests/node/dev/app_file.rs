//! Tests of `waxwing dev` with an application's file.

use std::fs;

use cluster_tests::cli;
use cluster_tests::http::exchange;
use nix::unistd::Pid;
use waxwing_base::app::AppVariable;
use waxwing_base::dotenv;

use super::{Dev, call, demo_token, wait_for_exit};

const FILE: &str = "waxwing.app.toml";
const APP: &str =
    "[[app]]\nname = \"shop\"\norigins = [\"${APP_URL}\", \"https://shop.example\"]\n";
const CLOSED: &str = "[[app.rule]]\npattern = \"room\"\njoin = \"off\"\n";
const WHO: &str = "GET /v1/topics/room/presence";

fn folder(app: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(FILE), app).unwrap();
    folder
}

#[tokio::test]
async fn backend_gets_the_ports_and_ends_with_dev() {
    let folder = folder(APP);
    let script = "echo backend $$ $WAXWING_APP; exec sleep 600";
    let mut dev = Dev::start_in(folder.path(), &["--nodes", "1", "--", "sh", "-c", script]);
    let printed = dev.printed("backend ").await;
    let (pid, app) = printed.split_once(' ').unwrap();
    let app = AppVariable::parse(app).unwrap();
    assert_eq!(app.http, [dev.at(2).to_string()]);
    assert_eq!(app.pages, [format!("http://{}", dev.at(4))]);
    dev.quit().await;
    wait_for_exit(Pid::from_raw(pid.parse().unwrap())).await;
}

#[tokio::test]
async fn failed_backend_ends_dev() {
    for (program, expected) in [("false", "the backend ended"), ("./missing", "start ./missing")] {
        let folder = folder(APP);
        let mut dev = Dev::start_in(folder.path(), &["--nodes", "1", "--", program]);
        dev.expect_line(expected).await;
        assert_eq!(dev.wait().await.code(), Some(1));
    }
}

#[tokio::test]
async fn fresh_clone_runs_with_keys() {
    let folder = folder(APP);
    let mut dev = Dev::start_in(folder.path(), &[]);
    dev.expect_line("WAXWING_DEV_SECRET").await;
    let rows = dev.rows().await;
    let app = AppVariable::parse(&dev.printed("  export ").await).unwrap();
    let token = dev.printed("  token ").await;
    assert_eq!(app.pages, [format!("http://{}", dev.at(4))]);

    let run = |args: &[&str], dir: &std::path::Path| {
        cli::output(cli::waxwing(args).current_dir(dir).env("WAXWING_APP", app.expose()))
    };
    let other = tempfile::tempdir().unwrap();
    fs::write(other.path().join(".env"), format!("WAXWING_DEV_SECRET={}", "ab".repeat(20)))
        .unwrap();
    for args in [&["status"][..], &["why", "ann"]] {
        let _ = run(args, folder.path()).expect_code(0);
        run(args, other.path()).expect_error(1, "in the folder of waxwing dev");
    }

    let env = fs::read_to_string(folder.path().join(".env")).unwrap();
    let secret = dotenv::get(&env, dotenv::DEV_SECRET).unwrap();
    let flags = cluster_tests::process::command_line(&rows[0][2]);
    assert!(!flags.contains(secret), "a node has the secret in its flags");

    let (key, demo) = (app.key(), demo_token(&dev, "user=ann&namespace=waxwing-demo").await);
    let public = waxwing_rights::development::token("ann", u64::from(u32::MAX));
    let (http, pages) = (dev.at(2), dev.at(4));
    for (row, (address, credential, headers, expected)) in [
        (http, &*key, "", 200),
        (http, "", "", 401),
        (http, &key, "waxwing-namespace: other\r\n", 403),
        (http, &demo, "waxwing-namespace: default\r\n", 403),
        (http, &key, "Origin: https://shop.example\r\n", 403),
        (pages, &token, "Origin: http://localhost:8000\r\n", 200),
        (pages, &key, "waxwing-namespace: other\r\n", 403),
        (pages, &public, "", 401),
        (pages, &token, "Origin: https://shop.example\r\n", 200),
        (dev.at(14), &token, "Origin: https://other.example\r\n", 403),
    ]
    .into_iter()
    .enumerate()
    {
        let (status, response) = call(address, WHO, credential, headers).await;
        assert_eq!(status, expected, "row {row}: {response}");
    }
    dev.expect_line("refused the origin https://other.example; if the page is yours").await;
    assert_eq!(exchange(pages, "GET /demo/token?user=ann", "", "").await.0, 403);
    for (address, path) in [(http, "/"), (pages, "/"), (pages, "/demo/nodes"), (dev.at(14), "/")] {
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: shop.example\r\nConnection: close\r\n\r\n");
        let response = cluster_tests::http::closed_after(address, request.as_bytes()).await;
        assert!(response.starts_with(b"HTTP/1.1 403"), "{address}{path}");
    }
    dev.quit().await;
}

#[tokio::test]
async fn saved_file_is_in_force_unless_it_has_a_mistake() {
    let folder = folder(APP);
    let save = |text: String| fs::write(folder.path().join(FILE), text).unwrap();
    let mut dev = Dev::start_in(folder.path(), &[]);
    let token = dev.printed("  token ").await;
    dev.expect_line("waxwing.app.toml is in force: shop with 0 rules").await;
    let expect = async |dev: &Dev, expected: u16| {
        for offset in [4, 14, 24] {
            assert_eq!(call(dev.at(offset), WHO, &token, "").await.0, expected, "port {offset}");
        }
    };
    expect(&dev, 200).await;

    save(format!("{APP}{CLOSED}"));
    dev.expect_line("waxwing.app.toml is in force: shop with 1 rule").await;
    expect(&dev, 403).await;

    save(format!("{APP}{}", CLOSED.replace("off", "of")));
    dev.expect_line("waxwing.app.toml:6").await;
    dev.expect_line("the nodes keep the previous waxwing.app.toml").await;
    expect(&dev, 403).await;

    save(format!("{APP}namespaces = [\"default\", \"wax*\"]\n"));
    dev.expect_line("the demo is off").await;
    expect(&dev, 200).await;
    let line = "GET /demo/token?user=ann&namespace=waxwing-demo";
    assert_eq!(exchange(dev.at(4), line, "", "").await.0, 404);
    dev.quit().await;
}

#[tokio::test]
async fn unusable_file_starts_no_node() {
    let folder = folder("[[app]]\nname = \"Shop!\"\n");
    for (flags, expected) in [
        (&[][..], "waxwing.app.toml:2"),
        (&["--app-file", "other.toml"], "other.toml"),
        (&["--handler", "http://localhost:8000/"], "--handler has no effect"),
    ] {
        let mut dev = cli::waxwing(&["dev"]);
        cli::output(dev.args(flags).current_dir(folder.path())).expect_error(64, expected);
    }
    let mut dev = Dev::start_in(folder.path(), &["--no-app-file", "--nodes", "1"]);
    dev.rows().await;
    assert_eq!(exchange(dev.at(2), WHO, "", "").await.0, 200);
    dev.quit().await;
}
