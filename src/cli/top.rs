//! `waxwing top`: shows nodes, problems, servers, slow clients and busy topics of the whole
//! cluster, every second.

use std::io::IsTerminal as _;
use std::time::Duration;

use anyhow::Context as _;
use waxwing_status::{Figures, NodeRow, Overview};

use super::Globals;
use super::admin::{Admin, Documents};
use super::members::{or_none, seconds};
use super::output::{
    Mark, Table, age, bytes, counted, json, line, print_notice, redraw, thousands, wrap,
};

/// How long to wait before the next attempt to connect.
const RETRY_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug, clap::Args)]
#[command(
    after_help = "With -o json, each line is one document.\n\nExamples:\n  waxwing top\n  waxwing top --once -o json | jq .problems"
)]
pub struct TopArgs {
    /// Print the state once, and end.
    #[arg(long)]
    once: bool,
}

/// The size of the terminal.
#[derive(Debug, Clone, Copy)]
struct Size {
    /// Characters in a line. `None` if the output is no terminal.
    width: Option<u16>,
    lines: usize,
}

impl Size {
    const UNLIMITED: Self = Self { width: None, lines: usize::MAX };

    fn of_terminal() -> Self {
        let size = terminal_size::terminal_size();
        let (width, height) = size.map_or((80, 24), |(width, height)| (width.0, height.0));
        // The cursor is in the last line.
        Self { width: Some(width), lines: usize::from(height).saturating_sub(1) }
    }
}

/// Without `--once`, fails only if the first connection fails. After later failures, it connects
/// again.
pub(super) async fn run(args: &TopArgs, globals: &Globals) -> anyhow::Result<()> {
    let mut documents = Some(watch(globals).await?);
    let is_redrawn = !args.once && std::io::stdout().is_terminal();
    let mut gap = "";
    loop {
        match next(&mut documents, globals).await {
            Ok(document) if globals.wants_json() => json(&document)?,
            Ok(document) if is_redrawn => redraw(&draw(&document, Size::of_terminal()))?,
            Ok(document) => {
                line(&format!("{gap}{}", draw(&document, Size::UNLIMITED)))?;
                gap = "\n";
            }
            Err(error) if args.once => return Err(error),
            Err(error) => {
                documents = None;
                print_notice(globals, &format!("{error:#}; trying again"));
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
        if args.once {
            return Ok(());
        }
    }
}

async fn watch(globals: &Globals) -> anyhow::Result<Documents> {
    Admin::connect(globals).await?.watch_cluster(globals.namespace.as_ref()).await
}

async fn next(documents: &mut Option<Documents>, globals: &Globals) -> anyhow::Result<Overview> {
    let documents = match documents {
        Some(documents) => documents,
        None => documents.insert(watch(globals).await?),
    };
    documents.next().await?.context("the node has stopped")
}

fn draw(document: &Overview, size: Size) -> String {
    let wrapped = |text: &str| wrap(text, size.width.unwrap_or(u16::MAX));
    let headline = &document.headline;
    let mark = Mark::of_severity(&headline.level);
    let mut lines: Vec<String> =
        wrapped(&headline.text).iter().map(|line| mark.paint(line)).collect();
    if !headline.next_step.is_empty() {
        lines.extend(wrapped(&headline.next_step));
    }
    lines.extend(wrapped(&figures(&Figures {
        users: document.now.users + document.server_users,
        ..document.now
    })));

    let mut tables = [
        nodes(document),
        problems(document).note_cut(&document.cut, "problems"),
        servers(document).note_cut(&document.cut, "servers"),
        slow(document).note_cut(&document.cut, "slow"),
        topics(document).note_cut(&document.cut, "topics"),
    ];
    let rows = tables.each_ref().map(Table::row_count);
    // Each table also has an empty line and its head.
    let used = lines.len() + 2 * rows.iter().filter(|rows| **rows > 0).count();
    for (table, share) in tables.iter_mut().zip(shares(size.lines.saturating_sub(used), rows)) {
        table.truncate(share);
        if share > 0 {
            lines.push(String::new());
            lines.extend(table.render_within(size.width).lines().map(str::to_owned));
        }
    }
    lines.truncate(size.lines);
    lines.join("\n")
}

/// Shares lines among tables with these numbers of rows. Each table gets one line in turn, so short
/// tables are complete first.
fn shares<const N: usize>(mut lines: usize, rows: [usize; N]) -> [usize; N] {
    let mut shares = [0; N];
    while lines > 0 && shares != rows {
        for (share, rows) in shares.iter_mut().zip(rows) {
            if *share < rows && lines > 0 {
                *share += 1;
                lines -= 1;
            }
        }
    }
    shares
}

fn figures(now: &Figures) -> String {
    let mut text = format!(
        "{}, {}, {} messages/s",
        counted(now.users, "user"),
        counted(now.connections, "connection"),
        per_second(now.published)
    );
    if let Some(delivered) = now.delivered {
        text += &format!(", {} delivered/s", per_second(delivered));
    }
    if now.refused > 0.0 {
        text += &format!(", {} refused/s", per_second(now.refused));
    }
    text
}

/// Rounds a rate, but never to zero.
fn per_second(rate: f64) -> String {
    let least = if rate > 0.0 { 1.0 } else { 0.0 };
    thousands(rate.round().max(least) as u64)
}

/// Nodes with trouble come first.
fn nodes(document: &Overview) -> Table {
    let mut table =
        Table::new(&["NODE", "STATE", "VERSION", "UP", "CLIENTS", "MSG/S", "CPU", "MEMORY"]);
    let mut nodes: Vec<&NodeRow> = document.nodes.iter().collect();
    nodes.sort_by_key(|node| node.state == "ready" && node.answers);
    for node in nodes {
        let mark = match &*node.state {
            "down" => Mark::Bad,
            "ready" if node.answers => Mark::Plain,
            _ => Mark::Warn,
        };
        let if_known = |text: String| if node.answers { text } else { "-".to_owned() };
        let cells = [
            if node.me { format!("{} *", node.name) } else { node.name.clone() },
            node.state.clone(),
            or_none(&node.version),
            if node.state == "down" { "-".to_owned() } else { age(seconds(node.up_s)) },
            thousands(node.connections),
            if_known(per_second(node.published)),
            if_known(format!("{:.0}%", node.cpu * 100.0)),
            if_known(bytes(node.memory_bytes)),
        ];
        table.row(cells, mark);
    }
    table
}

/// Problems, then live nodes whose figures are missing, such as those of an earlier version.
fn problems(document: &Overview) -> Table {
    let mut table = Table::new(&["FOR", "PROBLEM", "SEEN BY"]);
    for row in &document.problems {
        let problem = &row.problem;
        let cells = [age(seconds(problem.since_s)), problem.message.clone(), row.nodes.join(", ")];
        table.row(cells, Mark::of_severity(&problem.severity));
    }
    for node in document.nodes.iter().filter(|node| !node.answers && node.state != "down") {
        let message = format!("no figures from {}: {}", node.name, node.silence);
        table.row(["-".to_owned(), message, document.node.clone()], Mark::Warn);
    }
    table
}

fn servers(document: &Overview) -> Table {
    let mut table = Table::new(&["SERVER", "NAMESPACE", "NODES", "SESSIONS", "USERS", "GROUPS"]);
    for server in &document.servers {
        let cells = [
            server.name.clone(),
            server.namespace.clone(),
            server.nodes.join(", "),
            thousands(server.sessions),
            thousands(server.users),
            or_none(&Vec::from_iter(server.groups.iter().map(String::as_str)).join(", ")),
        ];
        table.row(cells, Mark::Plain);
    }
    table
}

fn slow(document: &Overview) -> Table {
    let mut table = Table::new(&["SLOW CLIENT", "NODE", "ADDRESS", "WAITING", "LOST"]);
    for client in &document.slow {
        let name = if client.user.is_empty() { &client.session } else { &client.user };
        let cells = [
            name.clone(),
            client.node.clone(),
            or_none(&client.address),
            bytes(client.waiting_bytes),
            thousands(client.dropped),
        ];
        table.row(cells, Mark::Warn);
    }
    table
}

fn topics(document: &Overview) -> Table {
    let mut table = Table::new(&["BUSY TOPIC", "NAMESPACE", "MSG/S", "SUBSCRIPTIONS"]);
    for topic in &document.topics {
        let cells = [
            topic.topic.clone(),
            topic.namespace.clone(),
            per_second(topic.published),
            thousands(topic.subscriptions),
        ];
        table.row(cells, Mark::Plain);
    }
    table
}

#[cfg(test)]
mod tests {
    use waxwing_status::{Headline, NodeRow, Overview, ProblemRow, SlowClient, TopicLoad};

    use super::{Size, draw, shares};

    #[test]
    fn short_tables_are_complete_first() {
        for (lines, rows, expected) in [
            (0, [3, 1], [0, 0]),
            (3, [3, 1], [2, 1]),
            (9, [40, 3], [6, 3]),
            (usize::MAX, [40, 3], [40, 3]),
            (5, [0, 9], [0, 5]),
        ] {
            assert_eq!(shares(lines, rows), expected, "{lines} {rows:?}");
        }
    }

    /// A cluster with 40 nodes and long names everywhere.
    fn busy() -> Overview {
        let long = |name: &str, i: usize| format!("{name}{i}-{}", "très long ".repeat(20));
        let node = |i: usize| NodeRow {
            name: long("node", i),
            state: if i == 30 { "down" } else { "ready" }.to_owned(),
            version: "0.1.0".to_owned(),
            answers: i != 30,
            connections: 19_000,
            published: 1_234_567.0,
            memory_bytes: 1 << 40,
            ..NodeRow::default()
        };
        let problem = |i: usize| {
            let mut row = ProblemRow { nodes: vec![long("a", i); 9], ..ProblemRow::default() };
            row.problem.message = long("problem", i);
            row
        };
        let client = |i: usize| SlowClient {
            user: long("user\u{1b}[2J", i),
            address: "[2001:db8:1234:5678:9abc:def0:1234:5678]:51234".to_owned(),
            ..SlowClient::default()
        };
        let topic = |i: usize| TopicLoad { topic: long("room", i), ..TopicLoad::default() };
        Overview {
            headline: Headline {
                level: "error".to_owned(),
                text: long("node", 30) + "is down",
                next_step: "look at its host".to_owned(),
            },
            nodes: (0..40).map(node).collect(),
            problems: (0..7).map(problem).collect(),
            slow: (0..20).map(client).collect(),
            topics: (0..20).map(topic).collect(),
            ..Overview::default()
        }
    }

    #[test]
    fn state_fits_into_the_terminal() {
        let document = busy();
        for (width, lines) in [(80, 24), (80, 60), (200, 23), (40, 10)] {
            let drawn = draw(&document, Size { width: Some(width), lines });
            let drawn = anstream::adapter::strip_str(&drawn).to_string();
            assert!(drawn.lines().count() <= lines, "{drawn}");
            let longest = drawn.lines().map(|line| line.chars().count()).max();
            assert!(longest <= Some(usize::from(width)), "{drawn}");
            if lines >= 23 {
                for head in ["NODE", "FOR", "SLOW CLIENT", "BUSY TOPIC"] {
                    assert!(drawn.lines().any(|line| line.starts_with(head)), "{head}: {drawn}");
                }
                let is_down = |line: &str| line.starts_with("node30") && line.contains(" down ");
                assert!(drawn.lines().any(is_down) && drawn.contains(" more"), "{drawn}");
            }
        }
        let all = draw(&document, Size::UNLIMITED);
        let all = anstream::adapter::strip_str(&all).to_string();
        assert!(all.contains("node39") && !all.contains(" more"), "{all}");
    }
}
