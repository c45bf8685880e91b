//! Compares the state machine with a naive model on generated histories.
//!
//! - Answers and leases are the same, and tokens rise.
//! - Members that apply the same commands have the same bytes, however the commands are batched,
//!   and also after a snapshot.

use proptest::prelude::{ProptestConfig, any, prop, prop_assert, prop_assert_eq, proptest};

use super::super::command::{Due, SessionReport, SessionStatus};
use super::super::records::QuotaRecord;
use super::naive::Naive;
use super::*;

fn cases() -> ProptestConfig {
    let few = std::env::var_os("PROPTEST_CASES").is_none();
    let all = ProptestConfig::default();
    ProptestConfig { cases: if few { 128 } else { all.cases }, ..all }
}

const NAMES: [&str; 2] = ["acme", "shop"];

/// Generates a command. The few names and members make commands collide. Tokens and versions are
/// current ones, or almost.
fn generate(random: [u8; 6], naive: &Naive) -> Change {
    let [kind, who, what, epoch, place, near] = random;
    let namespace: Box<str> = NAMES[usize::from(what) % 2].into();
    let key =
        LeaseKey { namespace: namespace.clone(), name: ["x", "y"][usize::from(near) % 2].into() };
    let existing = naive.leases.iter().find(|lease| lease.key == key);
    let token =
        existing.map_or(FIRST_TOKEN, |lease| lease.token) - u64::from(near.is_multiple_of(7));
    let version =
        existing.map_or(0, |lease| lease.version).saturating_sub(u64::from(near.is_multiple_of(5)));
    let member = at(["a", "b"][usize::from(place) % 2], u64::from(place / 2 % 2));
    let epoch = u64::from(epoch % 4);
    let owner = match who % 4 {
        3 => Owner::Alone { id: [1 + who / 4 % 2; 16] },
        who => session(who, epoch, member.clone()),
    };
    let holder = existing.map_or(owner.id(), |lease| lease.owner.id());
    let owner_id = if who.is_multiple_of(5) { owner.id() } else { holder };
    let sessions = |what| {
        let report =
            SessionReport { session: SessionId([who % 4; 16]), epoch, at: member.clone(), what };
        Change::Sessions(vec![report])
    };
    match kind % 18 {
        0 => Change::CreateNamespace { name: namespace, quota: QuotaRecord::default() },
        1 => Change::UpdateNamespace {
            name: namespace,
            quota: QuotaRecord { sessions: Some(epoch), ..QuotaRecord::default() },
            expected: who.is_multiple_of(2).then_some(u64::from(near % 8)),
        },
        2 => Change::DeleteNamespace { name: namespace, contents: who.is_multiple_of(2) },
        3 => Change::CreateKey(super::key(["k", "l"][usize::from(near) % 2], &namespace)),
        4 => Change::RevokeKey { id: ["k", "l"][usize::from(near) % 2].into() },
        5..=8 => {
            let note = "".into();
            Change::Acquire(Acquire { lease: key, owner, ttl_ms: 1_000 + epoch, note })
        }
        9 => Change::Renew { lease: key, owner: owner_id, token, ttl_ms: None },
        10 => Change::Release { lease: key, owner: owner_id, token },
        11 => Change::Expire(vec![Due { lease: key, token, version }]),
        12 => sessions(SessionStatus::Attached),
        13 => sessions(SessionStatus::Lost),
        14 => sessions(SessionStatus::Ended),
        15 => Change::UseFormat(2),
        16 => Change::SetNamespaceField {
            name: namespace,
            field: [1, 900][usize::from(near) % 2],
            value: (!place.is_multiple_of(3)).then(|| vec![near; usize::from(place)].into()),
            expected: who.is_multiple_of(2).then_some(epoch),
            what: "changed a field".into(),
        },
        _ => Change::MemberLost(member),
    }
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn state_machine_matches_the_naive_model(history in prop::collection::vec(any::<[u8; 6]>(), 0..120)) {
        let (mut state, mut naive) = (bootstrapped(), Naive::default());
        let mut last = 0;
        for random in history {
            let change = generate(random, &naive);
            let given = naive.given.len();
            let expected = naive.apply(&change, FIRST_TOKEN);
            let answer = apply(&mut state, change.clone());
            prop_assert_eq!(&answer, &expected, "{:?}", change);
            if naive.given.len() > given
                && let Answer::Granted { token, .. } = answer
            {
                prop_assert!(token > last);
                last = token;
            }
            prop_assert_eq!(state.leases().count(), naive.leases.len());
            for lease in &naive.leases {
                let actual = state.lease(&lease.key).expect("the lease of the naive model");
                prop_assert_eq!((actual.token, actual.version), (lease.token, lease.version));
                prop_assert_eq!((&actual.owner, actual.state), (&lease.owner, lease.held()));
            }
        }
    }

    #[test]
    fn members_with_equal_logs_have_equal_bytes(
        history in prop::collection::vec((any::<[u8; 6]>(), 0_u8..4), 0..80),
    ) {
        let (mut one, mut other, mut naive) = (bootstrapped(), bootstrapped(), Naive::default());
        let mut answers = (Vec::new(), Vec::new());
        let mut waiting = Vec::new();
        for (random, cut) in history {
            let change = generate(random, &naive);
            naive.apply(&change, FIRST_TOKEN);
            waiting.push(Command { by: "test".into(), change });
            if cut > 0 {
                continue;
            }
            let batch = Batch { at_ms: 9, commands: std::mem::take(&mut waiting) };
            answers.0.extend(one.apply(&batch).answers.0);
            for command in batch.commands {
                answers.1.extend(other.apply(&Batch { at_ms: 9, commands: vec![command] }).answers.0);
            }
            prop_assert_eq!(&answers.0, &answers.1);
            let bytes = one.to_snapshot().unwrap();
            prop_assert_eq!(&bytes, &other.to_snapshot().unwrap());
            other = ControlState::from_snapshot(&bytes).unwrap();
            prop_assert_eq!(&one, &other);
        }
    }
}
