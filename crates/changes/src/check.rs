//! The calls to PostgreSQL: what a role sees of tables, and which rows a token may see.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use waxwing_base::types::Namespace;

use crate::change::Row;
use crate::feed::FeedKey;
use crate::table::Table;
use crate::{ChangesError, Shared};

/// `waxwing._check_rows` starts no viewer after 0.5 s, and allows each one 1 s.
const CALL_TIME_MAX: Duration = Duration::from_secs(2);
const VIEWERS_MAX: usize = 250;
/// After this many slow tokens, the policy counts as slow for the remaining ones, too.
const SLOW_MAX: usize = 2;

/// What decides which rows of a table a channel receives. Equal ones run once.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Check {
    /// `None` if the claims decide nothing, and can't be to blame for a slow check.
    claims: Option<Arc<str>>,
    filters: Arc<[Arc<str>]>,
}

/// Rows by their numbers, which begin at 1.
#[derive(Debug, Default)]
pub(crate) struct Visible {
    /// In rising order.
    pub(crate) rows: Vec<usize>,
    /// The rows that also pass each filter.
    pub(crate) filters: Vec<Vec<usize>>,
    /// The versions that replace rows which have changed again.
    pub(crate) newer: HashMap<usize, Version>,
}

/// A row as a look-up has found it.
#[derive(Debug)]
pub(crate) struct Version {
    /// Its number in `Visible::filters`.
    pub(crate) number: usize,
    pub(crate) json: Arc<str>,
}

#[derive(Deserialize)]
struct Checked {
    table: Option<Table>,
    viewers: Option<Vec<ViewerResult>>,
    versions: Option<Vec<String>>,
    error: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ViewerResult {
    rows: Vec<usize>,
    filters: Vec<Vec<usize>>,
    changed: Vec<usize>,
    newer: Vec<usize>,
    reason: Option<String>,
    error: String,
}

impl Visible {
    pub(crate) fn has(&self, number: usize) -> bool {
        self.rows.binary_search(&number).is_ok() || self.newer.contains_key(&number)
    }
}

impl ViewerResult {
    fn visible(self, versions: &HashMap<usize, Arc<str>>) -> Option<Visible> {
        let Self { mut rows, filters, changed, newer, .. } = self;
        let version =
            |(row, number)| Some((row, Version { number, json: versions.get(&number)?.clone() }));
        let newer = changed.into_iter().zip(newer).map(version).collect::<Option<_>>()?;
        rows.sort_unstable();
        Some(Visible { rows, filters, newer })
    }
}

impl Check {
    pub(crate) fn new(
        feed: &FeedKey,
        table: usize,
        claims: &Arc<str>,
        filters: Arc<[Arc<str>]>,
    ) -> Self {
        let needs_claims = feed.has_patterns || feed.tables[table].has_policies;
        Self { claims: needs_claims.then(|| claims.clone()), filters }
    }

    pub(crate) fn has_filters(&self) -> bool {
        !self.filters.is_empty()
    }

    fn json(&self, numbers: &[usize], all: &[&Row<'_>]) -> String {
        let (keys, rows): (Vec<usize>, Vec<usize>) =
            numbers.iter().partition(|number| all[**number - 1].is_looked_up);
        let (claims, filters) =
            (json!(self.claims.as_deref().unwrap_or("{}")), self.filters.join(","));
        format!(r#"{{"claims":{claims},"rows":{rows:?},"keys":{keys:?},"filters":[{filters}]}}"#)
    }
}

impl Shared {
    pub(crate) async fn tables(
        &self,
        namespace: &Namespace,
        role: &str,
        names: &str,
    ) -> Result<Vec<Table>, ChangesError> {
        if role.contains('\0') {
            return Ok(Vec::new());
        }
        self.call("changes_tables", &[namespace.as_str(), role, names]).await
    }

    async fn call<T: DeserializeOwned>(
        &self,
        function: &'static str,
        arguments: &[&str],
    ) -> Result<T, ChangesError> {
        // Fails if the database belongs to another cluster.
        self.deps.dispatcher.database()?;
        let json = self.database.read_within(CALL_TIME_MAX, function, arguments).await?;
        serde_json::from_str(&json).map_err(|_| ChangesError::DatabaseDown)
    }
}

/// Checks rows of one table. Each viewer has the numbers of the rows that it may want. Returns one
/// result for each viewer.
pub(crate) async fn run(
    shared: &Shared,
    feed: &FeedKey,
    table: usize,
    rows: &[&Row<'_>],
    viewers: &[(&Check, &[usize])],
) -> Result<Vec<Result<Visible, ChangesError>>, ChangesError> {
    let is_join = rows.is_empty();
    let records: Vec<&str> = rows.iter().map(|row| &*row.record).collect();
    let (table, records) = (&feed.tables[table], json!(records).to_string());
    let (mut results, mut slow) = (Vec::with_capacity(viewers.len()), 0);
    // Each call may return the same versions.
    let mut known = HashSet::<Arc<str>>::new();
    let mut share = |json: String| {
        let json = known.get(&*json).cloned().unwrap_or_else(|| json.into());
        known.insert(json.clone());
        json
    };
    while results.len() < viewers.len() && slow < SLOW_MAX {
        let next = viewers[results.len()..].iter().take(VIEWERS_MAX);
        let listed: Vec<String> = next.clone().map(|(check, own)| check.json(own, rows)).collect();
        let (looks_up, listed) = (table.looks_up, listed.join(","));
        let request = format!(r#"{{"rows":{records},"looks_up":{looks_up},"viewers":[{listed}]}}"#);
        let arguments = [feed.namespace.as_str(), &feed.role, &table.id.to_string(), &request];
        let _permit = if feed.has_patterns && !is_join { shared.side_permit().await } else { None };
        let checked: Checked = shared.call("changes_check", &arguments).await?;
        if checked.table.as_ref() != Some(table) {
            return Err(table.changed());
        }
        let Some(answered) = checked.viewers.filter(|answered| !answered.is_empty()) else {
            return Err(ChangesError::PolicyFailed(checked.error.unwrap_or_default()));
        };
        let versions = checked.versions.into_iter().flatten().map(&mut share);
        let versions = (rows.len() + 1..).zip(versions).collect();
        for ((check, _), result) in next.zip(answered) {
            results.push(match result.reason.as_deref() {
                None => result.visible(&versions).ok_or(ChangesError::Lost),
                Some("invalid_filter") => Err(ChangesError::InvalidFilter(result.error)),
                Some("policy_slow") => {
                    slow += 1;
                    shared.note_slow(table.id, feed.has_patterns, check.claims.as_ref());
                    Err(ChangesError::PolicySlow)
                }
                Some(_) => Err(ChangesError::PolicyFailed(result.error)),
            });
        }
    }
    results.resize_with(viewers.len(), || Err(ChangesError::PolicySlow));
    Ok(results)
}
