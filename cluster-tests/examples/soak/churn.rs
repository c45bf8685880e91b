//! Three further nodes that store history. Each *visit* has a new user, topic and idempotency key,
//! and every twentieth has a new tenant. All of that must leave the nodes again.
//!
//! The survivor is never killed. Each round kills one of the other two nodes.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use cluster_tests::cluster::{Cluster, Node, Options};
use cluster_tests::websocket::WebSocket;
use cluster_tests::{cli, http, leases, ports};
use futures_util::{StreamExt as _, stream};
use ring::hmac;
use serde_json::json;
use tempfile::TempDir;
use tokio::time::{MissedTickBehavior, timeout};

use crate::testbed::SURVIVOR;

const NODES: usize = 3;
const SECRET: &str = "the secret of the soak's further nodes";
const APP: &str = r#"[[app]]
name = "soak"
namespaces = ["default", "tenant-*"]
[[app.rule]]
pattern = "order:*"
history = "10 10s"
store = true
"#;
const VISIT_INTERVAL: Duration = Duration::from_millis(40);
const VISITS_PER_TENANT: u64 = 20;
const VISITS_AT_ONCE: usize = 16;
const VISIT_WITHIN: Duration = Duration::from_secs(10);
const READY_WITHIN: Duration = Duration::from_secs(60);

pub(crate) struct Churn {
    cluster: Cluster,
    web: Vec<SocketAddr>,
    key: String,
    signer: hmac::Key,
    /// Declared after `cluster`, because the directory must outlive the processes.
    dir: TempDir,
}

impl Churn {
    pub(crate) async fn start() -> anyhow::Result<Self> {
        let dir = tempfile::Builder::new().prefix("waxwing-churn-").tempdir()?;
        let path = |name: &str| dir.path().join(name).display().to_string();
        for (name, text) in [("secret", SECRET), ("waxwing.app.toml", APP)] {
            fs::write(path(name), text)?;
            fs::set_permissions(path(name), fs::Permissions::from_mode(0o600))?;
        }
        let run = |line: &str| {
            let mut command = cli::waxwing(&Vec::from_iter(line.split(' ')));
            cli::output(command.current_dir(&dir)).expect_code(0)
        };
        let observer = run("key create --file access.toml --observe").stdout;
        let app =
            run("-o json app show --cluster-secret-file secret --http https://localhost").json();
        let member = |name: &str| app[name].as_str().with_context(|| format!("no {name}"));
        let web = Vec::from_iter(std::iter::repeat_with(ports::reserve_tcp).take(NODES));
        let mut options = Options {
            proxied: false,
            secret: Some(SECRET.to_owned()),
            key: Some(observer.trim().to_owned()),
            ..leases::options(NODES, Some(dir.path()))
        };
        options.flags.extend([
            format!("--app-file={}", path("waxwing.app.toml")),
            format!("--access-file={}", path("access.toml")),
            // All pages have one address.
            "--limits-web-requests=100000".to_owned(),
        ]);
        for (flags, address) in options.flags_of.iter_mut().zip(&web) {
            flags.push(format!("--listen-web={address}"));
        }
        let signer = hmac::Key::new(hmac::HMAC_SHA256, member("token_secret")?.as_bytes());
        let (cluster, key) = (Cluster::start(NODES, options).await, member("key")?.to_owned());
        Ok(Self { cluster, web, key, signer, dir })
    }

    pub(crate) fn survivor(&self) -> &Node {
        self.cluster.node(SURVIVOR)
    }

    /// The space that the survivor's files take.
    pub(crate) fn disk_bytes(&self) -> anyhow::Result<u64> {
        let data = self.dir.path().join(format!("data-{SURVIVOR}"));
        fs::read_dir(data)?.map(|file| Ok(file?.metadata()?.blocks() * 512)).sum()
    }

    /// Makes visits for this time, and returns the number of complete ones. Fails if a quarter of
    /// them fails, because the kill explains fewer.
    pub(crate) async fn round(&self, round: u32, length: Duration) -> anyhow::Result<u64> {
        let (clock, killed) = (self.cluster.clock(), 1 + round as usize % 2);
        let (end, mut ticks) = (clock.now() + length, clock.ticks(VISIT_INTERVAL));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let first = u64::from(round) * 1_000_000;
        let visits = stream::poll_fn(|cx| ticks.poll_tick(cx).map(Some))
            .take_while(|_| std::future::ready(clock.now() < end))
            .zip(stream::iter(first..))
            .map(async |(_, number)| timeout(VISIT_WITHIN, self.visit(number)).await?)
            .buffer_unordered(VISITS_AT_ONCE);
        let restart = async {
            tokio::time::sleep(length / 2).await;
            // In a short last round, the kill would fail too many of the visits.
            if length >= READY_WITHIN {
                self.cluster.kill9(killed);
                self.cluster.restart(killed);
            }
        };
        let (results, ()): (Vec<anyhow::Result<()>>, ()) = tokio::join!(visits.collect(), restart);
        self.cluster.history_copied(READY_WITHIN).await.map_err(anyhow::Error::msg)?;
        ensure!(!self.cluster.nodes().iter().any(Node::panicked), "a node has panicked");
        let errors = Vec::from_iter(results.iter().filter_map(|it| it.as_ref().err()));
        let (failed, all) = (errors.len(), results.len());
        ensure!(
            failed * 4 <= all,
            "{failed} of {all} visits failed, the last: {:#}",
            errors[failed - 1]
        );
        Ok((all - failed) as u64)
    }

    /// A page follows an order. A backend tracks the user, and publishes through the next node.
    async fn visit(&self, number: u64) -> anyhow::Result<()> {
        let (tenant, node) = (format!("tenant-{}", number / VISITS_PER_TENANT), number as usize);
        let (topic, user) = (format!("order:{number}"), format!("user-{number}"));
        let path = format!("/socket/websocket?vsn=2.0.0&token={}", self.token(&tenant, &user));
        let mut page = WebSocket::connect(self.web[node % NODES], &path).await?;
        page.send([json!(["1", "1", topic, "phx_join", {}]).to_string()]).await?;
        let reply = page.text().await?;
        ensure!(reply.contains(r#""ok""#), "the join has the reply {reply}");
        let backend = self.cluster.node((node + 1) % NODES).ports.http;
        let headers =
            format!("authorization: Bearer {}\r\nwaxwing-namespace: {tenant}\r\n", self.key);
        let with_key = format!("{headers}idempotency-key: {number}\r\n");
        for (line, headers) in [
            (format!("PUT /v1/topics/{topic}/presence/{user}/tab?ttl=1s"), &headers),
            (format!("POST /v1/topics/{topic}/publish?confirm=cluster"), &with_key),
        ] {
            let answer = http::in_time(backend, &line, headers, r#"{"paid":true}"#).await?;
            ensure!(answer.status == 200, "{line}: {}", answer.body);
        }
        while !page.text().await?.contains(r#""paid":true"#) {}
        Ok(())
    }

    fn token(&self, tenant: &str, user: &str) -> String {
        let now_s = self.cluster.clock().unix_ms() / 1_000;
        let claims = json!({
            "iss": "soak", "aud": "waxwing", "sub": user, "namespace": tenant,
            "subscribe": ["order:*"], "iat": now_s, "exp": now_s + 600,
        });
        let parts = [json!({"alg": "HS256"}), claims];
        let text = parts.map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        format!(
            "{text}.{}",
            BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&self.signer, text.as_bytes()))
        )
    }
}
