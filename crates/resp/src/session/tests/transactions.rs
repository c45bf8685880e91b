//! Tests of transactions. Most replies are those of Redis 7.2.

use super::Client;

#[test]
fn transaction_replies_match_redis() {
    let aborted = "-EXECABORT Transaction discarded because of previous errors.";
    let without = "-ERR EXEC without MULTI";
    let conversations: &[&[(&str, &str)]] = &[
        &[("PUBLISH a 1", "+QUEUED"), ("PING", "+QUEUED"), ("EXEC", "*2\r\n:0\r\n+PONG")],
        &[("EXEC", "*0"), ("EXEC", without), ("DISCARD", "-ERR DISCARD without MULTI")],
        &[("PING", "+QUEUED"), ("DISCARD", "+OK"), ("EXEC", without)],
        &[("PING", "+QUEUED"), ("RESET", "+RESET"), ("EXEC", without)],
        &[
            ("MULTI", "-ERR MULTI calls can not be nested"),
            ("WATCH key", "-ERR WATCH inside MULTI is not allowed"),
            ("UNWATCH", "+QUEUED"),
            ("EXEC", "*1\r\n+OK"),
        ],
        &[
            ("PUBLISH a 1", "+QUEUED"),
            ("PUBLISH a", "-ERR wrong number of arguments for 'publish' command"),
            ("PUBLISH a 2", "+QUEUED"),
            ("EXEC", aborted),
            ("PUBLISH a 3", ":0"),
        ],
        &[
            ("PING", "+QUEUED"),
            (
                "EXEC now",
                "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command",
            ),
            ("EXEC", without),
        ],
        // Only the execution checks optional arguments.
        &[
            ("PING a b", "+QUEUED"),
            ("EXEC", "*1\r\n-ERR wrong number of arguments for 'ping' command"),
        ],
    ];
    for conversation in conversations {
        let mut client = Client::new();
        client.assert_reply("MULTI", "+OK\r\n");
        for (command, reply) in *conversation {
            client.assert_reply(command, &format!("{reply}\r\n"));
        }
    }
}

#[test]
fn refused_commands_abort_the_transaction() {
    for command in
        ["SET key value", "NOSUCH", "EVAL return 0", "EVALSHA x 0", "HELLO 3", "CLIENT REPLY OFF"]
    {
        let mut client = Client::new();
        client.command("MULTI");
        client.assert_reply("PUBLISH a 1", "+QUEUED\r\n");
        client.error(command);
        assert!(client.error("EXEC").starts_with("EXECABORT"), "{command}");
        client.assert_reply("PING", "+PONG\r\n");
    }
}

#[test]
fn transaction_has_limits() {
    let payload = "x".repeat(900);
    for (command, queued) in [("PING", 100_000), (&*format!("ECHO {payload}"), 18_000)] {
        let mut client = Client::new();
        client.command("MULTI");
        for _ in 0..queued {
            client.assert_reply(command, "+QUEUED\r\n");
        }
        let refused =
            (0..1_000).any(|_| client.command(command).starts_with(b"-ERR a transaction"));
        assert!(refused, "{command:.4}");
        assert!(client.error("EXEC").starts_with("EXECABORT"));
    }
}

#[test]
fn client_attributes_count_queued_commands() {
    let mut client = Client::new();
    for (command, queued) in [("PING", None), ("MULTI", Some(0)), ("PING", Some(1)), ("EXEC", None)]
    {
        client.command(command);
        assert_eq!(client.session.attributes().queued(), queued, "after {command}");
    }
}
