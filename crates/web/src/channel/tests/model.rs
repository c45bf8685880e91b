//! Compares the channels of a client with a simple model, for any order of messages and results.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use serde_json::{Value, json};

use super::{CHANNELS_MAX, texts};
use crate::channel::{ChannelStep, Channels, JoinId};
use crate::phoenix::{Version, decode_text};
use crate::refusal::Refusal;

/// What happens to a connection with topics "0" to "2".
#[derive(Debug, Clone)]
enum Act {
    Join(u8),
    Push(u8),
    Leave(u8),
    /// One of the running joins ends.
    Finish {
        at: usize,
        accepts: bool,
    },
    Lose,
}

fn acts() -> impl Strategy<Value = Vec<Act>> {
    let act = prop_oneof![
        3 => (0_u8..3).prop_map(Act::Join),
        3 => (0_u8..3).prop_map(Act::Push),
        2 => (0_u8..3).prop_map(Act::Leave),
        4 => (any::<usize>(), any::<bool>()).prop_map(|(at, accepts)| Act::Finish { at, accepts }),
        1 => Just(Act::Lose),
    ];
    prop::collection::vec(act, 0..60)
}

/// A simple model of the channels, and all answers so far.
#[derive(Debug, Default)]
struct Model {
    /// The `ref` of the join of each topic, and whether it has succeeded.
    channels: BTreeMap<u8, (u32, bool)>,
    /// Running joins: their id, topic and `ref`.
    running: Vec<(JoinId, u8, u32)>,
    sent: BTreeSet<u32>,
    /// Messages that may stay without a reply.
    excused: BTreeSet<u32>,
    replies: BTreeMap<u32, usize>,
}

impl Model {
    fn note(&mut self, steps: impl IntoIterator<Item = ChannelStep>) {
        for step in steps {
            match step {
                ChannelStep::Send(bytes) | ChannelStep::Refuse { reply: bytes, .. } => {
                    self.count(&bytes)
                }
                ChannelStep::Join(join) => {
                    let topic = join.topic.parse().unwrap();
                    self.running.push((join.id, topic, self.channels[&topic].0));
                }
                ChannelStep::Publish(step) => {
                    self.count(&step.reply.unwrap().encode(&Ok(())));
                }
                ChannelStep::Leave { .. } => {}
                ChannelStep::Track(_)
                | ChannelStep::Untrack { .. }
                | ChannelStep::Renew { .. }
                | ChannelStep::Report { .. } => unreachable!(),
            }
        }
    }

    fn count(&mut self, bytes: &[u8]) {
        for text in texts(bytes) {
            let message: Value = serde_json::from_str(&text).unwrap();
            if message[3] == "phx_reply" {
                let reference = message[1].as_str().unwrap().parse().unwrap();
                *self.replies.entry(reference).or_default() += 1;
            }
        }
    }
}

proptest! {
    #[test]
    fn channels_match_simple_model(acts in acts()) {
        let (mut channels, mut model) = (Channels::websocket(Version::V2), Model::default());
        // In the end, all joins succeed.
        let rest = std::iter::repeat_n(Act::Finish { at: 0, accepts: true }, acts.len());
        for (reference, act) in (0..).zip(acts.into_iter().chain(rest)) {
            let mut send = |topic: u8, event: &str| {
                let join_ref = if event == "phx_join" { json!(reference.to_string()) } else { json!(null) };
                let text = json!([join_ref, reference.to_string(), topic.to_string(), event, {}]);
                let message = decode_text(&text.to_string().into()).unwrap();
                channels.receive(message, CHANNELS_MAX)
            };
            if matches!(act, Act::Join(_) | Act::Push(_) | Act::Leave(_)) {
                model.sent.insert(reference);
            }
            match act {
                Act::Join(topic) => {
                    model.channels.insert(topic, (reference, false));
                    model.note(send(topic, "phx_join"));
                }
                Act::Push(topic) => model.note(send(topic, "x")),
                Act::Leave(topic) => {
                    if let Some((join, false)) = model.channels.remove(&topic) {
                        model.excused.insert(join);
                    }
                    model.note(send(topic, "phx_leave"));
                }
                Act::Finish { at, accepts } if !model.running.is_empty() => {
                    let (id, topic, join) = model.running.remove(at % model.running.len());
                    let is_current = model.channels.get(&topic) == Some(&(join, false));
                    let answer = if accepts {
                        channels.joined(id, &json!({}))
                    } else {
                        channels.refused(id, &Refusal::not_found())
                    };
                    prop_assert_eq!(answer.is_some(), is_current);
                    model.count(&answer.unwrap_or_default());
                    if is_current && accepts {
                        model.channels.insert(topic, (join, true));
                    } else if is_current {
                        model.channels.remove(&topic);
                    }
                }
                Act::Finish { .. } => {}
                Act::Lose => {
                    let ends = texts(&channels.lost("failed"));
                    let errors = ends.iter().filter(|text| text.contains("phx_error"));
                    prop_assert_eq!(errors.count(), model.channels.len());
                    let lost = std::mem::take(&mut model.channels);
                    model.excused.extend(lost.into_values().map(|(join, _)| join));
                }
            }
            while let Some(message) = channels.take_held() {
                model.note(channels.receive(message, CHANNELS_MAX));
            }
            let joined = model.channels.iter().filter(|(_, (_, is_joined))| *is_joined);
            let joined: Vec<String> = joined.map(|(topic, _)| topic.to_string()).collect();
            prop_assert_eq!(channels.topics().collect::<Vec<_>>(), joined);
        }
        for reference in &model.sent {
            let replies = model.replies.get(reference).copied().unwrap_or(0);
            let is_excused = model.excused.contains(reference);
            prop_assert!(replies == 1 || (replies == 0 && is_excused), "{reference}: {replies}");
        }
    }
}
