//! `waxwing dev`: runs a cluster on this machine, and causes failures on request.
//!
//! Each node is a process. For each pair of nodes, one proxy per direction carries the traffic.
//! Pages connect through a balancer. With an application's file, the nodes require keys.
//!
//! Nothing starts unless every port is free. A node ends when its standard input closes, and this
//! process holds the other end, so no node outlives this process.

mod app;
mod backend;
mod balancer;
mod buttons;
mod cluster;
mod database;
mod keys;
mod logs;
pub(super) mod open;
pub(super) mod plan;
mod postgres;
mod probe;
mod process;
mod table;

use std::ffi::OsString;
use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use clap::Args;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, watch};
use waxwing_config::Host;
use waxwing_database::Address;
use waxwing_rights::handler::check_url;
use waxwing_rights::key::KeyHash;
use waxwing_rights::token::Claims;
use waxwing_rights::{apps, development};
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};

use crate::cli::{Usage, output, signals};
use app::AppFile;
use backend::Backend;
use balancer::Balancer;
use buttons::Buttons;
use cluster::{Cluster, Environment};
use database::DevDatabase;
use keys::Key;
use logs::Logs;
use plan::{NODES_MAX, Plan};

const NODES: u16 = 3;
const BASE_PORT: u16 = 7400;
/// Distance of the port for PostgreSQL from the first port. No node uses it.
const DATABASE_PORT_OFFSET: u16 = 5;
/// Time in which all nodes must become ready after the start.
const READY_TIME_MAX: Duration = Duration::from_secs(20);
/// Time between two checks of the nodes.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum bytes of a line of keys. The rest is read as another line.
const KEY_LINE_MAX: u64 = 256;
/// Maximum number of waiting actions of the demo's buttons.
const CLICKS_MAX: usize = 16;
/// How long the printed token is valid without an application's file. Its secret is public, so a
/// long time does no harm.
const TOKEN_LASTS: Duration = Duration::from_secs(30 * 24 * 3_600);

/// Runs a cluster on this machine.
#[derive(Debug, Clone, Args)]
pub struct DevArgs {
    /// Number of nodes
    #[arg(long, value_name = "N", default_value_t = NODES, value_parser = clap::value_parser!(u16).range(1..=NODES_MAX as i64))]
    nodes: u16,
    /// First port. Node i uses this port + 10*i for gRPC, + 1 for other nodes, + 2 for HTTP, + 3
    /// for Redis clients, + 4 for browsers, + 6 for Redis cluster clients. This port + 4 leads to
    /// any node that runs, and this port + 5 to PostgreSQL if the command starts it
    #[arg(long, value_name = "PORT", default_value_t = BASE_PORT, value_parser = clap::value_parser!(u16).range(1..))]
    base_port: u16,
    /// Let clients of other hosts use the nodes, without TLS and keys. Only for tests. WAXWING_DEV=1
    /// does the same, also for `waxwing start`
    #[arg(long)]
    all_addresses: bool,
    /// Without an application's file: the address of a handler in your application, which decides
    /// who joins topics from browsers, and answers their events
    #[arg(long, value_name = "URL", value_parser = handler)]
    handler: Option<String>,
    /// The application's file. With it, the nodes check keys, tokens and rules as in production.
    /// Default: waxwing.app.toml, if the current folder has one
    #[arg(long, value_name = "FILE", conflicts_with = "handler")]
    app_file: Option<PathBuf>,
    /// Ignore waxwing.app.toml, so that clients need no key
    #[arg(long, conflicts_with = "app_file")]
    no_app_file: bool,
    /// Use PostgreSQL for jobs and messages from SQL, and create the schema. Without a URL, start a
    /// server of this machine on the first port + 5, with its data in .waxwing/
    #[arg(long, value_name = "URL")]
    database: Option<Option<String>>,
    /// Your backend, which starts and ends with the nodes. It receives WAXWING_APP if there is an
    /// application's file, and DATABASE_URL with --database
    #[arg(last = true, value_name = "COMMAND")]
    backend: Vec<OsString>,
}

fn handler(text: &str) -> Result<String, String> {
    check_url(text).map(|()| text.to_owned())
}

/// What the reader of standard input reports.
enum Input {
    Line(String),
    /// Standard input is closed.
    End,
}

/// Returns an error if the cluster did not start, or if a node failed and was not started again.
pub(super) async fn run(args: &DevArgs) -> anyhow::Result<()> {
    let mut plan = Plan::new(usize::from(args.nodes), args.base_port)?;
    if args.all_addresses || open::is_requested()? {
        plan.open(Host::detect().ipv4.unwrap_or(Ipv4Addr::LOCALHOST));
    }
    plan.handler.clone_from(&args.handler);
    let mut app = app_file(args)?.map(|path| AppFile::open(&path, &plan)).transpose()?;
    plan.check_ports_free()?;
    let pages = TcpListener::bind(plan.pages()).await.context("listen on the port for pages")?;
    if let Some((first, last)) = plan.open_ports() {
        print_notice(format_args!("{}", open::warning(first, last, app.is_some())));
    }
    let mut database = None;
    if let Some(url) = &args.database {
        let port = args.base_port.saturating_add(DATABASE_PORT_OFFSET);
        let open = DevDatabase::open(url.as_deref(), port, app.as_ref());
        database = Some(Box::pin(open).await?);
    }
    let logs = Logs::create().context("make a directory for the logs")?;
    if let Some(url) = &args.handler {
        let secret = development::HANDLER_SECRET;
        print_notice(format_args!("the nodes sign their calls to {url} with the secret {secret}"));
    }
    let supervisor = Supervisor::new(Shutdown::new());
    let of_app = app.as_ref().map(|app| app.variables(logs.path())).transpose()?;
    let mut variables = of_app.unwrap_or_default();
    variables.extend(database.as_ref().map(DevDatabase::variable));
    if args.database == Some(None) {
        // The user's `PG*` variables describe another server.
        variables.extend(Address::variable_names().map(|name| (name, "".into())));
    }
    let environment = Environment { dev_token: random_token()?, variables };
    let mut cluster = Cluster::start(plan, logs, environment, &supervisor, Clock::new())?;
    let outcome = Box::pin(async {
        let of_nodes = app.as_ref().map(|app| app.backend_variable(cluster.plan()));
        let of_database = database.as_ref().map(|it| ("DATABASE_URL", it.variable().1));
        let mut backend = Backend::start(&args.backend, of_nodes.into_iter().chain(of_database))?;
        let outcome = tokio::select! {
            biased;
            end = serve(&mut cluster, app.as_mut(), database.as_mut(), pages, &supervisor) => end,
            end = backend.wait() => end,
        };
        backend.end().await;
        outcome
    })
    .await;
    supervisor.shutdown().cancel();
    let failed = cluster.end().await;
    if let Some(database) = database {
        database.close().await;
    }
    let keep = outcome.is_err() || failed.is_some();
    if keep {
        print_notice(format_args!("logs are kept in {}", cluster.logs().path().display()));
    } else {
        cluster.logs().remove();
    }
    outcome?;
    failed.map_or(Ok(()), |what| Err(anyhow::Error::msg(what)))
}

/// The application's file that the flags or the current folder name.
fn app_file(args: &DevArgs) -> Result<Option<PathBuf>, Usage> {
    // A broken link is an error, and no reason to open the cluster.
    let default = Some(PathBuf::from(apps::FILE)).filter(|path| path.symlink_metadata().is_ok());
    let path = args.app_file.clone().or(default).filter(|_| !args.no_app_file);
    if path.is_some() && args.handler.is_some() {
        return Err(Usage(format!(
            "--handler has no effect with {}; set `handler` in that file, or add --no-app-file",
            apps::FILE
        )));
    }
    Ok(path)
}

fn random_token() -> anyhow::Result<String> {
    let mut random = [0; 18];
    getrandom::fill(&mut random).map_err(|error| anyhow::anyhow!("no random numbers: {error}"))?;
    Ok(URL_SAFE_NO_PAD.encode(random))
}

/// Runs until a key or a signal ends it. Returns an error if the cluster did not start.
async fn serve(
    cluster: &mut Cluster,
    mut app: Option<&mut AppFile>,
    mut database: Option<&mut DevDatabase>,
    pages: TcpListener,
    supervisor: &Supervisor,
) -> anyhow::Result<()> {
    let (acts, mut clicks) = mpsc::channel(CLICKS_MAX);
    let token = KeyHash::of(cluster.dev_token().as_bytes());
    let buttons = Buttons { token, is_open: cluster.plan().open_ports().is_some(), acts };
    let targets = watch::Sender::new(cluster.targets());
    Balancer::start(pages, targets.subscribe(), buttons, supervisor);
    let received = signals::received();
    tokio::pin!(received);
    let mut hangup = signal(SignalKind::hangup())?;
    let mut input = read_keys();
    let mut input_open = true;
    let mut check = tokio::time::interval(CHECK_INTERVAL);
    check.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let too_late = tokio::time::sleep(READY_TIME_MAX);
    tokio::pin!(too_late);
    let mut up = false;
    print_notice(format_args!(
        "starting {} nodes; logs in {}",
        cluster.size(),
        cluster.logs().path().display()
    ));
    loop {
        let messages = tokio::select! {
            _ = &mut received => return Ok(()),
            _ = hangup.recv() => return Ok(()),
            () = &mut too_late, if !up => return Err(cluster.not_up_in_time(READY_TIME_MAX)),
            _ = check.tick() => {
                let mut messages = cluster.refresh().await;
                if let Some(app) = app.as_mut().filter(|_| up) {
                    messages.extend(app.check(cluster));
                    if let (Some(database), Some(apps)) = (&database, app.take_changed()) {
                        messages.extend(database.apply(apps).await);
                    }
                }
                messages.extend(database.as_deref_mut().and_then(DevDatabase::check));
                messages
            }
            Some(act) = clicks.recv() => cluster.act(act).await,
            line = input.recv(), if input_open => match line {
                Some(Input::Line(line)) => match keys::parse(&line, cluster.size()) {
                    Ok(Key::Quit) => return Ok(()),
                    Ok(Key::Show) => show(cluster, app.as_deref(), database.as_deref())?,
                    Ok(Key::Help) => vec![keys::HELP.to_owned()],
                    Ok(Key::Act(act)) => cluster.act(act).await,
                    Err(message) => vec![message],
                },
                // On a terminal, the end of the input is Ctrl-D, which ends the cluster. In scripts
                // and services, only signals do.
                Some(Input::End) if io::stdin().is_terminal() => return Ok(()),
                Some(Input::End) | None => {
                    input_open = false;
                    Vec::new()
                }
            },
        };
        // Before the messages, because programs connect when they have read one.
        targets.send_replace(cluster.targets());
        print_notices(&messages);
        if !up {
            if let Some(error) = cluster.failed_to_start() {
                return Err(error);
            }
            if cluster.all_ready() {
                up = true;
                print_notices(&show(cluster, app.as_deref(), database.as_deref())?);
                print_notice(format_args!("{}", keys::HELP));
            }
        }
    }
}

/// Prints the table. Returns messages about the application's file.
fn show(
    cluster: &Cluster,
    app: Option<&AppFile>,
    database: Option<&DevDatabase>,
) -> io::Result<Vec<String>> {
    let now_s = Clock::new().unix_ms() / 1_000;
    let claims =
        development::claims(development::ISSUER, "developer", now_s + TOKEN_LASTS.as_secs());
    let claims = Claims { iat: Some(now_s), ..claims };
    let page_token = app.map_or_else(|| development::sign(&claims), |app| app.sign(&claims));
    let assignment = app.and_then(|app| app.shown_assignment(cluster.plan()));
    let hints = table::Hints {
        program: &program(),
        page_token: &page_token,
        dev_token: cluster.dev_token(),
        has_app: app.is_some(),
        assignment: assignment.as_deref(),
    };
    output::line(&table::render(&cluster.rows(), hints))?;
    if let Some(database) = database {
        output::line(&format!("database: {}", database.shown_url()))?;
    }
    Ok(app.map(|app| app.describe(cluster.plan())).unwrap_or_default())
}

fn print_notices(messages: &[String]) {
    for message in messages {
        print_notice(format_args!("{message}"));
    }
}

/// The program as the user called it, for commands that can be pasted.
fn program() -> String {
    std::env::args().next().unwrap_or_else(|| "waxwing".to_owned())
}

/// Prints a message. If stderr is closed, the message is lost.
fn print_notice(what: std::fmt::Arguments<'_>) {
    let _ = writeln!(io::stderr().lock(), "{what}");
}

/// Reads keys on a separate thread, which ends with the process. In the runtime, a blocked read
/// would prevent its shutdown.
fn read_keys() -> mpsc::Receiver<Input> {
    let (sender, keys) = mpsc::channel(16);
    std::thread::spawn(move || {
        let mut stdin = io::stdin().lock();
        loop {
            let mut line = Vec::new();
            let read = stdin.by_ref().take(KEY_LINE_MAX).read_until(b'\n', &mut line);
            let input = match read {
                Ok(0) | Err(_) => Input::End,
                Ok(_) => Input::Line(String::from_utf8_lossy(&line).trim().to_owned()),
            };
            let end = matches!(input, Input::End);
            if sender.blocking_send(input).is_err() || end {
                return;
            }
        }
    });
    keys
}
