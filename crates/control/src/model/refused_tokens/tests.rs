//! Tests of the stored removals.

use waxwing_rights::refused::Removed;

use super::{LISTS_NAME, ListError, REFUSED_TOKENS, Removal, encode};
use crate::model::records::QuotaRecord;
use crate::model::state::Touched;
use crate::model::{Answer, Batch, Change, Command, ControlState, GroupId};

/// Also compares the index with that of a member that has received a snapshot.
fn apply(state: &mut ControlState, changes: Vec<Change>) -> Touched {
    let commands = changes.into_iter().map(|change| Command { by: "test".into(), change });
    let applied = state.apply(&Batch { at_ms: 0, commands: commands.collect() });
    let is_done = |answer: &Answer| matches!(answer, Answer::Done { .. });
    assert!(applied.answers.0.iter().all(is_done), "{:?}", applied.answers);
    assert_eq!(ControlState::from_snapshot(&state.to_snapshot().unwrap()).as_ref(), Ok(&*state));
    applied.touched
}

fn state_with(namespaces: &[&str]) -> ControlState {
    let mut changes =
        vec![Change::Bootstrap { group: GroupId([1; 16]), at_s: 1 }, Change::UseFormat(2)];
    let create = |name: &&str| Change::CreateNamespace {
        name: (*name).into(),
        quota: QuotaRecord::default(),
    };
    changes.extend(namespaces.iter().map(create));
    let mut state = ControlState::default();
    apply(&mut state, changes);
    state
}

/// Refuses tokens from before second 10, until second 100.
fn removal(namespace: &str, user: &str, topic: Option<&str>) -> Removal {
    let (namespace, user, topic) = (namespace.into(), user.into(), topic.map(Into::into));
    Removal { namespace, user, topic, before_s: 10, until_s: 100 }
}

fn remove(state: &mut ControlState, removal: &Removal, now_s: u64) -> Touched {
    let changes = state.changes_for(removal, &|name| name == removal.namespace, now_s).unwrap();
    apply(state, changes)
}

fn set(name: &str, field: u16, value: Vec<u8>) -> Vec<Change> {
    let (name, value) = (name.into(), Some(value.into()));
    vec![Change::SetNamespaceField { name, field, value, expected: None, what: "".into() }]
}

#[test]
fn removal_refuses_earlier_tokens_and_changes_no_namespace() {
    for namespaces in [&[][..], &["other"], &["*"]] {
        let mut state = state_with(namespaces);
        for (user, topic) in [("ann", Some("a")), ("bob", Some("a")), ("bob", None)] {
            let removal = removal("acme", user, topic);
            assert!(!state.has_removal(&removal, 9));
            let touched = remove(&mut state, &removal, 9);
            assert!(state.has_removal(&removal, 9) && touched.access.is_empty());
            assert_eq!(touched.users, [("acme".into(), user.into())].into());
        }
        assert!(state.namespaces().map(|(name, _)| name).eq(namespaces.iter().copied()));
        let nowhere = || Removed::From(Vec::new());
        for (namespace, user, issued_s, now_s, expected) in [
            ("acme", "ann", Some(9), 99, Removed::From(vec!["a".into()])),
            ("acme", "ann", None, 99, Removed::From(vec!["a".into()])),
            ("acme", "ann", Some(10), 99, nowhere()),
            ("acme", "bob", Some(9), 99, Removed::Everywhere),
            ("acme", "bob", None, 99, Removed::Everywhere),
            ("acme", "bob", Some(9), 100, nowhere()),
            ("shop", "bob", Some(9), 99, nowhere()),
        ] {
            assert_eq!(state.removed(namespace, user, issued_s, now_s), expected, "{user}");
        }
    }
}

#[test]
fn later_removal_shortens_no_refusal() {
    let (mut state, first) = (state_with(&[]), removal("acme", "ann", None));
    remove(&mut state, &first, 9);
    remove(&mut state, &Removal { before_s: 20, until_s: 50, ..first.clone() }, 19);
    remove(&mut state, &Removal { before_s: 5, ..first }, 4);
    assert_eq!(state.removed("acme", "ann", Some(19), 99), Removed::Everywhere);
}

#[test]
fn full_list_has_room_after_its_entries_expire() {
    let new = Removal { until_s: 200, ..removal("acme", "ann", None) };
    // Each entry has about 1,080 bytes.
    for (of, entries, has_room) in [
        ("acme", 11, true),
        ("acme", 12, false),
        ("acme-2", 12, true),
        ("acme-2", 14, false),
        ("shop", 12, true),
        ("shop", 16, false),
    ] {
        let user = |n| format!("{n:1024}");
        let list: Vec<_> = (0..entries).map(|n| removal(of, &user(n), None).stored()).collect();
        let mut state = state_with(&[]);
        apply(&mut state, set(LISTS_NAME, new.field(), encode(&list)));
        let expected = if has_room { Ok(()) } else { Err(ListError::Full) };
        assert_eq!(
            state.changes_for(&new, &|name| name.starts_with("acme"), 99).map(drop),
            expected,
            "{entries} of {of}"
        );
        remove(&mut state, &new, 100);
        assert_eq!(state.index.refusals.0.values().flatten().count(), 1);
    }
}

#[test]
fn lists_have_room_for_the_documented_number() {
    let mut lens = std::collections::HashMap::<u16, usize>::new();
    for n in 0..75_000 {
        let (user, topic) = (format!("{n:036}"), format!("{n:022}"));
        let times = Removal { before_s: 2e9 as u64, until_s: 2e9 as u64, ..removal("", "", None) };
        let removal = Removal { namespace: "tenant-700".into(), user, topic: Some(topic), ..times };
        *lens.entry(removal.field()).or_default() += encode(&removal.stored()).len() + 1;
    }
    assert!(lens.values().all(|len| *len < super::NAMESPACE_LEN_MAX));
}

#[test]
fn removals_in_the_field_of_a_namespace_apply() {
    let mut state = state_with(&["acme"]);
    let stored = br#"[{"device":"d1"},{"user":"ann","before_s":11,"until_s":500,"why":"spam"}]"#;
    apply(&mut state, set("acme", REFUSED_TOKENS, stored.into()));
    assert_eq!(state.removed("acme", "ann", Some(10), 20), Removed::Everywhere);
    apply(&mut state, vec![Change::DeleteNamespace { name: "acme".into(), contents: false }]);
    assert!(!state.has_removals());
}
