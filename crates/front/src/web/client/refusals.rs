//! Records refusals that this front decides itself, for operators: those of handlers and rates, and
//! invalid joins. The broker records its own.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::Value;
use serde_json::value::RawValue;

use super::Client;
use crate::broker::{self, RequestKind};
use crate::web::identity::Identity;

pub(super) const HANDLER_REFUSED: &str = "handler_refused";

impl Client {
    pub(super) fn note_refusal(&self, refusal: &broker::Refusal<'_>) {
        match (&self.session, &self.identity) {
            (Some(session), _) => session.note_refusal(refusal),
            (None, Identity::Known(auth)) => self.shared.note_refusal(auth, &self.label, refusal),
            // The refusal of its token is recorded when it joins.
            (None, Identity::Expired | Identity::Unknown) => {}
        }
    }

    /// Records that the topic's handler has refused the client.
    pub(super) fn note_handler_refusal(&self, topic: &str, response: &RawValue) {
        let (request, code, message) = (RequestKind::Join, HANDLER_REFUSED, &Reason(response));
        self.note_refusal(&broker::Refusal { request, topic, code, message });
    }
}

/// Why a handler refuses a client: the `reason` or the `message` of its response.
pub(super) struct Reason<'a>(pub(super) &'a RawValue);

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members: BTreeMap<String, Value> =
            serde_json::from_str(self.0.get()).unwrap_or_default();
        let text = ["reason", "message"].into_iter().find_map(|name| members.get(name)?.as_str());
        f.write_str(text.unwrap_or("the handler gave no reason"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::Reason;

    #[test]
    fn handler_says_why_in_its_response() {
        for (response, expected) in [
            (r#"{"message":"try later","reason":"the room is full"}"#, "the room is full"),
            (r#"{"message":"try later","reason":7}"#, "try later"),
            ("{}", "the handler gave no reason"),
        ] {
            let response = RawValue::from_string(response.to_owned()).unwrap();
            assert_eq!(Reason(&response).to_string(), expected);
        }
    }
}
