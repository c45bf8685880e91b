//! The driver of the Rust client; see `scripts/checks/client_contract/driver.py`.

#![allow(clippy::print_stdout, clippy::unwrap_used, clippy::disallowed_methods, reason = "a test")]

use std::collections::HashMap;
use std::fmt::{Debug, Display};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use waxwing_client::{
    Acquire, Acquired, Call, Client, ClientTls, Confirm, Event, Group, Options, Outcome, Publish,
    RequestError, Roster, Serve, Track, Untrack,
};

/// The signal that ends a member or a lease, and its task.
type Task = (Arc<Notify>, JoinHandle<()>);

struct Driver {
    client: Client,
    timeout: Duration,
    tracks: Mutex<HashMap<String, Track>>,
    tasks: Mutex<HashMap<String, Task>>,
}

/// Prints the warnings that the client logs.
struct Warnings;

impl tracing::Subscriber for Warnings {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        *metadata.level() <= tracing::Level::WARN
    }

    fn event(&self, event: &tracing::Event<'_>) {
        event.record(&mut |_: &Field, text: &dyn Debug| println!("warning {text:?}"));
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

fn seconds(text: &str) -> Duration {
    Duration::from_secs(text.parse().unwrap())
}

/// The node's code is the last word of an error.
fn code(error: impl Display) -> String {
    error.to_string().rsplit(['(', ' ']).next().unwrap().replace(')', "")
}

fn report(event: Event, all_topics: &str, roster: &mut Roster) {
    match event {
        Event::Messages(batch) => batch.messages().for_each(|message| {
            let text = String::from_utf8_lossy(message.payload());
            println!("message {} {}", batch.topic(), text.trim_end_matches('.'));
        }),
        Event::Gap(gap) if gap.topics.is_empty() => println!("gap {all_topics}"),
        Event::Gap(gap) => gap.topics.iter().for_each(|topic| println!("gap {topic}")),
        Event::Presence(event) => {
            let (topic, changes) = (event.topic.clone(), roster.apply(event));
            changes.joins.iter().for_each(|entry| println!("joined {topic} {}", entry.key));
            changes.leaves.iter().for_each(|entry| println!("left {topic} {}", entry.key));
        }
        Event::Disconnected { reason } => println!("warning {reason}"),
        Event::Refused { error, .. } => println!("warning {error}"),
        Event::Reconnected { .. } | Event::Moved { .. } => {}
    }
}

impl Driver {
    async fn publish(&self, words: &[&str]) -> Result<String, String> {
        let [topic, text, size, confirm, key @ ..] = words else { unreachable!() };
        let mut payload = text.as_bytes().to_vec();
        payload.resize(payload.len().max(size.parse().unwrap()), b'.');
        let publish = Publish::new(topic, &payload).confirm(match *confirm {
            "none" => Confirm::None,
            "node" => Confirm::Node,
            _ => Confirm::Cluster,
        });
        let outcome = match key {
            [key] => self.client.publish_once(publish, key, self.timeout).await,
            _ => self.client.publish(publish).await,
        };
        match outcome.map_err(code)? {
            Outcome::Unknown => Err("outcome_unknown".to_owned()),
            Outcome::Confirmed(published) if published.repeated => Ok("repeated".to_owned()),
            Outcome::Confirmed(_) | Outcome::Sent => Ok(String::new()),
        }
    }

    async fn run(&self, words: &[&str]) -> Result<String, String> {
        let (client, stop) = (&self.client, Arc::new(Notify::new()));
        match *words {
            ["subscribe", topic] => drop(client.subscribe([topic], [""; 0]).await.map_err(code)?),
            ["subscribe", topic, since] => {
                client.subscribe_since([(topic, since)]).await.map_err(code)?;
            }
            ["publish", ref words @ ..] => return self.publish(words).await,
            ["burst", topic, count, size] => {
                for number in 0..count.parse::<u32>().unwrap() {
                    self.publish(&[topic, &number.to_string(), size, "none"]).await?;
                }
            }
            ["flush"] => client.flush().await.map_err(code)?,
            ["stream", topic, first, count] => {
                for number in (first.parse::<u32>().unwrap()..).take(count.parse().unwrap()) {
                    if let Err(code) =
                        self.publish(&[topic, &number.to_string(), "0", "none"]).await
                    {
                        println!("failed {topic} {number} {code}");
                    }
                    for _ in 0..4 {
                        tokio::task::yield_now().await;
                    }
                }
            }
            ["arrive", topic] => {
                client.subscribe([topic], [""; 0]).await.map_err(code)?;
                client.track(Track::new(topic, "ann")).await.map_err(code)?;
                client.watch(topic).await.map_err(code)?;
            }
            ["depart", topic] => {
                client.unsubscribe([topic], [""; 0]).await.map_err(code)?;
                client.unwatch(topic).await.map_err(code)?;
                client.untrack(Untrack::new(topic, "ann")).await.map_err(code)?;
            }
            ["track", handle, topic, key, id] => {
                self.tracks.lock().insert(handle.to_owned(), Track::new(topic, key).id(id));
                client.track(Track::new(topic, key).id(id)).await.map_err(code)?;
            }
            ["update", handle, meta] => {
                let track = self.tracks.lock()[handle].clone().meta(meta.to_owned());
                client.update(track).await.map_err(code)?;
            }
            ["end", handle, linger] => {
                let Track { topic, key, id, .. } = self.tracks.lock()[handle].clone();
                let untrack =
                    client.untrack(Untrack::new(topic, key).id(id).linger(seconds(linger)));
                tokio::time::timeout(self.timeout, untrack).await.map_err(code)?.map_err(code)?;
            }
            ["watch", topic] => client.watch(topic).await.map_err(code)?,
            ["join", group, topic, ref pause_ms @ ..] => {
                let pause =
                    Duration::from_millis(pause_ms.first().map_or(0, |it| it.parse().unwrap()));
                let mut member = client.join(Group::new(group, [topic])).await.map_err(code)?;
                let (name, stopped) = (topic.to_owned(), stop.clone());
                let task = tokio::spawn(async move {
                    loop {
                        tokio::select! {
                            biased;
                            () = stopped.notified() => member.leave(),
                            event = member.next() => match event {
                                Some(event) => report(event, &name, &mut Roster::new()),
                                None => break,
                            },
                        }
                        if !pause.is_zero() {
                            tokio::time::sleep(pause).await;
                        }
                    }
                });
                self.tasks.lock().insert(topic.to_owned(), (stop, task));
            }
            ["leave" | "release", name] => {
                let (stop, task) = self.tasks.lock().remove(name).unwrap();
                stop.notify_one();
                task.await.unwrap();
            }
            ["serve", topic, ref concurrency @ ..] => {
                let echo = async |request: waxwing_client::Request| {
                    let text = String::from_utf8_lossy(&request.payload).into_owned();
                    println!("request {} {text}", request.topic);
                    if let Some(ms) = text.strip_prefix("wait:") {
                        tokio::time::sleep(Duration::from_millis(ms.parse().unwrap())).await;
                    }
                    Ok::<_, String>(request.payload)
                };
                let serve = Serve::new(topic)
                    .concurrency(concurrency.first().map_or(64, |it| it.parse().unwrap()));
                let service = client.serve(serve, echo).await.map_err(code)?;
                tokio::spawn(async move { service.ended().await });
            }
            ["request", topic, text, ref timeout @ ..] => {
                let call = Call::new(topic, text.as_bytes())
                    .timeout(seconds(timeout.first().unwrap_or(&"30")));
                return match client.request(call).await {
                    Ok(reply) => Ok(String::from_utf8_lossy(&reply).into_owned()),
                    Err(RequestError::NoResponders) => Err("no_responders".to_owned()),
                    Err(RequestError::Unknown) => Err("outcome_unknown".to_owned()),
                    Err(error) => Err(code(error)),
                };
            }
            ["lease", name, ttl, wait] => {
                let acquire = Acquire::new(name, seconds(ttl)).wait(seconds(wait));
                let Acquired::Held(held) = client.leases().hold(&acquire).await.map_err(code)?
                else {
                    return Err("lease_busy".to_owned());
                };
                let (token, stopped) = (held.token(), stop.clone());
                let task = tokio::spawn(async move {
                    tokio::select! {
                        () = stopped.notified() => held.release().await.unwrap(),
                        _ = held.lost() => println!("lost {}", held.name()),
                    }
                });
                self.tasks.lock().insert(name.to_owned(), (stop, task));
                return Ok(token.to_string());
            }
            ["close"] => drop(client.close().await),
            _ => return Err("unknown_command".to_owned()),
        }
        Ok(String::new())
    }
}

#[tokio::main(worker_threads = 2)]
async fn main() {
    tracing::subscriber::set_global_default(Warnings).unwrap();
    let arguments: Vec<String> = std::env::args().collect();
    let read = |name| std::env::var(name).ok().map(|path| std::fs::read_to_string(path).unwrap());
    let tls = read("WAXWING_CA").map(|ca| ClientTls::new(&ca, None).unwrap());
    let options = Options {
        tls,
        key: read("WAXWING_KEY_FILE"),
        linger: Some(seconds("30")),
        ..Options::new([&arguments[1]])
    };
    let (client, mut events) = Client::connect(options).await.unwrap();
    client.on_unconfirmed(|count| println!("unconfirmed {count}"));
    tokio::spawn(async move {
        let mut roster = Roster::new();
        while let Some(event) = events.next().await {
            report(event, "*", &mut roster);
        }
    });
    let (timeout, tracks, tasks) = (seconds(&arguments[2]), Mutex::default(), Mutex::default());
    let driver = Arc::new(Driver { client, timeout, tracks, tasks });
    println!("ready handles +flush +load +tls");
    for line in std::io::stdin().lines().map(Result::unwrap) {
        let driver = driver.clone();
        tokio::spawn(async move {
            let words: Vec<&str> = line.split(' ').collect();
            match driver.run(&words[1..]).await {
                Ok(value) => println!("{} ok {value}", words[0]),
                Err(code) => println!("{} error {code}", words[0]),
            }
        });
    }
}
