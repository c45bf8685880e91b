//! Translates `backend.env` from the syntax of `.env` to that of systemd's `EnvironmentFile`, or to
//! the part of it that all platforms read alike.
//!
//! Invariant: no warning or error contains a value, because values can be secrets.

use super::check_value;

/// The file for systemd, and warnings. Each warning and the error start with a line number.
pub(super) fn for_systemd(text: &str) -> Result<(String, Vec<String>), String> {
    translate(text, |name, value| {
        let warning = value.differs_in_systemd.then(|| {
            format!(
                "{name} is read as in .env, where export, comments and backslashes differ from \
                 systemd; write {name}='value' for a literal value"
            )
        });
        let quoted = match &value.text {
            text if text.contains('\'') => {
                format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
            }
            text => format!("'{text}'"),
        };
        (quoted, warning)
    })
}

/// Like `for_systemd`, but returns a file that it can't parse unchanged, with a warning.
pub(super) fn for_platform(text: &str) -> (String, Vec<String>) {
    let translated = translate(text, |name, Value { text, has_lines, .. }| {
        // Fly knows no escapes, and ends a value at a `#` outside double quotes.
        let needs_single = text.contains(['"', '\\']) || text.contains('$') && !text.contains('#');
        let has_escapes = !has_lines && text.contains('\n');
        let quote = if needs_single && !has_escapes && !text.contains('\'') { '\'' } else { '"' };
        let is_portable = !text.contains(['\n', '\r'])
            && (!text.contains(['"', '\\']) || !text.contains(['\'', '#']));
        let warning = (!is_portable).then(|| {
            format!(
                "platforms read the line breaks or quotes in {name} differently; move it to the \
                 platform's own settings, as with `fly secrets set`, or encode it in Base64"
            )
        });
        let text = if has_escapes { &text.replace('\n', r"\n") } else { text };
        (format!("{quote}{text}{quote}"), warning)
    });
    translated
        .unwrap_or_else(|why| (text.to_owned(), vec![format!("{why}; the copy is unchanged")]))
}

/// `quote` returns a value in quotes, and a warning. A plain value gets no quotes.
fn translate(
    text: &str,
    quote: impl Fn(&str, &Value) -> (String, Option<String>),
) -> Result<(String, Vec<String>), String> {
    let (mut file, mut warnings) = (String::new(), Vec::new());
    let mut lines = text.lines().zip(1_usize..);
    while let Some((line, number)) = lines.next() {
        let line = line.trim_start();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let exported = line.strip_prefix("export ");
        let pair = exported.unwrap_or(line).split_once('=').map(|(name, raw)| (name.trim(), raw));
        let Some((name, raw)) = pair.filter(|(name, _)| is_name(name)) else {
            warnings.push(format!("{number}: this line has no effect; write NAME=value"));
            continue;
        };
        let mut value = read_value(raw, lines.by_ref().map(|(line, _)| line)).ok_or_else(|| {
            format!("{number}: {name} does not end with its opening quote; quote the entire value")
        })?;
        value.differs_in_systemd |= exported.is_some();
        let (quoted, warning) = quote(name, &value);
        warnings.extend(warning.map(|warning| format!("{number}: {warning}")));
        let value = value.text;
        if value.contains("${") && !raw.trim_start().starts_with('\'') {
            warnings.push(format!(
                "{number}: variables in {name} are not expanded; write their values, or use \
                 single quotes"
            ));
        }
        file += &format!("{name}={}\n", if check_value(&value).is_ok() { value } else { quoted });
    }
    Ok((file, warnings))
}

fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| !c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

struct Value {
    text: String,
    differs_in_systemd: bool,
    /// The value continues on further lines.
    has_lines: bool,
}

/// Reads the text after `=`. A quoted value can continue on further lines.
fn read_value<'a>(raw: &'a str, mut lines: impl Iterator<Item = &'a str>) -> Option<Value> {
    let mut chars = raw.trim_start().chars();
    let Some(quote @ ('"' | '\'')) = chars.next() else {
        let comment = [" #", "\t#"].iter().filter_map(|start| raw.find(start)).min();
        let text = raw[..comment.unwrap_or(raw.len())].trim().to_owned();
        let differs_in_systemd = comment.is_some() || raw.contains('\\');
        return Some(Value { text, differs_in_systemd, has_lines: false });
    };
    let (mut text, mut differs_in_systemd, mut has_lines) = (String::new(), false, false);
    loop {
        match chars.next() {
            Some(c) if c == quote => break,
            Some('\\') if quote == '"' => {
                let escaped = chars.next();
                differs_in_systemd |= !matches!(escaped, Some('"' | '\\'));
                match escaped {
                    Some('n') => text.push('\n'),
                    Some('r') => text.push('\r'),
                    Some('t') => text.push('\t'),
                    Some(c @ ('"' | '\\')) => text.push(c),
                    other => text.extend(std::iter::once('\\').chain(other)),
                }
            }
            Some(c) => text.push(c),
            None => {
                (chars, has_lines) = (lines.next()?.chars(), true);
                text.push('\n');
            }
        }
    }
    let rest = chars.as_str().trim();
    differs_in_systemd |= !rest.is_empty();
    (rest.is_empty() || rest.starts_with('#')).then_some(Value {
        text,
        differs_in_systemd,
        has_lines,
    })
}

#[cfg(test)]
mod tests {
    use super::{for_platform, for_systemd};

    #[test]
    fn platforms_receive_lines_that_all_read_alike() {
        for (text, expected, is_named) in [
            ("export A=1 # live\r\n", "A=1", false),
            ("A='a #b'", "A=\"a #b\"", false),
            (r#"A={"key":"a\nb"}"#, r#"A='{"key":"a\nb"}'"#, false),
            ("A=it's", "A=\"it's\"", false),
            (r#"A="a\nb""#, r#"A="a\nb""#, true),
            ("A='a\nb'", "A=\"a\nb\"", true),
            ("A=\"\"\"a\nb\"\"\"", "A=\"\"\"a\nb\"\"\"", true),
        ] {
            let (file, warnings) = for_platform(text);
            assert_eq!((file.trim_end(), !warnings.is_empty()), (expected, is_named), "{text:?}");
        }
    }

    #[test]
    fn lines_keep_their_meaning_or_are_named() {
        for (text, expected, is_named) in [
            ("# c\\\r\n A = 1\r\nB=\r\n", "A=1\nB=", false),
            ("A=a#b c", "A='a#b c'", false),
            ("A='a \n # b\\n'\nB=1", "A='a \n # b\\n'\nB=1", false),
            (r#"A="it's \"a\\""#, r#"A="it's \"a\\""#, false),
            ("export A=1", "A=1", true),
            ("A=1 # live", "A=1", true),
            ("A='1' # live", "A=1", true),
            (r#"A={"key":"a\nb"}"#, r#"A='{"key":"a\nb"}'"#, true),
            (r#"A="a\nb""#, "A='a\nb'", true),
            ("A=${B}", "A='${B}'", true),
            ("A-B=1", "", true),
        ] {
            let (file, warnings) = for_systemd(text).unwrap();
            assert_eq!((file.trim_end(), !warnings.is_empty()), (expected, is_named), "{text:?}");
        }
    }

    #[test]
    fn stray_quote_is_refused_with_its_line() {
        for text in ["A=1\nB='x\nC=1", "A=1\nB=\"x\"y"] {
            assert!(for_systemd(text).unwrap_err().starts_with("2: B "), "{text:?}");
        }
    }
}
