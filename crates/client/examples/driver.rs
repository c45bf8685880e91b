//! The driver of the Rust client; see `scripts/checks/client_contract/driver.py`.

#![allow(clippy::print_stdout, clippy::unwrap_used, clippy::disallowed_methods, reason = "a test")]

use std::collections::HashMap;
use std::fmt::{Debug, Display};
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::StreamExt as _;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use waxwing_client::{
    Acquire, Acquired, Call, ClientTls, Confirm, Connection, Error, Event, Group, Options,
    RequestError, Room, Serve, Subscription, Tracked, Update,
};

/// The signal that ends a member or a lease, and its task.
type Task = (Arc<Notify>, JoinHandle<()>);
type ByName<T> = Mutex<HashMap<String, T>>;

struct Driver {
    client: Connection,
    /// A loop ends when its subscription leaves this map.
    readers: ByName<Subscription>,
    rooms: ByName<Room>,
    tracks: ByName<Arc<Tracked>>,
    tasks: ByName<Task>,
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

fn report_message(name: &str, payload: &[u8]) {
    println!("message {name} {}", String::from_utf8_lossy(payload).trim_end_matches('.'));
}

fn report(name: &str, update: &Result<Update, Error>) {
    match update {
        Ok(Update::Message(message)) => report_message(name, message.payload()),
        Ok(Update::Gap(_)) => println!("gap {name}"),
        Ok(Update::Joined(person)) => println!("joined {name} {}", person.key),
        Ok(Update::Left(person)) => println!("left {name} {}", person.key),
        Ok(_) => {}
        Err(error) => println!("warning {error}"),
    }
}

fn report_of_group(topic: &str, event: Event) {
    match event {
        Event::Messages(batch) => {
            batch.messages().for_each(|it| report_message(topic, it.payload()))
        }
        Event::Gap(_) => println!("gap {topic}"),
        Event::Disconnected { reason } => println!("warning {reason}"),
        Event::Refused { error, .. } => println!("warning {error}"),
        _ => {}
    }
}

impl Driver {
    async fn publish(&self, words: &[&str]) -> Result<String, String> {
        let [topic, text, size, confirm, key @ ..] = words else { unreachable!() };
        let mut payload = text.as_bytes().to_vec();
        payload.resize(payload.len().max(size.parse().unwrap()), b'.');
        let mut publish = self.client.publish(topic, payload);
        publish = match *confirm {
            "none" => publish.confirm(Confirm::None),
            "node" => publish.confirm(Confirm::Node),
            "cluster" => publish.confirm(Confirm::Cluster),
            _ => publish,
        };
        if let [key] = key {
            publish = publish.once(key);
        }
        Ok("repeated".repeat(publish.await.map_err(code)?.repeated.into()))
    }

    async fn open(&self, handle: &str, topic: &str, since: &[&str]) -> Result<(), String> {
        let subscription =
            self.client.subscribe(topic).since(since.concat()).await.map_err(code)?;
        self.readers.lock().insert(handle.to_owned(), subscription);
        Ok(())
    }

    async fn read(self: Arc<Self>, handle: String, result_topic: String) {
        let next = |cx: &mut Context<'_>| {
            self.readers
                .lock()
                .get_mut(&handle)
                .map_or(Poll::Ready(None), |it| it.poll_next_unpin(cx))
        };
        while let Some(update) = poll_fn(next).await {
            report(&handle, &update);
            if let Ok(Update::Message(message)) = update
                && !result_topic.is_empty()
            {
                let text = message.text();
                self.client.publish(&result_topic, text.trim_end_matches('.')).await.unwrap();
            }
        }
    }

    async fn run(self: &Arc<Self>, words: &[&str]) -> Result<String, String> {
        let (client, stop) = (&self.client, Arc::new(Notify::new()));
        match *words {
            ["subscribe", topic, ref since @ ..] => {
                self.open(topic, topic, since).await?;
                tokio::spawn(self.clone().read(topic.to_owned(), String::new()));
            }
            ["open", handle, topic, ref since @ ..] => self.open(handle, topic, since).await?,
            ["read", handle, ref result_topic @ ..] => {
                tokio::spawn(self.clone().read(handle.to_owned(), result_topic.concat()));
            }
            ["position", handle, topic] => {
                return Ok(self.readers.lock()[handle].position(topic).unwrap_or_default());
            }
            ["drop", handle] => drop(self.readers.lock().remove(handle)),
            ["who", topic] => drop(client.who(topic).await.map_err(code)?),
            ["who", topic, ms] => {
                let client = client.with_timeout(Duration::from_millis(ms.parse().unwrap()));
                client.who(topic).await.map_err(code)?;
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
                let room = client.join(topic, "ann").await.map_err(code)?;
                self.rooms.lock().insert(topic.to_owned(), room);
            }
            ["depart", topic] => drop(self.rooms.lock().remove(topic)),
            ["track", handle, topic, key, id] => {
                let tracked = client.track(topic, key).id(id).await.map_err(code)?;
                self.tracks.lock().insert(handle.to_owned(), Arc::new(tracked));
            }
            ["update", handle, meta] => {
                let tracked = self.tracks.lock()[handle].clone();
                tracked.update(meta.to_owned()).await.map_err(code)?;
            }
            ["end", handle, linger] => {
                let tracked = self.tracks.lock().remove(handle).and_then(Arc::into_inner);
                tracked.unwrap().end(seconds(linger)).await.map_err(code)?;
            }
            ["watch", topic] => {
                let (room, topic) = (client.watch(topic).await.map_err(code)?, topic.to_owned());
                room.people().iter().for_each(|person| println!("joined {topic} {}", person.key));
                tokio::spawn(room.map(move |update| report(&topic, &update)).count());
            }
            ["join", group, topic, ref pause_ms @ ..] => {
                let pause =
                    Duration::from_millis(pause_ms.first().map_or(0, |it| it.parse().unwrap()));
                let mut member =
                    client.join_group(Group::new(group, [topic])).await.map_err(code)?;
                let (name, stopped) = (topic.to_owned(), stop.clone());
                let task = tokio::spawn(async move {
                    loop {
                        tokio::select! {
                            biased;
                            () = stopped.notified() => member.leave(),
                            event = member.next() => match event {
                                Some(event) => report_of_group(&name, event),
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
    let client = Connection::open(options).await.unwrap().with_timeout(seconds(&arguments[2]));
    client.on_unconfirmed(|count| println!("unconfirmed {count}"));
    let (readers, rooms, tracks, tasks) = Default::default();
    let driver = Arc::new(Driver { client, readers, rooms, tracks, tasks });
    println!("ready +flush +load +readers +tls +who");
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
