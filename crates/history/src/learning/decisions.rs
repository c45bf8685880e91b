//! Decides what the subscribers of this node need of an ended start that a peer has named.

use waxwing_base::types::Time;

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
    /// The positions of this node have the start, or have had it.
    pub(super) has_followed: bool,
    /// The reads of this node have reported it if the log was missing.
    pub(super) is_listed: bool,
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
    ReadAll,
    /// They read what follows the end that they know.
    ReadEnd(u64),
}

pub(super) fn treat(start: EndedStart, known: Knowledge) -> Treatment {
    let EndedStart { counting, upto, ended_at, is_old } = start;
    let was_missed = ended_at > known.began;
    let treatment = match upto {
        Some(upto) if !known.has_positions && !is_old => Treatment::Skip(upto),
        _ if !known.has_positions => Treatment::Ignore,
        Some(upto) if known.has_followed => Treatment::ReadEnd(upto),
        _ if known.has_followed => Treatment::Ignore,
        Some(_) if !is_old || was_missed => Treatment::ReadAll,
        None if was_missed && counting > 0 && !is_old && !known.is_listed => Treatment::ReadAll,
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
    use super::Treatment::{Ignore, ReadAll, ReadEnd, Skip};
    use super::*;

    #[test]
    fn unknown_start_is_read_or_reported() {
        let [before, began, after] = [1, 2, 3].map(Time::from_millis);
        let found = EndedStart { counting: 2, upto: Some(7), ended_at: after, is_old: false };
        let (lost, old) =
            (EndedStart { upto: None, ..found }, EndedStart { is_old: true, ..found });
        let unknown =
            Knowledge { has_positions: true, has_followed: false, is_listed: false, began };
        let starting = Knowledge { has_positions: false, ..unknown };
        let followed = Knowledge { has_followed: true, ..unknown };
        let listed = Knowledge { is_listed: true, ..unknown };
        for (start, known, expected) in [
            (found, starting, Skip(7)),
            (old, starting, Ignore),
            (found, followed, ReadEnd(7)),
            (lost, followed, Ignore),
            (found, unknown, ReadAll),
            (found, listed, ReadAll),
            (EndedStart { ended_at: before, ..found }, unknown, ReadAll),
            (lost, unknown, ReadAll),
            (lost, listed, Ignore),
            (EndedStart { counting: 0, ..lost }, unknown, Ignore),
            (EndedStart { ended_at: before, ..lost }, unknown, Ignore),
            (old, unknown, ReadAll),
            (EndedStart { ended_at: before, ..old }, unknown, Ignore),
        ] {
            assert_eq!(treat(start, known), expected, "{start:?}, {known:?}");
        }
    }
}
