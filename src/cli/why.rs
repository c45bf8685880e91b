//! `waxwing why`: explains why a client gets no messages.

mod follow;

use waxwing_status::{Answer, Cause, ClientRow, FOLLOW, Question, WhoRow};

use super::Globals;
use super::admin::Admin;
use super::failure::Hinted;
use super::members::{or_none, seconds};
use super::output::{Mark, Table, age, bytes, escape_line, json, line, thousands};
use follow::{PrintedState, follow_topic};

/// Topics to show of one client.
const TOPICS_MAX: usize = 3;
/// A next step with one of these commands repeats the `-n` of the question.
const COMMANDS_OF_A_NAMESPACE: [&str; 4] = ["why ", "sessions ", "subscribe ", "key create"];

#[derive(Debug, clap::Args)]
#[command(
    after_help = "The first line names the cause, and the second one what to do. The tables show what the nodes remember since their \
                  last start.\n\nExamples:\n  waxwing why 42 room:7\n  waxwing why 10.0.0.9:51234\n  waxwing why room:7 --follow"
)]
pub struct WhyArgs {
    /// A user, an access key, a server, a session, the address of a client, or a topic.
    #[arg(value_name = "WHO")]
    about: String,
    /// The topic that the client should receive.
    #[arg(default_value = "", hide_default_value = true)]
    topic: String,
    /// Record the messages of the topic for 5 minutes, and show each one when it arrives.
    #[arg(short, long)]
    follow: bool,
}

pub(super) async fn run(args: WhyArgs, globals: &Globals) -> anyhow::Result<()> {
    let WhyArgs { about, topic, follow } = args;
    let admin = Admin::connect(globals).await?;
    let question = Question { about, topic };
    let mut answer = admin.why(&question, globals.namespace.as_ref(), false).await?;
    if follow && answer.cause.next_step.ends_with("--follow") {
        answer.cause.next_step.clear();
    }
    if let Some(namespace) = &globals.namespace {
        if answer.cause.code == "not_connected" {
            answer.cause.text += &format!(" The search covers only the namespace {namespace}.");
        }
        for cause in answer.others.iter_mut().chain([&mut answer.cause]) {
            for command in COMMANDS_OF_A_NAMESPACE {
                let named = format!("waxwing -n {namespace} {command}");
                cause.next_step = cause.next_step.replace(&format!("waxwing {command}"), &named);
            }
        }
    }
    if globals.wants_json() {
        json(&answer)?;
    } else {
        line(&draw(&answer))?;
    }
    if !follow {
        return Ok(());
    }
    if answer.topic.is_empty() {
        let what = format!("{} is a client, so there is no topic to follow", question.about);
        let hint = format!("name the topic, too: waxwing why {} TOPIC --follow", question.about);
        return Err(Hinted { what, hint }.into());
    }
    let printed = PrintedState::new(&answer);
    let following = follow_topic(admin, &question, printed, globals);
    tokio::time::timeout(FOLLOW, following).await.unwrap_or(Ok(()))
}

/// The cause in one line, and what to do in the next one.
fn explain(cause: &Cause) -> String {
    let text = Mark::of_severity(&cause.level).paint(&escape_line(&cause.text));
    if cause.next_step.is_empty() {
        return text;
    }
    format!("{text}\n{}", escape_line(&cause.next_step))
}

fn draw(answer: &Answer) -> String {
    let mut parts = vec![explain(&answer.cause)];
    let others = answer.others.iter().map(|other| format!("{} {}", other.text, other.next_step));
    // A cause can already name the node.
    let is_named = |name: &str| {
        let mut causes = answer.others.iter().chain([&answer.cause]);
        causes.any(|it| it.code == "node_down" && it.text.split(' ').next() == Some(name))
    };
    let silent = answer.silent.iter().filter(|node| !is_named(&node.name));
    let silent = silent.map(|node| format!("{} did not answer: {}", node.name, node.reason));
    let notes: Vec<_> =
        others.chain(silent).map(|text| format!("- {}", escape_line(text.trim_end()))).collect();
    if !notes.is_empty() {
        parts.push(notes.join("\n"));
    }
    let tables = [
        clients(answer),
        servers(answer),
        refused(answer).note_cut(&answer.cut, "refused"),
        ended(answer).note_cut(&answer.cut, "ended"),
        messages(answer).note_cut(&answer.cut, "messages"),
    ];
    parts.extend(tables.iter().filter(|table| table.row_count() > 0).map(Table::render));
    parts.join("\n\n")
}

fn clients(answer: &Answer) -> Table {
    let mut table = Table::new(&[
        "CLIENT",
        "NODE",
        "ADDRESS",
        "CONNECTED",
        "WAITING",
        "LOST",
        "TOPICS",
        "SESSION",
    ]);
    for client in &answer.clients {
        let is_well = client.is_connected
            && client.dropped == 0
            && client.waiting_bytes <= client.waiting_max / 2;
        let cells = [
            name(&client.who),
            client.who.node.clone(),
            or_none(&client.who.address),
            if client.is_connected { age(seconds(client.since_s)) } else { "no".to_owned() },
            bytes(client.waiting_bytes),
            thousands(client.dropped),
            topics(client),
            client.who.session.clone(),
        ];
        table.row(cells, if is_well { Mark::Plain } else { Mark::Warn });
    }
    table.add_missing(answer.total.saturating_sub(answer.clients.len() as u64));
    table
}

/// The sessions that are in a group, or that have users.
fn servers(answer: &Answer) -> Table {
    let mut table = Table::new(&["SERVER", "GROUP", "USERS", "SESSION"]);
    for ClientRow { who, group, users, .. } in &answer.clients {
        if !group.is_empty() || *users > 0 {
            let cells = [name(who), or_none(group), thousands(*users), who.session.clone()];
            table.row(cells, Mark::Plain);
        }
    }
    table
}

fn refused(answer: &Answer) -> Table {
    let mut table = Table::new(&["REFUSED", "CLIENT", "NODE", "TIMES", "LAST", "REASON"]);
    for refusal in &answer.refused {
        let unverified = if refusal.is_unverified { " (unverified)" } else { "" };
        let cells = [
            format!("{} {}", refusal.request, refusal.topic),
            name(&refusal.who) + unverified,
            refusal.who.node.clone(),
            thousands(refusal.count),
            ago(refusal.last_s),
            refusal.message.clone(),
        ];
        table.row(cells, Mark::Plain);
    }
    table
}

fn ended(answer: &Answer) -> Table {
    let mut table =
        Table::new(&["DISCONNECTED", "CLIENT", "NODE", "ADDRESS", "AFTER", "LOST", "REASON"]);
    for connection in &answer.ended {
        let cells = [
            ago(connection.ended_s),
            name(&connection.who),
            connection.who.node.clone(),
            or_none(&connection.who.address),
            age(seconds(connection.lasted_s)),
            thousands(connection.dropped),
            connection.message.clone(),
        ];
        table.row(cells, Mark::Plain);
    }
    table
}

fn messages(answer: &Answer) -> Table {
    let mut table = Table::new(&["MESSAGE", "FROM", "EVENT", "SIZE", "RECEIVERS"]);
    for message in &answer.messages {
        let cells = [
            ago(message.ago_s),
            message.node.clone(),
            or_none(&message.event),
            bytes(message.bytes),
            message.receivers.map_or_else(|| "-".to_owned(), thousands),
        ];
        table.row(cells, Mark::Plain);
    }
    table
}

/// The user, else the server, else the key. A client can have none. Names a namespace other than
/// `default`.
fn name(who: &WhoRow) -> String {
    let name = [&who.user, &who.name].into_iter().find(|name| !name.is_empty());
    let name = or_none(name.unwrap_or(&who.key));
    match &who.namespace[..] {
        "" | "default" => name,
        namespace => format!("{name} ({namespace})"),
    }
}

/// The first topics and patterns, and the number of the others.
fn topics(client: &ClientRow) -> String {
    let names = client.topics.iter().chain(&client.patterns).take(TOPICS_MAX);
    let mut names: Vec<String> = names.cloned().collect();
    let others = client.subscriptions.saturating_sub(names.len() as u64);
    if others > 0 {
        names.push(format!("{} more", thousands(others)));
    }
    or_none(&names.join(", "))
}

fn ago(age_s: f64) -> String {
    format!("{} ago", age(seconds(age_s)))
}

#[cfg(test)]
mod tests {
    use waxwing_status::{Answer, Cause, ClientRow};

    use super::draw;

    #[test]
    fn empty_parts_are_left_out() {
        let cause = Cause { text: "No client is connected.".to_owned(), ..Cause::default() };
        let empty = Answer { cause, ..Answer::default() };
        assert_eq!(draw(&empty), "No client is connected.");
        let topics = ["a", "b", "c", "d"].map(str::to_owned).into();
        let client = ClientRow { topics, subscriptions: 1_204, ..ClientRow::default() };
        let answer = Answer { clients: vec![client], total: 9, ..empty };
        let drawn = anstream::adapter::strip_str(&draw(&answer)).to_string();
        assert_eq!(drawn.lines().count(), 5, "{drawn}");
        for expected in ["a, b, c, 1,201 more", "\n8 more"] {
            assert!(drawn.contains(expected), "{drawn}");
        }
    }
}
