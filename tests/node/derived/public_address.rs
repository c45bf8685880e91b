//! Tests of the command line with a public address. `SSL_CERT_FILE` makes the derived authority one
//! of the system.

use serde_json::{Value, json};
use waxwing_base::app::AppVariable;
use waxwing_client::Options;

use super::{NEW, Node, OLD, authority, save};

const APP_ENV: &str = "app env --cluster-secret-file secret --http";

#[tokio::test]
async fn app_env_describes_a_public_address() {
    let node = Node::start("a", &[OLD], true, None).await;
    let env = |flags: &str| node.run(&format!("{APP_ENV} {flags}"), &[]);
    for (flags, http, pages) in [
        ("https://a.test/", "a.test:443", "https://a.test"),
        ("https://[::1]", "[::1]:443", "https://[::1]"),
        ("https://a.test:8443 --pages https://b.test", "a.test:8443", "https://b.test"),
    ] {
        let value = env(flags).expect_code(0).stdout;
        assert!(value.contains(&format!(",grpc=none,http={http},pages={pages},ca=public,")));
        let shown = node.run("app show -o json", &[("WAXWING_APP", &value)]).expect_code(0);
        let shown: Value = serde_json::from_str(&shown.stdout).unwrap();
        assert_eq!(shown["http"], json!([format!("https://{http}")]));
        assert_eq!(shown["ca"], "public");
        node.run("app show --ca", &[("WAXWING_APP", &value)]).expect_error(1, "public certificate");
    }
    env("http://a.test").expect_error(64, "https://HOST");
    env("https://a.test/live").expect_error(64, "without a path");
    env("https://a.test,b.test:7402").expect_error(64, "mix");
    env("https://a.test --grpc a.test:443").expect_error(0, "--grpc is left out");
}

#[tokio::test]
async fn public_address_has_status_but_no_grpc() {
    let node = Node::start("a", &[OLD], true, None).await;
    let url = format!("https://{}", node.ports.http);
    let value = node.run(&format!("{APP_ENV} {url}"), &[]).expect_code(0).stdout;
    let (app, status) = (("WAXWING_APP", value.as_str()), format!("status --url {url}"));
    for line in ["publish room x", "members", "status --cluster-secret-file secret"] {
        node.run(line, &[app]).expect_error(64, &status);
    }
    save(node.dir.path(), ".env", &value);
    node.run("members", &[]).expect_error(64, "needs gRPC");
    assert!(Options::from_app(&value).unwrap_err().to_string().contains("needs gRPC"));

    save(node.dir.path(), "ca.pem", authority(OLD).pem());
    let (trust, secret) = (("SSL_CERT_FILE", "ca.pem"), ("WAXWING_CLUSTER_SECRET", OLD));
    for (flags, env) in [("--cluster-secret-file secret", trust), ("--tls-ca ca.pem", secret)] {
        let output = node.run(&format!("{status} {flags}"), &[app, env]).expect_code(0);
        assert!(output.stdout.starts_with("node      a ready"), "{output:?}");
    }
    let key = AppVariable::parse(&value).unwrap().key();
    node.run(&status, &[secret]).expect_error(1, "public authority");
    node.run(&status, &[trust, app]).expect_error(64, "needs the admin key");
    node.run(&status, &[trust, (secret.0, NEW)]).expect_error(1, "401 Unauthorized");
    node.run(&status, &[trust, ("WAXWING_KEY", &key)]).expect_error(1, "403 Forbidden");
}
