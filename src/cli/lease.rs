//! `waxwing lease`: holds and shows leases. A lease has at most one holder in the cluster.

mod group;
mod proof;
mod rows;
mod run;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use tonic::Code;
use waxwing_client::{
    Acquire, LeaseChange, LeaseEntry, LeaseError, LeaseOwner, LeaseWatched, Leases,
};
use waxwing_config::value::parse_duration;

use super::attach::{current_key, options};
use super::failure::Hinted;
use super::output::{escape_line, json, line, partial_list, print_notice};
use super::service::OTHER_PORT;
use super::topics::hint_at_pattern;
use super::unreachable::{diagnose, hint_of_code};
use super::{Globals, Usage, signals};
use proof::Proof;

const TTL_LEAST: Duration = Duration::from_secs(1);
const TTL_MOST: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Debug, Args)]
#[command(
    after_help = "Each lease has a fencing token, a number that is higher than all tokens before. Send it with each write, and let your database \
                  refuse a lower token than it has seen. This also stops a holder that was paused for longer than its lease.\n\n\
                  Examples:\n  waxwing lease run nightly -- ./nightly.sh\n  waxwing lease list\n  waxwing lease watch --prefix tenant:\n  \
                  waxwing lease acquire nightly --ttl 10m --owner-file nightly.lease && ./step1 && \\\n    \
                  waxwing lease renew --owner-file nightly.lease && ./step2; waxwing lease release --owner-file nightly.lease"
)]
pub struct LeaseArgs {
    #[command(subcommand)]
    command: LeaseCommand,
}

#[derive(Debug, Subcommand)]
enum LeaseCommand {
    /// Acquire a lease. It ends after its TTL, or when it is released.
    #[command(
        after_help = "Prints shell variables, which `renew` and `release` read from the environment or from --owner-file. The same file always means \
                      the same holder, so the command can be repeated after a failure.\n\
                      Exit codes: 0 acquired, 1 held by another client (stderr shows which), or no node could do it.\n\n\
                      Examples:\n  lines=$(waxwing lease acquire nightly --ttl 1m) && eval \"$lines\" && ./job; waxwing lease release\n  \
                      waxwing lease acquire nightly --wait 30s --owner-file nightly.lease"
    )]
    Acquire(AcquireArgs),
    /// Renew a lease, which restarts its TTL.
    #[command(after_help = "Exit codes: 0 renewed, 1 the lease is lost, or no node could do it.")]
    Renew(RenewArgs),
    /// Release a lease.
    Release(ReleaseArgs),
    /// List leases and their holders.
    #[command(
        after_help = "With -o json: {\"leases\": [{\"namespace\", \"name\", \"token\", \"ttl_ms\", \"note\", \"since\", \"session\", \"node\", \"state\"}], \"total\": N}\n\n\
                      Example:\n  waxwing lease list tenant:"
    )]
    List {
        /// Only leases whose names start with this text.
        #[arg(default_value = "", hide_default_value = true)]
        prefix: String,
        /// Maximum number of leases.
        #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Print the current leases, then all changes.
    #[command(
        after_help = "* was held before, + is held, - is free. Ends with Ctrl-C. If the node fails, the watch continues on another node and prints only \
                      the differences. With -o json, each line is an object: {\"event\": \"held\"|\"free\"|\"current\", ..}"
    )]
    Watch {
        /// Name of one lease.
        name: Option<String>,
        /// All leases whose names start with this text. Default: all leases.
        #[arg(long, value_name = "P", conflicts_with = "name")]
        prefix: Option<String>,
        /// End after N lines.
        #[arg(long, value_name = "N")]
        count: Option<u64>,
    },
    /// Run a command while holding a lease, so that only one client in the cluster runs it.
    Run(run::RunArgs),
    /// The process between `run` and its command.
    #[command(hide = true)]
    Group(group::GroupArgs),
}

#[derive(Debug, Args)]
struct LeaseParams {
    /// Name of the lease.
    name: String,
    /// Time after the last renewal until another client can acquire the lease.
    #[arg(long, value_name = "TIME", default_value = "15s", value_parser = ttl)]
    ttl: Duration,
    /// Note for people who list leases.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    note: String,
}

impl LeaseParams {
    fn to_request(&self) -> Acquire {
        Acquire::new(&*self.name, self.ttl).note(&*self.note)
    }
}

#[derive(Debug, Args)]
struct AcquireArgs {
    #[command(flatten)]
    lease: LeaseParams,
    /// How long to wait if another client holds the lease.
    #[arg(long, value_name = "TIME", default_value = "0", value_parser = duration, hide_default_value = true)]
    wait: Duration,
    /// File for the proof of ownership, which only you can read. If it exists, acquire as the same
    /// holder.
    #[arg(long, value_name = "FILE")]
    owner_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
struct RenewArgs {
    /// Name of the lease. Default: from the file or from WAXWING_LEASE_NAME.
    name: Option<String>,
    /// File from `acquire`. Default: WAXWING_LEASE_OWNER and WAXWING_LEASE_TOKEN.
    #[arg(long, value_name = "FILE")]
    owner_file: Option<PathBuf>,
    /// New TTL. Default: the same as before.
    #[arg(long, value_name = "TIME", value_parser = ttl)]
    ttl: Option<Duration>,
}

#[derive(Debug, Args)]
struct ReleaseArgs {
    /// Name of the lease. Default: from the file or from WAXWING_LEASE_NAME.
    name: Option<String>,
    /// File from `acquire`. Default: WAXWING_LEASE_OWNER and WAXWING_LEASE_TOKEN.
    #[arg(long, value_name = "FILE")]
    owner_file: Option<PathBuf>,
}

fn duration(text: &str) -> Result<Duration, String> {
    parse_duration(text)
}

fn ttl(text: &str) -> Result<Duration, String> {
    let ttl = parse_duration(text)?;
    if (TTL_LEAST..=TTL_MOST).contains(&ttl) {
        Ok(ttl)
    } else {
        Err("must be 1s to 24h".to_owned())
    }
}

pub(super) async fn run(args: LeaseArgs, globals: &Globals) -> anyhow::Result<()> {
    match args.command {
        LeaseCommand::Acquire(args) => acquire(&args, globals).await,
        LeaseCommand::Renew(args) => renew(&args, globals).await,
        LeaseCommand::Release(args) => release(&args, globals).await,
        LeaseCommand::List { prefix, limit } => {
            hint_at_pattern(globals, &prefix, "write the start of the names, without wildcards");
            list(&prefix, limit, globals).await
        }
        LeaseCommand::Watch { name, prefix, count } => {
            let text = name.as_ref().or(prefix.as_ref()).map_or("", String::as_str);
            hint_at_pattern(globals, text, "--prefix takes the start of names, without wildcards");
            let watched = match name {
                Some(name) => LeaseWatched::Name(name),
                None => LeaseWatched::Prefix(prefix.unwrap_or_default()),
            };
            tokio::select! {
                done = watch(watched, count, globals) => done,
                signal = signals::received() => signal.result(),
            }
        }
        LeaseCommand::Run(args) => run::run(args, globals).await,
        LeaseCommand::Group(args) => group::run(args).await,
    }
}

/// The client for leases. It uses no session.
fn leases(globals: &Globals) -> anyhow::Result<Leases> {
    let options = options(globals, "lease")?;
    globals.warn_of_plaintext(&options.addresses);
    Ok(Leases::with_key(&options, current_key(globals))?)
}

/// Adds a hint to the error of the last request.
fn lease_error(leases: &Leases, error: LeaseError) -> anyhow::Error {
    let hint = match (&error, leases.last_error_code().as_deref()) {
        (LeaseError::NotNow(_), Some("no_quorum")) => {
            Some("leases need a majority of the voters of one Raft group; see: waxwing status")
        }
        (_, Some(code)) => hint_of_code(code),
        (LeaseError::NotNow(why), None) => {
            let (problem, hint) = diagnose(why);
            return Hinted { what: format!("{problem}: {why}"), hint: hint.to_owned() }.into();
        }
        // The other ports answer with this status of gRPC, and without a code of a node.
        (LeaseError::Refused(it), None) if it.code == Code::Unimplemented.description() => {
            Some(OTHER_PORT)
        }
        (LeaseError::Refused(it), None) => hint_of_code(&it.code),
        _ => None,
    };
    match hint {
        Some(hint) => Hinted { what: error.to_string(), hint: hint.to_owned() }.into(),
        None => error.into(),
    }
}

/// Describes the holder: `another client holds NAME (..)`.
fn busy(entry: &LeaseEntry) -> String {
    let LeaseEntry { name, token, note, node, session_id, .. } = entry;
    let mut what = format!("another client holds {name} (token {token}");
    if let Some(session) = session_id {
        what += &format!(", session {session}");
    }
    if let Some(node) = node {
        what += &format!(" at {node}");
    }
    if !note.is_empty() {
        what += &format!(", {note}");
    }
    escape_line(&(what + ")"))
}

async fn acquire(args: &AcquireArgs, globals: &Globals) -> anyhow::Result<()> {
    let leases = leases(globals)?;
    let name = &args.lease.name;
    let file = args.owner_file.as_deref();
    let before = file.map(Proof::read).transpose()?.flatten().unwrap_or_default();
    if let Some(other) = before.name.filter(|other| other != name) {
        return Err(Usage(format!("--owner-file is for the lease {other}, not for {name}")).into());
    }
    let owner = match before.owner {
        Some(owner) => owner,
        None => LeaseOwner::new()?,
    };
    if let Some(file) = file {
        // Saves the owner first. If the answer is lost, the command can be repeated as the same
        // owner.
        Proof::new(name, owner.clone(), before.token).write(file)?;
    }
    let request = args.lease.to_request().wait(args.wait).owner(owner.clone());
    let granted = match leases.acquire(&request).await.map_err(|it| lease_error(&leases, it))? {
        Ok(granted) => granted,
        Err(entry) => {
            if globals.wants_json() {
                json(&serde_json::json!({ "granted": false, "held": rows::object(&entry) }))?;
            }
            anyhow::bail!("{}", busy(&entry));
        }
    };
    let proof = Proof::new(name, owner.clone(), Some(granted.token));
    if let Some(file) = file {
        proof.write(file)?;
    }
    if globals.wants_json() {
        return json(&serde_json::json!({
            "granted": true,
            "name": name,
            "token": granted.token,
            "owner": owner.to_hex(),
            "ttl_ms": rows::millis(args.lease.ttl),
        }));
    }
    if file.is_none() {
        line(proof.lines("export ").trim_end())?;
    }
    let ttl = humantime::format_duration(args.lease.ttl);
    let name = escape_line(name);
    print_notice(globals, &format!("acquired {name} for {ttl}, token {}", granted.token));
    Ok(())
}

async fn renew(args: &RenewArgs, globals: &Globals) -> anyhow::Result<()> {
    let proof = Proof::find(args.owner_file.as_deref())?;
    let (name, granted) = proof.complete(args.name.as_deref())?;
    let leases = leases(globals)?;
    leases.renew(&name, &granted, args.ttl).await.map_err(|it| lease_error(&leases, it))?;
    if globals.wants_json() {
        return json(&serde_json::json!({ "name": name, "token": granted.token }));
    }
    print_notice(globals, &format!("renewed {}, token {}", escape_line(&name), granted.token));
    Ok(())
}

async fn release(args: &ReleaseArgs, globals: &Globals) -> anyhow::Result<()> {
    let proof = Proof::find(args.owner_file.as_deref())?;
    let (name, granted) = proof.complete(args.name.as_deref())?;
    let leases = leases(globals)?;
    leases.release(&name, &granted).await.map_err(|it| lease_error(&leases, it))?;
    if globals.wants_json() {
        return json(&serde_json::json!({ "name": name, "token": granted.token }));
    }
    print_notice(globals, &format!("released {}", escape_line(&name)));
    Ok(())
}

async fn list(prefix: &str, limit: u32, globals: &Globals) -> anyhow::Result<()> {
    let leases = leases(globals)?;
    let found = leases.list(prefix, limit).await.map_err(|it| lease_error(&leases, it))?;
    super::control::warn_if_outdated(leases.is_last_list_fresh(), globals);
    if globals.wants_json() {
        let leases: Vec<_> = found.leases.iter().map(rows::object).collect();
        return json(&serde_json::json!({ "leases": leases, "total": found.total }));
    }
    if found.leases.is_empty() {
        print_notice(globals, "there are no leases");
        return Ok(());
    }
    #[expect(
        clippy::disallowed_methods,
        reason = "`since` is wall-clock time, so the age needs the wall clock"
    )]
    let now = std::time::SystemTime::now();
    line(&rows::table(&found.leases, now))?;
    if let Some(notice) = partial_list(found.leases.len(), found.total) {
        print_notice(globals, &notice);
    }
    Ok(())
}

async fn watch(watched: LeaseWatched, count: Option<u64>, globals: &Globals) -> anyhow::Result<()> {
    let leases = leases(globals)?;
    let mut watch = leases.watch(watched).await.map_err(|it| lease_error(&leases, it))?;
    let mut left = count;
    let mut is_current = false;
    while left != Some(0) {
        let change = watch.next().await.map_err(|it| lease_error(&leases, it))?;
        let is_line = globals.wants_json() || change != LeaseChange::Current;
        if globals.wants_json() {
            json(&rows::event(&change))?;
        } else if is_line {
            line(&rows::change_line(&change, is_current))?;
        } else {
            print_notice(globals, "these are all current leases; changes follow");
        }
        if change == LeaseChange::Current {
            is_current = true;
            super::control::warn_if_outdated(leases.is_last_list_fresh(), globals);
        }
        if let Some(left) = left.as_mut().filter(|_| is_line) {
            *left -= 1;
        }
    }
    Ok(())
}
