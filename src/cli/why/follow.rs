//! `waxwing why --follow`: prints the messages of a topic as they arrive.

use std::collections::HashSet;
use std::time::{Duration, UNIX_EPOCH};

use waxwing_base::date::rfc3339_seconds;
use waxwing_runtime::supervise::Clock;
use waxwing_status::{Answer, MessageRow, Question};

use super::explain;
use crate::cli::Globals;
use crate::cli::admin::Admin;
use crate::cli::members::{or_none, seconds};
use crate::cli::output::{bytes, counted, escape_line, json, line, print_notice, thousands};

/// How often to request new messages.
const EVERY: Duration = Duration::from_secs(2);

/// Prints new messages. If the connection breaks, it connects again.
pub(super) async fn follow_topic(
    admin: Admin,
    question: &Question,
    mut printed: PrintedState,
    globals: &Globals,
) -> anyhow::Result<()> {
    let clock = Clock::new();
    let mut admin = Some(admin);
    // The first request to a node also makes it record the topic.
    let mut is_recorded = false;
    loop {
        match next(&mut admin, question, !is_recorded, globals).await {
            Ok(answer) => {
                is_recorded = true;
                if globals.wants_json() {
                    json(&answer)?;
                } else {
                    for text in printed.new_lines(&answer, clock.unix_ms()) {
                        line(&text)?;
                    }
                }
            }
            Err(error) => {
                (admin, is_recorded) = (None, false);
                print_notice(globals, &format!("{error:#}; trying again"));
            }
        }
        tokio::time::sleep(EVERY).await;
    }
}

async fn next(
    admin: &mut Option<Admin>,
    question: &Question,
    follow: bool,
    globals: &Globals,
) -> anyhow::Result<Answer> {
    let admin = match admin {
        Some(admin) => admin,
        None => admin.insert(Admin::connect(globals).await?),
    };
    admin.why(question, globals.namespace.as_ref(), follow).await
}

/// What was already printed.
#[derive(Debug)]
pub(super) struct PrintedState {
    /// Code of the cause.
    cause: String,
    /// Ids of messages.
    messages: HashSet<String>,
    recorded: u64,
}

impl PrintedState {
    pub(super) fn new(answer: &Answer) -> Self {
        Self {
            cause: answer.cause.code.clone(),
            messages: answer.messages.iter().map(|message| message.id.clone()).collect(),
            recorded: recorded(answer),
        }
    }

    /// Lines about another cause and about new messages, the latest last.
    fn new_lines(&mut self, answer: &Answer, now_ms: u64) -> Vec<String> {
        let mut lines = Vec::new();
        if self.cause != answer.cause.code {
            self.cause.clone_from(&answer.cause.code);
            lines.push(explain(&answer.cause));
        }
        let messages = answer.messages.iter();
        let new: Vec<_> =
            messages.filter(|message| self.messages.insert(message.id.clone())).collect();
        // An answer lists only the latest messages.
        let before = std::mem::replace(&mut self.recorded, recorded(answer));
        let missing = self.recorded.saturating_sub(before).saturating_sub(new.len() as u64);
        if missing > 0 {
            lines.push(format!("({} more)", thousands(missing)));
        }
        lines.extend(new.into_iter().rev().map(|message| message_line(message, now_ms)));
        lines
    }
}

/// The number of messages that a node has recorded of the topic. Several nodes can record the same
/// ones.
fn recorded(answer: &Answer) -> u64 {
    let nodes = answer.topics.iter();
    nodes.map(|node| node.messages.len() as u64 + node.more_messages).max().unwrap_or(0)
}

fn message_line(message: &MessageRow, now_ms: u64) -> String {
    let at = Duration::from_millis(now_ms).saturating_sub(seconds(message.ago_s));
    format!(
        "{}  {}  {}  {}  from {}",
        rfc3339_seconds(UNIX_EPOCH + at),
        or_none(&escape_line(&message.event)),
        bytes(message.bytes),
        message.receivers.map_or_else(|| "-".to_owned(), |number| counted(number, "receiver")),
        escape_line(&message.node)
    )
}

#[cfg(test)]
mod tests {
    use waxwing_status::{Answer, Cause, MessageRow, TopicFacts};

    use super::PrintedState;

    fn message(id: u64) -> MessageRow {
        MessageRow {
            id: id.to_string(),
            node: "a".to_owned(),
            event: "said\n".to_owned(),
            bytes: 12,
            receivers: Some(id),
            ..MessageRow::default()
        }
    }

    /// An answer of two nodes after `all` messages. It lists the latest two.
    fn answer(code: &str, all: u64) -> Answer {
        let messages: Vec<_> = (1..=all).rev().take(2).map(message).collect();
        let more_messages = all - messages.len() as u64;
        let node =
            TopicFacts { messages: messages.clone(), more_messages, ..TopicFacts::default() };
        let (code, text) = (code.to_owned(), format!("It is {code}."));
        let cause = Cause { code, text, ..Cause::default() };
        Answer { cause, messages, topics: vec![node.clone(), node], ..Answer::default() }
    }

    #[test]
    fn only_new_lines_are_printed() {
        let mut printed = PrintedState::new(&answer("no_messages", 1));
        let line = |id| format!("1970-01-01T00:00:09Z  said\\u{{a}}  12 B  {id}  from a");
        for (code, all, expected) in [
            ("no_messages", 1, vec![]),
            ("all_well", 2, vec!["It is all_well.".to_owned(), line("2 receivers")]),
            ("all_well", 2, vec![]),
            ("all_well", 7, vec!["(3 more)".to_owned(), line("6 receivers"), line("7 receivers")]),
            // The node has restarted.
            ("all_well", 0, vec![]),
        ] {
            assert_eq!(printed.new_lines(&answer(code, all), 9_000), expected, "{code} {all}");
        }
    }
}
