//! The answers of backends, as JSON. `docs/reference/live-calls.md` explains their members.
//!
//! Invariants:
//!
//! - An answer with an invalid member has no effect.
//! - An address in an answer can't run a script.

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;
use waxwing_handlers::{Answer, ClientEffect, HandlerError, PublishEffect, split_answers};
use waxwing_webhook::Call;

use super::PartError;
use super::call::RENDER;
use super::view::{TOPICS_MAX, object_text};

pub(crate) type LiveAnswer = Result<Rendered, PartError>;

#[derive(Debug, Default)]
pub(crate) struct Rendered {
    /// Only a redirect and a skipped render can do without.
    pub(crate) html: Option<String>,
    pub(crate) title: Option<String>,
    pub(crate) topics: Option<Vec<String>>,
    /// The topic in which the user is online, or none. Only an answer with `topics` sets it.
    pub(crate) track: Option<Option<String>>,
    pub(crate) redirect: Option<String>,
    /// A JSON object. A render has neither this nor the further members.
    pub(crate) state: Option<Box<str>>,
    /// A new query, with its `?`, or an empty text.
    pub(crate) url: Option<String>,
    /// Whether `url` replaces the current entry of the browser's history.
    pub(crate) replaces_url: bool,
    /// The part keeps its HTML and its view.
    pub(crate) skips_render: bool,
    /// A JSON object for a hook.
    pub(crate) response: Option<Box<RawValue>>,
    /// Events for hooks, with JSON.
    pub(crate) pushes: Vec<(Box<str>, Bytes)>,
    pub(crate) messages: Vec<PublishEffect>,
}

#[derive(Deserialize)]
struct RawAnswer<'a> {
    #[serde(borrow)]
    html: Option<&'a RawValue>,
    #[serde(borrow)]
    title: Option<&'a RawValue>,
    #[serde(borrow)]
    topics: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "also_null")]
    track: Option<&'a RawValue>,
    #[serde(borrow)]
    redirect: Option<&'a RawValue>,
    #[serde(borrow)]
    state: Option<&'a RawValue>,
    #[serde(borrow)]
    url: Option<&'a RawValue>,
    #[serde(borrow)]
    replace: Option<&'a RawValue>,
    #[serde(borrow)]
    render: Option<&'a RawValue>,
}

fn also_null<'a, D: Deserializer<'a>>(member: D) -> Result<Option<&'a RawValue>, D::Error> {
    Deserialize::deserialize(member).map(Some)
}

/// Reads the answers to a request. An error completes the sentence "the answer …", and contains no
/// value of the answer.
pub(crate) fn parse(body: &[u8], calls: &[Call], is_list: bool) -> Result<Vec<LiveAnswer>, String> {
    let values = split_answers(body, calls.len(), is_list)?;
    let each = calls.iter().zip(values).map(|(call, value)| answer(value, call.kind == RENDER));
    let answers: Vec<_> = each.collect();
    if answers.iter().all(Result::is_err) {
        return answers.into_iter().collect();
    }
    // An invalid answer in a list costs only its part.
    Ok(answers.into_iter().map(|it| it.unwrap_or(Err(HandlerError::NoAnswer.into()))).collect())
}

fn answer(value: &RawValue, is_render: bool) -> Result<LiveAnswer, String> {
    let Answer { is_ok, may_retry, response, messages, effects } = Answer::read(value)?;
    if !is_ok {
        // In a list, this is how a backend reports that one call has failed.
        return Ok(Err(if may_retry { HandlerError::NoAnswer.into() } else { refusal(&response) }));
    }
    let raw: RawAnswer<'_> = serde_json::from_str(value.get()).map_err(|_| "has a member twice")?;
    let is_address =
        |to: &String| ["/", "?", "http://", "https://"].iter().any(|it| to.starts_with(it));
    let rendered = Rendered {
        html: member(raw.html, |_| true, "needs text in UTF-8 as html")?,
        title: member(raw.title, |_| true, "needs text as title")?,
        topics: member(
            raw.topics,
            |topics: &Vec<String>| topics.len() <= TOPICS_MAX,
            "needs a list of up to 32 texts as topics",
        )?,
        track: member(
            raw.track,
            |_| raw.topics.is_some(),
            "needs text or null as track, and topics beside it",
        )?,
        redirect: member(
            raw.redirect,
            is_address,
            "needs a redirect that begins with /, ?, http:// or https://",
        )?,
        ..Rendered::default()
    };
    let skips_render =
        !is_render && member(raw.render, |_| true, "needs true or false as render")? == Some(false);
    if skips_render
        && [raw.html, raw.title, raw.state, raw.topics, raw.url].iter().any(Option::is_some)
    {
        return Err(
            "has render: false, so it can't have html, title, state, topics or url".to_owned()
        );
    }
    if rendered.html.is_none() && rendered.redirect.is_none() && !skips_render {
        return Err("has no html; pass the calls of live pages to their parts".to_owned());
    }
    if is_render {
        return Ok(Ok(rendered));
    }
    if messages.iter().any(|message| message.topic.is_none()) {
        return Err("needs a topic in each effect publish".to_owned());
    }
    let state = raw.state.map(|state| object_text(state).ok_or("needs an object as state"));
    let is_query = |url: &String| url.is_empty() || url.starts_with('?');
    let pushes = effects.into_iter().map(|effect| match effect {
        ClientEffect::Push { event, payload } => Ok((event, payload)),
        ClientEffect::Track { .. } | ClientEffect::Close => {
            Err("may have only the effects publish and push")
        }
    });
    Ok(Ok(Rendered {
        state: state.transpose()?.map(Into::into),
        url: member(raw.url, is_query, "needs a url that is empty or begins with ?")?,
        replaces_url: member(raw.replace, |_| true, "needs true or false as replace")?
            == Some(true),
        skips_render,
        response: Some(response).filter(|it| it.get() != "{}"),
        pushes: pushes.collect::<Result<_, _>>()?,
        messages,
        ..rendered
    }))
}

fn member<T: DeserializeOwned>(
    value: Option<&RawValue>,
    is_valid: impl Fn(&T) -> bool,
    error: &'static str,
) -> Result<Option<T>, &'static str> {
    value.map(|it| serde_json::from_str(it.get()).ok().filter(is_valid).ok_or(error)).transpose()
}

fn refusal(response: &RawValue) -> PartError {
    let response: Value = serde_json::from_str(response.get()).unwrap_or_default();
    let reason = response["reason"].as_str().unwrap_or("refused");
    let message = response["message"].as_str().map(str::to_owned);
    let message = message.unwrap_or_else(|| format!("the backend refuses this: {reason}"));
    PartError::Refused { reason: reason.to_owned(), message }
}

#[cfg(test)]
mod tests {
    use super::{LiveAnswer, answer};

    fn read(text: &str, is_render: bool) -> Result<LiveAnswer, String> {
        answer(serde_json::from_str(text).unwrap(), is_render)
    }

    #[test]
    fn render_ignores_state_and_effects() {
        let text = r#"{"html":"a","state":{"n":1},"url":"?a","response":{"b":1},"effects":[
            {"type":"publish","topic":"t","event":"e"},{"type":"push","event":"e"}]}"#;
        for is_render in [true, false] {
            let it = read(text, is_render).unwrap().unwrap();
            let missing = [it.state.is_none(), it.url.is_none(), it.response.is_none()];
            assert_eq!(missing, [is_render; 3]);
            assert_eq!([it.pushes.is_empty(), it.messages.is_empty()], [is_render; 2]);
        }
    }

    #[test]
    fn refusal_has_the_reason_of_the_backend() {
        for (response, expected) in [
            (r#"{"reason":"unknown_event"}"#, "unknown_event"),
            (r#"{"reason":"unauthorized"}"#, "forbidden"),
            ("{}", "refused"),
        ] {
            let refused = read(&format!(r#"{{"status":"error","response":{response}}}"#), false);
            assert_eq!(refused.unwrap().unwrap_err().reason(), expected);
        }
    }

    #[test]
    fn invalid_answers_name_their_member() {
        for (text, expected) in [
            ("{}", "has no html"),
            (r#"{"render":true}"#, "has no html"),
            (r#"{"render":0}"#, "as render"),
            (r#"{"render":false,"html":""}"#, "render: false"),
            (r#"{"render":false,"state":{}}"#, "render: false"),
            (r#"{"html":"","url":"","replace":"yes"}"#, "as replace"),
            (r#"{"html":7}"#, "as html"),
            (r#"{"html":"\ud800"}"#, "UTF-8"),
            (r#"{"html":"","state":[1]}"#, "as state"),
            (r#"{"html":"","topics":"a"}"#, "as topics"),
            (r#"{"html":"","topics":[],"track":7}"#, "as track"),
            (r#"{"html":"","track":null}"#, "topics beside it"),
            (r#"{"redirect":"javascript:alert(1)"}"#, "redirect"),
            (r#"{"html":"","url":"/other"}"#, "url"),
            (r#"{"html":"","effects":[{"type":"publish","event":"e"}]}"#, "needs a topic"),
            (r#"{"html":"","effects":[{"type":"close"}]}"#, "only the effects"),
        ] {
            let error = read(text, false).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
        assert!(read(r#"{"render":false}"#, true).unwrap_err().contains("has no html"));
    }
}
