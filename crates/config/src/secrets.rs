//! Reads cluster secrets, passwords and access files. Secrets come from a private file or from the
//! environment, never from the command line.
//!
//! No error message shows any part of a secret.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use waxwing_rights::AccessPolicy;
use waxwing_rights::derive::ClusterSecret;

use super::value::InvalidValue;
use super::{Secret, text};

const SECRET_LEN_MIN: usize = 16;
const SECRET_LEN_MAX: usize = 1024;
/// Two are enough to replace a secret without a restart.
const SECRETS_MAX: usize = 16;
const FILE_LEN_MAX: u64 = 64 * 1024;
/// Limit for a file that has an entry for each of many clients.
const LONG_FILE_LEN_MAX: u64 = 64 << 20;

/// Command that creates a secret file.
pub(super) const RECIPE: &str =
    "head -c 32 /dev/urandom | base64 > gossip.keys && chmod 600 gossip.keys";

/// Parses one secret per line. A line that starts with `#` is a comment. Errors have a line number,
/// or 0 for the complete text.
pub(super) fn parse(text: &str) -> Result<Vec<Secret>, Vec<(usize, InvalidValue)>> {
    let mut secrets = Vec::new();
    let mut wrong = Vec::new();
    for (i, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        match check(line) {
            Ok(()) => secrets.push(Secret::new(line.into())),
            Err(why) => wrong.push((i + 1, why)),
        }
    }
    if secrets.is_empty() && wrong.is_empty() {
        wrong.push((0, format!("has no secret; create one: {RECIPE}")));
    }
    if SECRETS_MAX < secrets.len() {
        wrong.push((0, format!("has {} secrets; keep at most {SECRETS_MAX}", secrets.len())));
    }
    if wrong.is_empty() { Ok(secrets) } else { Err(wrong) }
}

fn check(line: &str) -> Result<(), InvalidValue> {
    if line.len() < SECRET_LEN_MIN {
        return Err(format!(
            "the secret has {} characters; it must have at least {SECRET_LEN_MIN}: {RECIPE}",
            line.chars().count()
        ));
    }
    if SECRET_LEN_MAX < line.len() {
        return Err(format!(
            "the secret is longer than {SECRET_LEN_MAX} bytes; choose a shorter one"
        ));
    }
    if line.chars().any(char::is_control) {
        return Err(
            "the secret has a control character; write it as plain text, for example in base64"
                .to_owned(),
        );
    }
    Ok(())
}

/// Parses a password of one line, which clients type or put into a URL.
pub(super) fn parse_password(text: &str) -> Result<Secret, InvalidValue> {
    let text = text.strip_suffix('\n').unwrap_or(text);
    let text = text.strip_suffix('\r').unwrap_or(text);
    if text.is_empty() {
        return Err("has no password; write one, or remove the setting".to_owned());
    }
    if SECRET_LEN_MAX < text.len() {
        return Err(format!(
            "the password is longer than {SECRET_LEN_MAX} bytes; choose a shorter one"
        ));
    }
    if text.chars().any(char::is_control) {
        return Err("the password must be one line without control characters".to_owned());
    }
    Ok(Secret::new(text.into()))
}

/// Reads a file with secrets, which only its owner may be able to read. If root owns the file and
/// this process is not root, its group may read it too. Orchestrators provide secrets in this way.
pub fn read_private(path: &Path) -> Result<String, InvalidValue> {
    read(path, true, FILE_LEN_MAX)
}

/// Reads the cluster secrets. A byte-order mark stays a part of the first secret: earlier versions keep
/// it, and all nodes must have the same secrets.
pub(super) fn read_cluster_secrets(path: &Path) -> Result<String, InvalidValue> {
    let bytes = read_bytes(path, true, FILE_LEN_MAX)?;
    let mark = if bytes.starts_with(text::MARK_BYTES) { text::MARK } else { "" };
    let text = text::decode(&bytes).map_err(|what| format!("{} {what}", path.display()))?;
    Ok(format!("{mark}{text}"))
}

/// Reads a file with cluster secrets, to derive keys from them.
pub fn read_deriving(path: &Path) -> Result<Vec<ClusterSecret>, InvalidValue> {
    let text = read_cluster_secrets(path)?;
    parse_deriving(&text).map_err(|what| format!("{}: {what}", path.display()))
}

/// Parses one cluster secret per line, to derive keys from them.
pub fn parse_deriving(text: &str) -> Result<Vec<ClusterSecret>, InvalidValue> {
    let first_error = |errors: Vec<(usize, InvalidValue)>| {
        errors.into_iter().next().map(|(_, what)| what).unwrap_or_default()
    };
    ClusterSecret::all(parse(text).map_err(first_error)?.iter().map(Secret::expose))
}

/// Like `read_private`, for a file with an entry for each of many clients.
pub fn read_private_long(path: &Path) -> Result<String, InvalidValue> {
    read(path, true, LONG_FILE_LEN_MAX)
}

/// Reads the access file, and the files next to it that it names.
pub fn read_access(
    path: &Path,
) -> Result<Result<AccessPolicy, Vec<(usize, InvalidValue)>>, InvalidValue> {
    let text = read_private_long(path)?;
    let dir = path.parent().unwrap_or_else(|| Path::new("."));
    let files = |name: &str, is_secret: bool| {
        let path = dir.join(name);
        if is_secret { read_private(&path) } else { read_public(&path) }
    };
    Ok(AccessPolicy::parse(&text, &files))
}

/// Reads a file that need not be private.
pub fn read_public(path: &Path) -> Result<String, InvalidValue> {
    read(path, false, FILE_LEN_MAX)
}

fn read(path: &Path, is_secret: bool, len_max: u64) -> Result<String, InvalidValue> {
    let bytes = read_bytes(path, is_secret, len_max)?;
    text::decode(&bytes).map_err(|what| format!("{} {what}", path.display()))
}

fn read_bytes(path: &Path, is_secret: bool, len_max: u64) -> Result<Vec<u8>, InvalidValue> {
    let shown = path.display();
    // Checked before the file is opened, because opening a pipe would wait for a writer.
    let metadata = std::fs::metadata(path);
    match metadata {
        Ok(metadata) if !metadata.is_file() => {
            return Err(format!("{shown} is not a file; name a file"));
        }
        Ok(_) => {}
        Err(error) => {
            return Err(format!("{shown} can't be read: {}; check the path", reason(&error)));
        }
    }
    let opened = File::open(path).and_then(|file| Ok((file.metadata()?, file)));
    let (metadata, file) = opened.map_err(|error| {
        format!(
            "{shown} can't be read: {}; make it readable for the user that runs waxwing",
            reason(&error)
        )
    })?;
    let mode = metadata.mode() & 0o777;
    let by_orchestrator = metadata.uid() == 0 && !nix::unistd::geteuid().is_root();
    let forbidden = if by_orchestrator { 0o037 } else { 0o077 };
    if is_secret && mode & forbidden != 0 {
        return Err(format!("{shown} can be read by others (mode {mode:04o}); chmod 600 {shown}"));
    }
    if len_max < metadata.len() {
        return Err(format!(
            "{shown} has {} bytes, which is too long; check the path",
            metadata.len()
        ));
    }
    let mut bytes = Vec::new();
    file.take(len_max)
        .read_to_end(&mut bytes)
        .map_err(|error| format!("{shown} can't be read: {}; check the disk", reason(&error)))?;
    Ok(bytes)
}

/// The message without "(os error 2)".
pub fn reason(error: &std::io::Error) -> String {
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or_default();
    let mut chars = text.chars();
    chars.next().map_or_else(String::new, |first| first.to_lowercase().chain(chars).collect())
}
