//! A message of `waxwing.read_row`, and the `data` that clients receive for it.
//!
//! Invariant: a row has exactly the columns of its table. A policy must not read another's value.

use std::borrow::Cow;
use std::collections::HashMap;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::ChangesError;
use crate::binding::Operation;
use crate::table::Table;

/// The limit of `waxwing.read_row`.
const ROW_BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct Change<'a> {
    /// The place of the table in the feed.
    pub(crate) table: usize,
    pub(crate) operation: Operation,
    time: &'a str,
    /// The new row, or the deleted one.
    pub(crate) row: Row<'a>,
    /// The old row of an update, if clients may receive more of it than the new row shows.
    /// For a `removal`, the new row.
    pub(crate) other: Option<Row<'a>>,
}

#[derive(Debug, Clone)]
pub(crate) struct Row<'a> {
    values: Vec<&'a RawValue>,
    /// A literal of the table's type.
    pub(crate) record: String,
    /// The check uses only its key, and selects the row again.
    pub(crate) is_looked_up: bool,
}

#[derive(Deserialize)]
struct Message<'a> {
    r#type: Operation,
    time: &'a str,
    #[serde(borrow)]
    new: Option<WrittenRow<'a>>,
    #[serde(borrow)]
    old: Option<WrittenRow<'a>>,
}

#[derive(Deserialize)]
struct WrittenRow<'a> {
    #[serde(borrow)]
    json: HashMap<String, &'a RawValue>,
    text: String,
}

impl<'a> Change<'a> {
    pub(crate) fn read(message: &'a [u8], at: usize, table: &Table) -> Result<Self, ChangesError> {
        if message == br#""too_large""# {
            return Err(ChangesError::RowTooLarge);
        }
        let Message { r#type: operation, time, new, old } =
            serde_json::from_slice(message).map_err(|_| ChangesError::Lost)?;
        let read = |row| Row::read(row, table).ok_or_else(|| table.changed());
        let (new, mut old) = (new.map(read).transpose()?, old.map(read).transpose()?);
        let new = new.map(|row| Row { is_looked_up: table.looks_up, ..row });
        let row = new.or_else(|| old.take()).ok_or(ChangesError::Lost)?;
        let other = old.filter(|old| table.has_old_rows || !old.has_key_of(&row, table));
        Ok(Self { table: at, operation, time, row, other })
    }

    /// The deletion of the old key, if this update has changed the key. It is for the clients whose
    /// look-up of the new key finds nothing. They would otherwise keep the old row for ever.
    pub(crate) fn removal(&self) -> Option<Self> {
        let row = self.other.as_ref().filter(|_| self.row.is_looked_up)?.clone();
        Some(Self { operation: Operation::Delete, row, other: Some(self.row.clone()), ..*self })
    }

    /// This change with the newer version of its row that a look-up has found.
    pub(crate) fn with_version(&self, json: &'a str, table: &Table) -> Result<Self, ChangesError> {
        if json.len() > ROW_BYTES_MAX {
            return Err(ChangesError::RowTooLarge);
        }
        let json = serde_json::from_str(json).map_err(|_| ChangesError::Lost)?;
        let row = Row::read(WrittenRow { json, text: String::new() }, table);
        Ok(Self { row: row.ok_or_else(|| table.changed())?, other: self.other.clone(), ..*self })
    }

    /// The member `data` with these columns.
    pub(crate) fn data(&self, table: &Table, columns: &[usize], sees_before: bool) -> String {
        let object = |row: &Row<'_>, is_complete: bool| {
            let shown = columns.iter().filter(|at| is_complete || table.columns[**at].is_key);
            let name = |at: usize| Value::from(&*table.columns[at].name);
            let members: Vec<_> =
                shown.map(|at| format!("{}:{}", name(*at), row.values[*at])).collect();
            format!("{{{}}}", members.join(","))
        };
        let old = match self.other.as_ref().filter(|_| self.operation == Operation::Update) {
            None => object(&self.row, table.has_old_rows),
            Some(before) if sees_before => object(before, table.has_old_rows),
            Some(before) if before.has_key_of(&self.row, table) => object(before, false),
            Some(_) => "{}".to_owned(),
        };
        let records = match self.operation {
            Operation::Insert => format!(r#""record":{}"#, object(&self.row, true)),
            Operation::Update => {
                format!(r#""record":{},"old_record":{old}"#, object(&self.row, true))
            }
            Operation::Delete => format!(r#""old_record":{old}"#),
        };
        let types = columns.iter().map(|at| &table.columns[*at]);
        let types: Value = types.map(|it| json!({ "name": it.name, "type": it.r#type })).collect();
        let [schema, name, operation, time] =
            [json!(table.schema), json!(table.name), json!(self.operation), json!(self.time)];
        format!(
            r#"{{"schema":{schema},"table":{name},"type":{operation},"errors":null,"commit_timestamp":{time},"columns":{types},{records}}}"#
        )
    }
}

impl<'a> Row<'a> {
    /// `None` if the table had other columns when the row was written.
    fn read(WrittenRow { json, text }: WrittenRow<'a>, table: &Table) -> Option<Self> {
        let values = table.columns.iter().map(|column| json.get(&column.name).copied());
        let values: Vec<&RawValue> = values.collect::<Option<_>>()?;
        // The values are parts of one text, so their addresses have the order of the written row.
        let mut order: Vec<usize> = (0..values.len()).collect();
        order.sort_unstable_by_key(|at| values[*at].get().as_ptr());
        if values.len() != json.len() {
            None
        } else if order.is_sorted() {
            Some(Self { values, record: text, is_looked_up: false })
        } else {
            // A partition can have its columns in another order.
            let record = reordered(&text, &order).filter(|_| table.is_partitioned)?;
            Some(Self { values, record, is_looked_up: false })
        }
    }

    /// The value of a plain column, as in `Selector::equal`. `None` for NULL.
    pub(crate) fn plain_value(&self, column: usize) -> Option<Cow<'a, str>> {
        match self.values[column].get() {
            "null" => None,
            text if text.starts_with('"') => serde_json::from_str(text).ok().map(Cow::Owned),
            other => Some(other.into()),
        }
    }

    fn has_key_of(&self, other: &Self, table: &Table) -> bool {
        let mut keys = table.columns.iter().enumerate().filter(|(_, column)| column.is_key);
        keys.all(|(at, _)| self.values[at].get() == other.values[at].get())
    }
}

/// Moves each field of a record to its place. PostgreSQL quotes a field with a comma, and doubles the
/// quotes inside it.
fn reordered(record: &str, places: &[usize]) -> Option<String> {
    let mut is_quoted = false;
    let written = record.strip_prefix('(')?.strip_suffix(')')?.split(|character| {
        is_quoted ^= character == '"';
        character == ',' && !is_quoted
    });
    let mut fields: Vec<(&usize, &str)> = places.iter().zip(written).collect();
    fields.sort_unstable();
    let fields: Vec<&str> = fields.into_iter().map(|(_, field)| field).collect();
    Some(format!("({})", fields.join(",")))
}
