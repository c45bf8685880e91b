//! `waxwing control`: manages the Raft group that stores namespaces, keys and leases.

pub(super) mod codec;
mod convert;
mod errors;

use std::fs::{self, File, OpenOptions};
use std::io::{self, IsTerminal as _, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, Subcommand};

use super::Globals;
use super::failure::{Hinted, Usage};
use super::members::or_none;
use super::output::{Mark, Table, counted, escape, json, line, print_notice, thousands};
use codec::{Control, GroupRow, MemberRow};

/// Maximum length of a backup.
const BACKUP_LEN_MAX: u64 = 96 << 20;

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  waxwing control status\n  waxwing control backup control.backup\n  waxwing control audit --limit 20\n\n\
                  A Raft group of nodes stores namespaces, keys and leases. The group starts by itself if the nodes are started with --expect N, \
                  or if there is only one node and it has no seeds. Without a quorum, they can't change. Publish, subscribe and presence still work."
)]
pub struct ControlArgs {
    #[command(subcommand)]
    command: ControlCommand,
}

#[derive(Debug, Subcommand)]
enum ControlCommand {
    /// Show the members of the group, its leader and its problems.
    Status,
    /// Create the group by hand.
    #[command(
        after_help = "Without --from-copy: for nodes that have seeds but were started without --expect N. They create no group by themselves.\n\
                      With --from-copy: only if most voters are lost for good. Use the member with the highest `applied` in its own `control status`, \
                      because later changes are lost. The other remaining members of the old group join the new one.\n\n\
                      Examples:\n  waxwing control init\n  waxwing control init --from-copy --node 10.0.0.5:7400"
    )]
    Init(InitArgs),
    /// Save namespaces, keys and leases to a file, as one node has them.
    #[command(
        after_help = "Keep the file private, because it has the hashes of keys. `-` is stdout.\n\nExample:\n  waxwing control backup control-$(date +%F).backup"
    )]
    Backup {
        /// File to create. It must not exist yet.
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Restore a backup into a new cluster.
    #[command(
        after_help = "Leases expire unless their holders renew them. Keys and namespaces are as they were at the time of the backup, so keys that \
                      were revoked later are valid again.\n\nExample:\n  waxwing control restore control.backup"
    )]
    Restore {
        /// File to read. `-` is stdin.
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// List who changed namespaces and keys, newest last.
    #[command(
        after_help = "The cluster keeps the newest 1,000 changes.\n\nExample:\n  waxwing control audit --limit 20"
    )]
    Audit {
        /// Maximum number of changes.
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
}

#[derive(Debug, Args)]
struct InitArgs {
    /// Create it from the state of the node of --node, if most voters are lost for good.
    #[arg(long)]
    from_copy: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(args: ControlArgs, globals: &Globals) -> anyhow::Result<()> {
    match args.command {
        ControlCommand::Status => {
            let row = Control::connect(globals).await?.status().await?;
            if globals.wants_json() { json(&row) } else { Ok(line(&draw(&row))?) }
        }
        ControlCommand::Init(args) => init(&args, globals).await,
        ControlCommand::Backup { file } => backup(&file, globals).await,
        ControlCommand::Restore { file } => restore(&file, globals).await,
        ControlCommand::Audit { limit } => {
            let rows = Control::connect(globals).await?.audit(limit).await?;
            if globals.wants_json() {
                return json(&rows);
            }
            let mut table = Table::new(&["NUMBER", "AT", "BY", "WHAT"]);
            for row in rows {
                table.row([thousands(row.number), row.at, row.by, row.what], Mark::Plain);
            }
            Ok(line(&table.render())?)
        }
    }
}

fn draw(row: &GroupRow) -> String {
    let mut lines = Vec::new();
    let quorum = if row.quorum { "quorum" } else { "no quorum" };
    match &*row.group {
        "" => lines.push("group    none yet".to_owned()),
        group => {
            let is_empty = if row.written { "" } else { ", empty" };
            lines.push(format!("group    {}{is_empty}", escape(group)));
            let leader = or_none(&row.leader);
            lines.push(format!("leader   {}, term {}, {quorum}", escape(&leader), row.term));
            lines.push(format!("applied  {}", thousands(row.applied)));
        }
    }
    if !row.problem.is_empty() {
        lines.push(format!("problem  {}", escape(&row.problem)));
    }
    let mut table = Table::new(&["NODE", "ROLE", "STATE", "DISK", "RAFT ID"]);
    for member in &row.members {
        let mark = match (&*member.role, &*member.state) {
            ("voter" | "leader", "down" | "gone") => Mark::Bad,
            (_, "ready") => Mark::Plain,
            _ => Mark::Warn,
        };
        let disk = if member.durable { "yes" } else { "no" };
        let cells = [&member.node, &member.role, &member.state, disk, &or_none(&member.raft_id)]
            .map(str::to_owned);
        table.row(cells, mark);
    }
    format!("{}\n\n{}", lines.join("\n"), table.render())
}

async fn init(args: &InitArgs, globals: &Globals) -> anyhow::Result<()> {
    let control = Control::connect(globals).await?;
    if args.from_copy {
        let status = control.status().await?;
        let what = format!(
            "create a new group from the state of {}, which has applied {}; later changes of the lost voters are lost",
            control.address,
            thousands(status.applied)
        );
        confirm(&what, args.yes)?;
    }
    let group = control.init(args.from_copy).await?;
    if globals.wants_json() {
        return json(&serde_json::json!({ "group": group }));
    }
    print_notice(globals, &format!("created the group {group}; see: waxwing control status"));
    Ok(())
}

/// Warns after a change if no node stores it on disk.
pub(super) async fn warn_if_not_on_disk(control: &Control, globals: &Globals) {
    // The change is made, so a failure of this request does not matter.
    if let Ok(status) = control.status().await
        && is_only_in_memory(&status.members)
    {
        let text = "warning: this change is lost when the nodes restart, because no node stores it on disk; start them with --data-dir DIR";
        print_notice(globals, text);
    }
}

fn is_only_in_memory(members: &[MemberRow]) -> bool {
    let mut voters = members.iter().filter(|member| matches!(&*member.role, "leader" | "voter"));
    !voters.any(|voter| voter.durable)
}

/// Requests confirmation on a terminal. Without a terminal, `--yes` is required.
pub(super) fn confirm(what: &str, yes: bool) -> anyhow::Result<()> {
    if yes {
        return Ok(());
    }
    if !io::stdin().is_terminal() {
        return Err(Usage(format!("this would {what}; add --yes to confirm")).into());
    }
    let mut stderr = anstream::stderr().lock();
    write!(stderr, "This will {}. Continue? [y/N] ", escape(what))?;
    stderr.flush()?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    if matches!(answer.trim(), "y" | "Y" | "yes") {
        return Ok(());
    }
    anyhow::bail!("cancelled; nothing was changed")
}

async fn backup(path: &Path, globals: &Globals) -> anyhow::Result<()> {
    let is_stdout = path == Path::new("-");
    if !is_stdout && path.exists() {
        anyhow::bail!("{} already exists; choose another file", path.display());
    }
    let control = Control::connect(globals).await?;
    let mut parts = control.backup().await?;
    let mut content = Vec::new();
    while let Some(part) = parts.next().await? {
        content.extend_from_slice(&part);
    }
    let len = content.len() as u64;
    if is_stdout {
        let mut stdout = io::stdout().lock();
        stdout.write_all(&content)?;
        stdout.flush()?;
    } else {
        write_new(path, &content).with_context(|| format!("write {}", path.display()))?;
    }
    if globals.wants_json() && !is_stdout {
        return json(&serde_json::json!({ "file": path.display().to_string(), "bytes": len }));
    }
    print_notice(globals, &format!("saved {}, {} bytes", path.display(), thousands(len)));
    Ok(())
}

/// Creates a file atomically, with a mode that only its owner can read.
fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    // Another backup, or an interrupted one, may have a temporary file here too.
    temporary.push(format!(".{:016x}", getrandom::u64().map_err(io::Error::other)?));
    let temporary = PathBuf::from(temporary);
    let write = || {
        let mut file =
            OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        // Unlike a rename, a hard link never replaces an existing file.
        fs::hard_link(&temporary, path)
    };
    let written = write();
    let _ = fs::remove_file(&temporary);
    written
}

async fn restore(path: &Path, globals: &Globals) -> anyhow::Result<()> {
    let read = || -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut from: Box<dyn io::Read> = match path == Path::new("-") {
            true => Box::new(io::stdin().lock()),
            false => Box::new(File::open(path)?),
        };
        from.as_mut().take(BACKUP_LEN_MAX + 1).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    let bytes = read().with_context(|| format!("read {}", path.display()))?;
    if bytes.len() as u64 > BACKUP_LEN_MAX || bytes.is_empty() {
        let what = format!("{} is not a backup: it has {} bytes", path.display(), bytes.len());
        let hint = "choose a file that `waxwing control backup` has created".to_owned();
        return Err(Hinted { what, hint }.into());
    }
    let control = Control::connect(globals).await?;
    let row = control.restore(bytes).await?;
    if globals.wants_json() {
        return json(&row);
    }
    print_notice(
        globals,
        &format!(
            "restored {}, {} and {} in the group {}",
            counted(row.namespaces, "namespace"),
            counted(row.keys, "key"),
            counted(row.leases, "lease"),
            row.group
        ),
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::codec::{GroupRow, MemberRow};
    use super::{draw, is_only_in_memory, write_new};

    fn member(node: &str, role: &str, state: &str) -> MemberRow {
        MemberRow {
            node: node.to_owned(),
            role: role.to_owned(),
            state: state.to_owned(),
            durable: role != "none",
            raft_id: if role == "none" { String::new() } else { "00ff".to_owned() },
        }
    }

    #[test]
    fn only_disks_of_voters_keep_the_state() {
        let volatile = |role| MemberRow { durable: false, ..member("a", role, "ready") };
        let learner = member("b", "learner", "ready");
        assert!(is_only_in_memory(&[volatile("leader"), volatile("voter"), learner]));
        assert!(!is_only_in_memory(&[volatile("leader"), member("b", "voter", "ready")]));
    }

    #[test]
    fn group_is_shown_with_its_members() {
        let row = GroupRow {
            group: "ab12".to_owned(),
            leader: String::new(),
            term: 3,
            quorum: false,
            applied: 1_204,
            written: true,
            problem: "no quorum\u{7}".to_owned(),
            members: vec![member("a", "voter", "ready"), member("d", "none", "joining")],
        };
        let wanted = "\
group    ab12
leader   -, term 3, no quorum
applied  1,204
problem  no quorum\\u{7}

NODE  ROLE   STATE    DISK  RAFT ID
a     voter  ready    yes   00ff
d     none   joining  no    -";
        assert_eq!(anstream::adapter::strip_str(&draw(&row)).to_string(), wanted);
    }

    #[test]
    fn backup_never_replaces_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("control.backup");
        let interrupted = dir.path().join("control.backup.new");
        std::fs::write(&interrupted, b"half").unwrap();
        write_new(&path, b"one").unwrap();
        std::fs::remove_file(interrupted).expect("the file of another backup is kept");
        assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert!(write_new(&path, b"two").is_err());
        assert_eq!(std::fs::read(&path).unwrap(), b"one");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
