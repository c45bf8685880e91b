//! The report: medians over all rounds, and ratios between the systems.
//!
//! A ratio is the median of the ratios of single rounds. Within a round, the systems run only
//! minutes apart. So other load on the machine affects all of them alike.

use std::collections::BTreeMap;

use clap::ValueEnum as _;
use serde_json::{Value, json};
use waxwing::cli::bench::measure::{format_figure, median};
use waxwing::cli::output::{Mark, Table};

use crate::load::Figures;
use crate::modes::Mode;
use crate::systems::System;

/// The result of one mode on one system in one round.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) round: usize,
    pub(crate) mode: Mode,
    pub(crate) system: System,
    pub(crate) figures: Result<Figures, String>,
}

#[derive(Debug, Default)]
pub(crate) struct Report {
    pub(crate) outcomes: Vec<Outcome>,
}

impl Report {
    pub(crate) fn failures(&self) -> impl Iterator<Item = (&Outcome, &String)> {
        self.outcomes.iter().filter_map(|outcome| Some((outcome, outcome.figures.as_ref().err()?)))
    }

    fn values(&self, mode: Mode, system: System, figure: &str) -> BTreeMap<usize, f64> {
        let of = |outcome: &&Outcome| outcome.mode == mode && outcome.system == system;
        let value =
            |outcome: &Outcome| Some((outcome.round, *outcome.figures.as_ref().ok()?.get(figure)?));
        self.outcomes.iter().filter(of).filter_map(value).collect()
    }

    fn median(&self, mode: Mode, system: System, figure: &str) -> Option<f64> {
        median_of(self.values(mode, system, figure).into_values())
    }

    /// Median ratio of `system` to `other`.
    fn ratio(&self, mode: Mode, system: System, other: System, figure: &str) -> Option<f64> {
        let others = self.values(mode, other, figure);
        let ours = self.values(mode, system, figure);
        median_of(ours.into_iter().filter_map(|(round, value)| {
            others.get(&round).filter(|other| **other > 0.0).map(|other| value / other)
        }))
    }

    fn systems(&self) -> Vec<System> {
        let ran = |system: &System| self.outcomes.iter().any(|o| o.system == *system);
        System::ALL.into_iter().filter(ran).collect()
    }

    fn modes(&self) -> Vec<Mode> {
        Mode::value_variants()
            .iter()
            .copied()
            .filter(|m| self.outcomes.iter().any(|o| o.mode == *m))
            .collect()
    }

    /// Returns a table of medians, with the ratios of the first system to the others.
    pub(crate) fn table(&self) -> Table {
        let systems = self.systems();
        let mut head = vec!["MODE".to_owned(), "FIGURE".to_owned()];
        head.extend(systems.iter().map(|system| system.name().to_uppercase()));
        head.extend(systems.iter().skip(1).map(|other| format!("/{}", other.name())));
        let mut table = Table::new(&head);
        for mode in self.modes() {
            for figure in mode.figures() {
                let mut cells = vec![mode.name(), (*figure).to_owned()];
                let medians = systems.iter().map(|system| self.median(mode, *system, figure));
                cells.extend(medians.map(format_figure));
                let others = systems.iter().skip(1);
                let ratios = others.map(|other| self.ratio(mode, systems[0], *other, figure));
                cells.extend(ratios.map(format_figure));
                table.row(cells, Mark::Plain);
            }
        }
        table
    }

    pub(crate) fn json(&self, about: &Value) -> Value {
        let systems = self.systems();
        let mut modes = serde_json::Map::new();
        for mode in self.modes() {
            let mut figures = serde_json::Map::new();
            for figure in mode.figures() {
                let medians: serde_json::Map<_, _> = systems
                    .iter()
                    .map(|s| (s.name().to_owned(), json!(self.median(mode, *s, figure))))
                    .collect();
                let ratios: serde_json::Map<_, _> = systems
                    .iter()
                    .skip(1)
                    .map(|s| (s.name().to_owned(), json!(self.ratio(mode, systems[0], *s, figure))))
                    .collect();
                figures.insert(
                    (*figure).to_owned(),
                    json!({ "medians": medians, "ratio_to": ratios }),
                );
            }
            modes.insert(mode.name(), Value::Object(figures));
        }
        let runs: Vec<_> = self.outcomes.iter().map(Outcome::json).collect();
        json!({ "about": about, "modes": modes, "runs": runs })
    }
}

impl Outcome {
    fn json(&self) -> Value {
        let (round, mode, system) = (self.round, self.mode.name(), self.system.name());
        match &self.figures {
            Ok(figures) => {
                json!({ "round": round, "mode": mode, "system": system, "figures": figures })
            }
            Err(error) => json!({ "round": round, "mode": mode, "system": system, "error": error }),
        }
    }
}

fn median_of(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    (!values.is_empty()).then(|| median(&values))
}

#[cfg(test)]
mod tests {
    use super::{Outcome, Report};
    use crate::load::Figures;
    use crate::modes::Mode;
    use crate::systems::System;

    fn report(runs: &[(usize, System, f64)]) -> Report {
        let outcomes = runs.iter().map(|(round, system, value)| Outcome {
            round: *round,
            mode: Mode::Fanout,
            system: *system,
            figures: Ok(Figures::from([("last_ms", *value)])),
        });
        Report { outcomes: outcomes.collect() }
    }

    #[test]
    fn ratio_compares_values_of_one_round() {
        use System::{Redis, Waxwing};
        let report = report(&[
            (0, Waxwing, 50.0),
            (0, Redis, 100.0),
            (1, Waxwing, 300.0),
            (1, Redis, 600.0),
            (2, Waxwing, 80.0),
        ]);
        assert_eq!(report.ratio(Mode::Fanout, Waxwing, Redis, "last_ms"), Some(0.5));
        assert_eq!(report.median(Mode::Fanout, Waxwing, "last_ms"), Some(80.0));
    }
}
