//! `waxwing sessions`: lists the sessions of a node, shows one, or ends one.

use clap::Subcommand;
use waxwing_proto::v1;

use super::Globals;
use super::admin::Admin;
use super::members::or_none;
use super::output::{
    Mark, Object, Table, bytes, escape, json, line, object, partial_list, print_notice, thousands,
    time,
};

#[derive(Debug, clap::Args)]
pub struct SessionsArgs {
    #[command(subcommand)]
    command: SessionsCommand,
}

#[derive(Debug, Subcommand)]
enum SessionsCommand {
    /// List the sessions of a node.
    #[command(
        after_help = "With -o json: {\"sessions\": [..], \"total\": N}\n\nExample:\n  waxwing sessions list --slow"
    )]
    List {
        /// Only sessions whose mailbox is more than half full.
        #[arg(long)]
        slow: bool,
        /// Only sessions of this front, such as grpc.
        #[arg(long, value_name = "FRONT", default_value = "", hide_default_value = true)]
        front: String,
        /// Maximum number of sessions.
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Show one session and its subscriptions.
    Info {
        /// Id of the session, as `list` shows it.
        id: String,
    },
    /// End a session. Its client receives the reason, and can open a new session.
    Kill {
        /// Id of the session, as `list` shows it.
        id: String,
    },
}

pub(super) async fn run(args: SessionsArgs, globals: &Globals) -> anyhow::Result<()> {
    let admin = Admin::connect(globals).await?;
    match args.command {
        SessionsCommand::List { slow, front, limit } => {
            let (sessions, total) = read_pages(&admin, slow, &front, limit).await?;
            if globals.wants_json() {
                let sessions: Vec<_> = sessions.iter().map(to_json).collect();
                return json(&serde_json::json!({ "sessions": sessions, "total": total }));
            }
            line(&list(&sessions))?;
            if let Some(notice) = partial_list(sessions.len(), total) {
                print_notice(globals, &notice);
            }
            Ok(())
        }
        SessionsCommand::Info { id } => {
            let request = v1::DescribeSessionRequest { id };
            let session =
                admin.call("describe session", admin.client().describe_session(request)).await?;
            if globals.wants_json() { json(&to_json(&session)) } else { Ok(line(&info(&session))?) }
        }
        SessionsCommand::Kill { id } => {
            let request = v1::KillSessionRequest { id: id.clone() };
            admin.call("kill session", admin.client().kill_session(request)).await?;
            print_notice(globals, &format!("session {id} has ended"));
            Ok(())
        }
    }
}

/// Returns at most `limit` sessions, and the total number.
async fn read_pages(
    admin: &Admin,
    slow: bool,
    front: &str,
    limit: u32,
) -> anyhow::Result<(Vec<v1::SessionInfo>, u64)> {
    let (mut sessions, mut page_token) = (Vec::new(), String::new());
    loop {
        let (left, front) = (limit - sessions.len() as u32, front.to_owned());
        let request = v1::ListSessionsRequest { slow, front, limit: left, page_token };
        let page = admin.call("list sessions", admin.client().list_sessions(request)).await?;
        sessions.extend(page.sessions.into_iter().take(left as usize));
        page_token = page.next_page_token;
        if page_token.is_empty() || sessions.len() as u32 == limit {
            return Ok((sessions, page.total));
        }
    }
}

fn to_json(session: &v1::SessionInfo) -> Object {
    object!(session: id, node, namespace, front, client, name, group, users, address, state, epoch,
        since = time(session.since), subscriptions, mailbox_bytes, mailbox_limit, delivered,
        dropped, topics, patterns)
    .without_empty_lists()
}

fn list(sessions: &[v1::SessionInfo]) -> String {
    let mut table = Table::new(&[
        "SESSION",
        "NODE",
        "NAMESPACE",
        "FRONT",
        "CLIENT",
        "GROUP",
        "USERS",
        "ADDRESS",
        "STATE",
        "SUBSCRIPTIONS",
        "MAILBOX",
        "DELIVERED",
        "DROPPED",
    ]);
    for session in sessions {
        let slow = session.mailbox_limit < 2 * session.mailbox_bytes;
        table.row(
            [
                session.id.clone(),
                session.node.clone(),
                session.namespace.clone(),
                session.front.clone(),
                or_none(if session.name.is_empty() { &session.client } else { &session.name }),
                or_none(&session.group),
                users(session),
                or_none(&session.address),
                session.state.clone(),
                thousands(session.subscriptions.into()),
                bytes(session.mailbox_bytes),
                thousands(session.delivered),
                thousands(session.dropped),
            ],
            if slow { Mark::Warn } else { Mark::Plain },
        );
    }
    table.render()
}

/// Only application servers have users.
fn users(session: &v1::SessionInfo) -> String {
    if session.name.is_empty() { "-".to_owned() } else { thousands(session.users) }
}

fn info(session: &v1::SessionInfo) -> String {
    let mailbox = format!("{} of {}", bytes(session.mailbox_bytes), bytes(session.mailbox_limit));
    let mut lines = vec![format!("session        {}", session.id)];
    for (name, value) in [
        ("node", session.node.clone()),
        ("namespace", session.namespace.clone()),
        ("front", session.front.clone()),
        ("client", or_none(&session.client)),
        ("name", or_none(&session.name)),
        ("group", or_none(&session.group)),
        ("users", users(session)),
        ("address", or_none(&session.address)),
        ("state", session.state.clone()),
        ("epoch", session.epoch.to_string()),
        ("since", time(session.since).unwrap_or_else(|| "-".to_owned())),
        ("subscriptions", thousands(session.subscriptions.into())),
        ("mailbox", mailbox),
        ("delivered", thousands(session.delivered)),
        ("dropped", thousands(session.dropped)),
    ] {
        lines.push(format!("{name:<14} {value}"));
    }
    lines.extend(session.topics.iter().map(|topic| format!("{:<14} {topic}", "topic")));
    lines.extend(session.patterns.iter().map(|pattern| format!("{:<14} {pattern}", "pattern")));
    let listed = session.topics.len() + session.patterns.len();
    let others = u64::from(session.subscriptions).saturating_sub(listed as u64);
    if others > 0 {
        lines.push(format!("{:<14} {} more subscriptions", "", thousands(others)));
    }
    lines.iter().map(|line| escape(line)).collect::<Vec<_>>().join("\n")
}
