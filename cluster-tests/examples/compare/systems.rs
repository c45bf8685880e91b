//! Starts the compared systems with their default settings, as a single server or a cluster of
//! three.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use cluster_tests::documents::Status;
use cluster_tests::ports::{Ports, reserve_tcp};
use cluster_tests::process::{Process, isolate_environment, tail};
use cluster_tests::redis::{Redis, Reply, command};
use cluster_tests::{http, wait};
use tokio::net::TcpStream;
use waxwing_runtime::supervise::Clock;

use crate::protocol::{Dialect, Target, handshake};

const START_TIMEOUT: Duration = Duration::from_secs(20);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
const CLUSTER_LEN: usize = 3;
const SLOTS: usize = 16_384;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(crate) enum System {
    Waxwing,
    /// The port for browsers.
    WaxwingWeb,
    Redis,
    Valkey,
    Nats,
    /// Another version of NATS.
    NatsNew,
    /// With its Redis adapter.
    #[value(name = "socket.io")]
    SocketIo,
    /// A server that only copies messages. Its CPU time is mostly the kernel's.
    Minimum,
}

impl System {
    pub(crate) const ALL: [Self; 8] = [
        Self::Waxwing,
        Self::WaxwingWeb,
        Self::Redis,
        Self::Valkey,
        Self::Nats,
        Self::NatsNew,
        Self::SocketIo,
        Self::Minimum,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Waxwing => "waxwing",
            Self::WaxwingWeb => "waxwing-web",
            Self::Redis => "redis",
            Self::Valkey => "valkey",
            Self::Nats => "nats",
            Self::NatsNew => "nats-new",
            Self::SocketIo => "socket.io",
            Self::Minimum => "minimum",
        }
    }

    const fn dialect(self) -> Dialect {
        match self {
            Self::Waxwing | Self::Redis | Self::Valkey | Self::Minimum => Dialect::Resp,
            Self::WaxwingWeb => Dialect::Phoenix,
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
    browsers: Vec<SocketAddr>,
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

    pub(crate) fn start(&self, cluster: bool) -> anyhow::Result<Servers> {
        let mut servers = Servers {
            processes: Vec::new(),
            addresses: Vec::new(),
            browsers: Vec::new(),
            dialect: self.system.dialect(),
            dir: tempfile::tempdir()?,
        };
        let count = if cluster { CLUSTER_LEN } else { 1 };
        // The runtime ends here. The load runs without one.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let started = runtime.block_on(self.start_servers(&mut servers, count));
        started
            .with_context(|| format!("start {}:\n{}", self.system.name(), servers.log_tails()))?;
        Ok(servers)
    }

    async fn start_servers(&self, servers: &mut Servers, count: usize) -> anyhow::Result<()> {
        match self.system {
            System::Waxwing | System::WaxwingWeb => self.start_waxwing(servers, count).await,
            System::Redis | System::Valkey => {
                Self::start_redis(&self.program, servers, count).await
            }
            System::Nats | System::NatsNew => self.start_nats(servers, count).await,
            System::SocketIo => self.start_socket_io(servers).await,
            System::Minimum => {
                let address = reserve_tcp();
                servers.spawn(&self.program, address, &[format!("--serve-minimum={address}")])?;
                servers.wait_until_open().await
            }
        }
    }

    async fn start_waxwing(&self, servers: &mut Servers, count: usize) -> anyhow::Result<()> {
        let nodes: Vec<_> = (0..count).map(|_| (Ports::reserve(), reserve_tcp())).collect();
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
            if count > 1 {
                args.push(format!("--expect={count}"));
                args.extend(nodes.iter().map(|(other, _)| format!("--join={}", other.peer)));
            }
            servers.spawn(&self.program, *address, &args)?;
        }
        servers.wait_until_open().await?;
        for (ports, _) in &nodes {
            let is_ready = async || {
                let status = Status::parse(&http::get(ports.http, "/status").await?.body)?;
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

fn output_of(program: &Path, args: &[&str]) -> Result<String, String> {
    let out = Command::new(program).args(args).stdin(Stdio::null()).output();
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

    #[test]
    fn subscribers_spread_over_other_nodes() {
        let addresses: Vec<SocketAddr> =
            (1..=3).map(|port| SocketAddr::from(([127, 0, 0, 1], port))).collect();
        for (count, expected) in [(1, [1, 1, 1]), (3, [2, 3, 2])] {
            let servers = Servers {
                processes: Vec::new(),
                addresses: addresses[..count].to_vec(),
                browsers: Vec::new(),
                dialect: Dialect::Resp,
                dir: tempfile::tempdir().unwrap(),
            };
            let target = servers.target();
            let ports = [0, 1, 2].map(|i| target.of_subscriber(i).port());
            assert_eq!((target.publisher.port(), ports), (1, expected));
        }
    }
}
