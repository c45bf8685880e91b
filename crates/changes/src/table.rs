//! A watched table as a role sees it, and what a binding selects of it.
//!
//! Invariant: a selector names only columns that the role may read. A filter such as
//! `secret=like.a%` would reveal another one.

use std::sync::Arc;

use serde::Deserialize;

use crate::ChangesError;
use crate::binding::{Binding, Bindings, Operation};
use crate::filter::{Condition, Operator};

/// The result of `waxwing._describe`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Deserialize)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts from the catalog")]
pub(crate) struct Table {
    /// The id of its watch.
    pub(crate) id: i64,
    pub(crate) schema: String,
    pub(crate) name: String,
    /// Changes whenever the triggers may have missed a row.
    triggers: String,
    pub(crate) has_policies: bool,
    /// The check reads each new row again, by its primary key and as the user.
    pub(crate) looks_up: bool,
    /// `REPLICA IDENTITY FULL`, and no look-ups.
    pub(crate) has_old_rows: bool,
    pub(crate) is_partitioned: bool,
    pub(crate) columns: Vec<Column>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Deserialize)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts from the catalog")]
pub(crate) struct Column {
    pub(crate) name: String,
    number: i16,
    pub(crate) r#type: String,
    is_readable: bool,
    /// The role may select it, but a trigger does not receive its value.
    #[serde(default)]
    is_virtual: bool,
    pub(crate) is_key: bool,
    /// The type is built in, and the collation compares bytes for equality.
    is_plain: bool,
}

/// A binding for one table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Selector {
    pub(crate) id: usize,
    /// The place of the table in the feed.
    pub(crate) table: usize,
    pub(crate) operation: Option<Operation>,
    /// A column and its value, which the node compares itself.
    pub(crate) equal: Option<(usize, String)>,
    /// The other conditions as JSON, for PostgreSQL.
    pub(crate) filter: Option<Arc<str>>,
    /// The places of the columns that the client receives, in order.
    pub(crate) columns: Arc<[usize]>,
}

/// Fails unless each binding has a table that the role may read.
pub(crate) fn selectors(
    tables: &[Table],
    bindings: &Bindings,
    role: &str,
) -> Result<Vec<Selector>, ChangesError> {
    let mut selectors = Vec::new();
    for (id, binding) in bindings.iter() {
        let is_named = |(_, table): &(usize, &Table)| {
            binding.schema.as_ref().is_none_or(|schema| *schema == table.schema)
                && binding.table.as_ref().is_none_or(|name| *name == table.name)
        };
        let (named, before) = (tables.iter().enumerate().filter(is_named), selectors.len());
        for (at, table) in named.clone() {
            if table.columns.iter().any(|column| column.is_readable) {
                table.check_key(role)?;
                selectors.push(table.selector(id, at, binding)?);
            }
        }
        if selectors.len() == before {
            let [schema, name] = [&binding.schema, &binding.table].map(|it| it.as_deref());
            let table = format!("{:.64}.{:.64}", schema.unwrap_or("*"), name.unwrap_or("*"));
            let role = format!("{role:.64}");
            return Err(match named.count() {
                0 => ChangesError::NotWatched { table, role },
                _ => ChangesError::Forbidden { table, role },
            });
        }
    }
    Ok(selectors)
}

/// The filters of a channel for one table.
pub(crate) fn filters(selectors: &[Selector], table: usize) -> Arc<[Arc<str>]> {
    selectors.iter().filter(|it| it.table == table).filter_map(|it| it.filter.clone()).collect()
}

impl Table {
    pub(crate) fn changed(&self) -> ChangesError {
        ChangesError::TableChanged(format!("{}.{}", self.schema, self.name))
    }

    /// Fails if the role can't do the look-ups.
    fn check_key(&self, role: &str) -> Result<(), ChangesError> {
        let mut key = self.columns.iter().filter(|column| column.is_key).peekable();
        if !self.looks_up || (key.peek().is_some() && key.all(|column| column.is_readable)) {
            return Ok(());
        }
        let table = format!("{}.{}", self.schema, self.name);
        Err(ChangesError::NoReadableKey { table, role: role.to_owned() })
    }

    fn selector(&self, id: usize, at: usize, binding: &Binding) -> Result<Selector, ChangesError> {
        let (mut equal, mut others) = (None, Vec::new());
        for condition in &binding.conditions {
            let column = self.readable(&condition.column)?;
            match self.columns[column].plain_value(condition).filter(|_| equal.is_none()) {
                Some(value) => equal = Some((column, value)),
                None => others.push(condition),
            }
        }
        let selected = binding.select.iter().flatten().map(|name| self.readable(name));
        let selected: Vec<usize> = selected.collect::<Result<_, _>>()?;
        let is_sent = |at: &usize| {
            let Column { is_readable, is_key, .. } = self.columns[*at];
            is_readable && (is_key || selected.is_empty() || selected.contains(at))
        };
        Ok(Selector {
            id,
            table: at,
            operation: binding.operation,
            equal,
            filter: (!others.is_empty()).then(|| serde_json::json!(others).to_string().into()),
            columns: (0..self.columns.len()).filter(is_sent).collect(),
        })
    }

    fn readable(&self, name: &str) -> Result<usize, ChangesError> {
        self.columns.iter().position(|it| it.name == name && it.is_readable).ok_or_else(|| {
            let is_virtual = self.columns.iter().any(|it| it.name == name && it.is_virtual);
            let (table, name) = (&self.name, format!("{name:.64}"));
            ChangesError::InvalidFilter(if is_virtual {
                format!("the column {name:?} of {table} is virtual, so changes lack it")
            } else {
                format!("the table {table} has no column {name:?} that the role may read")
            })
        })
    }
}

impl Column {
    /// The value as `to_json` writes it, if the condition holds exactly for this text.
    fn plain_value(&self, condition: &Condition) -> Option<String> {
        let is_equality = condition.operator == Operator::Eq && !condition.negated;
        let value =
            condition.values.first()?.as_deref().filter(|_| is_equality && self.is_plain)?;
        let is_uuid = || {
            value.split('-').map(str::len).eq([8, 4, 4, 4, 12])
                && value.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
        };
        match &*self.r#type {
            "int2" => value.parse::<i16>().ok().map(|it| it.to_string()),
            "int4" => value.parse::<i32>().ok().map(|it| it.to_string()),
            "int8" => value.parse::<i64>().ok().map(|it| it.to_string()),
            "bool" => value.parse::<bool>().ok().map(|it| it.to_string()),
            "uuid" => is_uuid().then(|| value.to_ascii_lowercase()),
            "text" | "varchar" => Some(value.to_owned()),
            _ => None,
        }
    }
}
