//! Tests of commands about the server, its commands and its scripts.

use super::Client;
use crate::replies::{Reply, replies};

#[test]
fn command_lists_and_describes_commands() {
    let mut client = Client::new();
    let [Reply::Integer(count)] = replies(&client.command("COMMAND COUNT"))[..] else { panic!() };
    let received = replies(&client.command("COMMAND"));
    let [Reply::Array(rows)] = &received[..] else { panic!("{received:?}") };
    assert_eq!(rows.len() as i64, count);
    let received = replies(&client.command("COMMAND INFO publish get"));
    let [Reply::Array(rows)] = &received[..] else { panic!("{received:?}") };
    assert!(matches!(&rows[..], [Reply::Array(row), Reply::Null] if row.len() == 10));
    client.command("HELLO 3");
    let received = replies(&client.command("COMMAND DOCS publish"));
    let [Reply::Map(docs)] = &received[..] else { panic!("{received:?}") };
    assert_eq!(docs[0].0, Reply::Bulk(b"publish".to_vec()));
    for command in ["COMMAND HELP", "CLIENT HELP", "PUBSUB HELP", "CONFIG HELP", "CLUSTER HELP"] {
        assert!(matches!(&replies(&client.command(command))[..], [Reply::Array(_)]), "{command}");
    }
}

#[test]
fn server_without_keys_looks_like_empty_redis() {
    let mut client = Client::new();
    client.assert_reply("DBSIZE", ":0\r\n");
    client.assert_reply("ROLE", "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n");
    client.assert_reply("WATCH key", "+OK\r\n");
    client.assert_reply("UNWATCH", "+OK\r\n");
    for command in ["EXISTS key", "KEYS *", "SET key value", "EVAL_RO return 0"] {
        let error = client.error(command);
        assert!(error.contains("this is Waxwing, which has only pub/sub"), "{error}");
    }
}

#[test]
fn scripts_that_publish_are_cached() {
    let script = "redis.call('publish',KEYS[1],ARGV[1])";
    let sha = "da18e110e555736af56fe20f7a16526b90bfa61c";
    let mut client = Client::new();
    client.assert_reply(&format!("SCRIPT LOAD {script}"), &format!("$40\r\n{sha}\r\n"));
    client.assert_reply("SCRIPT FLUSH", "+OK\r\n");
    for load in [format!("SCRIPT LOAD {script}"), format!("EVAL {script} 0")] {
        client.assert_reply(&format!("SCRIPT EXISTS {sha} other"), "*2\r\n:0\r\n:0\r\n");
        let no_script = "NOSCRIPT No matching script. Please use EVAL.";
        assert_eq!(client.error(&format!("EVALSHA {sha} 0")), no_script);
        client.command(&load);
        client.assert_reply(&format!("SCRIPT EXISTS {sha} other"), "*2\r\n:1\r\n:0\r\n");
        client.assert_reply(&format!("EVALSHA {} 0", sha.to_ascii_uppercase()), "$-1\r\n");
        client.assert_reply("SCRIPT FLUSH ASYNC", "+OK\r\n");
    }
    for (arguments, error) in [
        ("x", "ERR value is not an integer or out of range"),
        ("1", "ERR Number of keys can't be greater than number of args"),
        ("-1", "ERR Number of keys can't be negative"),
    ] {
        assert_eq!(client.error(&format!("EVAL {script} {arguments}")), error);
    }
    assert!(client.error("EVAL return 0").contains("this script does more than publish"));
}
