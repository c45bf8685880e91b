//! The simplest possible model: all claims that were ever received, and the successor of each
//! withdrawn claim.

use std::collections::{BTreeMap, BTreeSet};

use waxwing_base::types::Replica;

use super::super::super::{Claim, Delta, Dot, NO_SESSION};
use super::histories::Listed;

#[derive(Debug, Default)]
pub(super) struct Naive {
    claims: BTreeMap<Dot, Claim>,
    withdrawn: BTreeMap<Dot, Option<Dot>>,
    received: BTreeMap<Replica, u64>,
}

impl Naive {
    pub(super) fn receive(&mut self, delta: &Delta) {
        let dot = |counter| Dot { actor: delta.replica.clone(), counter };
        for entry in &delta.adds {
            self.claims.insert(dot(entry.counter), entry.claim.clone());
        }
        for removal in &delta.removes {
            self.withdrawn.insert(dot(removal.counter), removal.because.clone());
        }
        let received = self.received.entry(delta.replica.clone()).or_default();
        *received = delta.to.max(*received);
    }

    fn has_received(&self, dot: &Dot) -> bool {
        self.received.get(&dot.actor).is_some_and(|to| *to >= dot.counter)
    }

    /// A withdrawn claim stays until its successor has been received. If the successor was removed
    /// unseen, the next successor in the chain counts. A later claim of the same presence always
    /// replaces the earlier claim of its replica.
    fn stays(&self, dot: &Dot) -> bool {
        let name = |claim: &Claim| (claim.key().to_owned(), claim.id().to_owned());
        let later = |(other, claim): (&Dot, &Claim)| {
            other.actor == dot.actor
                && other.counter > dot.counter
                && self.claims.get(dot).is_some_and(|this| name(this) == name(claim))
        };
        if self.claims.iter().any(later) {
            return false;
        }
        let Some(because) = self.withdrawn.get(dot) else { return true };
        let mut next = because.as_ref();
        while let Some(successor) = next {
            if !self.has_received(successor) {
                return true;
            }
            if self.claims.contains_key(successor) {
                return false;
            }
            next = self.withdrawn.get(successor).and_then(Option::as_ref);
        }
        false
    }

    /// For each session, the claim of its latest attachment with the highest number. Its content
    /// comes from the session's latest request.
    pub(super) fn list(&self) -> BTreeSet<Listed> {
        type Claims<'a> = Vec<(&'a Dot, &'a Claim)>;
        let mut presences: BTreeMap<(&str, &str), Claims<'_>> = BTreeMap::new();
        for (dot, claim) in self.claims.iter().filter(|(dot, _)| self.stays(dot)) {
            presences.entry((claim.key(), claim.id())).or_default().push((dot, claim));
        }
        let shows = |((key, id), claims): ((&str, &str), Claims<'_>)| {
            let sessions: BTreeSet<_> = claims.iter().map(|(_, claim)| claim.session()).collect();
            let of = |session| claims.iter().filter(move |(_, claim)| claim.session() == session);
            let latest = |session| {
                let rank = |(dot, claim): &&(&Dot, &Claim)| {
                    (claim.epoch(), claim.number(), dot.actor.clone())
                };
                of(session).max_by_key(rank).copied()
            };
            let winners = sessions.into_iter().filter_map(latest);
            let winner = winners.max_by_key(|(dot, claim)| {
                (claim.session() != NO_SESSION, claim.number(), dot.actor.clone())
            });
            let (dot, winner) = winner.expect("every presence has a claim");
            let request = |claim: &Claim| match claim.session() {
                // Different sessions had a released presence, so the revision that all nodes show
                // counts.
                NO_SESSION => (0, i128::from(claim.revision())),
                _ => {
                    let own = i128::from(claim.revision()) - i128::from(claim.base());
                    (claim.requested().epoch, own)
                }
            };
            let later = of(winner.session()).filter(|(_, one)| request(one) > request(winner));
            let rank = |(dot, claim): &&(&Dot, &Claim)| {
                (request(claim), claim.epoch(), claim.number(), dot.actor.clone())
            };
            let content = later.max_by_key(rank).map_or(winner, |(_, one)| one);
            Listed {
                key: key.to_owned(),
                id: id.to_owned(),
                meta: content.meta().to_vec(),
                session: winner.session(),
                node: dot.actor.name.to_string(),
            }
        };
        presences.into_iter().map(shows).collect()
    }
}
