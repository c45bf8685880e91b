//! Runs explicit steps on topics with history. Unlike a seed, they mean the same in each commit.
//!
//! Each line has one step. The first one is `nodes 3`, or `nodes 3 with disks` for stored topics.
//! It can also have `with 2 disks`, `in 2 zones` and `expecting 5`. Nodes are `n0`, `n1` and so on,
//! and each one's keeper is the next. The rule of `log:0` keeps all messages, that of `short:0`
//! five, `unstored:0` is never stored, and `price:0` has `latest`. With `for values`, only the
//! prices have rules, so the nodes forget a start after 17 minutes. With `with pages`, a replay has
//! one message in each page.
//!
//! | Step | Meaning |
//! | --- | --- |
//! | `publish NODE TOPIC TEXT [KEY]` | The message must be confirmed, or be a repeat. |
//! | `unconfirmed NODE TOPIC TEXT` | The answer must promise neither a copy nor the store. |
//! | `send NODE TOPIC TEXT [KEY]` | Publishes without waiting. |
//! | `delete NODE TOPIC TEXT` | Repeats the deletion until no node is missing. |
//! | `purge NODE COUNT` | Deletes the messages of so many other topics. |
//! | `join CLIENT NODE TOPIC` | Sends the client's position if it has one, and awaits the reply. |
//! | `leave CLIENT` | The client keeps its position. |
//! | `expect CLIENT EVENT...` | Waits until the client has exactly these texts and `!REASON`s. |
//! | `has CLIENT EVENT...` | The same, without waiting. |
//! | `read NODE TOPIC EVENT...` | The history must have exactly these. |
//! | `hold NODE NODE`, `release NODE NODE` | Packets between two nodes wait. |
//! | `mute NODE NODE`, `unmute NODE NODE` | Packets from one node to the other are lost. |
//! | `cut NODE`, `heal NODE` | The node reaches only its clients. |
//! | `freeze NODE`, `thaw NODE` | The node's process stops. |
//! | `stall NODE` | The node's disk writes nothing until the next start. |
//! | `protect NODE` | The disk is read-only until the next start. |
//! | `fill NODE`, `enlarge NODE` | The disk has room for no more than its rows, or for all. |
//! | `clock HOURS NODE` | The wall clock jumps, and is then ahead by so many hours. |
//! | `forget NODE`, `remember NODE` | The next starts lack the rules, or have them. |
//! | `wipe NODE`, `damage NODE` | The disk loses all rows, or those with messages become invalid. |
//! | `snapshot NODE`, `rewind NODE` | Saves the disk's rows, or returns to them. |
//! | `kill NODE`, `drain NODE`, `start NODE` | The process ends or begins. |
//! | `signal NODE` | The node begins to drain. |
//! | `recover NODES` | Waits until so many nodes are connected, and have their copies. |
//! | `wait MILLISECONDS` | Lets simulated time pass. |
//! | `probe` | Each running node takes publishes and reads, and has a subscriber. |
//! | `meet` | Ends all troubles, and judges what the probes have seen. |
//! | `reports COUNT` | The probes have received exactly so many reports of a loss. |
//!
//! A step for one node also accepts several.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::client::{Positions, reason_name};
use futures_util::FutureExt as _;
use futures_util::future::{RemoteHandle, join_all};
use tokio::time::sleep;
use waxwing_proto::v1::event::Kind as EventKind;
use waxwing_proto::v1::{
    Batch, Confirm, DeleteHistoryRequest, HistoryRequest, PublishRequest, SubscribeRequest,
};

use super::clients::{ANSWERED_WITHIN, Clients};
use super::plan::HistoryPlan;
use super::probes::Probes;
use super::{CHECK_INTERVAL, DONE_WITHIN, Simulation};
use crate::host::DrainState;

/// After an `expect`, nothing more may arrive for this time.
const QUIET: Duration = Duration::from_secs(5);
/// Long enough for the packets of a step to arrive.
const STEP_TIME: Duration = Duration::from_millis(20);
/// Two such messages exceed the page of a small mailbox.
const PAGE_BYTES: usize = 3_000;
const PURGED_AT_ONCE: usize = 100;
const NOT_CONFIRMED: &str = "not confirmed";

/// What a client keeps over its connections.
#[derive(Default)]
struct Client {
    events: Vec<String>,
    positions: Positions,
    has_reply: bool,
    /// Dropping it ends the subscription.
    stream: Option<RemoteHandle<Option<()>>>,
}

struct Scenario {
    simulation: Simulation,
    clients: BTreeMap<String, Rc<RefCell<Client>>>,
    /// The id of each published text.
    ids: BTreeMap<String, String>,
    probes: Probes,
}

/// Fails with the first step that does not hold. Returns the counted findings of `meet`.
pub(crate) fn run(steps: &str) -> turmoil::Result<Vec<String>> {
    let mut lines = steps.lines().map(str::trim).filter(|line| !line.is_empty());
    let first = Vec::from_iter(lines.next().unwrap_or_default().split_whitespace());
    let plan = HistoryPlan::of_scenario(&first);
    let plan = plan.ok_or("the first step must be like `nodes 3` or `nodes 3 with disks`")?;
    let nodes = plan.nodes;
    let mut simulation = Simulation::build(plan, 0)?;
    simulation.until_recovered(nodes)?;
    let (clients, ids, probes) = Default::default();
    let mut scenario = Scenario { simulation, clients, ids, probes };
    for (index, line) in lines.enumerate() {
        let stepped = scenario.step(&Vec::from_iter(line.split_whitespace()));
        stepped.map_err(|error| format!("step {}, `{line}`: {error}", index + 2))?;
        scenario.simulation.cluster.run_for(STEP_TIME)?;
    }
    Ok(scenario.probes.counted)
}

fn texts(batch: &Batch) -> impl Iterator<Item = String> {
    batch.messages.iter().map(|it| String::from_utf8_lossy(&it.payload).trim_end().to_owned())
}

fn compare(events: &[String], expected: &[&str]) -> turmoil::Result {
    if events == expected { Ok(()) } else { Err(format!("found {events:?}").into()) }
}

impl Scenario {
    fn step(&mut self, words: &[&str]) -> turmoil::Result {
        match *words {
            [verb @ ("publish" | "send"), node, topic, text, ref key @ ..] if key.len() < 2 => {
                let request = PublishRequest {
                    topic: topic.to_owned(),
                    text: text.to_owned(),
                    once: key.concat(),
                    confirm: Confirm::Cluster.into(),
                    ..PublishRequest::default()
                };
                self.publish(self.node(node)?, request, verb == "publish")
            }
            ["delete", node, topic, text] => self.delete(self.node(node)?, topic, text),
            ["purge", node, count] => self.purge(self.node(node)?, count.parse()?),
            ["clock", hours, ref nodes @ ..] => nodes.iter().try_for_each(|node| {
                self.simulation.cluster.set_clock_error(self.node(node)?, hours.parse()?);
                Ok(())
            }),
            ["unconfirmed", node, topic, text] => {
                self.publish_unconfirmed(self.node(node)?, topic, text)
            }
            ["probe"] => self.probes.probe(&mut self.simulation),
            ["meet"] => self.probes.meet(&mut self.simulation),
            ["reports", count] => {
                compare(&[Probes::reports(&self.simulation).to_string()], &[count])
            }
            ["join", client, node, topic] => self.join(client, self.node(node)?, topic),
            ["leave", client] => {
                self.client(client)?.borrow_mut().stream = None;
                Ok(())
            }
            ["expect", client, ref events @ ..] => {
                let (client, cluster) = (self.client(client)?, &mut self.simulation.cluster);
                cluster.run_until(DONE_WITHIN, |_| client.borrow().events.len() >= events.len())?;
                cluster.run_for(QUIET)?;
                compare(&client.borrow().events, events)
            }
            ["has", client, ref events @ ..] => {
                compare(&self.client(client)?.borrow().events, events)
            }
            ["read", node, topic, ref events @ ..] => {
                compare(&self.read(self.node(node)?, topic)?, events)
            }
            [verb @ ("hold" | "release" | "mute" | "unmute"), one, other] => {
                let (one, other) = (self.node(one)?, self.node(other)?);
                let (cluster, at) = (&self.simulation.cluster, &self.simulation.cluster.addresses);
                match verb {
                    "hold" => cluster.sim.hold(at[one], at[other]),
                    "release" => cluster.sim.release(at[one], at[other]),
                    _ => cluster.set_one_way(one, other, verb == "mute"),
                }
                Ok(())
            }
            ["recover", nodes] => {
                self.simulation.cluster.run_for(CHECK_INTERVAL)?;
                self.simulation.until_recovered(nodes.parse()?)?;
                self.probes.note_recovery(&mut self.simulation);
                Ok(())
            }
            ["wait", ms] => self.simulation.cluster.run_for(Duration::from_millis(ms.parse()?)),
            [verb, ref nodes @ ..] if !nodes.is_empty() => {
                let nodes: Vec<_> =
                    nodes.iter().map(|it| self.node(it)).collect::<Result<_, _>>()?;
                self.probes.note(&mut self.simulation, verb, &nodes);
                nodes.into_iter().try_for_each(|node| self.change_node(verb, node))
            }
            _ => Err("unknown step".into()),
        }
    }

    fn change_node(&mut self, verb: &str, node: usize) -> turmoil::Result {
        let Simulation { cluster, clients, disks, .. } = &mut self.simulation;
        match verb {
            "cut" | "heal" => cluster.set_isolated(node, verb == "cut"),
            "freeze" | "thaw" => cluster.set_frozen(node, verb == "freeze"),
            "forget" | "remember" => cluster.set_rules(node, verb == "remember"),
            "kill" => cluster.kill(node),
            "signal" => cluster.request_end(node, DrainState::Requested),
            "drain" => cluster.drain(node, DONE_WITHIN)?,
            "start" => {
                disks.get(node).inspect(|disk| disk.restart());
                clients.disconnect();
                cluster.start(node);
            }
            _ if disks.get(node).is_some_and(|disk| disk.change(verb)) => {}
            _ => return Err("unknown step, or the node has no disk".into()),
        }
        Ok(())
    }

    fn node(&self, name: &str) -> Result<usize, String> {
        let names = &self.simulation.cluster.names;
        names.iter().position(|it| it == name).ok_or_else(|| format!("no node is called {name}"))
    }

    fn client(&self, name: &str) -> Result<Rc<RefCell<Client>>, String> {
        self.clients.get(name).cloned().ok_or_else(|| format!("{name} has never joined"))
    }

    /// Runs until the request has an answer.
    fn answer<T: 'static>(
        &mut self,
        request: impl Future<Output = Option<T>> + 'static,
    ) -> turmoil::Result<T> {
        let answer = Rc::new(RefCell::new(None));
        let result = answer.clone();
        self.simulation.spawn(request.map(move |it| *result.borrow_mut() = Some(it)));
        self.simulation.until("the request has ended", |_| answer.borrow().is_some())?;
        Ok(answer.take().flatten().ok_or("no answer")?)
    }

    fn publish(
        &mut self,
        node: usize,
        mut request: PublishRequest,
        waits: bool,
    ) -> turmoil::Result {
        let (clients, text) = (self.simulation.clients.clone(), request.text.clone());
        if clients.plan.has_small_mailboxes {
            request.text = format!("{text:PAGE_BYTES$}");
        }
        let publish = async move {
            clients.call(node, ANSWERED_WITHIN, async |it| it.publish(request).await).await
        };
        if !waits {
            self.simulation.spawn(publish.map(drop));
            return Ok(());
        }
        let answer = self.answer(publish)?;
        if answer.copies < 2 && !answer.stored && !answer.repeated {
            return Err(format!("{NOT_CONFIRMED}: {answer:?}").into());
        }
        self.ids.entry(text).or_insert(answer.id);
        Ok(())
    }

    fn publish_unconfirmed(&mut self, node: usize, topic: &str, text: &str) -> turmoil::Result {
        let (topic, text, confirm) = (topic.to_owned(), text.to_owned(), Confirm::Cluster.into());
        let request = PublishRequest { topic, text, confirm, ..PublishRequest::default() };
        match self.publish(node, request, true) {
            Err(error) if error.to_string().starts_with(NOT_CONFIRMED) => Ok(()),
            other => other.and(Err("the message is confirmed".into())),
        }
    }

    fn delete(&mut self, node: usize, topic: &str, text: &str) -> turmoil::Result {
        let id = self.ids.get(text).ok_or("this text was not published")?.clone();
        let request = DeleteHistoryRequest { topic: topic.to_owned(), id, user: String::new() };
        let clients = self.simulation.clients.clone();
        self.answer(async move {
            loop {
                let request = request.clone();
                let call = clients
                    .call(node, ANSWERED_WITHIN, async |it| it.delete_history(request).await);
                if call.await?.missing.is_empty() {
                    return Some(());
                }
                sleep(CHECK_INTERVAL).await;
            }
        })
    }

    fn purge(&mut self, node: usize, count: usize) -> turmoil::Result {
        self.probes.note(&mut self.simulation, "purge", &[node]);
        for numbers in Vec::from_iter(0..count).chunks(PURGED_AT_ONCE) {
            let (clients, numbers) = (self.simulation.clients.clone(), numbers.to_vec());
            self.answer(async move {
                let delete = async |number: &usize| {
                    let request = DeleteHistoryRequest {
                        topic: format!("other:{number}"),
                        ..Default::default()
                    };
                    clients
                        .call(node, ANSWERED_WITHIN, async |it| it.delete_history(request).await)
                        .await
                };
                join_all(numbers.iter().map(delete)).await.into_iter().collect::<Option<Vec<_>>>()
            })?;
        }
        Ok(())
    }

    fn read(&mut self, node: usize, topic: &str) -> turmoil::Result<Vec<String>> {
        let request = HistoryRequest { topic: topic.to_owned(), since: String::new(), limit: 100 };
        let clients = self.simulation.clients.clone();
        let page = self.answer(async move {
            clients.call(node, ANSWERED_WITHIN, async |it| it.history(request).await).await
        })?;
        let loss = (!page.recovered).then(|| format!("!{}", page.reason));
        Ok(loss.into_iter().chain(page.batches.iter().flat_map(texts)).collect())
    }

    fn join(&mut self, name: &str, node: usize, topic: &str) -> turmoil::Result {
        let client = self.clients.entry(name.to_owned()).or_default().clone();
        let clients = self.simulation.clients.clone();
        let (task, stream) =
            follow(clients, node, topic.to_owned(), client.clone()).remote_handle();
        client.borrow_mut().has_reply = false;
        client.borrow_mut().stream = Some(stream);
        self.simulation.spawn(task);
        self.simulation.until("the reply has arrived", |_| client.borrow().has_reply)
    }
}

/// Receives until the stream ends.
async fn follow(
    clients: Rc<Clients>,
    node: usize,
    topic: String,
    client: Rc<RefCell<Client>>,
) -> Option<()> {
    let since = client.borrow().positions.since(&topic).map(|since| (topic.clone(), since));
    let (topics, since) = (vec![topic.clone()], since.into_iter().collect());
    let request = SubscribeRequest { topics, since, patterns: Vec::new() };
    let mut stream = clients.subscribe(node, request).await?;
    loop {
        let frame = stream.message().await.ok()??;
        let Client { events, positions, has_reply, .. } = &mut *client.borrow_mut();
        for event in frame.events {
            match event.kind? {
                EventKind::Reply(reply) => {
                    let result = reply.topics.first().filter(|it| it.error.is_none())?;
                    let is_lost = result.recovered == Some(false);
                    events.extend(is_lost.then(|| format!("!{}", result.reason)));
                    positions.replace(&topic, &result.position);
                    *has_reply = true;
                }
                EventKind::Batch(batch) => {
                    batch.messages.iter().for_each(|it| positions.receive(&topic, &it.id));
                    events.extend(texts(&batch));
                }
                EventKind::Gap(gap) => events.push(format!("!{}", reason_name(gap.reason()))),
                EventKind::Mark(mark) => positions.replace(&topic, &mark.position),
                // The client stays although its node drains.
                _ => {}
            }
        }
    }
}
