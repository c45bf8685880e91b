//! Compares the table with a simple model.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_router::{SessionKnown, SessionMoved};

use super::session;
use crate::sessions::decisions::{AttachmentId, Hello, Input, OVERLAP, Output, Sessions};

/// A model of one session: plain fields without an index.
#[derive(Debug, Clone, Default)]
struct SessionModel {
    epoch: u64,
    linger_ms: u64,
    current: Option<u64>,
    older: Option<(u64, Time)>,
    lingers_until: Option<Time>,
}

#[derive(Debug, Clone, Copy)]
enum Location {
    Here,
    /// Only an older attachment is left here.
    Elsewhere,
}

impl SessionModel {
    fn location(&self) -> Location {
        let here = self.current.is_some() || self.lingers_until.is_some();
        if here { Location::Here } else { Location::Elsewhere }
    }
}

#[derive(Debug, Default)]
struct Model {
    sessions: BTreeMap<u8, SessionModel>,
}

impl Model {
    fn attached(&self) -> usize {
        let of = |session: &SessionModel| {
            usize::from(session.current.is_some()) + usize::from(session.older.is_some())
        };
        self.sessions.values().map(of).sum()
    }

    fn hello(&mut self, id: u8, attachment: u64, epoch: u64, overlap: bool, ms: u64, now: Time) {
        let session = self.sessions.entry(id).or_default();
        match (overlap, session.current) {
            (true, Some(current)) => session.older = Some((current, now + OVERLAP)),
            (true, None) => {}
            (false, _) => session.older = None,
        }
        session.epoch = session.epoch.max(epoch) + 1;
        session.current = Some(attachment);
        session.lingers_until = None;
        session.linger_ms = ms;
    }

    fn lost(&mut self, attachment: u64, now: Time) {
        for session in self.sessions.values_mut() {
            if session.older.is_some_and(|(older, _)| older == attachment) {
                session.older = None;
            }
            if session.current == Some(attachment) {
                session.current = None;
                session.lingers_until = Some(now + Duration::from_millis(session.linger_ms));
            }
        }
        self.sessions.retain(|_, session| {
            let over = session.lingers_until.is_some() && session.linger_ms == 0;
            !over && Self::exists(session)
        });
    }

    fn bye(&mut self, attachment: u64, keep: bool, now: Time) {
        if keep {
            return self.lost(attachment, now);
        }
        self.sessions.retain(|_, session| session.current != Some(attachment));
        self.lost(attachment, now);
    }

    fn moved(&mut self, id: u8, epoch: u64, overlap: bool, ended: bool, now: Time) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        if ended && epoch >= session.epoch {
            self.sessions.remove(&id);
        } else if !ended && epoch > session.epoch {
            session.epoch = epoch;
            session.lingers_until = None;
            match (overlap, session.current.take()) {
                (true, Some(current)) => session.older = Some((current, now + OVERLAP)),
                (true, None) => {}
                (false, _) => session.older = None,
            }
            self.sessions.retain(|_, session| Self::exists(session));
        }
    }

    fn advance(&mut self, now: Time) {
        for session in self.sessions.values_mut() {
            session.older = session.older.filter(|(_, until)| now < *until);
        }
        self.sessions.retain(|_, session| {
            session.lingers_until.is_none_or(|until| now < until) && Self::exists(session)
        });
    }

    fn exists(session: &SessionModel) -> bool {
        session.current.is_some() || session.older.is_some() || session.lingers_until.is_some()
    }
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Hello { id: u8, epoch: u64, overlap: bool, ms: u64, fresh: bool },
    Lost(u8),
    Bye(u8, bool),
    Moved { id: u8, epoch: u64, overlap: bool, ended: bool },
    Kill(u8),
    Advance(u64),
}

fn step() -> impl Strategy<Value = Step> {
    let id = 0..3_u8;
    prop_oneof![
        4 => (id.clone(), 0..6_u64, any::<bool>(), prop_oneof![Just(0), Just(3_000), Just(20_000)])
            .prop_map(|(id, epoch, overlap, ms)| Step::Hello { id, epoch, overlap, ms, fresh: false }),
        2 => id.clone().prop_map(|id| Step::Hello { id, epoch: 0, overlap: false, ms: 0, fresh: true }),
        2 => any::<u8>().prop_map(Step::Lost),
        2 => (any::<u8>(), any::<bool>()).prop_map(|(n, keep)| Step::Bye(n, keep)),
        2 => (id.clone(), 0..12_u64, any::<bool>(), any::<bool>())
            .prop_map(|(id, epoch, overlap, ended)| Step::Moved { id, epoch, overlap, ended }),
        1 => id.prop_map(Step::Kill),
        3 => prop_oneof![Just(1_000), Just(5_000), Just(12_000)].prop_map(Step::Advance),
    ]
}

/// The open attachments, if all outputs are carried out.
#[derive(Debug, Default)]
struct Attachments {
    open: Vec<AttachmentId>,
    receive_only: Vec<AttachmentId>,
    /// The sessions of all attachments, in the order of their ids, which begin with 1.
    sessions: Vec<SessionId>,
}

impl Attachments {
    fn session_of(&self, attachment: AttachmentId) -> SessionId {
        self.sessions[attachment.0 as usize - 1]
    }

    fn apply(&mut self, outputs: &[Output]) {
        for output in outputs {
            match output {
                Output::Close { attachment, .. } => {
                    let at = self.open.iter().position(|open| open == attachment);
                    self.open.remove(at.expect("an attachment is open when it is closed"));
                }
                Output::ReceiveOnly(attachment) => self.receive_only.push(*attachment),
                _ => {}
            }
        }
    }
}

fn check(steps: &[Step]) {
    let (mut table, mut model, mut attachments) =
        (Sessions::default(), Model::default(), Attachments::default());
    let mut now = Time::from_millis(1);
    let mut next = 0_u64;
    for step in steps {
        let was: [Option<Location>; 3] =
            std::array::from_fn(|id| model.sessions.get(&(id as u8)).map(SessionModel::location));
        let pick = |attachments: &Attachments, n: u8| {
            (!attachments.open.is_empty())
                .then(|| attachments.open[usize::from(n) % attachments.open.len()])
        };
        let input = match *step {
            Step::Hello { id, epoch, overlap, ms, fresh } => {
                next += 1;
                model.hello(id, next, epoch, overlap, ms, now);
                attachments.open.push(AttachmentId(next));
                attachments.sessions.push(session(id));
                Input::Hello(Hello {
                    session: session(id),
                    namespace: Namespace::default(),
                    attachment: AttachmentId(next),
                    epoch,
                    linger: Duration::from_millis(ms),
                    overlap,
                    fresh,
                })
            }
            Step::Lost(n) => {
                let Some(attachment) = pick(&attachments, n) else { continue };
                attachments.open.retain(|open| *open != attachment);
                model.lost(attachment.0, now);
                Input::Lost { session: attachments.session_of(attachment), attachment }
            }
            Step::Bye(n, keep_session) => {
                let Some(attachment) = pick(&attachments, n) else { continue };
                attachments.open.retain(|open| *open != attachment);
                model.bye(attachment.0, keep_session, now);
                let session = attachments.session_of(attachment);
                Input::Bye { session, attachment, keep_session }
            }
            Step::Moved { id, epoch, overlap, ended } => {
                model.moved(id, epoch, overlap, ended, now);
                Input::Moved(SessionMoved { session: session(id), epoch, overlap, ended })
            }
            Step::Kill(id) => {
                model.sessions.remove(&id);
                Input::Kill { session: session(id) }
            }
            Step::Advance(ms) => {
                now = now + Duration::from_millis(ms);
                model.advance(now);
                Input::Tick { lingering_max: 100 }
            }
        };
        let outputs = table.handle(input, now);
        attachments.apply(&outputs);
        for id in 0..3 {
            let is = model.sessions.contains_key(&id);
            let over = match (*step, was[usize::from(id)]) {
                (Step::Kill(killed), was) if killed == id => was.is_some(),
                (Step::Moved { id: moved, ended, .. }, was) if moved == id => {
                    ended && (was.is_none() || !is)
                }
                (_, Some(Location::Here)) => !is,
                _ => false,
            };
            let is_end = |output: &&Output| matches!(output, Output::Ended { session: ended, .. } if *ended == session(id));
            let ends = outputs.iter().filter(is_end);
            assert_eq!(ends.count(), usize::from(over), "{step:?}: ends of session {id}");
        }
        for output in &outputs {
            if let Output::QueryPeers { attachment, moved } = *output {
                let (session, known) = (moved.session, SessionKnown::default());
                let answered = Input::Answered { session, attachment, known, random: 0 };
                attachments.apply(&table.handle(answered, now));
            }
        }

        for id in 0..3 {
            let expected = model.sessions.get(&id);
            let view = table.view(session(id));
            assert_eq!(view.is_some(), expected.is_some(), "{step:?}: session {id}");
            let (Some(expected), Some(view)) = (expected, view) else { continue };
            assert_eq!(view.epoch, expected.epoch, "{step:?}: epoch of {id}");
            assert_eq!(view.attachment, expected.current.map(AttachmentId), "{step:?}: current");
            assert_eq!(
                view.older,
                expected.older.map(|(id, _)| AttachmentId(id)),
                "{step:?}: older"
            );
            assert_eq!(view.lingering, expected.lingers_until.is_some(), "{step:?}: lingering");
            if let Some(older) = view.older {
                assert!(
                    attachments.receive_only.contains(&older),
                    "{step:?}: the older one only receives"
                );
            }
        }
        assert_eq!(table.attached(), model.attached(), "{step:?}");
        assert_eq!(attachments.open.len(), model.attached(), "{step:?}: what is open");
    }
}

proptest! {
    #[test]
    fn table_matches_model(steps in prop::collection::vec(step(), 1..60)) {
        check(&steps);
    }
}
