//! Creates files and appends lines. No function here changes what a file already has.

use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

pub(in crate::cli) const PRIVATE: u32 = 0o600;
pub(in crate::cli) const PUBLIC: u32 = 0o644;
pub(in crate::cli) const SCRIPT: u32 = 0o755;

/// Replaces each `{{name}}` of a template. The caller has checked that the values need no escape.
pub(super) fn fill(template: &str, values: &[(&str, &str)]) -> String {
    let replace = |text: String, (name, value): &(&str, &str)| {
        text.replace(&["{{", name, "}}"].concat(), value)
    };
    values.iter().fold(template.to_owned(), replace)
}

pub(in crate::cli) fn new_secret() -> anyhow::Result<String> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).context("create a random secret")?;
    Ok(URL_SAFE_NO_PAD.encode(random))
}

/// Returns `false` if the file exists.
pub(in crate::cli) fn create(path: &Path, text: &str, mode: u32) -> anyhow::Result<bool> {
    let written = match OpenOptions::new().write(true).create_new(true).mode(mode).open(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(false),
        Err(error) => Err(error),
        // The next run would keep an incomplete file.
        Ok(mut file) => file.write_all(text.as_bytes()).inspect_err(|_| {
            let _ = fs::remove_file(path);
        }),
    };
    written.map(|()| true).with_context(|| format!("write {}", path.display()))
}

/// Appends lines with the encoding and the line ends that the file has. `mode` is for a new file.
pub(super) fn append(path: &Path, lines: &str, mode: u32) -> anyhow::Result<()> {
    let before = fs::read(path).unwrap_or_default();
    let encode = |text: &str| -> Vec<u8> {
        match before.as_slice() {
            [0xff, 0xfe, ..] => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            [0xfe, 0xff, ..] => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            _ => text.into(),
        }
    };
    let start = if before.is_empty() || before.ends_with(&encode("\n")) { "" } else { "\n" };
    let crlf = encode("\r\n");
    let end = if before.windows(crlf.len()).any(|bytes| bytes == crlf) { "\r\n" } else { "\n" };
    let bytes = encode(&[start, lines].concat().replace('\n', end));
    let file = OpenOptions::new().append(true).create(true).mode(mode).open(path);
    file.and_then(|mut file| file.write_all(&bytes))
        .with_context(|| format!("write {}", path.display()))
}

/// Adds a name to a file such as `.gitignore`, unless a line has it.
pub(super) fn ignore(list: &Path, name: &str) -> anyhow::Result<()> {
    let bytes = fs::read(list).unwrap_or_default();
    let is_utf16 = matches!(bytes.as_slice(), [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
    anyhow::ensure!(
        !is_utf16,
        "{} is UTF-16, so it ignores nothing; save it as UTF-8",
        list.display()
    );
    let has_name = |line: &str| line.trim_end().trim_start_matches(['\u{feff}', '/']) == name;
    if String::from_utf8_lossy(&bytes).lines().any(has_name) {
        return Ok(());
    }
    append(list, &format!("{name}\n"), PUBLIC)
}
