//! Fields of namespaces, and the formats of the state.

use std::collections::BTreeMap;

use super::super::bounds::FIELD_LEN_MAX;
use super::super::command::{Refusal, format_of};
use super::super::fields::Field;
use super::super::index::Index;
use super::super::records::QuotaRecord;
use super::*;
use crate::codec::{Kind, verify};

fn create(name: &str) -> Change {
    Change::CreateNamespace { name: name.into(), quota: QuotaRecord::default() }
}

/// A change of field 900, which no version knows.
fn set(name: &str, value: Option<&[u8]>, expected: Option<u64>) -> Change {
    let value = value.map(Into::into);
    Change::SetNamespaceField { name: name.into(), field: 900, value, expected, what: "x".into() }
}

#[test]
fn unknown_field_lives_as_long_as_namespace() {
    let mut state = bootstrapped();
    apply(&mut state, create("acme"));
    let early = apply(&mut state, set("acme", Some(&[1]), None));
    assert!(matches!(early, Answer::Refused(Refusal::Invalid(_))), "{early:?}");
    assert_eq!(state.format(), 1);
    assert_eq!(apply(&mut state, Change::UseFormat(2)), Answer::Done { revision: 1 });
    assert_eq!(
        apply(&mut state, set("acme", Some(&[7, 0, 255]), Some(1))),
        Answer::Done { revision: 2 }
    );
    state = ControlState::from_snapshot(&state.to_snapshot().unwrap()).unwrap();
    assert_eq!((state.format(), state.field("acme", 900)), (2, Some(&[7, 0, 255][..])));
    let outdated = Answer::Refused(Refusal::OtherRevision { revision: 2 });
    assert_eq!(apply(&mut state, set("acme", None, Some(1))), outdated);
    apply(&mut state, Change::DeleteNamespace { name: "acme".into(), contents: false });
    assert_eq!(state.field("acme", 900), None);
    let deleted = Answer::Refused(Refusal::OtherRevision { revision: 0 });
    assert_eq!(apply(&mut state, set("acme", Some(&[1]), Some(2))), deleted);
    apply(&mut state, create("shop"));
    assert_eq!(apply(&mut state, set("acme", None, None)), Answer::Refused(Refusal::NoNamespace));
    let long = vec![0; FIELD_LEN_MAX + 1];
    let refused = apply(&mut state, set("shop", Some(&long), None));
    assert!(matches!(refused, Answer::Refused(Refusal::Invalid(_))), "{refused:?}");
}

#[test]
fn only_new_commands_need_a_newer_format() {
    let format = |changes: Vec<Change>| {
        let command = |change| Command { by: "test".into(), change };
        format_of(&changes.into_iter().map(command).collect::<Vec<_>>())
    };
    assert_eq!(format(Vec::new()), 1);
    assert_eq!(format(vec![create("acme"), acquire("x", session(1, 1, at("a", 1)))]), 1);
    assert_eq!(format(vec![create("acme"), set("acme", None, None)]), 2);
    assert_eq!(format(vec![Change::UseFormat(2)]), 2);
    // This version could neither write nor read such an entry.
    assert_eq!(format(vec![Change::UseFormat(3)]), Kind::Entry.newest() + 1);
    let mut state = bootstrapped();
    let unknown = apply(&mut state, Change::UseFormat(3));
    assert!(matches!(unknown, Answer::Refused(Refusal::Invalid(_))), "{unknown:?}");
}

#[test]
fn format_2_is_format_1_and_the_fields() {
    let mut state = bootstrapped();
    apply(&mut state, create("acme"));
    let first = state.to_snapshot().unwrap();
    let unknown = Field { revision: 1, value: vec![7, 0, 255].into() };
    state.fields = Some(BTreeMap::from([("acme".into(), BTreeMap::from([(900, unknown)]))]));
    state.index = Index::of(&state);
    let second = state.to_snapshot().unwrap();
    let (first_format, first_payload) = verify(Kind::State, &first).unwrap();
    let (second_format, second_payload) = verify(Kind::State, &second).unwrap();
    assert_eq!((first_format, second_format), (1, 2));
    assert!(second_payload.starts_with(first_payload));
    assert_eq!(ControlState::from_snapshot(&second).unwrap(), state);
    assert_eq!(ControlState::from_snapshot(&first).unwrap().fields, None);
}
