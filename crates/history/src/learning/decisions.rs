//! Decides what the subscribers of this node need of an ended start that a peer has named.

use waxwing_base::types::Time;
use waxwing_pubsub::history::progress::LateStart;

/// What the nodes together know of the start.
#[derive(Debug, Clone, Copy)]
pub(super) struct EndedStart {
    /// The generation that counts. 0 if no copy has counted.
    pub(super) counting: u64,
    /// The last number of its log. `None` if no live node has a version of it.
    pub(super) upto: Option<u64>,
    pub(super) ended_at: Time,
    /// Only latest values are left of its messages, and new positions may omit it.
    pub(super) is_old: bool,
}

/// What this node knew before.
#[derive(Debug, Clone, Copy)]
pub(super) struct Knowledge {
    /// False until the first meeting is over, because joins wait for it.
    pub(super) has_positions: bool,
    pub(super) is_followed: bool,
    /// This node has followed the start until it was old.
    pub(super) is_forgotten: bool,
    /// The reads of this node have reported it if the log was missing.
    pub(super) is_listed: bool,
    /// The start is older than this node, whose first meeting had witnesses. So they have named it
    /// unless they had forgotten it.
    pub(super) would_be_listed: bool,
    /// When this node began.
    pub(super) began: Time,
}

/// The numbers are the last ones of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Treatment {
    Ignore,
    /// The messages are older than all subscriptions.
    Skip(u64),
    /// The subscribers read the log, or receive a gap if it is gone.
    ReadAll(LateStart),
    /// They read what follows the end that they know.
    ReadEnd(u64),
}

pub(super) fn treat(start: EndedStart, known: Knowledge) -> Treatment {
    let EndedStart { counting, upto, ended_at, is_old } = start;
    let is_forgotten = known.is_forgotten || known.would_be_listed && !known.is_listed;
    let read_all =
        Treatment::ReadAll(if is_forgotten { LateStart::Forgotten } else { LateStart::Missed });
    let treatment = match upto {
        Some(upto) if !known.has_positions && !is_old => Treatment::Skip(upto),
        _ if !known.has_positions => Treatment::Ignore,
        Some(upto) if known.is_followed => Treatment::ReadEnd(upto),
        // A restore gives a forgotten start a new end.
        Some(_) if !is_old => read_all,
        _ if known.is_followed || known.is_forgotten => Treatment::Ignore,
        Some(_) if ended_at > known.began => read_all,
        None if counting > 0 && !is_old && !known.is_listed => read_all,
        Some(_) | None => Treatment::Ignore,
    };
    debug_assert!(
        !known.has_positions || !matches!(treatment, Treatment::Skip(_)),
        "a position passes messages that no subscriber has read"
    );
    treatment
}

#[cfg(test)]
mod tests {
    use super::LateStart::{Forgotten, Missed};
    use super::Treatment::{Ignore, ReadAll, ReadEnd, Skip};
    use super::*;

    #[test]
    fn unknown_start_is_read_or_reported() {
        let [before, began, after] = [1, 2, 3].map(Time::from_millis);
        let found = EndedStart { counting: 2, upto: Some(7), ended_at: after, is_old: false };
        let (lost, old) =
            (EndedStart { upto: None, ..found }, EndedStart { is_old: true, ..found });
        let unknown = Knowledge {
            has_positions: true,
            is_followed: false,
            is_forgotten: false,
            is_listed: false,
            would_be_listed: false,
            began,
        };
        let starting = Knowledge { has_positions: false, ..unknown };
        let followed = Knowledge { is_followed: true, ..unknown };
        let forgotten = Knowledge { is_forgotten: true, ..unknown };
        let unnamed = Knowledge { would_be_listed: true, ..unknown };
        let listed = Knowledge { is_listed: true, ..unnamed };
        for (start, known, expected) in [
            (found, starting, Skip(7)),
            (old, starting, Ignore),
            (found, followed, ReadEnd(7)),
            (lost, followed, Ignore),
            (found, unknown, ReadAll(Missed)),
            (found, listed, ReadAll(Missed)),
            (found, forgotten, ReadAll(Forgotten)),
            (found, unnamed, ReadAll(Forgotten)),
            (EndedStart { ended_at: before, ..found }, unknown, ReadAll(Missed)),
            (lost, unknown, ReadAll(Missed)),
            (lost, listed, Ignore),
            (EndedStart { counting: 0, ..lost }, unknown, Ignore),
            (EndedStart { is_old: true, ..lost }, unknown, Ignore),
            (old, unknown, ReadAll(Missed)),
            (old, forgotten, Ignore),
            (EndedStart { ended_at: before, ..old }, unknown, Ignore),
        ] {
            assert_eq!(treat(start, known), expected, "{start:?}, {known:?}");
        }
    }
}
