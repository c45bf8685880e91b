//! Tests of nodes that derive their certificates from the cluster secret, and of the clients that
//! need only this secret or `WAXWING_APP`.

mod public_address;

use std::cell::Cell;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use cluster_tests::cli::{self, Output};
use cluster_tests::http::{Response, exchange, request_over};
use cluster_tests::in_process::{connect, publish, texts};
use cluster_tests::ports::{Ports, reserve_tcp};
use cluster_tests::process::Process;
use cluster_tests::wait::{eventually, within};
use rustls::pki_types::ServerName;
use tempfile::TempDir;
use tokio::net::TcpStream;
use waxwing_base::app::{AppVariable, NODE_NAME};
use waxwing_client::{App, Client, Connection, Options, literal};
use waxwing_rights::derive::ClusterSecret;
use waxwing_runtime::tls::DerivedAuthority;
use waxwing_runtime::tls::issue::Issued;

const OLD: &str = "the-old-cluster-secret-of-this-test";
const NEW: &str = "the-new-cluster-secret-of-this-test";
const APPS: &str = "[[app]]\nname = \"shop\"\nnamespaces = [\"default\", \"tenant-*\"]\n";

fn cluster_secret(text: &str) -> ClusterSecret {
    ClusterSecret::new(text.as_bytes()).unwrap()
}

fn authority(secret: &str) -> DerivedAuthority {
    DerivedAuthority::new(&cluster_secret(secret).authority_seed()).unwrap()
}

/// `WAXWING_APP` with the key of one cluster secret and the authorities of others.
fn app(grpc: SocketAddr, secret: &str, trusted: &[&str]) -> String {
    let app = AppVariable {
        name: "shop".to_owned(),
        grpc: vec![grpc.to_string()],
        http: vec![grpc.to_string()],
        pages: vec![format!("http://{grpc}")],
        authorities: trusted.iter().map(|it| authority(it).der().to_vec().into()).collect(),
        secret: cluster_secret(secret).app_secret("shop", 1),
    };
    app.expose()
}

fn save(dir: &Path, name: &str, bytes: impl AsRef<[u8]>) -> PathBuf {
    let (new, path) = (dir.join("new"), dir.join(name));
    std::fs::write(&new, bytes).unwrap();
    std::fs::set_permissions(&new, std::fs::Permissions::from_mode(0o600)).unwrap();
    std::fs::rename(&new, &path).unwrap();
    path
}

/// A node that has all its settings in variables, as in a container.
struct Node {
    _process: Process,
    dir: TempDir,
    env: Vec<(&'static str, String)>,
    ports: Ports,
    web: SocketAddr,
}

impl Node {
    async fn start(name: &str, secrets: &[&str], has_tls: bool, seed: Option<&Self>) -> Self {
        let (dir, ports, web) = (tempfile::tempdir().unwrap(), Ports::reserve(), reserve_tcp());
        let file = |name, text: &str| save(dir.path(), name, text).display().to_string();
        let mut env = vec![
            ("WAXWING_NODE_NAME", name.to_owned()),
            ("WAXWING_CLUSTER_SECRET_FILE", file("secret", &secrets.join("\n"))),
            ("WAXWING_SECURITY_APP_FILE", file("waxwing.app.toml", APPS)),
            ("WAXWING_TLS_DERIVE", has_tls.to_string()),
            ("WAXWING_WEB_NODE_CERT", has_tls.to_string()),
            ("WAXWING_LISTEN_GRPC", ports.grpc.to_string()),
            ("WAXWING_LISTEN_PEER", ports.peer.to_string()),
            ("WAXWING_LISTEN_HTTP", ports.http.to_string()),
            ("WAXWING_LISTEN_WEB", web.to_string()),
        ];
        env.extend(seed.map(|seed| ("WAXWING_CLUSTER_SEEDS", seed.ports.peer.to_string())));
        let mut command = cli::waxwing(&["start", "--exit-with-parent"]);
        command.envs(env.clone());
        let process = Process::run(command, &dir.path().join("log")).unwrap();
        let node = Self { _process: process, dir, env, ports, web };
        node.succeeds("health --ready").await;
        node
    }

    /// Runs a command in the node's folder, with only these variables.
    fn run(&self, line: &str, env: &[(&str, &str)]) -> Output {
        let mut command = cli::waxwing(&line.split(' ').collect::<Vec<_>>());
        cli::output(command.current_dir(self.dir.path()).envs(env.iter().copied()))
    }

    /// Repeats a command in the node's environment until it succeeds.
    async fn succeeds(&self, line: &str) -> Output {
        let env: Vec<_> = self.env.iter().map(|(name, value)| (*name, value.as_str())).collect();
        eventually(line, async || match self.run(line, &env) {
            output if output.code == 0 => Ok(output),
            output => Err(format!("{output:?}\n{}", self.log())),
        })
        .await
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("log")).unwrap()
    }

    /// Saves the secrets, and waits until the node uses them.
    async fn set_secrets(&self, secrets: &[&str]) {
        let changes = || self.log().matches(" cluster secrets").count();
        let before = changes();
        save(self.dir.path(), "secret", secrets.join("\n"));
        let applied = async || (changes() > before).then_some(()).ok_or_else(|| self.log());
        eventually("the node reads its secrets", applied).await;
    }
}

/// A request that trusts only the authority of this secret, and has its admin key.
async fn get(port: SocketAddr, path: &str, secret: &str) -> anyhow::Result<Response> {
    let connector =
        crate::tls::connector(&Issued { cert: authority(secret).pem(), key: String::new() });
    let request = async {
        let tcp = TcpStream::connect(port).await?;
        let stream = connector.connect(ServerName::try_from(NODE_NAME)?, tcp).await?;
        let key = format!("authorization: Bearer {}\r\n", cluster_secret(secret).admin_key());
        request_over(stream, &format!("GET {path}"), &key, "").await
    };
    within("the node responds", Box::pin(request)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replaced_secret_loses_no_link_or_message() {
    let a = Node::start("a", &[OLD], true, None).await;
    let b = Node::start("b", &[OLD], true, Some(&a)).await;
    a.succeeds("wait --members 2 --converged").await;
    for node in [&a, &b] {
        node.set_secrets(&[OLD, NEW]).await;
    }
    let backend = |node: &Node| Options::from_app(&app(node.ports.grpc, NEW, &[OLD, NEW])).unwrap();
    let (subscriber, mut events) = connect(backend(&a)).await;
    subscriber.subscribe(["room"], [""; 0]).await.unwrap();
    let (publisher, _) = connect(backend(&b)).await;
    let is_done = Cell::new(false);
    let publishing = async {
        let mut count = 0;
        while !is_done.get() {
            publish(&publisher, "room", &count.to_string()).await;
            assert_eq!(texts(&mut events, 1).await, [count.to_string()]);
            count += 1;
        }
    };
    let replacing = async {
        a.set_secrets(&[NEW, OLD]).await;
        // A new node links to nodes with certificates of both authorities.
        let c = Node::start("c", &[OLD, NEW], true, Some(&a)).await;
        c.succeeds("wait --members 3 --converged").await;
        tokio::join!(b.set_secrets(&[NEW, OLD]), c.set_secrets(&[NEW, OLD]));
        tokio::join!(a.set_secrets(&[NEW]), b.set_secrets(&[NEW]), c.set_secrets(&[NEW]));
        is_done.set(true);
        c
    };
    let ((), c) = tokio::join!(Box::pin(publishing), Box::pin(replacing));
    for node in [&a, &b, &c] {
        node.succeeds("wait --members 3 --converged").await;
        let metrics = get(node.ports.http, "/metrics", NEW).await.unwrap().body;
        assert!(metrics.contains("waxwing_link_up{"), "{metrics}");
        assert!(!metrics.contains("waxwing_link_reconnects_total{"), "{}", node.log());
        assert!(get(node.web, "/", NEW).await.is_ok());
        assert!(get(node.web, "/", OLD).await.is_err());
    }
    let stale = Options::from_app(&app(a.ports.grpc, OLD, &[OLD])).unwrap();
    let error = Client::connect(stale).await.unwrap_err().to_string();
    assert!(error.contains("another authority") && error.contains("waxwing app env"), "{error}");
}

#[tokio::test]
async fn commands_need_one_secret_or_variable() {
    let node = Node::start("a", &[OLD], true, None).await;
    let (grpc, dir) = (node.ports.grpc, node.dir.path());
    let status = node.succeeds("status -o json").await;
    assert!(!status.stdout.contains("certificate_expiring"), "{status:?}");
    save(dir, "other", NEW);
    let with_secret = |file| format!("status --node {grpc} --cluster-secret-file {file}");
    assert_eq!(node.run(&with_secret("secret"), &[]).code, 0);
    node.run(&with_secret("other"), &[]).expect_error(1, "another authority");
    // The secret alone changes nothing for a command.
    let secret_only = [("WAXWING_CLUSTER_SECRET", OLD)];
    node.run(&format!("status --node {grpc}"), &secret_only).expect_error(1, "--tls-ca");

    let value = app(grpc, OLD, &[OLD]);
    let backend = [("WAXWING_APP", value.as_str())];
    assert_eq!(node.run("publish room x -n tenant-7", &backend).code, 0);
    node.run("publish room x -n other", &backend).expect_error(1, "namespace");
    assert_eq!(node.run("status", &backend).code, 1);
    // Another address gets the key, because its certificate has the app's authority.
    let elsewhere = app(reserve_tcp(), OLD, &[OLD]);
    let line = format!("publish room x --node {grpc}");
    assert_eq!(node.run(&line, &[("WAXWING_APP", &elsewhere)]).code, 0);
    save(dir, "ca.pem", authority(OLD).pem());
    let unchecked = node.run(&format!("{line} --tls-ca ca.pem"), &[("WAXWING_APP", &elsewhere)]);
    unchecked.expect_error(1, "--cluster-secret-file");
    let foreign = app(grpc, OLD, &[NEW]);
    node.run("publish room x", &[("WAXWING_APP", &foreign)]).expect_error(1, "waxwing app env");
    let cut = node.run("publish room x", &[("WAXWING_APP", &value[..value.len() - 3])]);
    cut.expect_error(64, "the part secret");
    assert!(!cut.stderr.contains(&value[value.len() - 20..value.len() - 3]));

    let create = "token create --subject ann --publish room -n tenant-7";
    save(dir, "token", node.run(create, &backend).expect_code(0).stdout);
    assert_eq!(node.run("publish room x --key-file token -n tenant-7", &backend).code, 0);
    assert_eq!(node.run("publish hall x --key-file token -n tenant-7", &backend).code, 1);
    node.run(create, &[]).expect_error(64, "WAXWING_APP");
}

#[tokio::test]
async fn keys_of_dotenv_reach_only_its_addresses() {
    let node = Node::start("a", &[OLD], false, None).await;
    let (grpc, dir) = (node.ports.grpc, node.dir.path());
    let dotenv = |app: &str| format!("WAXWING_APP={app}\r\n# é\r\nWAXWING_DEV_SECRET={OLD}\r\n");
    let own = app(grpc, OLD, &[]);
    let utf16 = format!("\u{feff}{}", dotenv(&own));
    for bytes in [utf16.encode_utf16().flat_map(u16::to_le_bytes).collect(), utf16.into_bytes()] {
        save(dir, ".env", bytes);
        assert_eq!(node.run("status", &[]).code, 0);
    }
    assert_eq!(node.run("status", &[("WAXWING_APP", &own)]).code, 0);
    assert_eq!(node.run(&format!("status --node localhost:{}", grpc.port()), &[]).code, 0);
    assert_eq!(node.run("publish room x -n tenant-7", &[]).code, 0);
    assert_eq!(node.run("token create --subscribe room", &[]).code, 0);

    // This node would accept both keys.
    let elsewhere = app(reserve_tcp(), OLD, &[]);
    save(dir, ".env", dotenv(&elsewhere));
    for env in [&[][..], &[("WAXWING_APP", elsewhere.as_str())]] {
        for command in ["status", "publish room x"] {
            node.run(&format!("{command} --node {grpc}"), env).expect_error(1, "add a key");
        }
    }
    save(dir, ".env", dotenv("app=shop"));
    node.run("status", &[]).expect_error(64, ".env: WAXWING_APP: the part grpc");
    assert_eq!(node.run(&format!("health --node {grpc}"), &[]).code, 0);
}

#[test]
fn settings_of_derived_certificates_are_checked() {
    let open = "--listen-grpc 192.0.2.1:1 --listen-peer 192.0.2.1:2 --listen-web 192.0.2.1:3";
    let protected = format!("--tls-derive --web-node-cert --allow-anonymous {open}");
    for (flags, secret, code, expected) in [
        (&*protected, Some(OLD), 0, ""),
        (open, Some(OLD), 64, "add --tls-derive"),
        ("--tls-derive", None, 64, "no cluster secret"),
        ("--tls-derive", Some(&OLD[..31]), 64, "has 31 characters"),
        ("--tls-derive", Some(waxwing_rights::development::SECRET), 64, "public"),
        ("--tls-derive --tls-cert a.pem --tls-key a.key", Some(OLD), 64, "remove tls.derive"),
        ("--tls-derive --web-node-cert --web-cert a.pem", Some(OLD), 64, "remove web.node_cert"),
        ("--web-node-cert", Some(OLD), 64, "set tls.derive"),
        ("--cluster-secret-file secret", None, 64, "is --secret-file"),
    ] {
        let mut command = cli::waxwing(&["check-config"]);
        command.args(flags.split(' ')).envs(secret.map(|it| ("WAXWING_CLUSTER_SECRET", it)));
        cli::output(&mut command).expect_error(code, expected);
    }
}

/// Backends and proxies keep this certificate, so later versions must derive the same one.
#[test]
fn authority_depends_on_the_secret_only() {
    let expected = "\
-----BEGIN CERTIFICATE-----
MIIBMzCB5qADAgECAgEBMAUGAytlcDAfMR0wGwYDVQQDDBR3YXh3aW5nIGU3NjM5
MjJjMmRkMzAgFw0wMDAxMDEwMDAwMDBaGA8yMjAwMDEwMTAwMDAwMFowHzEdMBsG
A1UEAwwUd2F4d2luZyBlNzYzOTIyYzJkZDMwKjAFBgMrZXADIQCo6J3d/P53A64g
xulG/WJy+jMvBK1i5IkS1XDmausjn6NFMEMwDgYDVR0PAQH/BAQDAgIEMB0GA1Ud
DgQWBBRDGYbWrZLyNiRFD9HQTj2sFbRlrjASBgNVHRMBAf8ECDAGAQH/AgEAMAUG
AytlcANBAKrmMQFrqC2jK9AeGDF9CWDi1/mgF2Myy3Y0YNwMWdGfqQMVgfgPWIP5
BlYofl7dMG3HAleBTF06D8RxhBhrHQk=
-----END CERTIFICATE-----
";
    assert_eq!(authority(OLD).pem(), expected);
    assert_ne!(authority(NEW).pem(), expected);
}

#[tokio::test]
async fn status_page_opens_through_a_verified_tunnel() {
    let node = Node::start("a", &[OLD], true, None).await;
    let (http, dir) = (node.ports.http.to_string(), node.dir.path());
    save(dir, "other", NEW);
    for (options, code, expected) in
        [("", 64, "--tls-ca"), (" --cluster-secret-file other", 1, "another authority")]
    {
        node.run(&format!("status --page {http}{options}"), &[]).expect_error(code, expected);
    }
    let mut command = cli::waxwing(&["status", "--page", &http, "--cluster-secret-file", "secret"]);
    command.current_dir(dir);
    let _tunnel = Process::run(command, &dir.join("tunnel")).unwrap();
    let local: SocketAddr = eventually("the command prints its address", async || {
        let printed = std::fs::read_to_string(dir.join("tunnel")).unwrap();
        printed.split('/').nth(2).and_then(|it| it.parse().ok()).ok_or(printed)
    })
    .await;
    let _idle = TcpStream::connect(local).await.unwrap();
    let key = format!("authorization: Bearer {}\r\n", cluster_secret(OLD).admin_key());
    for (line, headers, expected) in
        [("GET /", "", 200), ("GET /status", "", 401), ("GET /status", &key, 200)]
    {
        assert_eq!(exchange(local, line, headers, "").await.0, expected, "{line}");
    }
}

#[tokio::test]
async fn serve_in_a_token_points_to_keys() {
    let node = Node::start("a", &[OLD], false, None).await;
    let value = app(node.ports.grpc, OLD, &[]);
    let (backend, next) = ([("WAXWING_APP", value.as_str())], "waxwing key create --serve");
    node.run("token mint --serve *", &backend).expect_error(64, next);
    let token = node.run("token mint --serve * --subscribe *", &backend).expect_code(0);
    assert!(token.stderr.contains(next), "{token:?}");
    let key = node.succeeds("key create --serve *").await;
    for (created, expected) in [(token, next), (key, "no_database")] {
        let headers = format!("authorization: Bearer {}\r\n", created.stdout.trim());
        eventually(expected, async || {
            let (_, response) =
                exchange(node.ports.http, "GET /v1/topics/a/state", &headers, "").await;
            response.contains(expected).then_some(()).ok_or(response)
        })
        .await;
    }
}

#[tokio::test]
async fn rust_token_has_only_its_rights() {
    let node = Node::start("a", &[OLD], true, None).await;
    let value = app(node.ports.grpc, OLD, &[OLD]);
    let app = App::parse(&value).unwrap();
    let token = app.token("ann").subscribe(&literal("room:*")).subscribe("news").sign().unwrap();
    let options = Options { key: Some(token), ..Options::from_app(&value).unwrap() };
    let open = async || Connection::open(options.clone()).await.map_err(|it| it.to_string());
    let page = eventually("the node accepts tokens", open).await;
    drop(page.subscribe("room:*").topic("news").await.unwrap());
    assert_eq!(page.subscribe("room:1").await.unwrap_err().code(), "forbidden");
    assert_eq!(page.publish("news", "").await.unwrap_err().code(), "forbidden");
    let large = app.token("ann").claim("info", "x".repeat(9_000)).sign();
    assert_eq!(large.unwrap_err().code(), "invalid");
}
