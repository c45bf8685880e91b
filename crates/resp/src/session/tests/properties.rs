//! Tests of the session with generated commands: the number of replies, and the counts of
//! subscriptions.

use proptest::prelude::*;

use super::Client;
use crate::replies::{Reply, encode_command, replies};
use crate::session::Kind;

#[derive(Debug, Clone)]
enum Op {
    Subscribe(Kind, Vec<u8>),
    Unsubscribe(Kind, Vec<u8>),
}

fn op() -> impl Strategy<Value = Op> {
    let kind = || prop_oneof![Just(Kind::Channel), Just(Kind::Pattern), Just(Kind::Sharded)];
    let names = || prop::collection::vec(b'a'..b'e', 0..4);
    prop_oneof![
        (kind(), names()).prop_map(|(kind, names)| Op::Subscribe(kind, names)),
        (kind(), names()).prop_map(|(kind, names)| Op::Unsubscribe(kind, names)),
    ]
}

proptest! {
    #[test]
    fn acknowledgements_count_current_subscriptions(ops in prop::collection::vec(op(), 0..40), three in any::<bool>()) {
        let mut client = Client::new();
        if three {
            client.command("HELLO 3");
        }
        for op in ops {
            let (verb, kind, names) = match &op {
                Op::Subscribe(kind, names) => ("subscribe", *kind, names),
                Op::Unsubscribe(kind, names) => ("unsubscribe", *kind, names),
            };
            let letter = ["", "p", "s"][kind as usize];
            let name = format!("{letter}{verb}");
            let mut command: Vec<&[u8]> = vec![name.as_bytes()];
            command.extend(names.chunks(1));
            let received = replies(&client.send(&encode_command(&command)));
            if verb == "subscribe" && names.is_empty() {
                prop_assert!(matches!(&received[..], [Reply::Error(_)]));
                continue;
            }
            if !names.is_empty() {
                prop_assert_eq!(received.len(), names.len());
            }
            let [channels, patterns, sharded] = client.names.each_ref().map(|names| names.len() as i64);
            let count = if kind == Kind::Sharded { sharded } else { channels + patterns };
            let last = received.last().unwrap();
            let (Reply::Array(parts) | Reply::Push(parts)) = last else { panic!("{last:?}") };
            prop_assert_eq!(matches!(last, Reply::Push(_)), three);
            prop_assert_eq!(&parts[0], &Reply::Bulk(name.as_bytes().to_vec()));
            prop_assert_eq!(&parts[2], &Reply::Integer(count));
        }
    }

    #[test]
    fn every_command_has_one_reply(arguments in prop::collection::vec("[a-z0-9*]{0,8}|client|list|pubsub|numsub|hello|auth|3|kill|id|on|reset|info|command|docs", 1..6)) {
        let arguments: Vec<&[u8]> = arguments.iter().map(|text| text.as_bytes()).collect();
        let mut client = Client::new();
        let received = replies(&client.send(&encode_command(&arguments)));
        let is_pubsub = arguments[0].ends_with(b"subscribe");
        let is_muted = arguments.len() > 2 && arguments[0] == b"client" && arguments[1] == b"reply";
        prop_assert!(received.len() == 1 || is_pubsub || is_muted, "{:?}", received);
    }
}
