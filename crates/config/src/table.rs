//! All settings, with name, meaning, type and range. See `keys` for their uses. The settings of
//! `[limits]` come from `crate::limits`.

mod clients;
mod database;
mod log;
mod node;
mod web;

use std::path::PathBuf;
use std::time::Duration;

use toml::Value as Toml;

use super::keys::Key;
use super::limits;
use super::value::{InvalidValue, Value, quoted, show_duration, show_size};

pub(super) const BOOL: &str = "BOOL";
pub(super) const ADDRESSES: &str = "ADDR";
pub(super) const NETWORKS: &str = "NETWORK";
pub(super) const ORIGINS: &str = "ORIGIN";

pub(super) const KIB: u64 = 1 << 10;
pub(super) const MIB: u64 = 1 << 20;
pub(super) const GIB: u64 = 1 << 30;
pub(super) const MEMBERS_MAX: u64 = 1_000;
pub(super) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// In the order of the default file.
pub static KEYS: &[Key] = &ALL;

const PARTS: [&[Key]; 6] =
    [node::KEYS, clients::KEYS, web::KEYS, database::KEYS, limits::KEYS, log::KEYS];
const COUNT: usize = PARTS[0].len()
    + PARTS[1].len()
    + PARTS[2].len()
    + PARTS[3].len()
    + PARTS[4].len()
    + PARTS[5].len();

static ALL: [Key; COUNT] = {
    let mut all = [PARTS[0][0]; COUNT];
    let (mut part, mut row, mut at) = (0, 0, 0);
    while at < COUNT {
        if row == PARTS[part].len() {
            (part, row) = (part + 1, 0);
        }
        all[at] = PARTS[part][row];
        (row, at) = (row + 1, at + 1);
    }
    all
};

fn path(value: &Value) -> Result<Option<PathBuf>, InvalidValue> {
    let text = value.text()?;
    if text.contains('\0') {
        return Err(format!("is {}; a path cannot contain a zero byte", quoted(text)));
    }
    Ok((!text.is_empty()).then(|| text.into()))
}

fn text(value: &str) -> Toml {
    Toml::String(value.to_owned())
}

fn shown_path(value: Option<&PathBuf>) -> Toml {
    text(&value.map(|path| path.to_string_lossy()).unwrap_or_default())
}

fn number(value: usize) -> Toml {
    Toml::Integer(i64::try_from(value).unwrap_or(i64::MAX))
}

pub(super) fn size(value: usize) -> Toml {
    text(&show_size(value as u64))
}

pub(super) fn duration(value: Duration) -> Toml {
    text(&show_duration(value))
}

/// Every range of a setting fits into `usize`.
pub(super) fn to_usize(value: u64) -> usize {
    usize::try_from(value).unwrap_or(usize::MAX)
}
