//! Tests unmodified redis-rs. It subscribes on one node and publishes on the other.
//!
//! ```text
//! redis-rs --smoke HOST:PORT HOST:PORT
//! ```
//!
//! The exit code is 0 if all messages arrive once and in order.

use std::error::Error;
use std::time::Duration;

use redis::{Client, Connection, PubSub};

const PIPELINED: usize = 5_000;
const PATIENCE: Duration = Duration::from_secs(20);

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [mode, there, here] = arguments.as_slice() else {
        return Err("usage: redis-rs --smoke HOST:PORT HOST:PORT".into());
    };
    if mode != "--smoke" {
        return Err("the first argument must be --smoke".into());
    }
    smoke(&mut connect(there)?, &mut connect(here)?)?;
    println!("ok");
    Ok(())
}

fn connect(address: &str) -> Result<Connection, Box<dyn Error>> {
    let connection = Client::open(format!("redis://{address}"))?.get_connection()?;
    connection.set_read_timeout(Some(PATIENCE))?;
    Ok(connection)
}

fn smoke(subscriber: &mut Connection, publisher: &mut Connection) -> Result<(), Box<dyn Error>> {
    let mut events = subscriber.as_pubsub();
    events.subscribe("redis-rs")?;
    events.psubscribe("redis-r*")?;
    let receivers: i64 = redis::cmd("PUBLISH").arg("redis-rs").arg("one").query(publisher)?;
    assert_eq!(receivers, 2);
    assert_eq!(next(&mut events)?, (false, "one".to_owned()));
    assert_eq!(next(&mut events)?, (true, "one".to_owned()));
    events.punsubscribe("redis-r*")?;

    for atomic in [false, true] {
        let mut pipeline = redis::pipe();
        if atomic {
            pipeline.atomic();
        }
        for number in 0..PIPELINED {
            pipeline.cmd("PUBLISH").arg("redis-rs").arg(number);
        }
        let receivers: Vec<i64> = pipeline.query(publisher)?;
        assert_eq!(receivers, vec![1; PIPELINED]);
        for number in 0..PIPELINED {
            assert_eq!(next(&mut events)?, (false, number.to_string()));
        }
    }
    Ok(())
}

/// Returns whether the next message comes from a pattern, and its payload.
fn next(events: &mut PubSub<'_>) -> Result<(bool, String), Box<dyn Error>> {
    let message = events.get_message()?;
    Ok((message.from_pattern(), String::from_utf8(message.get_payload_bytes().to_vec())?))
}
