//! `waxwing topics`: shows which topics have subscribers, and on which members.

use std::time::Duration;

use clap::Subcommand;
use waxwing_proto::v1;

use super::Globals;
use super::admin::Admin;
use super::output::{
    Mark, Object, Table, escape_line, json, line, object, print_notice, thousands,
};

#[derive(Debug, clap::Args)]
pub struct TopicsArgs {
    #[command(subcommand)]
    command: TopicsCommand,
}

#[derive(Debug, Subcommand)]
enum TopicsCommand {
    /// List the topics that have subscribers on this node.
    #[command(
        after_help = "With -o json: {\"topics\": [..], \"more\": true or false}\n\nExample:\n  waxwing topics list room: --limit 20"
    )]
    List {
        /// Only topics that start with this text.
        #[arg(default_value = "")]
        prefix: String,
        /// Maximum number of topics.
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Show how many subscriptions a topic has on each member, and its groups.
    Info {
        /// Name of the topic.
        topic: String,
    },
}

/// Characters of patterns. Names of topics rarely have them.
const WILDCARDS: [char; 3] = ['*', '?', '['];

/// Prints a hint if a name looks like a pattern, but the command compares it as it is.
pub(super) fn hint_at_pattern(globals: &Globals, name: &str, advice: &str) {
    if name.contains(WILDCARDS) {
        let name = escape_line(name);
        print_notice(globals, &format!("hint: {name} is a name here, not a pattern; {advice}"));
    }
}

pub(super) async fn run(args: TopicsArgs, globals: &Globals) -> anyhow::Result<()> {
    let admin = Admin::connect(globals).await?;
    match args.command {
        TopicsCommand::List { prefix, limit } => {
            hint_at_pattern(globals, &prefix, "write the start of the names, without wildcards");
            let (topics, more) = read_pages(&admin, &prefix, limit).await?;
            if globals.wants_json() {
                let topics: Vec<_> = topics.iter().map(to_json).collect();
                return json(&serde_json::json!({ "topics": topics, "more": more }));
            }
            line(&list(&topics))?;
            if more {
                print_notice(globals, "there are more; use --limit N or a longer prefix");
            }
            Ok(())
        }
        TopicsCommand::Info { topic } => {
            hint_at_pattern(globals, &topic, "waxwing topics list shows the names of topics");
            let request = v1::DescribeTopicRequest { topic };
            let topic =
                admin.call("describe topic", admin.client().describe_topic(request)).await?;
            if globals.wants_json() { json(&to_json(&topic)) } else { Ok(line(&info(&topic))?) }
        }
    }
}

/// Returns at most `limit` topics, and whether there are more.
async fn read_pages(
    admin: &Admin,
    prefix: &str,
    limit: u32,
) -> anyhow::Result<(Vec<v1::TopicInfo>, bool)> {
    let (mut topics, mut page_token) = (Vec::new(), String::new());
    loop {
        let left = limit - topics.len() as u32;
        let request = v1::ListTopicsRequest { prefix: prefix.to_owned(), limit: left, page_token };
        let page = admin.call("list topics", admin.client().list_topics(request)).await?;
        topics.extend(page.topics.into_iter().take(left as usize));
        page_token = page.next_page_token;
        if page_token.is_empty() || topics.len() as u32 == limit {
            return Ok((topics, page.more));
        }
    }
}

fn to_json(topic: &v1::TopicInfo) -> Object {
    let members: Vec<_> = topic.members.iter().map(|it| object!(it: node, subscriptions)).collect();
    let group = |it: &v1::TopicGroup| object!(it: name, members, waiting, oldest_ms = oldest(it).as_millis() as u64);
    let groups: Vec<_> = topic.groups.iter().map(group).collect();
    object!(topic: topic, subscriptions, local_subscriptions, members = members, patterns, more_patterns, groups = groups)
        .without_empty_lists()
}

fn oldest(group: &v1::TopicGroup) -> Duration {
    group.oldest.and_then(|age| age.try_into().ok()).unwrap_or_default()
}

fn list(topics: &[v1::TopicInfo]) -> String {
    let mut table = Table::new(&["TOPIC", "HERE", "CLUSTER"]);
    for topic in topics {
        let cells = [
            topic.topic.clone(),
            thousands(topic.local_subscriptions),
            thousands(topic.subscriptions),
        ];
        table.row(cells, Mark::Plain);
    }
    table.render()
}

fn info(topic: &v1::TopicInfo) -> String {
    let mut table = Table::new(&["MEMBER", "SUBSCRIPTIONS"]);
    for member in &topic.members {
        table.row([member.node.clone(), thousands(member.subscriptions)], Mark::Plain);
    }
    table.row(["(all)".to_owned(), thousands(topic.subscriptions)], Mark::Plain);
    let mut out = table.render();
    if !topic.groups.is_empty() {
        let mut table = Table::new(&["GROUP", "MEMBERS", "WAITING HERE", "OLDEST"]);
        for group in &topic.groups {
            let age = format!("{:.1} s", oldest(group).as_secs_f64());
            let age = if group.waiting > 0 { age } else { "-".to_owned() };
            table.row(
                [group.name.clone(), thousands(group.members), thousands(group.waiting), age],
                Mark::Plain,
            );
        }
        out = format!("{out}\n\n{}", table.render());
    }
    if !topic.patterns.is_empty() {
        let mut table = Table::new(&["PATTERN THAT MATCHES"]);
        for pattern in &topic.patterns {
            table.row([pattern.clone()], Mark::Plain);
        }
        table.add_missing(topic.more_patterns);
        out = format!("{out}\n\n{}", table.render());
    }
    out
}
