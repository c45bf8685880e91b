//! Reads the events and new addresses that LiveView sends.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use super::PartError;

const NAME_LEN_MAX: usize = 255;
/// Largest number of values in a form or a query. LiveView adds one for each unused field.
const FIELDS_MAX: usize = 2_000;
const TOO_MANY_FIELDS: &str = "it has more than 2,000 fields; split the form";
/// LiveView sends a second field with this prefix for each one that the user has not touched.
const UNUSED: &str = "_unused_";
/// The name of the field that has changed.
const TARGET: &str = "_target";

/// The values of a form or a query, by name.
type Fields = BTreeMap<String, Vec<String>>;

/// An event or a new address. It serializes to its members of the call.
#[derive(Debug, Default, Serialize)]
pub struct PageEvent {
    /// `None` for a new address.
    #[serde(skip_serializing_if = "Option::is_none")]
    event: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payload: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    form: Option<Fields>,
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unused: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    query: Option<Fields>,
    /// The fields that the user has touched, also boxes without a value.
    #[serde(skip_serializing_if = "Option::is_none")]
    used: Option<Vec<String>>,
    /// Differs for each form of a page. Only our script sends it.
    #[serde(skip)]
    form_key: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_skip_render: bool,
}

#[derive(Deserialize)]
struct RawEvent<'a> {
    r#type: Option<String>,
    event: String,
    form_key: Option<String>,
    used: Option<Vec<String>>,
    /// The query of the page's address. Only our script sends it.
    query: Option<String>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    #[serde(borrow)]
    meta: Option<BTreeMap<String, &'a RawValue>>,
}

impl PageEvent {
    /// Reads the payload of the message `event`.
    pub fn parse(payload: &[u8]) -> Result<Self, PartError> {
        let RawEvent { r#type, event, form_key, used, query, value, meta } =
            serde_json::from_slice(payload)
                .map_err(|_| PartError::InvalidEvent("it must be an object with the text event"))?;
        if !(1..=NAME_LEN_MAX).contains(&event.len()) {
            return Err(PartError::InvalidEvent("its name must have 1 to 255 bytes"));
        }
        let (event, mut meta) = (Some(event), meta.unwrap_or_default());
        let text = |value: &RawValue| serde_json::from_str::<String>(value.get()).ok();
        let target = meta.remove(TARGET).and_then(text);
        let meta = to_raw_value(&meta).ok();
        let query = query.as_deref().map(fields).transpose()?;
        if r#type.as_deref() != Some("form") {
            return Ok(Self {
                event,
                payload: value.map(ToOwned::to_owned).or(meta),
                query,
                ..Self::default()
            });
        }
        if form_key.as_ref().is_some_and(|key| key.len() > NAME_LEN_MAX) {
            return Err(PartError::InvalidEvent("its form_key must have at most 255 bytes"));
        }
        if used.as_ref().is_some_and(|used| used.len() > FIELDS_MAX) {
            return Err(PartError::InvalidEvent(TOO_MANY_FIELDS));
        }
        let encoded = value.and_then(text);
        let mut form = fields(&encoded.ok_or(PartError::InvalidEvent("a form must be text"))?)?;
        // LiveView 1.0 sends it among the fields.
        let target = target.or(form.remove(TARGET).and_then(|mut names| names.pop()));
        let mut unused = Vec::new();
        form.retain(|name, _| unused_field(name).map(|field| unused.push(field)).is_none());
        Ok(Self {
            event,
            payload: meta,
            form: Some(form),
            target,
            unused: Some(unused),
            query,
            used,
            form_key,
            ..Self::default()
        })
    }

    /// A new address with this query.
    pub fn address(query: &str) -> Result<Self, PartError> {
        Ok(Self { query: Some(fields(query)?), ..Self::default() })
    }

    /// `None` for a new address.
    pub fn name(&self) -> Option<&str> {
        self.event.as_deref()
    }

    /// The type of its call.
    pub(crate) const fn kind(&self) -> &'static str {
        if self.event.is_some() { "live_event" } else { "live_url" }
    }

    /// Whether both are changes of one field in one form. The later one then has all values.
    pub(crate) fn replaces(&self, earlier: &Self) -> bool {
        let [payload, earlier_payload] =
            [self, earlier].map(|it| it.payload.as_deref().map(RawValue::get));
        self.target.is_some()
            && self.form_key.is_some()
            && self.form_key == earlier.form_key
            && (&self.event, &self.target) == (&earlier.event, &earlier.target)
            && payload == earlier_payload
    }
}

fn fields(encoded: &str) -> Result<Fields, PartError> {
    let mut fields = Fields::new();
    for (count, (name, value)) in form_urlencoded::parse(encoded.as_bytes()).enumerate() {
        if count == FIELDS_MAX {
            return Err(PartError::InvalidEvent(TOO_MANY_FIELDS));
        }
        fields.entry(name.into_owned()).or_default().push(value.into_owned());
    }
    Ok(fields)
}

/// The field that a name such as `_unused_city` or `user[_unused_city]` refers to.
fn unused_field(name: &str) -> Option<String> {
    let last = name.trim_end_matches("[]").rfind('[').map_or(0, |at| at + 1);
    Some(format!("{}{}", &name[..last], name[last..].strip_prefix(UNUSED)?))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::PageEvent;

    fn parse(payload: &Value) -> PageEvent {
        PageEvent::parse(payload.to_string().as_bytes()).unwrap()
    }

    fn form(value: &str, meta: &Value) -> Value {
        json!({ "type": "form", "event": "check", "value": value, "meta": meta, "form_key": "1" })
    }

    #[test]
    fn events_become_members_of_calls() {
        for (sent, expected) in [
            (
                json!({ "type": "click", "event": "add", "value": { "by": "5" } }),
                json!({ "event": "add", "payload": { "by": "5" } }),
            ),
            (
                json!({ "type": "form", "event": "a", "value": "", "used": ["box"] }),
                json!({ "event": "a", "payload": {}, "form": {}, "unused": [], "used": ["box"] }),
            ),
            (
                json!({ "type": "click", "event": "a", "query": "q=%C3%96" }),
                json!({ "event": "a", "payload": {}, "query": { "q": ["Ö"] } }),
            ),
            (
                json!({ "type": "form", "event": "a", "value": "", "query": "" }),
                json!({ "event": "a", "payload": {}, "form": {}, "unused": [], "query": {} }),
            ),
            (json!({ "type": "hook", "event": "ask" }), json!({ "event": "ask", "payload": {} })),
            (
                form("a=1&a=Zo%C3%AB+B&_unused_b=&b=", &json!({ "_target": "a", "id": "7" })),
                json!({
                    "event": "check", "payload": { "id": "7" }, "target": "a", "unused": ["b"],
                    "form": { "a": ["1", "Zoë B"], "b": [""] },
                }),
            ),
            (
                form("u[_unused_tags][]=&u[tags][]=x&_target=u[a]", &Value::Null),
                json!({
                    "event": "check", "payload": {}, "target": "u[a]", "unused": ["u[tags][]"],
                    "form": { "u[tags][]": ["x"] },
                }),
            ),
        ] {
            assert_eq!(json!(parse(&sent)), expected);
        }
        assert_eq!(
            json!(PageEvent::address("page=2").unwrap()),
            json!({ "query": { "page": ["2"] } })
        );
    }

    #[test]
    fn only_change_of_same_field_replaces() {
        let change = |meta| parse(&form("a=1", &meta));
        let earlier = change(json!({ "_target": "a" }));
        assert!(change(json!({ "_target": "a" })).replaces(&earlier));
        for other in [json!({ "_target": "b" }), json!({ "_target": "a", "row": "2" }), json!({})] {
            assert!(!change(other).replaces(&earlier));
        }
        assert!(!change(json!({})).replaces(&change(json!({}))), "a submit");
        let of_form = |key: Value| {
            let mut sent = form("a=1", &json!({ "_target": "a" }));
            sent["form_key"] = key;
            parse(&sent)
        };
        assert!(!of_form(json!("2")).replaces(&earlier), "another form");
        assert!(!of_form(Value::Null).replaces(&of_form(Value::Null)), "unknown forms");
    }

    #[test]
    fn invalid_events_are_refused() {
        let [no_text, long] = [json!(1), json!("a=&".repeat(2_001))]
            .map(|value| json!({ "type": "form", "event": "a", "value": value }).to_string());
        let [key, used] = [("form_key", json!("k".repeat(256))), ("used", json!(vec!["a"; 2_001]))]
            .map(|(name, it)| {
                json!({ "type": "form", "event": "a", "value": "", name: it }).to_string()
            });
        for payload in ["", "{}", r#"{"event":""}"#, &no_text, &long, &key, &used] {
            let error = PageEvent::parse(payload.as_bytes()).unwrap_err();
            assert_eq!(error.code(), "invalid_event", "{payload}");
        }
    }
}
