//! Reads single variables of a `.env` file. Other programs share the file, so lines that this
//! module does not understand are no error.

/// Name of the file.
pub const FILE: &str = ".env";
/// The cluster secret of `waxwing dev`.
pub const DEV_SECRET: &str = "WAXWING_DEV_SECRET";

/// The value of the last line `NAME=value`. The line may have `export`, quotes and a comment.
pub fn get<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.split(['\n', '\r']).rev().find_map(|line| {
        let line = line.trim();
        let line = line.strip_prefix("export ").unwrap_or(line).trim_start();
        let value = line.strip_prefix(name)?.trim_start().strip_prefix('=')?;
        let quoted = |quote: char| Some(value.trim().strip_prefix(quote)?.split_once(quote)?.0);
        let plain = || value.split(" #").next().unwrap_or_default().trim();
        Some(quoted('"').or_else(|| quoted('\'')).unwrap_or_else(plain))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn value_is_found_however_it_is_written() {
        for (text, expected) in [
            ("A=1", Some("1")),
            ("A=1\r\nB=2\r\n", Some("1")),
            ("  export A = 1  # one", Some("1")),
            ("A=\"a # b\" # c", Some("a # b")),
            ("A='a=b'", Some("a=b")),
            ("A=1\nA=a#b", Some("a#b")),
            ("A= # none", Some("")),
            ("# A=1\nAB=2\nA", None),
        ] {
            assert_eq!(super::get(text, "A"), expected, "{text:?}");
        }
    }
}
