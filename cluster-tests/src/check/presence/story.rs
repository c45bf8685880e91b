//! Presence histories written as text, for tests of the checker.
//!
//! Steps are separated by `;` and are a millisecond apart. A client is written as `name@node`. A
//! presence is a letter, and its state is a digit: `x1`.
//!
//! | Step | Meaning |
//! | --- | --- |
//! | `o@a in 2` | attach, with a linger of 2 seconds |
//! | `o@a has x1`, `o@a tries x1`, `o@a fails x1` | track: successful, without a reply, rejected |
//! | `o@a drops x`, `o@a drops x 3` | untrack, at once or with a linger of 3 seconds |
//! | `o@a bye`, `o@a keeps` | leave and end or keep the session |
//! | `o@a ends` | the stream ends |
//! | `w@a watch` | watch the topic |
//! | `w@a snap x1 y2` | receive a snapshot |
//! | `w@a diff +x1 ~y3 -z` | receive a join, an update and a leave |
//! | `a lists x1 y2` | node `a` lists these presences |
//! | `cut a b`, `heal a b`, `heal` | interrupt a connection, restore it, restore all |
//! | `kill a`, `start a` | the node dies or restarts |
//! | `+3` | 3 seconds pass |

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Kind, ListedPresence, Op, Presence, PresenceUpdate, Record};

const TOPIC: &str = "t";

#[derive(Default)]
struct Writer {
    records: Vec<Record>,
    now: u64,
    attachments: BTreeMap<String, u32>,
    /// The list of each watcher, to calculate counts and flags.
    lists: BTreeMap<String, BTreeMap<String, String>>,
}

pub(super) fn history(story: &str) -> Vec<Record> {
    let mut writer = Writer { now: 100_000_000, ..Writer::default() };
    for step in story.split(';').map(str::trim) {
        writer.now += 1_000;
        if let Some(seconds) = step.strip_prefix('+') {
            writer.now += seconds.parse::<u64>().unwrap() * 1_000_000;
            continue;
        }
        let words: Vec<&str> = step.split_whitespace().collect();
        writer.step(&words);
    }
    writer.records
}

impl Writer {
    fn step(&mut self, words: &[&str]) {
        match words {
            [verb @ ("cut" | "kill" | "heal" | "start"), nodes @ ..] => {
                let op = Op::Fault {
                    fault: verb.to_string(),
                    begin: matches!(*verb, "cut" | "kill"),
                    nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
                    death: matches!(*verb, "kill" | "start"),
                };
                self.add("nemesis@", Kind::Event, op);
            }
            [node, "lists", entries @ ..] => {
                let entries = entries.iter().map(|entry| state(entry)).collect();
                let op = Op::Listed { topic: TOPIC.to_owned(), entries };
                self.add(&format!("lister@{node}"), Kind::Event, op);
            }
            [client, words @ ..] => self.client(client, words),
            [] => panic!("an empty step"),
        }
    }

    fn client(&mut self, client: &str, words: &[&str]) {
        let track = |text: &str, reference: &str| Op::Track {
            of: presence(text),
            meta: text[1..].to_owned(),
            revision: 0,
            reference: reference.to_owned(),
        };
        match words {
            ["in", linger] => {
                let name = client.split('@').next().unwrap().to_owned();
                *self.attachments.entry(name).or_default() += 1;
                let linger_ms = linger.parse::<u64>().unwrap() * 1_000;
                let (session, epoch) = (String::new(), 0);
                self.add(
                    client,
                    Kind::Event,
                    Op::Attached { session, resumed: true, epoch, linger_ms },
                );
            }
            ["has", text] => {
                self.add(client, Kind::Invoke, track(text, ""));
                self.add(client, Kind::Ok, track(text, &text[1..]));
            }
            ["tries", text] => self.add(client, Kind::Invoke, track(text, "")),
            ["fails", text] => {
                self.add(client, Kind::Invoke, track(text, ""));
                self.add(client, Kind::Fail, track(text, ""));
            }
            ["drops", text, linger @ ..] => {
                let linger_ms = linger.first().map_or(0, |s| s.parse::<u64>().unwrap() * 1_000);
                let op = Op::Untrack { of: presence(text), linger_ms };
                self.add(client, Kind::Invoke, op.clone());
                self.add(client, Kind::Ok, op);
            }
            ["bye"] => self.add(client, Kind::Invoke, Op::Bye { keep_session: false }),
            ["keeps"] => self.add(client, Kind::Invoke, Op::Bye { keep_session: true }),
            ["ends"] => self.add(client, Kind::Event, Op::Ended { how: String::new() }),
            ["watch"] => self.add(client, Kind::Invoke, Op::Watch { topic: TOPIC.to_owned() }),
            [what @ ("snap" | "diff"), entries @ ..] => {
                let update = self.update(client, *what == "snap", entries);
                self.add(client, Kind::Event, Op::Presence(update));
            }
            other => panic!("no such step: {other:?}"),
        }
    }

    fn update(&mut self, client: &str, snapshot: bool, entries: &[&str]) -> PresenceUpdate {
        let name = client.split('@').next().unwrap().to_owned();
        let list = self.lists.entry(name).or_default();
        let mut update =
            PresenceUpdate { topic: TOPIC.to_owned(), snapshot, ..PresenceUpdate::default() };
        let had: BTreeSet<String> = list.keys().cloned().collect();
        if snapshot {
            *list =
                entries.iter().map(|text| (text[..1].to_owned(), text[1..].to_owned())).collect();
            update.joins = entries.iter().map(|text| state(text)).collect();
            update.joins.iter_mut().for_each(|entry| entry.first_of_key = true);
        } else {
            for text in entries {
                let mut entry = state(&text[1..]);
                let key = entry.key.clone();
                match &text[..1] {
                    "+" => {
                        entry.first_of_key = !had.contains(&key);
                        list.insert(key, entry.reference.clone());
                        update.joins.push(entry);
                    }
                    "~" => {
                        entry.before =
                            list.insert(key, entry.reference.clone()).unwrap_or_default();
                        update.updates.push(entry);
                    }
                    _ => {
                        entry.last_of_key = true;
                        list.remove(&key);
                        update.leaves.push(entry);
                    }
                }
            }
        }
        (update.presences, update.keys) = (list.len() as u64, list.len() as u64);
        update
    }

    fn add(&mut self, client: &str, kind: Kind, op: Op) {
        let (proc, node) = client.split_once('@').unwrap();
        let attachment = self.attachments.get(proc).copied().unwrap_or_default();
        let (proc, node) = (proc.to_owned(), node.to_owned());
        self.records.push(Record { t_us: self.now, proc, attachment, node, kind, op });
    }
}

fn state(text: &str) -> ListedPresence {
    let (key, reference) = (text[..1].to_owned(), text[1..].to_owned());
    ListedPresence { key, id: "1".to_owned(), reference, ..ListedPresence::default() }
}

fn presence(text: &str) -> Presence {
    Presence { topic: TOPIC.to_owned(), key: text[..1].to_owned(), id: "1".to_owned() }
}
