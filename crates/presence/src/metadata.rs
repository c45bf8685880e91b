//! Metadata that is a JSON object. Nodes add their own members to it.
//!
//! Invariant: all other members keep their order and their bytes.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

/// The members of a JSON object. Names and values are not decoded: a parser would round numbers,
/// and refuse a text that ends in an unpaired surrogate.
#[derive(Debug, Default)]
pub struct RawMembers<'a>(Vec<(&'a RawValue, &'a RawValue)>);

impl<'de> Deserialize<'de> for RawMembers<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Object;

        impl<'de> Visitor<'de> for Object {
            type Value = RawMembers<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let members = std::iter::from_fn(|| map.next_entry().transpose());
                members.collect::<Result<_, _>>().map(RawMembers)
            }
        }

        deserializer.deserialize_map(Object)
    }
}

impl RawMembers<'_> {
    /// Removes each member with this name. Returns whether there was one.
    pub fn remove(&mut self, name: &str) -> bool {
        let is_named = |raw: &str| {
            if raw.contains('\\') {
                serde_json::from_str::<String>(raw).is_ok_and(|found| found == name)
            } else {
                raw.trim_matches('"') == name
            }
        };
        let before = self.0.len();
        self.0.retain(|(found, _)| !is_named(found.get()));
        self.0.len() < before
    }

    /// The object as JSON. `first` are further members, as JSON without braces.
    pub fn encode(&self, first: &str) -> String {
        let mut object = format!("{{{first}");
        for (name, value) in &self.0 {
            let comma = if object.len() > 1 { "," } else { "" };
            object.extend([comma, name.get(), ":", value.get()]);
        }
        object + "}"
    }
}
