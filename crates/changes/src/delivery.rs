//! Checks a batch of changes, and sends each listener what it may see.
//!
//! Invariant: a listener whose check has failed ends before it could miss a change.

use std::collections::HashMap;
use std::sync::Arc;

use waxwing_runtime::metrics::names;

use crate::binding::Operation;
use crate::change::{Change, Row};
use crate::check::{self, Check, Visible};
use crate::feed::Feed;
use crate::listeners::{Listener, ListenerId};
use crate::{ChangesError, Shared};

/// The messages for a listener go to its mailbox in parts of about this size.
const PART_BYTES: usize = 256 << 10;
const ENCODED_BYTES_MAX: usize = 16 << 20;

pub(crate) struct Delivery<'a> {
    pub(crate) shared: &'a Shared,
    pub(crate) feed: &'a Feed,
}

/// The changes of one batch that a listener may want.
struct Wanted {
    listener: Arc<Listener>,
    /// The place of each change, with those of the selectors.
    changes: Vec<(usize, Vec<usize>)>,
    /// The place of its check, for each table.
    checks: HashMap<usize, usize>,
}

/// The rows and checks of one table in a batch.
#[derive(Default)]
struct TableChecks<'a> {
    records: Vec<&'a Row<'a>>,
    places: HashMap<Check, usize>,
    /// The numbers of the rows that each check needs.
    rows: Vec<Vec<usize>>,
    results: Vec<Result<Visible, ChangesError>>,
}

/// The place of a change, the newer version of its row, and the arguments of `Change::data`.
type DataKey<'a> = (usize, Option<&'a str>, &'a [usize], bool);

/// The results of `Change::data` in a batch.
#[derive(Default)]
struct Encoded<'a> {
    data: HashMap<DataKey<'a>, String>,
    bytes: usize,
}

impl Delivery<'_> {
    pub(crate) async fn deliver(&self, changes: &[Change<'_>]) -> Result<(), ChangesError> {
        let mut wanted = self.wanted(changes).await;
        let mut tables: HashMap<usize, TableChecks<'_>> = HashMap::new();
        // The number of each change's row. Its other row has the next one.
        let mut numbers = Vec::with_capacity(changes.len());
        for Change { table, row, other, .. } in changes {
            let records = &mut tables.entry(*table).or_default().records;
            numbers.push(records.len() + 1);
            records.extend(std::iter::once(row).chain(other));
        }
        for Wanted { listener, changes: of_listener, checks } in wanted.values_mut() {
            for (at, _) in of_listener {
                let Change { table, other, .. } = &changes[*at];
                let of_table = tables.entry(*table).or_default();
                let place = *checks.entry(*table).or_insert_with(|| {
                    let filters = listener.filters[*table].clone();
                    of_table.place(Check::new(&self.feed.key, *table, &listener.claims(), filters))
                });
                of_table.rows[place].extend(numbers[*at]..=numbers[*at] + other.iter().count());
            }
        }
        for (at, table) in &mut tables {
            self.check(*at, table).await?;
        }
        let mut encoded = Encoded::default();
        for wanted in wanted.values() {
            if let Err(error) = self.send(wanted, changes, &numbers, &tables, &mut encoded) {
                wanted.listener.end(&error);
            }
            share_processor().await;
        }
        Ok(())
    }

    async fn wanted(&self, changes: &[Change<'_>]) -> HashMap<ListenerId, Wanted> {
        let mut wanted = HashMap::new();
        for (at, change) in changes.iter().enumerate() {
            share_processor().await;
            let candidates = self.feed.listeners.lock().candidates(change);
            for (listener, selectors) in candidates {
                let entry = wanted.entry(listener.id());
                let new = || Wanted { listener, changes: Vec::new(), checks: HashMap::new() };
                entry.or_insert_with(new).changes.push((at, selectors));
            }
        }
        wanted
    }

    async fn check(&self, at: usize, table: &mut TableChecks<'_>) -> Result<(), ChangesError> {
        for rows in &mut table.rows {
            rows.sort_unstable();
            rows.dedup();
        }
        let mut checks: Vec<_> = table.places.iter().collect();
        checks.sort_unstable_by_key(|(_, place)| **place);
        let viewers: Vec<_> =
            checks.iter().map(|(it, place)| (*it, &*table.rows[**place])).collect();
        let hide = |error| self.shared.hide_details(&self.feed.key.tables[at].name, error);
        let results = check::run(self.shared, &self.feed.key, at, &table.records, &viewers).await;
        table.results = results.map_err(hide)?.into_iter().map(|it| it.map_err(hide)).collect();
        Ok(())
    }

    fn send<'a>(
        &self,
        Wanted { listener, changes: of_listener, checks }: &'a Wanted,
        changes: &[Change<'_>],
        numbers: &[usize],
        tables: &'a HashMap<usize, TableChecks<'_>>,
        encoded: &mut Encoded<'a>,
    ) -> Result<(), ChangesError> {
        let (mut out, mut count) = (Vec::new(), 0);
        for (at, places) in of_listener {
            let (change, number) = (&changes[*at], numbers[*at]);
            let result = &tables[&change.table].results[checks[&change.table]];
            let visible = result.as_ref().map_err(Clone::clone)?;
            let sees_other = change.other.is_some() && visible.has(number + 1);
            // A client that finds the new key receives the update, and needs no removal.
            if !visible.has(number) || (sees_other && change.operation == Operation::Delete) {
                continue;
            }
            let (table, version) =
                (&self.feed.key.tables[change.table], visible.newer.get(&number));
            let (number, json) = version.map_or((number, None), |it| (it.number, Some(&*it.json)));
            let newer = json.map(|json| change.with_version(json, table)).transpose()?;
            let change = newer.as_ref().unwrap_or(change);
            // A match with only the written version would reveal its value.
            let still_equals = |(column, value): &(usize, String)| {
                newer.is_none()
                    || change.row.plain_value(*column).as_deref() == Some(value.as_str())
            };
            let passes = |filter: &Arc<str>| {
                let mut results = listener.filters[change.table].iter().zip(&visible.filters);
                results.any(|(checked, rows)| checked == filter && rows.contains(&number))
            };
            let selectors = places.iter().map(|place| &listener.selectors[*place]);
            let selectors = selectors.filter(|it| it.equal.as_ref().is_none_or(still_equals));
            let mut selectors: Vec<_> =
                selectors.filter(|it| it.filter.as_ref().is_none_or(passes)).collect();
            selectors.sort_by_key(|selector| &selector.columns);
            for selectors in selectors.chunk_by(|one, next| one.columns == next.columns) {
                let columns = &*selectors[0].columns;
                let encode = || change.data(table, columns, sees_other);
                let data = encoded.get((*at, json, columns, sees_other), encode);
                listener.put(&selectors.iter().map(|it| it.id).collect::<Vec<_>>(), data, &mut out);
                count += 1;
                if out.len() >= PART_BYTES && !listener.send(std::mem::take(&mut out)) {
                    return Ok(());
                }
            }
        }
        if count > 0 && (out.is_empty() || listener.send(out)) {
            metrics::counter!(names::TABLE_CHANGES).increment(count);
        }
        Ok(())
    }
}

async fn share_processor() {
    if waxwing_scheduler::is_turn_over() {
        waxwing_scheduler::yield_now().await;
    }
}

impl<'a> Encoded<'a> {
    fn get(&mut self, key: DataKey<'a>, encode: impl FnOnce() -> String) -> &str {
        if self.bytes > ENCODED_BYTES_MAX {
            *self = Self::default();
        }
        self.data.entry(key).or_insert_with(|| {
            let data = encode();
            self.bytes += data.len();
            data
        })
    }
}

impl TableChecks<'_> {
    fn place(&mut self, check: Check) -> usize {
        *self.places.entry(check).or_insert_with(|| {
            self.rows.push(Vec::new());
            self.rows.len() - 1
        })
    }
}
