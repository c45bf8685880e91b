//! Turns a change of a watched table into messages.
//!
//! Invariant: a topic receives only rows whose values give this topic and its namespace, and only
//! listed columns.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::value::RawValue;

type Columns<'a> = BTreeMap<Cow<'a, str>, &'a RawValue>;

/// A row of the outbox that the trigger of a watch has written.
#[derive(Debug, Clone)]
pub(crate) struct Change<'a> {
    /// In the namespace and the topic, `{column}` stands for a value.
    pub(crate) namespace: &'a str,
    pub(crate) topic: &'a str,
    pub(crate) new: Option<&'a str>,
    pub(crate) old: Option<&'a str>,
    /// `None` for all.
    pub(crate) columns: Option<Vec<&'a str>>,
    pub(crate) keys: Vec<&'a str>,
    pub(crate) too_large: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Message<'a> {
    /// Not checked yet.
    pub(crate) namespace: Cow<'a, str>,
    pub(crate) topic: Cow<'a, str>,
    pub(crate) event: &'a str,
    pub(crate) payload: Cow<'a, str>,
}

#[derive(Serialize)]
struct Payload<'a> {
    new: Option<Columns<'a>>,
    old: Option<Columns<'a>>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    too_large: bool,
}

impl<'a> Change<'a> {
    /// A row whose namespace or topic would contain `NULL` is in no topic. A payload that is longer
    /// than `payload_max` of its namespace has only the primary key.
    pub(crate) fn messages(
        &self,
        payload_max: impl Fn(&str) -> usize,
    ) -> serde_json::Result<Vec<Message<'a>>> {
        let read = |row: Option<&'a str>| -> serde_json::Result<_> {
            let columns: Option<Columns<'a>> = row.map(serde_json::from_str).transpose()?;
            let Some(columns) = columns else { return Ok(None) };
            let place = fill(self.namespace, &columns)?.zip(fill(self.topic, &columns)?);
            Ok(place.map(|place| (place, columns)))
        };
        let message =
            |(namespace, topic): (String, String), event, new: Option<&Columns<'a>>, old| {
                let mut payload = self.payload(new, old, self.too_large)?;
                if payload.len() > payload_max(&namespace) {
                    payload = self.payload(new, old, true)?;
                }
                let (namespace, topic) = (namespace.into(), topic.into());
                Ok(Message { namespace, topic, event, payload: payload.into() })
            };
        match (read(self.new)?, read(self.old)?) {
            (Some((place, new)), Some((before, old))) if place == before => {
                Ok(vec![message(place, "update", Some(&new), Some(&old))?])
            }
            (new, old) => {
                let left =
                    old.iter().map(|(it, old)| message(it.clone(), "delete", None, Some(old)));
                let came =
                    new.iter().map(|(it, new)| message(it.clone(), "insert", Some(new), None));
                left.chain(came).collect()
            }
        }
    }

    fn payload(
        &self,
        new: Option<&Columns<'a>>,
        old: Option<&Columns<'a>>,
        too_large: bool,
    ) -> serde_json::Result<String> {
        let shown = |row: &Columns<'a>| {
            let mut row = row.clone();
            row.retain(|name, _| {
                self.columns.as_ref().is_none_or(|listed| listed.iter().any(|it| it == name))
                    && (!too_large || self.keys.iter().any(|it| it == name))
            });
            row
        };
        serde_json::to_string(&Payload { new: new.map(shown), old: old.map(shown), too_large })
    }
}

/// Replaces each `{column}` by its value. `None` if one of them is `NULL`.
fn fill(template: &str, row: &Columns<'_>) -> serde_json::Result<Option<String>> {
    let (mut filled, mut rest) = (String::new(), template);
    while let Some(end) = rest.find('}') {
        if let Some((text, column)) = rest[..end].rsplit_once('{') {
            let missing = || {
                serde::de::Error::custom(format!(
                    "the table has no column {column}; call unwatch, and watch it again"
                ))
            };
            let value = row.get(column).ok_or_else::<serde_json::Error, _>(missing)?.get();
            filled += text;
            match serde_json::from_str::<Option<String>>(value) {
                Ok(Some(text)) => filled += &text,
                Ok(None) => return Ok(None),
                Err(_) => filled += value,
            }
        } else {
            filled += &rest[..=end];
        }
        rest = &rest[end + 1..];
    }
    Ok(Some(filled + rest))
}

#[cfg(test)]
mod tests {
    use super::Change;

    #[test]
    fn missing_column_of_a_topic_is_an_error() {
        let (new, keys) = (Some(r#"{"renamed":1}"#), Vec::new());
        let change = Change {
            namespace: "n",
            topic: "t:{id}",
            new,
            old: None,
            columns: None,
            keys,
            too_large: false,
        };
        assert!(change.messages(|_| 50).unwrap_err().to_string().contains("no column id"));
    }

    #[test]
    fn topics_receive_only_their_rows_and_columns() {
        let (a, b) = (r#"{"id":1,"team":"a","n":"x"}"#, r#"{"id":1,"team":7,"n":"\u0000"}"#);
        let (none, long) = (r#"{"id":1,"team":null}"#, r#"{"id":1,"team":"a","n":"0123456789"}"#);
        let left = r#"t:a delete {"new":null,"old":{"id":1,"n":"x"}}"#;
        for (new, old, expected) in [
            (
                Some(b),
                Some(a),
                vec![left, r#"t:7 insert {"new":{"id":1,"n":"\u0000"},"old":null}"#],
            ),
            (Some(none), Some(a), vec![left]),
            (Some(none), None, vec![]),
            (
                Some(long),
                Some(a),
                vec![r#"t:a update {"new":{"id":1},"old":{"id":1},"too_large":true}"#],
            ),
        ] {
            let (columns, keys) = (Some(vec!["id", "n"]), vec!["id"]);
            let change = Change {
                namespace: "n",
                topic: "t:{team}",
                new,
                old,
                columns,
                keys,
                too_large: false,
            };
            let messages = change.messages(|_| 50).unwrap();
            let shown =
                messages.iter().map(|it| format!("{} {} {}", it.topic, it.event, it.payload));
            assert_eq!(shown.collect::<Vec<_>>(), expected);
        }
    }
}
