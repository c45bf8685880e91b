//! Output of commands: tables for people and JSON for programs. Control characters are escaped, so
//! that no text can control the terminal.

use std::io::{self, Write as _};
use std::time::Duration;

use anstyle::{AnsiColor, Style};
use comfy_table::{Cell, CellAlignment, ContentArrangement, Row};
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use super::{Globals, OutputForm};

/// Prints one line to stdout.
pub fn line(text: &str) -> io::Result<()> {
    let mut stdout = anstream::stdout().lock();
    writeln!(stdout, "{text}")?;
    stdout.flush()
}

/// Prints a JSON value to stdout, on one line.
pub fn json(value: &impl Serialize) -> anyhow::Result<()> {
    Ok(line(&serde_json::to_string(value)?)?)
}

/// A JSON object whose members keep their order. `json!` would sort them. `object!` creates one.
#[derive(Debug, Default)]
pub(super) struct Object(Vec<(&'static str, Box<RawValue>)>);

impl Object {
    pub(super) fn with(mut self, name: &'static str, value: &impl Serialize) -> Self {
        self.0.push((name, to_raw_value(value).unwrap_or_default()));
        self
    }

    pub(super) fn without_empty_lists(mut self) -> Self {
        self.0.retain(|(_, value)| value.get() != "[]");
        self
    }
}

impl Serialize for Object {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

/// Creates an [`Object`] from fields of a message: `object!(line: number, at = text)`. A member
/// has the value of the field with its name, or the value after `=`.
macro_rules! object {
    (@value $field:expr) => { $field };
    (@value $field:expr, $value:expr) => { $value };
    ($message:ident: $($name:ident $(= $value:expr)?),+) => {
        $crate::cli::output::Object::default()
            $(.with(stringify!($name), &object!(@value $message.$name $(, $value)?)))+
    };
}
pub(super) use object;

/// A time in the format of RFC 3339.
pub(super) fn time(time: Option<prost_types::Timestamp>) -> Option<String> {
    time.map(|time| time.to_string())
}

/// Prints one line to stderr, unless `--quiet` is given.
pub fn print_notice(globals: &Globals, text: &str) {
    if !globals.quiet {
        // If stderr is closed, the message can't be reported.
        let _ = writeln!(anstream::stderr().lock(), "{}", escape(text));
    }
}

impl Globals {
    pub fn wants_json(&self) -> bool {
        self.output == OutputForm::Json
    }
}

/// Clears the terminal, and writes this text.
pub fn redraw(text: &str) -> io::Result<()> {
    // Moves the cursor home, then clears to the end. This flickers less than clearing first.
    io::stdout().write_all(b"\x1b[H\x1b[J")?;
    line(text)
}

/// The number of spaces between two columns.
const GAP: u16 = 2;

/// A table without borders. A mark colours a row.
#[derive(Debug)]
pub struct Table {
    head: Vec<String>,
    rows: Vec<(Vec<String>, Mark)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    Plain,
    Warn,
    Bad,
}

impl Mark {
    /// The mark of a problem. Severities are `error`, `warning`, `info` and `ok`.
    pub fn of_severity(severity: &str) -> Self {
        match severity {
            "error" => Self::Bad,
            "warning" => Self::Warn,
            _ => Self::Plain,
        }
    }

    pub fn paint(self, text: &str) -> String {
        let style = self.style();
        format!("{style}{text}{style:#}")
    }

    const fn style(self) -> Style {
        match self {
            Self::Plain => Style::new(),
            Self::Warn => Style::new().fg_color(Some(anstyle::Color::Ansi(AnsiColor::Yellow))),
            Self::Bad => Style::new().fg_color(Some(anstyle::Color::Ansi(AnsiColor::Red))),
        }
    }
}

impl Table {
    pub fn new(head: &[impl AsRef<str>]) -> Self {
        let head = head.iter().map(|name| name.as_ref().to_owned()).collect();
        Self { head, rows: Vec::new() }
    }

    pub fn row(&mut self, cells: impl IntoIterator<Item = String>, mark: Mark) {
        let cells = cells.into_iter().map(|cell| escape_line(&cell)).collect();
        self.rows.push((cells, mark));
    }

    pub fn row_count(&self) -> usize {
        self.rows.len()
    }

    /// Adds a row with the number of rows that are not shown, if there are any.
    pub fn add_missing(&mut self, missing: u64) {
        if missing > 0 {
            self.row([format!("{} more", thousands(missing))], Mark::Plain);
        }
    }

    /// Adds a row which says that there are others, if `cut` has the name of this list.
    pub fn note_cut(mut self, cut: &[String], list: &str) -> Self {
        if self.row_count() > 0 && cut.iter().any(|name| name == list) {
            self.row(["and more".to_owned()], Mark::Plain);
        }
        self
    }

    /// Keeps at most `len_max` rows. If rows are missing, the last one has their number.
    pub fn truncate(&mut self, len_max: usize) {
        if len_max < self.rows.len() {
            let kept = len_max.saturating_sub(1);
            let missing = self.rows.len() - kept;
            self.rows.truncate(kept);
            self.add_missing(missing as u64);
        }
    }

    /// Whether a column has only numbers. Such a column is aligned to the right.
    fn is_numeric(&self, column: usize) -> bool {
        let is_number = |cell: &String| {
            cell == "-" || cell.bytes().all(|byte| byte.is_ascii_digit() || byte == b',')
        };
        let mut cells = self.rows.iter().filter_map(|(cells, _)| cells.get(column)).peekable();
        cells.peek().is_some() && cells.clone().all(is_number) && cells.any(|cell| cell != "-")
    }

    pub fn render(&self) -> String {
        self.render_within(None)
    }

    /// Shortens cells, so that no line is wider than `width` characters.
    pub fn render_within(&self, width: Option<u16>) -> String {
        let mut table = comfy_table::Table::new();
        table.load_style(comfy_table::presets::NOTHING);
        if let Some(width) = width {
            // The spaces after the last column are removed.
            table.set_width(width.saturating_add(GAP));
            table.set_content_arrangement(ContentArrangement::Dynamic);
        }
        let numeric: Vec<bool> = (0..self.head.len()).map(|i| self.is_numeric(i)).collect();
        let aligned = |cells: &mut dyn Iterator<Item = &str>| {
            let cells = cells
                .zip(&numeric)
                .map(|(cell, is_number)| {
                    let to = if *is_number { CellAlignment::Right } else { CellAlignment::Left };
                    Cell::new(cell).set_alignment(to)
                })
                .collect::<Vec<_>>();
            let mut row = Row::from(cells);
            row.max_height(1);
            row
        };
        table.set_header(aligned(&mut self.head.iter().map(String::as_str)));
        for (cells, _) in &self.rows {
            table.add_row(aligned(&mut cells.iter().map(String::as_str)));
        }
        for column in table.column_iter_mut() {
            column.set_padding((0, GAP));
        }
        // Finished lines are styled, because escape sequences in cells would count as width.
        let bold = Style::new().bold();
        let styles = std::iter::once(bold).chain(self.rows.iter().map(|(_, mark)| mark.style()));
        let lines: Vec<String> = table
            .lines()
            .zip(styles)
            .map(|(line, style)| format!("{style}{}{style:#}", line.trim_end()))
            .collect();
        lines.join("\n")
    }
}

/// Breaks a text between words, into lines of at most `width` characters.
pub fn wrap(text: &str, width: u16) -> Vec<String> {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING);
    table.set_width(width).set_content_arrangement(ContentArrangement::Dynamic);
    table.add_row([escape_line(text)]);
    for column in table.column_iter_mut() {
        column.set_padding((0, 0));
    }
    table.lines().map(|line| line.trim_end().to_owned()).collect()
}

/// Escapes control characters. Text of clients and nodes can then neither move the cursor nor fake
/// a line.
pub fn escape(text: &str) -> String {
    let must_escape = |c: char| waxwing_base::terminal::is_control(c) && c != '\n';
    if !text.contains(must_escape) {
        return text.to_owned();
    }
    text.chars()
        .map(|c| if must_escape(c) { c.escape_unicode().to_string() } else { c.to_string() })
        .collect()
}

/// Like `escape`, and also escapes line ends.
pub fn escape_line(text: &str) -> String {
    escape(text).replace('\n', "\\u{a}")
}

/// Formats a number with its noun: `1 presence`, `1,204 presences`.
pub fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", thousands(number), if number == 1 { "" } else { "s" })
}

/// Formats a number with separators: `1,204`.
pub fn thousands(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::with_capacity(digits.len() + digits.len() / 3);
    for (i, digit) in digits.chars().enumerate() {
        if 0 < i && (digits.len() - i).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// A count of the database, which stops counting at a limit.
pub fn at_least(count: u64) -> String {
    thousands(count) + if count >= waxwing_status::COUNT_MAX { "+" } else { "" }
}

/// Says that a list shows only some items, and how to see more. `None` if it shows all.
pub fn partial_list(shown: usize, total: u64) -> Option<String> {
    let shown = shown as u64;
    (shown < total)
        .then(|| format!("{} of {}: --limit N shows more", thousands(shown), thousands(total)))
}

/// Formats a duration with its two largest units: `4m12s`.
pub fn age(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let (days, hours, minutes) = (seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60);
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{seconds}s"),
        (0, 0, _) => format!("{minutes}m{}s", seconds % 60),
        (0, _, _) => format!("{hours}h{minutes}m"),
        _ => format!("{days}d{hours}h"),
    }
}

/// Formats a size: `1.5 MiB`.
pub fn bytes(number: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut value = number as f64;
    let mut unit = 0;
    while 1024.0 <= value && unit + 1 < UNITS.len() {
        value /= 1024.0;
        unit += 1;
    }
    if unit == 0 { format!("{number} B") } else { format!("{value:.1} {}", UNITS[unit]) }
}
