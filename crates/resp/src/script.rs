//! Scripts that do nothing but publish. The node recognises them by their text, and runs no Lua.
//!
//! ```text
//! script  = ["return"] publish | "for" NAME "=" NUMBER "," "#" TABLE "do" publish "end"
//! publish = "redis.call(" COMMAND "," value "," value ")" [";"]
//! value   = TABLE "[" (NUMBER | NAME) "]"
//! ```
//!
//! `TABLE` is `KEYS` or `ARGV`. `COMMAND` is `PUBLISH` or `SPUBLISH` in quotes. White space is
//! ignored. Laravel broadcasts events with such a loop.

mod cache;

pub(super) use cache::ScriptCache;

use super::frame::Command;

/// Longer texts are not parsed.
const SOURCE_LEN_MAX: usize = 1 << 10;
/// A script can't publish more messages.
pub(super) const PUBLISHES_MAX: usize = 10_000;
/// The arguments before the keys: the command's name, the script, and the number of keys.
const ARGUMENTS_BEFORE_KEYS: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Script {
    pub(super) sharded: bool,
    channel: Value,
    payload: Value,
    /// The table that a loop covers, from this index on. `None` if there is no loop.
    covers: Option<(Table, usize)>,
    /// Whether the reply is the number of subscribers.
    pub(super) returns_count: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Table {
    Keys,
    Argv,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Value {
    table: Table,
    /// `None` is the variable of the loop.
    index: Option<usize>,
}

impl Script {
    /// Returns `None` if the script does anything else than publish.
    pub(super) fn parse(source: &[u8]) -> Option<Self> {
        if source.len() > SOURCE_LEN_MAX {
            return None;
        }
        let text = std::str::from_utf8(source).ok()?;
        let text: String = text.chars().filter(|char| !char.is_ascii_whitespace()).collect();
        let mut rest = Rest(&text);
        let script = if rest.take("for").is_some() {
            let variable = rest.word();
            rest.take("=")?;
            let first = rest.word().parse().ok()?;
            rest.take(",#")?;
            let table = rest.table()?;
            rest.take("do")?;
            let publish = rest.publish(variable)?;
            rest.take("end")?;
            Self { covers: Some((table, first)), ..publish }
        } else {
            let returns_count = rest.take("return").is_some();
            Self { returns_count, ..rest.publish("")? }
        };
        rest.0.is_empty().then_some(script)
    }
}

/// The text that is not parsed yet.
struct Rest<'a>(&'a str);

impl<'a> Rest<'a> {
    fn take(&mut self, token: &str) -> Option<()> {
        self.0 = self.0.strip_prefix(token)?;
        Some(())
    }

    /// Takes a name or a number. Returns "" if there is none.
    fn word(&mut self) -> &'a str {
        let is_in_word = |char: char| char.is_ascii_alphanumeric() || char == '_';
        let end = self.0.find(|char: char| !is_in_word(char)).unwrap_or(self.0.len());
        let (word, rest) = self.0.split_at(end);
        self.0 = rest;
        word
    }

    fn table(&mut self) -> Option<Table> {
        if self.take("KEYS").is_some() {
            return Some(Table::Keys);
        }
        self.take("ARGV")?;
        Some(Table::Argv)
    }

    fn value(&mut self, variable: &str) -> Option<Value> {
        let table = self.table()?;
        self.take("[")?;
        let word = self.word();
        let is_variable = !word.is_empty() && word == variable;
        let index = if is_variable { None } else { Some(word.parse().ok()?) };
        self.take("]")?;
        Some(Value { table, index })
    }

    fn publish(&mut self, variable: &str) -> Option<Script> {
        self.take("redis.call(")?;
        let quote = if self.0.starts_with('\'') { "'" } else { "\"" };
        self.take(quote)?;
        let sharded = match self.word().to_ascii_lowercase().as_str() {
            "publish" => false,
            "spublish" => true,
            _ => return None,
        };
        self.take(quote)?;
        self.take(",")?;
        let channel = self.value(variable)?;
        self.take(",")?;
        let payload = self.value(variable)?;
        self.take(")")?;
        // The semicolon is optional.
        let _ = self.take(";");
        Some(Script { sharded, channel, payload, covers: None, returns_count: false })
    }
}

/// A script, and how many of the arguments after it are keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ScriptCall {
    pub(super) script: Script,
    pub(super) keys: usize,
}

/// A channel and its message.
pub(super) type ScriptPublish<'a> = (&'a [u8], &'a [u8]);

impl ScriptCall {
    /// Returns what the script publishes. `command` is the `EVAL` or `EVALSHA`. An item is `None` if
    /// the script reads an argument that the command does not have.
    pub(super) fn publishes<'a>(
        self,
        command: Command<'a>,
    ) -> impl Iterator<Item = Option<ScriptPublish<'a>>> + use<'a> {
        let Self { script, keys } = self;
        let argv = command.len().saturating_sub(ARGUMENTS_BEFORE_KEYS + keys);
        // Returns the number of values in a table, and the position of the first one.
        let range = move |table| match table {
            Table::Keys => (keys, ARGUMENTS_BEFORE_KEYS),
            Table::Argv => (argv, ARGUMENTS_BEFORE_KEYS + keys),
        };
        let read = move |value: Value, variable| {
            let (count, start) = range(value.table);
            // Lua counts from 1.
            let index = value.index.unwrap_or(variable).checked_sub(1)?;
            (index < count).then(|| command.get(start + index))
        };
        let variables = match script.covers {
            Some((table, first)) => first..=range(table).0,
            None => 0..=0,
        };
        variables.map(move |variable| {
            Some((read(script.channel, variable)?, read(script.payload, variable)?))
        })
    }
}

#[cfg(test)]
mod tests;
