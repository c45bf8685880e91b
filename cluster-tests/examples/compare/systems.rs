//! Starts the compared systems with their default settings, as a single server or a cluster of
//! three.

use std::fs::{self, Permissions};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use cluster_tests::documents::Status;
use cluster_tests::ports::{Ports, reserve_tcp};
use cluster_tests::process::{Process, isolate_environment, tail};
use cluster_tests::redis::{Redis, Reply, command};
use cluster_tests::{http, wait};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use waxwing_runtime::supervise::Clock;

use crate::backends::{Backend, start_handler};
use crate::load::Load;
use crate::modes::Mode;
use crate::protocol::{Dialect, Target, handshake};
use crate::rooms::{Entrance, Rooms, Variant};

const START_TIMEOUT: Duration = Duration::from_secs(20);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
const CLUSTER_LEN: usize = 3;
const SLOTS: usize = 16_384;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(crate) enum System {
    Waxwing,
    /// The port for browsers.
    WaxwingWeb,
    /// The gRPC port.
    WaxwingGrpc,
    Redis,
    Valkey,
    Nats,
    /// Another version of NATS.
    NatsNew,
    /// With its Redis adapter.
    #[value(name = "socket.io")]
    SocketIo,
    /// The WebSocket server of Bun.
    Bun,
    /// A server that only copies messages. Its CPU time is mostly the kernel's.
    Minimum,
}

impl System {
    pub(crate) const ALL: [Self; 10] = [
        Self::Waxwing,
        Self::WaxwingWeb,
        Self::WaxwingGrpc,
        Self::Redis,
        Self::Valkey,
        Self::Nats,
        Self::NatsNew,
        Self::SocketIo,
        Self::Bun,
        Self::Minimum,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Waxwing => "waxwing",
            Self::WaxwingWeb => "waxwing-web",
            Self::WaxwingGrpc => "waxwing-grpc",
            Self::Redis => "redis",
            Self::Valkey => "valkey",
            Self::Nats => "nats",
            Self::NatsNew => "nats-new",
            Self::SocketIo => "socket.io",
            Self::Bun => "bun",
            Self::Minimum => "minimum",
        }
    }

    const fn dialect(self) -> Dialect {
        match self {
            Self::Waxwing | Self::WaxwingGrpc | Self::Redis | Self::Valkey | Self::Minimum => {
                Dialect::Resp
            }
            Self::WaxwingWeb | Self::Bun => Dialect::Phoenix,
            Self::Nats | Self::NatsNew => Dialect::Nats,
            Self::SocketIo => Dialect::SocketIo,
        }
    }
}

/// An installed system and its program.
#[derive(Debug)]
pub(crate) struct Candidate {
    pub(crate) system: System,
    pub(crate) version: String,
    program: PathBuf,
    redis: PathBuf,
}

/// Running servers. Dropping this value ends them.
#[derive(Debug)]
pub(crate) struct Servers {
    pub(crate) processes: Vec<Process>,
    addresses: Vec<SocketAddr>,
    /// The ports for browsers.
    pub(crate) browsers: Vec<SocketAddr>,
    pub(crate) entrance: Entrance,
    /// The gRPC port, if the clients use it.
    pub(crate) grpc: Option<SocketAddr>,
    dialect: Dialect,
    dir: tempfile::TempDir,
}

impl Candidate {
    /// Fails with the reason why the system can't run. Socket.IO needs `redis`, too.
    pub(crate) fn find(system: System, program: &Path, redis: &Path) -> Result<Self, String> {
        if system == System::Minimum {
            let program = std::env::current_exe().map_err(|error| error.to_string())?;
            let version = "copies messages and does nothing else".to_owned();
            return Ok(Self { system, version, program, redis: PathBuf::new() });
        }
        let version = output_of(program, &["--version"])?;
        let port = match system {
            System::Waxwing => "--listen-redis",
            System::WaxwingWeb => "--listen-web",
            _ => "",
        };
        if !port.is_empty() && !output_of(program, &["start", "--help"])?.contains(port) {
            return Err(format!("{} has no {port}", program.display()));
        }
        let version = version.lines().next().unwrap_or_default().trim().to_owned();
        if system == System::SocketIo {
            output_of(redis, &["--version"])?;
        }
        let redis = absolute(redis).unwrap_or_default();
        Ok(Self { system, version, program: absolute(program)?, redis })
    }

    pub(crate) fn start(&self, mode: Mode) -> anyhow::Result<Servers> {
        let mut servers = Servers {
            processes: Vec::new(),
            addresses: Vec::new(),
            browsers: Vec::new(),
            entrance: Entrance::default(),
            grpc: None,
            dialect: self.system.dialect(),
            dir: tempfile::tempdir()?,
        };
        let rooms = if let Load::Rooms(rooms) = mode.load(0) { Some(rooms) } else { None };
        let is_cluster = mode.is_across() || rooms.is_some_and(|it| it.variant == Variant::Cluster);
        let count = if is_cluster { CLUSTER_LEN } else { 1 };
        // The runtime ends here. The load runs without one.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let started = runtime.block_on(self.start_servers(&mut servers, count, rooms));
        started
            .with_context(|| format!("start {}:\n{}", self.system.name(), servers.log_tails()))?;
        Ok(servers)
    }

    async fn start_servers(
        &self,
        servers: &mut Servers,
        count: usize,
        rooms: Option<Rooms>,
    ) -> anyhow::Result<()> {
        match self.system {
            System::Waxwing | System::WaxwingWeb | System::WaxwingGrpc => {
                self.start_waxwing(servers, count, rooms).await
            }
            System::Redis | System::Valkey => {
                Self::start_redis(&self.program, servers, count).await
            }
            System::Nats | System::NatsNew => self.start_nats(servers, count).await,
            System::SocketIo => self.start_socket_io(servers).await,
            System::Bun => {
                let address = reserve_tcp();
                fs::write(servers.dir.path().join("bun.js"), include_str!("bun.js"))?;
                servers.spawn(
                    &self.program,
                    address,
                    &["bun.js".into(), address.port().to_string()],
                )?;
                servers.browsers.push(address);
                until("open port", async || Ok(TcpStream::connect(address).await.map(drop)?)).await
            }
            System::Minimum => {
                let address = reserve_tcp();
                servers.spawn(&self.program, address, &[format!("--serve-minimum={address}")])?;
                servers.wait_until_open().await
            }
        }
    }

    async fn start_waxwing(
        &self,
        servers: &mut Servers,
        count: usize,
        rooms: Option<Rooms>,
    ) -> anyhow::Result<()> {
        let nodes: Vec<_> = (0..count).map(|_| (Ports::reserve(), reserve_tcp())).collect();
        let (first, redis) = nodes[0];
        servers.grpc = (self.system == System::WaxwingGrpc).then_some(first.grpc);
        let (mut flags, mut authorization) = (Vec::new(), String::new());
        if let Some(rooms) = rooms {
            flags = self.prepare_rooms(servers, rooms.variant)?;
            let admin = self.run(servers, "key create --file access.toml --admin")?;
            authorization = format!("authorization: Bearer {admin}\r\n");
            servers.entrance.backends = rooms.backend().map(|backend| match backend {
                Backend::Http => first.http,
                Backend::Redis => redis,
                Backend::Grpc => first.grpc,
            });
        }
        for (i, (ports, address)) in nodes.iter().enumerate() {
            let mut args = to_strings(&["start", "--log-level", "warn", "--name"]);
            args.push(format!("node{i}"));
            args.push(format!("--listen-grpc={}", ports.grpc));
            args.push(format!("--listen-peer={}", ports.peer));
            args.push(format!("--listen-http={}", ports.http));
            args.push(format!("--listen-redis={address}"));
            if self.system == System::WaxwingWeb {
                let browsers = reserve_tcp();
                args.push(format!("--listen-web={browsers}"));
                // All clients have the same address, and receive complete lists.
                args.extend(to_strings(&["--limits-web-connections", "100000"]));
                args.extend(to_strings(&["--limits-web-requests", "100000"]));
                args.extend(to_strings(&["--limits-web-presences", "100000"]));
                servers.browsers.push(browsers);
            }
            args.extend(to_strings(&flags));
            if count > 1 {
                args.push(format!("--expect={count}"));
                args.extend(nodes.iter().map(|(other, _)| format!("--join={}", other.peer)));
            }
            servers.spawn(&self.program, *address, &args)?;
        }
        // A node that requires keys refuses the ping.
        if rooms.is_none() {
            servers.wait_until_open().await?;
        }
        for (ports, _) in &nodes {
            let is_ready = async || {
                let response = http::request(ports.http, "GET /status", &authorization, "").await?;
                let status = Status::parse(&response.body)?;
                ensure!(
                    status.ready().len() == count && status.converged(),
                    "{:?}",
                    status.members()
                );
                // The Raft group begins a second after the nodes, which is a part of their start.
                ensure!(status.0["control"]["quorum"] == true, "no Raft group");
                Ok(())
            };
            until("working cluster", is_ready).await?;
        }
        Ok(())
    }

    /// Writes the files of nodes that allow events in rooms at any rate. Returns their flags.
    fn prepare_rooms(
        &self,
        servers: &mut Servers,
        variant: Variant,
    ) -> anyhow::Result<Vec<&'static str>> {
        let mut flags = vec![
            "--access-file=access.toml",
            "--limits-web-events=1000000",
            "--limits-web-bytes=1GiB",
        ];
        let dir = servers.dir.path().to_owned();
        let write = |name: &str, text: &str| {
            fs::write(dir.join(name), text)?;
            fs::set_permissions(dir.join(name), Permissions::from_mode(0o600))
        };
        let rule = match variant {
            Variant::History => {
                "client_events = ['m']\nhistory = '100 5m'\nhistory_events = ['m']".to_owned()
            }
            Variant::Handler => {
                write("handler.secret", &format!("whsec_{}", "c2Vj".repeat(11)))?;
                let address = start_handler()?;
                format!("handler = {{ url = 'http://{address}/', secret_file = 'handler.secret' }}")
            }
            _ => "client_events = ['m']".to_owned(),
        };
        let quota = "publish_rate = 'unlimited'\npublish_bytes = 'unlimited'";
        let rule = format!("[[namespace.rule]]\npattern = 'room:*'\n{rule}");
        write("access.toml", &format!("[[namespace]]\nname = 'default'\n{quota}\n{rule}\n"))?;
        servers.entrance.key =
            self.run(servers, "key create --file access.toml --subscribe * --publish *")?;
        if variant == Variant::Tls {
            self.run(servers, "certs ca")?;
            self.run(servers, "certs node web")?;
            flags.extend(["--web-cert=web.pem", "--web-key=web.key"]);
            let mut roots = RootCertStore::empty();
            roots.add(CertificateDer::from_pem_file(dir.join("ca.pem"))?)?;
            let provider = Arc::new(rustls::crypto::ring::default_provider());
            let tls = ClientConfig::builder_with_provider(provider)
                .with_safe_default_protocol_versions()?
                .with_root_certificates(roots);
            servers.entrance.tls = Some(Arc::new(tls.with_no_client_auth()));
        }
        Ok(flags)
    }

    /// Runs the program in the directory of the servers, and returns its output.
    fn run(&self, servers: &Servers, words: &str) -> anyhow::Result<String> {
        let mut command = Command::new(&self.program);
        isolate_environment(&mut command);
        let out = command.args(words.split(' ')).current_dir(servers.dir.path()).output()?;
        ensure!(out.status.success(), "{words}: {}", String::from_utf8_lossy(&out.stderr));
        Ok(String::from_utf8(out.stdout)?.trim().to_owned())
    }

    /// Starts Redis or Valkey, which have the same options.
    async fn start_redis(
        program: &Path,
        servers: &mut Servers,
        count: usize,
    ) -> anyhow::Result<()> {
        let addresses: Vec<_> = (0..count).map(|_| (reserve_tcp(), reserve_tcp())).collect();
        for (address, bus) in &addresses {
            let mut args = to_strings(&["--bind", "127.0.0.1", "--save", "", "--appendonly", "no"]);
            args.extend(to_strings(&["--maxclients", "15000", "--port"]));
            args.push(address.port().to_string());
            if count > 1 {
                args.extend(to_strings(&["--cluster-enabled", "yes", "--cluster-config-file"]));
                args.push(format!("nodes-{}.conf", address.port()));
                args.extend(to_strings(&["--cluster-port", &bus.port().to_string()]));
            }
            servers.spawn(program, *address, &args)?;
        }
        servers.wait_until_open().await?;
        if count == 1 {
            return Ok(());
        }
        let share = SLOTS.div_ceil(count);
        for (i, (address, _)) in addresses.iter().enumerate() {
            let (from, to) = (i * share, ((i + 1) * share).min(SLOTS) - 1);
            redis_command(
                *address,
                &["CLUSTER", "ADDSLOTSRANGE", &from.to_string(), &to.to_string()],
            )
            .await?;
            redis_command(*address, &["CLUSTER", "SET-CONFIG-EPOCH", &(i + 1).to_string()]).await?;
        }
        for (address, bus) in &addresses[1..] {
            let (port, bus) = (address.port().to_string(), bus.port().to_string());
            redis_command(addresses[0].0, &["CLUSTER", "MEET", "127.0.0.1", &port, &bus]).await?;
        }
        let expected = [
            format!("cluster_known_nodes:{count}"),
            format!("cluster_size:{count}"),
            "cluster_state:ok".to_owned(),
        ];
        for (address, _) in &addresses {
            let is_ready = async || {
                let info = redis_command(*address, &["CLUSTER", "INFO"]).await?;
                ensure!(expected.iter().all(|line| info.lines().any(|it| it == line)), "{info}");
                Ok(())
            };
            until("working cluster", is_ready).await?;
        }
        Ok(())
    }

    async fn start_nats(&self, servers: &mut Servers, count: usize) -> anyhow::Result<()> {
        let addresses: Vec<_> = (0..count).map(|_| (reserve_tcp(), reserve_tcp())).collect();
        for (i, (address, routes)) in addresses.iter().enumerate() {
            let mut args = to_strings(&["-a", "127.0.0.1", "-p"]);
            args.push(address.port().to_string());
            if count > 1 {
                args.extend(to_strings(&["--cluster_name", "compare", "--server_name"]));
                args.push(format!("node{i}"));
                args.push("--cluster".to_owned());
                args.push(format!("nats://{routes}"));
                args.push("--routes".to_owned());
                args.push(format!("nats://{}", addresses[0].1));
            }
            servers.spawn(&self.program, *address, &args)?;
        }
        servers.wait_until_open().await
    }

    async fn start_socket_io(&self, servers: &mut Servers) -> anyhow::Result<()> {
        Self::start_redis(&self.redis, servers, 1).await?;
        let (address, redis) = (reserve_tcp(), servers.addresses[0]);
        let ports = [address, redis].map(|address| address.port().to_string());
        servers.spawn(&self.program, address, &ports)?;
        servers.browsers.push(address);
        until("open port", async || Ok(TcpStream::connect(address).await.map(drop)?)).await
    }
}

impl Servers {
    fn spawn(
        &mut self,
        program: &Path,
        address: SocketAddr,
        args: &[String],
    ) -> anyhow::Result<()> {
        let mut command = Command::new(program);
        isolate_environment(&mut command);
        command.args(args).current_dir(self.dir.path());
        let log = self.log(self.processes.len());
        self.processes.push(Process::run(command, &log)?);
        self.addresses.push(address);
        Ok(())
    }

    fn log(&self, i: usize) -> PathBuf {
        self.dir.path().join(format!("{i}.log"))
    }

    /// In a cluster, the load publishes on the first server and subscribes on the others.
    pub(crate) fn target(&self) -> Target<'_> {
        let all = if self.browsers.is_empty() { &self.addresses } else { &self.browsers };
        let subscribers = if all.len() > 1 { &all[1..] } else { &all[..] };
        Target { dialect: self.dialect, publisher: self.addresses[0], subscribers }
    }

    pub(crate) fn log_tails(&self) -> String {
        (0..self.processes.len()).map(|i| tail(&self.log(i), 5)).collect::<Vec<_>>().join("\n")
    }

    async fn wait_until_open(&mut self) -> anyhow::Result<()> {
        let dialect = self.dialect.of_publisher();
        for (process, address) in self.processes.iter_mut().zip(&self.addresses) {
            let has_ended_or_answers = async || match process.exited() {
                Some(status) => Ok(Some(status)),
                None => answers(*address, dialect).await.map(|()| None),
            };
            if let Some(status) = until("open port", has_ended_or_answers).await? {
                bail!("the server exited: {status}");
            }
        }
        Ok(())
    }
}

/// Servers run in their own directory, so a relative path must become absolute. A name without a
/// slash is looked up in PATH.
fn absolute(program: &Path) -> Result<PathBuf, String> {
    if program.components().count() > 1 {
        return program.canonicalize().map_err(|error| format!("{}: {error}", program.display()));
    }
    Ok(program.to_path_buf())
}

fn to_strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

pub(crate) fn output_of(program: &Path, args: &[&str]) -> Result<String, String> {
    let mut command = Command::new(program);
    isolate_environment(&mut command);
    let out = command.args(args).stdin(Stdio::null()).output();
    match out {
        Ok(out) if out.status.success() => Ok(String::from_utf8_lossy(&out.stdout).into_owned()),
        Ok(out) => Err(format!("{} exited: {}", program.display(), out.status)),
        Err(error) => Err(format!("{}: {error}", program.display())),
    }
}

/// NATS answers the handshake with lines, which the Redis client can read too.
async fn answers(address: SocketAddr, dialect: Dialect) -> anyhow::Result<()> {
    let mut client = Redis::open(address).await?;
    let (request, response) = handshake(dialect);
    client.write(request.as_bytes()).await?;
    while client.read().await? != Reply::Line(response.trim_end().to_owned()) {}
    Ok(())
}

/// Sends one Redis command and returns its reply as text.
async fn redis_command(address: SocketAddr, arguments: &[&str]) -> anyhow::Result<String> {
    let mut client = Redis::open(address).await?;
    client.write(&command(&Vec::from_iter(arguments.iter().map(|it| it.as_bytes())))).await?;
    match tokio::time::timeout(ATTEMPT_TIMEOUT, client.read()).await?? {
        Reply::Bulk(text) => Ok(String::from_utf8(text)?),
        Reply::Line(line) if line.starts_with('+') => Ok(line),
        other => bail!("{}: {other:?}", arguments.join(" ")),
    }
}

/// Repeats `attempt` until it succeeds.
async fn until<T>(
    what: &str,
    mut attempt: impl AsyncFnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let attempt = async || {
        let result = tokio::time::timeout(ATTEMPT_TIMEOUT, attempt()).await;
        result.map_err(|_| "no answer".to_owned())?.map_err(|error| format!("{error:#}"))
    };
    let polled = wait::poll(Clock::new(), START_TIMEOUT, attempt).await;
    polled
        .map(|(value, _)| value)
        .map_err(|why| anyhow!("no {what} within {START_TIMEOUT:?}: {why}"))
}

#[expect(clippy::disallowed_methods, reason = "paces a load or a check")]
pub(crate) fn pause(time: Duration) {
    std::thread::sleep(time);
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::Servers;
    use crate::protocol::Dialect;
    use crate::rooms::Entrance;

    #[test]
    fn subscribers_spread_over_other_nodes() {
        let addresses: Vec<SocketAddr> =
            (1..=3).map(|port| SocketAddr::from(([127, 0, 0, 1], port))).collect();
        for (count, expected) in [(1, [1, 1, 1]), (3, [2, 3, 2])] {
            let servers = Servers {
                processes: Vec::new(),
                addresses: addresses[..count].to_vec(),
                browsers: Vec::new(),
                entrance: Entrance::default(),
                grpc: None,
                dialect: Dialect::Resp,
                dir: tempfile::tempdir().unwrap(),
            };
            let target = servers.target();
            let ports = [0, 1, 2].map(|i| target.of_subscriber(i).port());
            assert_eq!((target.publisher.port(), ports), (1, expected));
        }
    }
}
