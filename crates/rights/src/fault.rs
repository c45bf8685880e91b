//! Error messages for an invalid file, without its values. A message must not reveal a secret that
//! is in the wrong place.

use std::ops::Range;

use super::quota::A_RATE;

/// Positions of line ends, computed once, because files can have very many entries.
#[derive(Debug)]
pub(super) struct Lines(Vec<usize>);

impl Lines {
    pub(super) fn of(text: &str) -> Self {
        let breaks = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n');
        Self(breaks.map(|(at, _)| at).collect())
    }

    /// Line number, counted from 1.
    pub(super) fn at(&self, span: &Range<usize>) -> usize {
        self.0.partition_point(|at| *at < span.start) + 1
    }
}

/// Length of the longest field name that messages contain. Operators need the name to find a
/// misspelled field.
const NAME_LEN_MAX: usize = 24;

/// Messages that a field name follows in backticks.
const NAMED: [&str; 3] = ["unknown field ", "missing field ", "duplicate field "];

/// Describes an error in a file: the name of the field, and what to write. The message has no values
/// of the file, except for a number in quotes.
pub(super) fn describe(text: &str, error: &toml::de::Error) -> String {
    let message = without_values(error.message());
    // The last part comes from this program. It is only compared.
    let expected = error.message().rsplit_once(", expected ").map(|(_, expected)| expected);
    let choices = expected.unwrap_or_default().replace('`', "\"");
    let what = match expected {
        Some(_) if error.message().starts_with("unknown variant ") => &format!("must be {choices}"),
        Some("u64" | "usize") => "must be a whole number, such as 1000",
        Some(A_RATE) => "must be a number per second, or \"unlimited\"",
        Some("a string") => "must be text in quotes",
        Some("a sequence") if message.starts_with("invalid type: map") => {
            return "write double brackets, as in [[key]]".to_owned();
        }
        Some("a sequence") => "must be a list in brackets, such as [\"*\"]",
        Some("a boolean") => "must be true or false, without quotes",
        Some("a TOML datetime") => "must be a time without quotes, such as 2027-01-31T00:00:00Z",
        _ => return message,
    };
    let span = error.span().unwrap_or_default();
    let field = field_of(text, span.start).unwrap_or("a value");
    let is_number = matches!(expected, Some("u64" | "usize" | A_RATE));
    let unquoted = text.get(span).unwrap_or_default().trim_matches(['"', '\'']);
    if is_number && message.contains(": string ") && unquoted.parse::<u64>().is_ok() {
        return format!("{field} is text; write the number without quotes: {unquoted}");
    }
    format!("{field} {what}")
}

/// Name of the field whose value, or an item of it, starts at this position.
fn field_of(text: &str, at: usize) -> Option<&str> {
    let line = text.get(..at)?.rsplit('\n').next()?;
    let name = match line.trim_end().strip_suffix('=') {
        // In an inline table, other fields can precede this one.
        Some(before) => before.trim_end().rsplit([' ', ',', '{']).next()?,
        None => line.split_once('=')?.0.trim(),
    };
    (!name.is_empty() && is_name(name)).then_some(name)
}

/// The first line of a message from serde or the TOML parser, without the values that it quotes.
pub(super) fn without_values(message: &str) -> String {
    let line = message.lines().next().unwrap_or("is not valid TOML");
    // The expected part comes from this program and follows all values of the file.
    let (found, expected) = match line.rsplit_once(", expected ") {
        Some((found, expected)) => (found, Some(expected)),
        None => (line, None),
    };
    let mut shown = String::new();
    let mut rest = found;
    while let Some(at) = rest.find(['`', '"', '\'']) {
        let quote = &rest[at..=at];
        let inner = &rest[at + 1..];
        // Up to the last quote, because a value can contain quotes.
        let Some(end) = inner.rfind(quote) else { break };
        shown += &rest[..at];
        let is_named = quote == "`" && NAMED.contains(&&*shown);
        let is_shown = is_named && is_name(&inner[..end]);
        shown += if is_shown { &rest[at..at + end + 2] } else { "(not shown)" };
        rest = &inner[end + 1..];
    }
    // A quote has no end, so the expected part may belong to a value.
    let is_open = rest.contains(['`', '"']);
    shown += if is_open { "(not shown)" } else { rest };
    if let Some(expected) = expected.filter(|it| !is_open && !it.contains('"')) {
        shown += ", expected ";
        shown += expected;
    }
    shown
}

fn is_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte == b'_';
    text.len() <= NAME_LEN_MAX && text.bytes().all(is_allowed) && !text.starts_with("wx_")
}

#[cfg(test)]
mod tests {
    use super::{Lines, without_values};

    #[test]
    fn messages_hide_values_of_file() {
        for (message, expected) in [
            ("missing field `hash`", "missing field `hash`"),
            (
                "unknown field `subscrib`, expected one of `id`, `hash`",
                "unknown field `subscrib`, expected one of `id`, `hash`",
            ),
            (
                "unknown field `wx_k7m2qd9xwp_Zm9v`, expected `id`",
                "unknown field (not shown), expected `id`",
            ),
            (
                "invalid type: string \"correcthorsebattery\", expected a sequence",
                "invalid type: string (not shown), expected a sequence",
            ),
            (
                "unknown variant `correcthorsebattery`, expected `HS256` or `EdDSA`",
                "unknown variant (not shown), expected `HS256` or `EdDSA`",
            ),
            ("unknown variant `a, expected secret`", "(not shown)"),
            ("string \"unknown field `secret`\"", "string (not shown)"),
            (
                "invalid type: string \"a \\\"secret\\\", expected so\", expected a sequence",
                "invalid type: string (not shown), expected a sequence",
            ),
            (
                "invalid type: integer `4711`, expected a string",
                "invalid type: integer (not shown), expected a string",
            ),
            ("something about \"secret", "(not shown)"),
            ("a line\nsecret", "a line"),
            ("", "is not valid TOML"),
        ] {
            assert_eq!(without_values(message), expected);
        }
    }

    #[test]
    fn line_numbers_start_at_one() {
        let lines = Lines::of("a\n\nb\n");
        let at = [0, 1, 2, 3, 4, 5].map(|at| lines.at(&(at..at)));
        assert_eq!(at, [1, 1, 2, 3, 3, 4]);
    }
}
