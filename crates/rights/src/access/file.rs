//! Parses the access file.
//!
//! A single error rejects the complete file. Error messages contain no values of the file except
//! numbers in quotes, because other values can be secret.

use std::collections::HashSet;
use std::ops::Range;
use std::time::UNIX_EPOCH;

use serde::Deserialize;
use toml::Spanned;
use toml::value::Datetime;
use waxwing_base::types::Namespace;

use crate::convert_rights;
use crate::fault::{Lines, describe};
use crate::issuers::{Issuers, RawIssuer};
use crate::key::{self, KeyHash};
use crate::quota::{Quotas, RawQuota};
use crate::raw::RawRights;
use crate::rules::Rules;
use crate::token::ReadFile;
use crate::typos::in_pattern;

const KEYS_MAX: usize = 100_000;
/// A node logs the typos at each reload.
const TYPOS_MAX: usize = 20;
const NOTE_LEN_MAX: usize = 200;

/// A key of the access file, for display.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyRow {
    pub id: String,
    pub namespace: String,
    pub note: String,
    pub ends_s: Option<u64>,
    pub rights: RawRights,
    /// First line of the entry, counted from 1.
    pub line: usize,
}

/// Number of a line, or 0 for the complete file, and its error message.
pub type InvalidValue = (usize, String);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    key: Vec<Spanned<RawKey>>,
    #[serde(default)]
    namespace: Vec<Spanned<RawQuota>>,
    #[serde(default)]
    issuer: Vec<Spanned<RawIssuer>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawKey {
    id: String,
    hash: String,
    namespace: Option<String>,
    #[serde(default)]
    note: String,
    expires: Option<Datetime>,
    #[serde(default)]
    publish: Vec<String>,
    #[serde(default)]
    subscribe: Vec<String>,
    #[serde(default)]
    presence: Vec<String>,
    #[serde(default)]
    lease: Vec<String>,
    #[serde(default)]
    serve: Vec<String>,
    #[serde(default)]
    deny_publish: Vec<String>,
    #[serde(default)]
    deny_subscribe: Vec<String>,
    #[serde(default)]
    deny_presence: Vec<String>,
    #[serde(default)]
    deny_lease: Vec<String>,
    #[serde(default)]
    observe: bool,
    #[serde(default)]
    admin: bool,
}

pub(super) struct ParsedFile {
    pub(super) keys: Vec<(KeyRow, KeyHash, Rules)>,
    pub(super) quotas: Quotas,
    pub(super) issuers: Issuers,
    pub(super) typos: Vec<String>,
}

/// Issuers are skipped without `files`.
pub(super) fn read(
    text: &str,
    files: Option<ReadFile<'_>>,
) -> Result<ParsedFile, Vec<InvalidValue>> {
    let lines = Lines::of(text);
    let line = |span: Range<usize>| lines.at(&span);
    let file: File = toml::from_str(text)
        .map_err(|error| vec![(error.span().map_or(0, line), describe(text, &error))])?;
    let (mut rows, mut errors) = (Vec::new(), Vec::new());
    let (mut ids, mut names) = (HashSet::new(), HashSet::new());
    let mut quotas = Quotas::default();
    for raw in file.namespace {
        let at = line(raw.span());
        match raw.into_inner().validate(files) {
            Ok((name, _)) if !names.insert(name.clone()) => {
                errors.push((at, format!("namespace {name} is listed twice; delete one entry")));
            }
            Ok((name, quota)) => quotas.push(name, quota),
            Err(what) => errors.push((at, what)),
        }
    }
    if file.key.len() > KEYS_MAX {
        errors.push((
            0,
            format!("the file has {} keys; at most {KEYS_MAX} are allowed", file.key.len()),
        ));
    }
    for raw in file.key {
        let at = line(raw.span());
        match validate(raw.into_inner(), at) {
            Ok((row, ..)) if !quotas.is_empty() && !is_listed(&quotas, &row.namespace) => {
                let KeyRow { id, namespace, .. } = row;
                errors.push((at, format!("key {id}: no [[namespace]] entry matches {namespace}; add one, for example with name = \"*\"")));
            }
            Ok((row, ..)) if !ids.insert(row.id.clone()) => {
                errors.push((at, format!("the id {} is listed twice; delete one entry", row.id)));
            }
            Ok(validated) => rows.push(validated),
            Err(what) => errors.push((at, what)),
        }
    }
    let mut typos: Vec<_> = file.issuer.iter().flat_map(|raw| raw.get_ref().typos()).collect();
    for (KeyRow { id, rights, .. }, ..) in &rows {
        let found = rights.patterns().filter_map(in_pattern);
        typos.extend(found.map(|typo| format!("key {id}: {}", typo.message)));
    }
    typos.truncate(TYPOS_MAX);
    let mut issuers = Issuers::default();
    if let Some(files) = files {
        for raw in file.issuer {
            let at = line(raw.span());
            if let Err(what) = issuers.add(raw.get_ref(), files) {
                errors.push((at, what));
            }
        }
    }
    errors.sort_by_key(|(line, _)| *line);
    if errors.is_empty() {
        Ok(ParsedFile { keys: rows, quotas, issuers, typos })
    } else {
        Err(errors)
    }
}

fn is_listed(quotas: &Quotas, name: &str) -> bool {
    Namespace::parse(name).is_ok_and(|namespace| quotas.of(&namespace).is_some())
}

fn validate(raw: RawKey, line: usize) -> Result<(KeyRow, KeyHash, Rules), String> {
    let RawKey { id, hash, namespace, note, expires, .. } = raw;
    let rights = convert_rights!(raw => RawRights {});
    let rules = rights.rules();
    if !key::is_id(&id) {
        return Err(
            "the id must be 1 to 32 letters, digits or dashes; create a key with: waxwing key create"
                .to_owned(),
        );
    }
    let error = |what: &str| format!("key {id}: {what}");
    let Some(hash) = KeyHash::parse(&hash) else {
        return Err(error("the hash is invalid; create a key with: waxwing key create"));
    };
    let namespace = namespace.unwrap_or_else(|| Namespace::default().to_string());
    let valid = Namespace::parse(&namespace).map_err(|bad| error(&bad.to_string()))?;
    if valid.as_str().starts_with('_') {
        return Err(error("names that start with _ are reserved; use another namespace"));
    }
    if note.chars().count() > NOTE_LEN_MAX || note.chars().any(char::is_control) {
        return Err(error("the note must be one line of at most 200 characters"));
    }
    let ends_s = expires.map(|at| unix_s(&at)).transpose().map_err(|what| error(&what))?;
    let rules = rules.map_err(|what| error(&what))?;
    Ok((KeyRow { id, namespace, note, ends_s, rights, line }, hash, rules))
}

fn unix_s(at: &Datetime) -> Result<u64, String> {
    let parsed = humantime::parse_rfc3339(&at.to_string()).ok();
    let since = parsed.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
    since
        .map(|since| since.as_secs())
        .ok_or_else(|| "expires must be a time in UTC, for example 2027-01-31T00:00:00Z".to_owned())
}
