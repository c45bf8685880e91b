//! The member `config.postgres_changes` of a join.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::filter::{self, Condition, Operator};

const BINDINGS_MAX: usize = 100;
const ECHOED: [&str; 4] = ["event", "schema", "table", "filter"];
const JSON_LEN_MAX: usize = 256 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Operation {
    Insert,
    Update,
    Delete,
}

/// One `on('postgres_changes', …)` of a client. `None` stands for all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Binding {
    pub(crate) operation: Option<Operation>,
    pub(crate) schema: Option<String>,
    pub(crate) table: Option<String>,
    pub(crate) conditions: Vec<Condition>,
    pub(crate) select: Option<Vec<String>>,
    /// The texts that the client compares with the reply. The client for Kotlin refuses others.
    sent: Map<String, Value>,
}

/// The bindings of a channel. There is at least one. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bindings(Arc<[Binding]>);

impl Bindings {
    /// Returns `None` without bindings.
    pub fn parse(json: &str) -> Result<Option<Self>, String> {
        if !json.starts_with('[') {
            return Ok(None);
        }
        if json.len() > JSON_LEN_MAX || json.contains("\\u0000") {
            return Err("postgres_changes has more than 256 KiB, or a zero byte".to_owned());
        }
        let sent: Vec<Map<String, Value>> =
            serde_json::from_str(json).map_err(|_| "postgres_changes must be a list of objects")?;
        if sent.len() > BINDINGS_MAX {
            return Err(format!(
                "a channel has {BINDINGS_MAX} bindings at most; use more channels"
            ));
        }
        let all: Arc<[Binding]> = sent.into_iter().map(Binding::parse).collect::<Result<_, _>>()?;
        Ok((!all.is_empty()).then_some(Self(all)))
    }

    /// The member `postgres_changes` of the reply to the join.
    pub fn response(&self) -> Value {
        let with_id = |(id, binding): (usize, &Binding)| {
            let mut members = binding.sent.clone();
            members.insert("id".to_owned(), id.into());
            Value::Object(members)
        };
        self.iter().map(with_id).collect()
    }

    /// Each binding with its id. Clients ignore the id 0.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (usize, &Binding)> {
        (1..).zip(self.0.iter())
    }

    /// Whether a filter has a pattern, whose time the client can choose.
    pub(crate) fn have_patterns(&self) -> bool {
        let mut conditions = self.0.iter().flat_map(|binding| &binding.conditions);
        conditions.any(|it| {
            matches!(
                it.operator,
                Operator::Like | Operator::Ilike | Operator::Match | Operator::Imatch
            )
        })
    }

    /// The argument of `waxwing.changes_tables`.
    pub(crate) fn names(&self) -> String {
        let mut names: Vec<_> = self.0.iter().map(|it| [&it.schema, &it.table]).collect();
        names.sort_unstable();
        names.dedup();
        serde_json::json!(names).to_string()
    }
}

impl Binding {
    fn parse(sent: Map<String, Value>) -> Result<Self, String> {
        let text = |name: &str| match sent.get(name) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) => Ok(Some(&**text).filter(|it| !matches!(*it, "" | "*"))),
            Some(_) => Err(format!("the {name} of a binding must be a text")),
        };
        let operation = text("event")?.map(|it| serde_json::from_value(it.to_uppercase().into()));
        let operation = operation.transpose();
        let select = sent.get("select").map_or(Ok(None), Option::<Vec<String>>::deserialize);
        Ok(Self {
            operation: operation.map_err(|_| "the event must be INSERT, UPDATE, DELETE or *")?,
            schema: text("schema")?.map(str::to_owned),
            table: text("table")?.map(str::to_owned),
            conditions: filter::parse(text("filter")?.unwrap_or_default())?,
            select: select.map_err(|_| "select must be a list of the names of columns")?,
            sent: sent.into_iter().filter(|(name, _)| ECHOED.contains(&&**name)).collect(),
        })
    }
}
