//! `waxwing start`: checks all settings, then runs a node.

mod platform;

use anyhow::Context as _;
use waxwing_config::{Config, Loaded, LogFormat, OWN_FOLDER};
use waxwing_node::telemetry::QueuedLines;
use waxwing_node::{Node, ReloadSignal, Signals, memory, telemetry};
use waxwing_runtime::log;
use waxwing_runtime::supervise::descriptors::{Descriptors, raise_file_limit};

use super::dev::open;
use super::settings::SettingArgs;
use super::signals::OwnHandlers;
use super::{NOT_OPTIMIZED, failure, own_folder};

#[derive(Debug, clap::Args)]
#[command(
    after_help = "A flag overrides the environment, which overrides the file. `waxwing config default` prints all settings.\n\
                  SIGHUP or `waxwing reload` reloads limits, log level, certificates, keys and secrets. SIGTERM drains the node, and a second SIGTERM ends it at once.\n\n\
                  Examples:\n  waxwing start --name a\n  waxwing start --platform\n  waxwing start --config /etc/waxwing.toml --join 10.0.0.5:7401 10.0.0.6:7401"
)]
pub struct StartArgs {
    #[command(flatten)]
    settings: SettingArgs,
    /// Number of worker threads. Default: one per core.
    #[arg(long, value_name = "N", env = "WAXWING_THREADS", value_parser = threads)]
    pub(super) threads: Option<usize>,
    /// End when the other end of standard input, a pipe, is closed.
    #[arg(long, hide = true)]
    exit_with_parent: bool,
}

pub(super) async fn run(args: StartArgs) -> anyhow::Result<()> {
    let mut queued = None;
    let ended = run_node(&args, &mut queued).await;
    let is_log_read = match queued {
        Some(lines) => lines.flush().await,
        None => true,
    };
    let Err(error) = ended else { return Ok(()) };
    match Config::log_format(&args.settings.clone().sources()) {
        _ if !is_log_read => Err(failure::Ended(failure::FAILED).into()),
        LogFormat::Json => Err(failure::tell_as_log_line(error)),
        LogFormat::Text => Err(error),
    }
}

async fn run_node(args: &StartArgs, queued: &mut Option<QueuedLines>) -> anyhow::Result<()> {
    if open::is_requested()? {
        return open::run_in_place_of(&args.settings.given()).await;
    }
    let reload = ReloadSignal::new()?;
    let Loaded { config, warnings, origins } = Config::load(args.settings.clone().sources())?;
    let stderr = std::io::stderr();
    let colours = anstream::AutoStream::choice(&stderr) != anstream::ColorChoice::Never;
    let (log, lines) = telemetry::init(config.log.format, &config.log.level, colours)?;
    *queued = Some(lines);
    for warning in warnings {
        log::warn!("{warning}");
    }
    if cfg!(debug_assertions) && !config.web.development {
        log::warn!("{NOT_OPTIMIZED}");
    }
    if let Some(warning) = memory::warning(&config) {
        log::warn!("{warning}");
    }
    if let Some(dir) = &config.node.data_dir {
        if let Some(folder) = dir.parent().filter(|folder| folder.ends_with(OWN_FOLDER)) {
            own_folder::create(folder)?;
        }
        let made = std::fs::create_dir(dir).or_else(|error| match error.kind() {
            std::io::ErrorKind::AlreadyExists => Ok(()),
            _ => Err(error),
        });
        made.with_context(|| format!("create {}", dir.display()))?;
    }
    allow_open_files();
    if config.node.platform {
        platform::migrate(&config, &origins).await?;
    }
    // A signal during the start ends the process at once, because there is nothing to drain.
    let node = Node::start(config, log).await?;
    let signals = Signals::new(reload)?;
    let _handlers = OwnHandlers::new();
    if args.exit_with_parent {
        // A stopped node must continue to notice its parent's end. Linux does that by itself only
        // if the new parent is in another session, which the shell of a container is not.
        #[cfg(target_os = "linux")]
        nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGCONT)?;
        node.end_with_parent()?;
    }
    node.run(signals).await
}

/// Allows as many open files as the system permits. Some container runtimes and service managers
/// start programs with a low soft limit.
fn allow_open_files() {
    let limit = raise_file_limit();
    let clients_max = Descriptors::of_process().clients_max();
    match limit {
        Ok(open_files) => log::info!(open_files, clients_max, "the limit of open files"),
        Err(error) => {
            log::warn!(%error, clients_max, "can't raise the limit of open files");
        }
    }
}

fn threads(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(threads @ 1..=1024) => Ok(threads),
        _ => Err("must be 1 to 1024".to_owned()),
    }
}
