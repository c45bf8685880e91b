use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use waxwing_base::types::{Namespace, SessionId, Time};

use super::{
    Channel, DONE_TIME, DueAction, FollowResult, INHERITED_DONE_TIME, Knowledge, Leave,
    REFUSED_TIME, REPEAT_FOR, REPEAT_MAX, SeenRecord, StayEnd, StayState, Table,
};

const LINGER: Duration = Duration::from_secs(5);

fn channel(client: u8) -> Channel {
    let client = SessionId([client; 16]);
    Channel { namespace: Namespace::default(), topic: "room:1".into(), client }
}

fn at(ms: u64) -> Time {
    Time::from_millis(ms)
}

fn state(table: &Table, channel: &Channel) -> Option<StayState> {
    table.record(channel).map(|record| record.state)
}

/// The clients and epochs of the calls that are due.
fn leaves(table: &mut Table, now: Time) -> Vec<(u8, u64)> {
    let calls = table.take_due(now, usize::MAX).into_iter().filter_map(|due| match due {
        DueAction::Leave(leave) | DueAction::Inherit(leave) => {
            Some((leave.channel.client.0[0], leave.epoch))
        }
        DueAction::Forget(_) => None,
    });
    calls.collect()
}

/// A table with a client that has joined with epoch 1.
fn joined() -> (Table, Channel) {
    let (mut table, channel) = (Table::default(), channel(1));
    assert!(!table.begin(&channel, 1, Some("ann"), Knowledge::Nothing));
    assert_eq!(state(&table, &channel), Some(StayState::Joining));
    assert!(table.accepted(&channel, 1));
    assert_eq!(state(&table, &channel), Some(StayState::In));
    (table, channel)
}

#[test]
fn end_of_stay_decides_when_leave_is_due() {
    for (was_in, end, expected, next) in [
        (true, StayEnd::Lost, StayState::In, LINGER),
        (true, StayEnd::NotCalled, StayState::In, LINGER),
        (true, StayEnd::Refused, StayState::Left, Duration::ZERO),
        (true, StayEnd::Left, StayState::Left, Duration::ZERO),
        (false, StayEnd::Lost, StayState::Joining, LINGER),
        (false, StayEnd::NotCalled, StayState::Done, REFUSED_TIME),
        (false, StayEnd::Refused, StayState::Done, REFUSED_TIME),
    ] {
        let (mut table, channel) = (Table::default(), channel(1));
        let elsewhere = if was_in { Knowledge::Accepted } else { Knowledge::Nothing };
        assert_eq!(table.begin(&channel, 7, None, elsewhere), was_in);
        assert!(table.end(&channel, 7, end, at(100), LINGER));
        assert_eq!(state(&table, &channel), Some(expected), "{was_in} {end:?}");
        assert_eq!(table.next_due(), Some(at(100) + next), "{was_in} {end:?}");
        assert!(!table.end(&channel, 7, StayEnd::Left, at(100), LINGER), "a stay ends once");
    }
}

#[test]
fn client_that_returns_in_time_continues_its_stay() {
    let (mut table, channel) = joined();
    table.end(&channel, 1, StayEnd::Lost, at(0), LINGER);
    assert_eq!(table.ending().collect::<Vec<_>>(), [(&channel, Some(at(5_000)))]);
    assert!(table.begin(&channel, 2, Some("ann"), Knowledge::Nothing));
    assert!(!table.end(&channel, 1, StayEnd::Left, at(1), LINGER), "an earlier stay");
    assert_eq!(table.next_due(), None);

    table.end(&channel, 2, StayEnd::Lost, at(10), LINGER);
    assert_eq!(leaves(&mut table, at(5_009)), []);
    assert_eq!(leaves(&mut table, at(5_010)), [(1, 2)]);
    assert_eq!(state(&table, &channel), Some(StayState::Left));
    // The handler may have received the `leave`, so this is a new stay.
    assert!(!table.begin(&channel, 3, Some("ann"), Knowledge::Nothing));
    assert!(!table.confirmed(&channel, 2, at(5_020)));
    // If the handler has not received the `leave`, it still considers the client present.
    table.end(&channel, 3, StayEnd::Refused, at(5_030), LINGER);
    assert_eq!(leaves(&mut table, at(5_030)), [(1, 3)]);
}

#[test]
fn leave_waits_as_requested_until_node_stops() {
    let (mut table, channel) = joined();
    table.end(&channel, 1, StayEnd::Left, at(0), LINGER);
    let retry_at = at(0) + Duration::from_secs(60);
    table.not_confirmed(&channel, 1, at(0), retry_at);
    assert_eq!(table.next_due(), Some(retry_at));
    table.end_all(true, at(1));
    assert_eq!(table.next_due(), Some(at(1)));
    table.not_confirmed(&channel, 1, at(1), retry_at);
    table.end_all(true, at(2));
    assert_eq!(table.next_due(), Some(retry_at));
}

#[test]
fn leave_is_repeated_until_it_is_confirmed() {
    let (mut table, channel) = joined();
    table.end(&channel, 1, StayEnd::Left, at(0), LINGER);
    let (mut now, mut count) = (Time::ZERO, 0);
    let mut last = Time::ZERO;
    while now.since(Time::ZERO) < Duration::from_secs(60) {
        let due = table.take_due(now, usize::MAX);
        let leave = Leave {
            channel: channel.clone(),
            epoch: 1,
            user: Some("ann".into()),
            last_call: None,
            since: at(0),
        };
        assert_eq!(due, [DueAction::Leave(leave)]);
        assert_eq!(table.failed(), usize::from(count > 0), "after {count} calls");
        assert!(!table.not_confirmed(&channel, 1, now, now));
        (last, now, count) = (now, table.next_due().unwrap(), count + 1);
    }
    assert!(now.since(last) == REPEAT_MAX && (8..20).contains(&count), "{count}");
    assert!(table.confirmed(&channel, 1, now));
    assert_eq!((table.failed(), state(&table, &channel)), (0, Some(StayState::Done)));
    assert_eq!(table.take_due(now + DONE_TIME, usize::MAX), [DueAction::Forget(channel)]);
    assert_eq!((table.len(), table.next_due()), (0, None));
}

#[test]
fn leave_is_repeated_for_a_day_at_most() {
    let (mut table, channel) = joined();
    table.end(&channel, 1, StayEnd::Left, at(0), LINGER);
    let (mut now, mut count) = (Time::ZERO, 0);
    while let [DueAction::Leave(_)] = table.take_due(now, usize::MAX)[..] {
        let is_given_up = table.not_confirmed(&channel, 1, now, now);
        assert_eq!(is_given_up, now.since(Time::ZERO) >= REPEAT_FOR);
        (now, count) = (table.next_due().unwrap(), count + 1);
    }
    assert!((100..1_000).contains(&count), "{count}");
    assert_eq!(table.len(), 0);
}

#[test]
fn leave_without_result_is_sent_again() {
    let (mut table, channel) = joined();
    table.end(&channel, 1, StayEnd::Left, at(0), LINGER);
    assert_eq!(leaves(&mut table, at(0)), [(1, 1)]);
    assert_eq!(leaves(&mut table, at(9_000)), []);
    assert_eq!(leaves(&mut table, at(20_000)), [(1, 1)]);
}

#[test]
fn one_node_sends_leave_for_dead_node() {
    let (one, two) = (channel(1), channel(2));
    let mut table = Table::default();
    for channel in [&one, &two] {
        table.inherit(channel, 4, None, at(0), Duration::from_secs(1));
        assert_eq!(table.record(channel), None, "the record belongs to a better candidate");
    }
    let elsewhere = SeenRecord { epoch: 4, state: StayState::Left, is_own: false, is_there: true };
    assert_eq!(table.follow(&one, &elsewhere, at(10)), FollowResult::Dropped);
    let due = table.take_due(at(1_000), usize::MAX);
    assert!(matches!(&due[..], [DueAction::Inherit(leave)] if leave.channel == two), "{due:?}");
    table.confirmed(&two, 4, at(1_000));
    assert_eq!(table.next_due(), Some(at(1_000) + INHERITED_DONE_TIME));
    // The client returns, while the others still consider its earlier node dead.
    assert!(!table.begin(&two, 5, None, Knowledge::Nothing));
    table.inherit(&two, 4, None, at(2_000), Duration::ZERO);
    assert_eq!(table.next_due(), None);
}

#[test]
fn later_record_of_other_node_ends_stay() {
    let seen = |epoch, state, is_own| SeenRecord { epoch, state, is_own, is_there: true };
    for (record, expected, left) in [
        // The client has joined on another node.
        (seen(2, StayState::Joining, false), FollowResult::Dropped, None),
        // The other nodes considered this one dead.
        (seen(1, StayState::Left, false), FollowResult::Reported, None),
        (seen(1, StayState::Done, true), FollowResult::Reported, Some(StayState::Done)),
        (seen(1, StayState::Left, true), FollowResult::Reported, Some(StayState::Left)),
        // This node has written the record itself.
        (seen(1, StayState::In, true), FollowResult::Unchanged, Some(StayState::In)),
        (seen(0, StayState::Left, false), FollowResult::Unchanged, Some(StayState::In)),
    ] {
        let (mut table, channel) = joined();
        assert_eq!(table.follow(&channel, &record, at(0)), expected, "{record:?}");
        assert_eq!(state(&table, &channel), left, "{record:?}");
    }
    let (mut table, channel) = joined();
    table.end(&channel, 1, StayEnd::Left, at(0), LINGER);
    let own = seen(1, StayState::Left, true);
    assert_eq!(table.follow(&channel, &own, at(0)), FollowResult::Unchanged);
    assert_eq!(leaves(&mut table, at(0)), [(1, 1)]);
}

/// An event in the life of a client.
#[derive(Debug, Clone)]
enum Step {
    Join {
        is_accepted: bool,
    },
    Lose,
    Leave,
    /// The client joins on another node.
    Move,
    /// Time passes. `answers` shows whether the handler works.
    Wait {
        ms: u64,
        answers: bool,
    },
}

fn step() -> impl Strategy<Value = (u8, Step)> {
    let step = prop_oneof![
        3 => any::<bool>().prop_map(|is_accepted| Step::Join { is_accepted }),
        2 => Just(Step::Lose),
        1 => Just(Step::Leave),
        1 => Just(Step::Move),
        4 => (1_u64..8_000, any::<bool>()).prop_map(|(ms, answers)| Step::Wait { ms, answers }),
    ];
    (0_u8..4, step)
}

/// An application that follows the advice in `docs/handlers.md`.
#[derive(Debug, Default)]
struct Application {
    /// The clients that are present, each with the epoch of its last join.
    clients: BTreeMap<u8, u64>,
    /// The highest epoch of each client's joins.
    joined: BTreeMap<u8, u64>,
}

impl Application {
    fn join(&mut self, client: u8, epoch: u64, is_accepted: bool) {
        self.joined.insert(client, epoch);
        if is_accepted {
            self.clients.insert(client, epoch);
        }
    }

    fn leave(&mut self, client: u8, epoch: u64) {
        if self.joined.get(&client).is_none_or(|joined| *joined <= epoch) {
            self.clients.remove(&client);
        }
    }
}

fn carry_out_due(table: &mut Table, app: &mut Application, now: Time, answers: bool) -> usize {
    let due = leaves(table, now);
    for (client, epoch) in &due {
        if answers {
            app.leave(*client, *epoch);
            table.confirmed(&channel(*client), *epoch, now);
        } else {
            table.not_confirmed(&channel(*client), *epoch, now, now);
        }
    }
    due.len()
}

proptest! {
    #[test]
    fn application_knows_connected_clients(steps in prop::collection::vec(step(), 0..60)) {
        let (mut table, mut app) = (Table::default(), Application::default());
        let (mut now, mut last_epoch) = (Time::ZERO, 0);
        // Clients that are connected, each with the epoch of its stay.
        let mut here: BTreeMap<u8, u64> = BTreeMap::new();
        for (client, step) in steps {
            let channel = channel(client);
            match step {
                Step::Join { is_accepted } => {
                    last_epoch += 1;
                    let returns = table.begin(&channel, last_epoch, None, Knowledge::Nothing);
                    prop_assert!(!returns || app.clients.contains_key(&client));
                    app.join(client, last_epoch, is_accepted);
                    if is_accepted {
                        table.accepted(&channel, last_epoch);
                        here.insert(client, last_epoch);
                    } else {
                        table.end(&channel, last_epoch, StayEnd::Refused, now, LINGER);
                        here.remove(&client);
                    }
                }
                Step::Lose | Step::Leave => {
                    let end = if matches!(step, Step::Lose) { StayEnd::Lost } else { StayEnd::Left };
                    if let Some(epoch) = here.remove(&client) {
                        table.end(&channel, epoch, end, now, LINGER);
                    }
                }
                Step::Move => {
                    last_epoch += 1;
                    let (epoch, state) = (last_epoch, StayState::In);
                    let seen = SeenRecord { epoch, state, is_own: false, is_there: true };
                    table.follow(&channel, &seen, now);
                    here.remove(&client);
                    // The other node sends the application the calls that are due.
                    app.joined.insert(client, epoch);
                    app.clients.remove(&client);
                }
                Step::Wait { ms, answers } => {
                    now = now + Duration::from_millis(ms);
                    carry_out_due(&mut table, &mut app, now, answers);
                }
            }
            let ending = table.ending().count();
            prop_assert!(ending >= table.failed() && ending <= table.len());
        }
        now = now + 2 * LINGER + REPEAT_MAX;
        carry_out_due(&mut table, &mut app, now, true);
        prop_assert_eq!(&app.clients, &here);
        // A confirmed end is not reported again.
        now = now + DONE_TIME;
        prop_assert_eq!(carry_out_due(&mut table, &mut app, now, true), 0);
        prop_assert_eq!((table.len(), table.failed()), (here.len(), 0));
    }
}
