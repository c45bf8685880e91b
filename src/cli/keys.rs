//! `waxwing key`: creates, lists and revokes keys. The keys are stored in the cluster or, with
//! `--file`, in an access file (`security.access_file`). With `--file`, the command needs no node.
//!
//! A key is shown only once, after it is created. Only its hash is stored.

mod cluster;
mod file;

use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use serde::Serialize;
use waxwing_base::date::rfc3339_seconds;
use waxwing_config::value::parse_duration;
use waxwing_rights::convert_rights;
use waxwing_rights::raw::RawRights;
use waxwing_runtime::supervise::Clock;

use super::Globals;
use super::failure::Usage;
use super::output::{Mark, Table, escape, json, line, print_notice};
use super::rights::RightsArgs;
pub(super) use file::fault_line;

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  waxwing key create -n acme --publish 'room:*' --subscribe 'room:*' --presence 'room:*' --note 'chat servers' > chat.key\n  \
                  waxwing key list\n  waxwing key revoke k7m2qd9xwp\n  \
                  waxwing key create --file access.toml --admin --expires 90d > operator.key\n\n\
                  Without --file, keys are stored in the cluster, and a change takes effect on all nodes within a second. Nodes accept these keys if \
                  they have an access file or --control-keys. Creating such a key needs an admin key, so the first key must be in an access file.\n\
                  With --file, only the file changes. Each node reads its own copy when it starts (--access-file) and after SIGHUP."
)]
pub struct KeyArgs {
    #[command(subcommand)]
    command: KeyCommand,
}

#[derive(Debug, Subcommand)]
enum KeyCommand {
    /// Create a key and print it. It is not shown again.
    Create(Box<CreateArgs>),
    /// List keys and their rights; with -n, only those of one namespace.
    List(ListArgs),
    /// Revoke a key, which ends its sessions. For a key in an access file, they end at the next
    /// SIGHUP.
    #[command(visible_alias = "remove")]
    Revoke(RevokeArgs),
}

#[derive(Debug, Args)]
struct KeyStore {
    /// Use this access file instead of the keys stored in the cluster.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
}

#[derive(Debug, Args)]
struct CreateArgs {
    #[command(flatten)]
    rights: RightsArgs,
    /// Allow reading status, metrics, members, sessions and topics of nodes.
    #[arg(long)]
    observe: bool,
    /// Allow changes too: join, drain and leave, ending sessions, and changing keys and namespaces.
    #[arg(long)]
    admin: bool,
    /// Time until the key expires, such as 90d or 12h. Without it, the key never expires.
    #[arg(long, value_name = "TIME", value_parser = lifetime)]
    expires: Option<Duration>,
    /// Description of the key, shown by `list`.
    #[arg(long, value_name = "TEXT", default_value = "")]
    note: String,
    #[command(flatten)]
    store: KeyStore,
}

#[derive(Debug, Args)]
struct ListArgs {
    #[command(flatten)]
    store: KeyStore,
}

#[derive(Debug, Args)]
struct RevokeArgs {
    /// Id of the key, as `list` shows it.
    #[arg(value_name = "ID")]
    id: String,
    #[command(flatten)]
    store: KeyStore,
}

#[derive(Serialize)]
struct Listed {
    id: String,
    namespace: String,
    note: String,
    expires: Option<String>,
    expired: bool,
    publish: Vec<String>,
    subscribe: Vec<String>,
    presence: Vec<String>,
    lease: Vec<String>,
    serve: Vec<String>,
    deny_publish: Vec<String>,
    deny_subscribe: Vec<String>,
    deny_presence: Vec<String>,
    deny_lease: Vec<String>,
    observe: bool,
    admin: bool,
    /// Whether the node ignores this key, because its access file has another key with the same id.
    #[serde(skip_serializing_if = "is_false")]
    overridden: bool,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_false(value: &bool) -> bool {
    !*value
}

pub(super) async fn run(args: KeyArgs, globals: &Globals) -> anyhow::Result<()> {
    match args.command {
        KeyCommand::Create(args) => {
            let allows = args.observe
                || args.admin
                || !args.rights.is_empty()
                || !args.rights.serve.is_empty();
            if !allows {
                let what = "the key would have no rights; add --publish, --subscribe, --presence, --lease, --serve, --observe or --admin";
                return Err(Usage(what.to_owned()).into());
            }
            if args.admin && globals.namespace.is_some() {
                print_notice(globals, "an admin key manages all namespaces; give it to no tenant");
            }
            let rights = RawRights {
                observe: args.observe,
                admin: args.admin,
                ..args.rights.to_raw(globals)
            };
            match &args.store.file {
                Some(path) => file::create(&args, &rights, path, globals),
                None => cluster::create(&args, rights, globals).await,
            }
        }
        KeyCommand::List(args) => {
            let rows = match &args.store.file {
                Some(path) => file::list(path, globals)?,
                None => cluster::list(globals).await?,
            };
            if globals.wants_json() { json(&rows) } else { Ok(line(&draw(&rows))?) }
        }
        KeyCommand::Revoke(args) => match &args.store.file {
            Some(path) => file::remove(&args.id, path, globals),
            None => cluster::revoke(&args.id, globals).await,
        },
    }
}

fn print_key(id: &str, namespace: &str, text: &str, globals: &Globals) -> anyhow::Result<()> {
    if globals.wants_json() {
        return json(&serde_json::json!({ "id": id, "namespace": namespace, "key": text }));
    }
    Ok(line(text)?)
}

fn draw(rows: &[Listed]) -> String {
    let mut table = Table::new(&["ID", "NAMESPACE", "EXPIRES", "RIGHTS", "NOTE"]);
    for row in rows {
        let expires = match &row.expires {
            None => "never".to_owned(),
            Some(at) if row.expired => format!("{at} (expired)"),
            Some(at) => at.clone(),
        };
        let mark = if row.expired || row.overridden { Mark::Warn } else { Mark::Plain };
        let id = if row.overridden {
            format!("{} (not used: the access file has another key with this id)", row.id)
        } else {
            row.id.clone()
        };
        let cells = [id, row.namespace.clone(), expires, rights_of(row), row.note.clone()];
        table.row(cells.map(|cell| escape(&cell)), mark);
    }
    table.render()
}

fn expiry(lifetime: Duration) -> anyhow::Result<SystemTime> {
    now()
        .checked_add(lifetime)
        .context("--expires is too long; leave it out for a key that never expires")
}

fn now() -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(Clock::new().unix_ms())
}

fn rights_of(row: &Listed) -> String {
    let mut parts = Vec::new();
    for (right, globs) in [
        ("publish", &row.publish),
        ("subscribe", &row.subscribe),
        ("presence", &row.presence),
        ("lease", &row.lease),
        ("serve", &row.serve),
        ("not publish", &row.deny_publish),
        ("not subscribe", &row.deny_subscribe),
        ("not presence", &row.deny_presence),
        ("not lease", &row.deny_lease),
    ] {
        if !globs.is_empty() {
            parts.push(format!("{right} {}", globs.join(" ")));
        }
    }
    for (right, is_so) in [("observe", row.observe && !row.admin), ("admin", row.admin)] {
        if is_so {
            parts.push(right.to_owned());
        }
    }
    parts.join("; ")
}

impl Listed {
    fn new(
        id: String,
        namespace: String,
        note: String,
        ends_s: Option<u64>,
        rights: RawRights,
        overridden: bool,
    ) -> Self {
        // The end of the year 9999. Adding a much later time to the epoch panics.
        const LAST_S: u64 = 253_402_300_799;
        let at = ends_s.map(|ends| UNIX_EPOCH + Duration::from_secs(ends.min(LAST_S)));
        convert_rights!(rights => Listed {
            id,
            namespace,
            note,
            expires: at.map(rfc3339_seconds),
            expired: at.is_some_and(|at| at <= now()),
            overridden,
        })
    }
}

fn lifetime(text: &str) -> Result<Duration, String> {
    let lifetime = parse_duration(text)?;
    const LIFETIME_MAX: Duration = Duration::from_secs(100 * 366 * 24 * 60 * 60);
    match lifetime {
        Duration::ZERO => Err("must be more than 0".to_owned()),
        longer if longer > LIFETIME_MAX => Err("must be at most 100 years".to_owned()),
        lifetime => Ok(lifetime),
    }
}
