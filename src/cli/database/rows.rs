//! Prints the JSON that the SQL functions return. Payloads are not parsed, so their numbers and the
//! order of their members stay as they are.

use std::collections::BTreeMap;

use anyhow::Context as _;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::cli::Globals;
use crate::cli::output::{Mark, Table, line, print_notice};

#[derive(Deserialize)]
pub(super) struct Row(BTreeMap<String, Box<RawValue>>);

impl Row {
    pub(super) fn parse(text: &str) -> anyhow::Result<Self> {
        serde_json::from_str(text).context("read the answer of the database")
    }

    /// A member as text. `None` if it is missing, null or an empty string.
    pub(super) fn get(&self, name: &str) -> Option<String> {
        let raw = self.0.get(name)?.get();
        let text = serde_json::from_str(raw).unwrap_or_else(|_| Some(compact(raw)));
        text.filter(|text| !text.is_empty())
    }

    /// A member as JSON. A missing one is `null`.
    pub(super) fn json(&self, name: &str) -> String {
        compact(self.0.get(name).map_or("null", |raw| raw.get()))
    }

    pub(super) fn cell(&self, name: &str) -> String {
        self.get(name).unwrap_or_else(|| "-".to_owned())
    }

    pub(super) fn number(&self, name: &str) -> Option<f64> {
        self.get(name)?.parse().ok()
    }
}

/// Prints a JSON list as a table, or as JSON. `empty` is the notice for a list without rows.
pub(super) fn print_list(
    text: &str,
    globals: &Globals,
    empty: &str,
    head: &[&str],
    cells: impl Fn(&Row) -> (Vec<String>, Mark),
) -> anyhow::Result<()> {
    if globals.wants_json() {
        return print_json(text);
    }
    let rows: Vec<Row> = serde_json::from_str(text).context("read the answer of the database")?;
    if rows.is_empty() {
        print_notice(globals, empty);
        return Ok(());
    }
    let mut table = Table::new(head);
    rows.iter().map(cells).for_each(|(cells, mark)| table.row(cells, mark));
    Ok(line(&table.render())?)
}

/// Prints the notice if a JSON list has reached its limit.
pub(super) fn note_limit(text: &str, limit: usize, notice: &str, globals: &Globals) {
    if serde_json::from_str::<Vec<&RawValue>>(text).is_ok_and(|rows| rows.len() >= limit) {
        print_notice(globals, notice);
    }
}

pub(super) fn print_json(text: &str) -> anyhow::Result<()> {
    Ok(line(&compact(text))?)
}

/// Removes the white space between the tokens of valid JSON.
fn compact(json: &str) -> String {
    let (mut in_string, mut is_escaped) = (false, false);
    let is_kept = |c: &char| {
        in_string ^= *c == '"' && !is_escaped;
        is_escaped = *c == '\\' && !is_escaped;
        in_string || !c.is_ascii_whitespace()
    };
    json.chars().filter(is_kept).collect()
}

/// Checks the JSON of an argument.
pub(super) fn payload(text: &str) -> Result<Box<RawValue>, String> {
    serde_json::from_str(text)
        .map_err(|error| format!("is not JSON ({error}); write it like '{{\"user\":7}}'"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn compact_json_keeps_spaces_in_strings() {
        assert_eq!(super::compact("[\"a \\\" b\\\\\" ,\n 1e999]"), r#"["a \" b\\",1e999]"#);
    }
}
