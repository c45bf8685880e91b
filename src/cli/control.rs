//! `waxwing control`: manages the Raft group that stores namespaces, keys and leases.

pub(super) mod client;

use std::fs::{self, File, OpenOptions};
use std::io::{self, IsTerminal as _, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use waxwing_proto::v1;

use super::Globals;
use super::connect::timed_out;
use super::failure::{Hinted, Usage};
use super::members::or_none;
use super::output::{
    Mark, Object, Table, counted, escape, json, line, object, print_notice, thousands, time,
};
use client::{Control, control_error};

/// Maximum length of a backup.
const BACKUP_LEN_MAX: u64 = 96 << 20;
/// Bytes of a backup in one message.
const PART_LEN: usize = 64 << 10;
/// Minimum timeout for a backup. The node may have to get it from another one.
const BACKUP_TIMEOUT_MIN: Duration = Duration::from_secs(30);
/// Minimum timeout for creating a group. The node first waits until the membership is stable, and
/// then for a leader.
const BOOTSTRAP_TIMEOUT_MIN: Duration = Duration::from_secs(20);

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
    /// Save namespaces, keys and leases to a file.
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
            let group = status(&Control::connect(globals).await?).await?;
            if globals.wants_json() { json(&to_json(&group)) } else { Ok(line(&draw(&group))?) }
        }
        ControlCommand::Init(args) => init(&args, globals).await,
        ControlCommand::Backup { file } => backup(&file, globals).await,
        ControlCommand::Restore { file } => restore(&file, globals).await,
        ControlCommand::Audit { limit } => audit(limit, globals).await,
    }
}

async fn status(control: &Control) -> anyhow::Result<v1::ControlStatusResponse> {
    let request = v1::ControlStatusRequest {};
    control.call("get the status of the group", control.client().control_status(request)).await
}

fn to_json(group: &v1::ControlStatusResponse) -> Object {
    let member = |it: &v1::ControlMember| object!(it: node, role, state, durable, raft_id);
    let members: Vec<_> = group.members.iter().map(member).collect();
    object!(group: group, leader, term, quorum, applied, written, fresh, problem, members = members)
}

fn draw(row: &v1::ControlStatusResponse) -> String {
    let mut lines = Vec::new();
    let quorum = if row.quorum { "quorum" } else { "no quorum" };
    match &*row.group {
        "" if row.problem.is_empty() => lines.push("group    none yet".to_owned()),
        // The cluster may have a group that this node has not joined.
        "" => lines.push("group    none yet on this node".to_owned()),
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

async fn audit(limit: u32, globals: &Globals) -> anyhow::Result<()> {
    let control = Control::connect(globals).await?;
    let request = v1::ListAuditRequest { limit };
    let audit = control.call("list the audit log", control.client().list_audit(request)).await?;
    warn_if_outdated(audit.fresh, globals);
    if audit.lines.len() >= limit as usize && audit.lines.iter().all(|line| line.number > 1) {
        print_notice(globals, "for older changes, raise --limit");
    }
    let at = |row: &v1::AuditLine| time(row.at).unwrap_or_default();
    if globals.wants_json() {
        let rows = audit.lines.iter().map(|row| object!(row: number, at = at(row), by, what));
        return json(&rows.collect::<Vec<_>>());
    }
    let mut table = Table::new(&["NUMBER", "AT", "BY", "WHAT"]);
    for row in audit.lines {
        table.row([thousands(row.number), at(&row), row.by, row.what], Mark::Plain);
    }
    Ok(line(&table.render())?)
}

async fn init(args: &InitArgs, globals: &Globals) -> anyhow::Result<()> {
    let control = Control::connect(globals).await?;
    if args.from_copy {
        let status = status(&control).await?;
        let what = format!(
            "create a new group from the state of {}, which has applied {}; later changes of the lost voters are lost",
            control.address,
            thousands(status.applied)
        );
        confirm(&what, args.yes)?;
    }
    let control = control.with_min_timeout(BOOTSTRAP_TIMEOUT_MIN);
    let request = v1::InitControlRequest { from_copy: args.from_copy };
    let group = control.call("create a group", control.client().init_control(request)).await?.group;
    if globals.wants_json() {
        return json(&serde_json::json!({ "group": group }));
    }
    print_notice(globals, &format!("created the group {group}; see: waxwing control status"));
    Ok(())
}

/// Warns if a node reports that it has read an outdated copy of the state.
pub(super) fn warn_if_outdated(fresh: Option<bool>, globals: &Globals) {
    if fresh == Some(false) {
        let text = "warning: this may be outdated, because no Raft leader has confirmed the state of this node; \
                    use another node, or see: waxwing control status";
        print_notice(&Globals { quiet: false, ..globals.clone() }, text);
    }
}

/// Warns after a change if no node stores it on disk.
pub(super) async fn warn_if_not_on_disk(control: &Control, globals: &Globals) {
    // The change is made, so a failure of this request does not matter.
    if let Ok(status) = status(control).await
        && is_only_in_memory(&status.members)
    {
        let text = "warning: this change is lost when the nodes restart, because no node stores it on disk; start them with --data-dir DIR";
        print_notice(globals, text);
    }
}

/// How the node uses the state of the cluster. `None` if it does not answer, which does not matter
/// after a change is made.
pub(super) async fn use_of_state(globals: &Globals) -> Option<waxwing_status::ControlStatus> {
    Some(super::admin::Admin::connect(globals).await.ok()?.status().await.ok()?.control)
}

fn is_only_in_memory(members: &[v1::ControlMember]) -> bool {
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
    let control = Control::connect(globals).await?.with_min_timeout(BACKUP_TIMEOUT_MIN);
    let (content, fresh) = receive_backup(&control).await?;
    let len = content.len() as u64;
    if is_stdout {
        let mut stdout = io::stdout().lock();
        stdout.write_all(&content)?;
        stdout.flush()?;
    } else {
        write_new(path, &content).with_context(|| format!("write {}", path.display()))?;
    }
    if fresh == Some(false) {
        let text = "warning: this backup may lack changes, such as revoked keys. The node reaches no fresh copy of the Raft \
                    state; repeat it on another node, or see: waxwing control status";
        // A scheduled backup is often quiet.
        print_notice(&Globals { quiet: false, ..globals.clone() }, text);
    }
    if globals.wants_json() && !is_stdout {
        let file = path.display().to_string();
        return json(&serde_json::json!({ "file": file, "bytes": len, "fresh": fresh }));
    }
    print_notice(globals, &format!("saved {}, {} bytes", path.display(), thousands(len)));
    Ok(())
}

/// Also returns whether the backup is fresh, if the node reports that.
async fn receive_backup(control: &Control) -> anyhow::Result<(Vec<u8>, Option<bool>)> {
    let (what, request) = ("save the state of the group", v1::BackupControlRequest {});
    let mut parts = control.call(what, control.client().backup_control(request)).await?;
    let (mut content, mut fresh) = (Vec::new(), None);
    loop {
        let Ok(part) = tokio::time::timeout(control.timeout, parts.message()).await else {
            anyhow::bail!(timed_out(control.timeout));
        };
        match part.map_err(control_error)? {
            Some(part) => {
                content.extend_from_slice(&part.data);
                fresh = part.fresh;
            }
            None => return Ok((content, fresh)),
        }
    }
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
    let control = Control::connect(globals).await?.with_min_timeout(3 * BOOTSTRAP_TIMEOUT_MIN);
    let mut rest = bytes::Bytes::from(bytes);
    let parts = tokio_stream::iter(std::iter::from_fn(move || {
        let len = rest.len().min(PART_LEN);
        (len > 0).then(|| v1::BackupPart { data: rest.split_to(len), fresh: None })
    }));
    let row = control.call("restore a backup", control.client().restore_control(parts)).await?;
    if globals.wants_json() {
        return json(&object!(row: group, namespaces, keys, leases));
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

    use waxwing_proto::v1;

    use super::{draw, is_only_in_memory, write_new};

    fn member(node: &str, role: &str, state: &str) -> v1::ControlMember {
        v1::ControlMember {
            node: node.to_owned(),
            role: role.to_owned(),
            state: state.to_owned(),
            durable: role != "none",
            raft_id: if role == "none" { String::new() } else { "00ff".to_owned() },
        }
    }

    #[test]
    fn only_disks_of_voters_keep_the_state() {
        let volatile = |role| v1::ControlMember { durable: false, ..member("a", role, "ready") };
        let learner = member("b", "learner", "ready");
        assert!(is_only_in_memory(&[volatile("leader"), volatile("voter"), learner]));
        assert!(!is_only_in_memory(&[volatile("leader"), member("b", "voter", "ready")]));
    }

    #[test]
    fn group_is_shown_with_its_members() {
        let row = v1::ControlStatusResponse {
            group: "ab12".to_owned(),
            leader: String::new(),
            term: 3,
            quorum: false,
            applied: 1_204,
            written: true,
            fresh: Some(false),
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
        let outside = draw(&v1::ControlStatusResponse { group: String::new(), ..row });
        assert!(outside.starts_with("group    none yet on this node\nproblem  "), "{outside}");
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
