//! The results that no round has stored yet.
//!
//! Invariant: the results with one ticket stay in their order, because each may need the previous
//! one to start its event.

use std::borrow::Cow;
use std::collections::HashSet;

use crate::calls::{Outcome, Ticket};

#[derive(Debug, Default)]
pub(super) struct Results {
    waiting: Vec<(Ticket, Outcome)>,
    /// Results whose effects wait for a lock. They are stored again with the next extension.
    postponed: Vec<(Ticket, Outcome)>,
}

/// The arrays of `waxwing.results`.
pub(super) type Columns<'a> =
    (Vec<i64>, Vec<&'a str>, Vec<&'static str>, Vec<Option<Cow<'a, str>>>);

impl Results {
    pub(super) const fn waiting(&self) -> usize {
        self.waiting.len()
    }

    pub(super) const fn postponed(&self) -> usize {
        self.postponed.len()
    }

    pub(super) fn add(&mut self, ticket: Ticket, outcome: Outcome) {
        let is_postponed = self.postponed.iter().any(|(it, _)| it.text == ticket.text);
        let results = if is_postponed { &mut self.postponed } else { &mut self.waiting };
        let Outcome::Run(answers) = outcome else { return results.push((ticket, outcome)) };
        let earlier = results.iter_mut().find_map(|(of, it)| match it {
            Outcome::Run(it) if it.next == Some(ticket.job) && of.text == ticket.text => Some(it),
            _ => None,
        });
        match earlier {
            Some(earlier) => earlier.append(answers),
            None => results.push((ticket, Outcome::Run(answers))),
        }
    }

    pub(super) fn retry_postponed(&mut self) {
        self.waiting.append(&mut self.postponed);
    }

    /// The waiting results, and an extension for each of the `running` tickets.
    pub(super) fn columns<'a>(&'a self, running: impl Iterator<Item = &'a Ticket>) -> Columns<'a> {
        let mut columns = Columns::default();
        let waiting = self.waiting.iter().map(|(ticket, outcome)| (ticket, outcome));
        for (ticket, outcome) in waiting.chain(running.map(|it| (it, &Outcome::Running))) {
            let rows = outcome.rows(ticket.job).into_iter();
            columns.extend(rows.map(|(job, name, detail)| (job, &*ticket.text, name, detail)));
        }
        columns
    }

    /// Whether the waiting results may add messages or jobs. The database reports that for runs.
    pub(super) fn may_have_effects(&self) -> bool {
        self.waiting
            .iter()
            .any(|(_, it)| !matches!(it, Outcome::Done(_) | Outcome::Run(_) | Outcome::Unseen))
    }

    /// Forgets the results that a round has stored. `refused` has the ticket and the first event of
    /// each refused run. Returns the place and the last event of those that run again.
    pub(super) fn settle(
        &mut self,
        postponed: &HashSet<String>,
        refused: &[(String, i64)],
    ) -> Vec<(usize, i64)> {
        let mut repeated = Vec::new();
        for (ticket, outcome) in std::mem::take(&mut self.waiting) {
            match (refused.iter().position(|(text, _)| *text == ticket.text), outcome) {
                (Some(at), Outcome::Run(answers)) if refused[at].1 == ticket.job => {
                    let (parts, last) = answers.divide(&ticket);
                    self.waiting.extend(parts);
                    repeated.extend(last.map(|last| (at, last)));
                }
                (Some(_), outcome) => self.waiting.push((ticket, outcome)),
                (None, outcome) if postponed.contains(&ticket.text) => {
                    self.postponed.push((ticket, outcome));
                }
                (None, _) => {}
            }
        }
        repeated
    }
}
