//! Keys in an access file. The file is edited as text, so that its comments and order stay.

use std::io::Write as _;
use std::path::Path;

use anyhow::Context as _;
use toml::Value as Toml;
use waxwing_base::date::rfc3339_seconds;
use waxwing_config::secrets::read_private_long;
use waxwing_rights::AccessPolicy;
use waxwing_rights::access::{InvalidValue, KeyRow};
use waxwing_rights::key::{self, KeyHash, RANDOM_LEN};
use waxwing_rights::raw::RawRights;

use super::{CreateArgs, Listed, expiry, print_key};
use crate::cli::Globals;
use crate::cli::edit::Editing;
use crate::cli::output::{escape, print_notice};

const FILE_HEADER: &str = "# Keys of clients. Nodes read this file when they start (--access-file) and after SIGHUP. `waxwing key create --file` adds keys.\n";

pub(super) fn create(
    args: &CreateArgs,
    rights: &RawRights,
    path: &Path,
    globals: &Globals,
) -> anyhow::Result<()> {
    let editing = Editing::begin(path)?;
    let before = if path.exists() { read(path)? } else { FILE_HEADER.to_owned() };
    let mut random = [0; RANDOM_LEN];
    getrandom::fill(&mut random).context("create a random key")?;
    let (id, text) = key::generate(&random);
    let namespace = globals.namespace.clone().unwrap_or_default();
    let mut entry = format!(
        "\n[[key]]\nid = \"{id}\"\nnamespace = \"{namespace}\"\nhash = \"{}\"\n",
        KeyHash::of(text.as_bytes())
    );
    if !args.note.is_empty() {
        entry += &format!("note = {}\n", Toml::String(args.note.clone()));
    }
    if let Some(lifetime) = args.expires {
        let at = expiry(lifetime)?;
        entry += &format!("expires = {}\n", rfc3339_seconds(at));
    }
    entry += &toml::to_string(rights).context("write the rights")?;
    let after = before + &entry;
    parse_keys(path, &after)?;
    editing.write(&after)?;
    print_notice(
        globals,
        &format!("key {id} of namespace {namespace} added to {}", path.display()),
    );
    print_notice(
        globals,
        "the key is not shown again; nodes read the file when they start and after SIGHUP",
    );
    print_key(&id, namespace.as_str(), &text, globals)
}

pub(super) fn list(path: &Path, globals: &Globals) -> anyhow::Result<Vec<Listed>> {
    let rows = parse_keys(path, &read(path)?)?.into_iter().map(listed);
    let of = globals.namespace.as_ref().map(|namespace| namespace.as_str());
    Ok(rows.filter(|row| of.is_none_or(|of| of == row.namespace)).collect())
}

fn listed(row: KeyRow) -> Listed {
    let KeyRow { id, namespace, note, ends_s, rights, .. } = row;
    Listed::new(id, namespace, note, ends_s, rights, false)
}

pub(super) fn remove(id: &str, path: &Path, globals: &Globals) -> anyhow::Result<()> {
    let editing = Editing::begin(path)?;
    let before = read(path)?;
    let rows = parse_keys(path, &before)?;
    let Some(row) = rows.iter().find(|row| row.id == id) else {
        anyhow::bail!(
            "{} has no key {}; see: waxwing key list --file FILE",
            path.display(),
            escape(id)
        );
    };
    if globals.namespace.as_ref().is_some_and(|named| named.as_str() != row.namespace) {
        anyhow::bail!("key {id} belongs to the namespace {}; check the id and -n", row.namespace);
    }
    let after = without(&before, row.line);
    let left = parse_keys(path, &after)?;
    if left.len() + 1 != rows.len() || left.iter().any(|row| row.id == id) {
        anyhow::bail!(
            "can't remove the entry of {id} from {} because of its format; remove it by hand",
            path.display()
        );
    }
    editing.write(&after)?;
    print_notice(
        globals,
        &format!(
            "key {id} removed from {}; its sessions end when the nodes receive SIGHUP",
            path.display()
        ),
    );
    if left.is_empty() {
        // The file may still have issuers, which this command does not read.
        let what = "the file has no keys left. If it has no [[issuer]] either, nodes refuse it at SIGHUP and keep their sessions. \
                    Create another key first, or restart the nodes to refuse all keys of the file.";
        let _ = writeln!(anstream::stderr().lock(), "{what}");
    }
    Ok(())
}

/// Removes the table that starts on the line `from`. Comments directly above the next table stay.
fn without(text: &str, from: usize) -> String {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    // serde reports either the header of a table or the first line below it.
    let is_header = |line: &&str| line.trim_start().starts_with('[');
    let mut first = from.saturating_sub(1).min(lines.len());
    while first > 0 && lines.get(first).is_none_or(|line| !is_header(line)) {
        first -= 1;
    }
    let behind = lines.iter().skip(first + 1).position(is_header);
    let mut end = behind.map_or(lines.len(), |at| first + 1 + at);
    // Comments above the next table belong to that table.
    while end > first + 1
        && behind.is_some()
        && lines
            .get(end - 1)
            .is_some_and(|line| line.trim().is_empty() || line.trim_start().starts_with('#'))
    {
        end -= 1;
    }
    lines[..first].concat() + &lines[end..].concat()
}

fn read(path: &Path) -> anyhow::Result<String> {
    read_private_long(path).map_err(anyhow::Error::msg)
}

fn parse_keys(path: &Path, text: &str) -> anyhow::Result<Vec<KeyRow>> {
    AccessPolicy::rows(text).map_err(|faults| {
        let lines: Vec<String> = faults.iter().map(|one| fault_line(path, one)).collect();
        anyhow::anyhow!(lines.join("\n"))
    })
}

pub(in crate::cli) fn fault_line(path: &Path, (line, what): &InvalidValue) -> String {
    match line {
        0 => format!("{}: {what}", path.display()),
        line => format!("{}:{line}: {what}", path.display()),
    }
}

#[cfg(test)]
mod tests {
    use super::without;

    #[test]
    fn removed_key_leaves_other_lines_unchanged() {
        let text = "# all\n\n# first\n[[key]]\nid = \"a\"\n\n# second\n[[key]]\nid = \"b\"\n\n[[key]]\nid = \"c\"\n";
        for (line, left) in [
            (4, "# all\n\n# first\n\n# second\n[[key]]\nid = \"b\"\n\n[[key]]\nid = \"c\"\n"),
            (8, "# all\n\n# first\n[[key]]\nid = \"a\"\n\n# second\n\n[[key]]\nid = \"c\"\n"),
            (11, "# all\n\n# first\n[[key]]\nid = \"a\"\n\n# second\n[[key]]\nid = \"b\"\n\n"),
        ] {
            assert_eq!(without(text, line), left);
        }
    }
}
