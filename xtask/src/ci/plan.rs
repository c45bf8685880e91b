//! Decides which steps a run has.
//!
//! Invariant: a plan has all steps that its steps need, and a reason for each step that it omits.

use std::collections::BTreeMap;
use std::time::Duration;

use super::steps::STEPS;
use super::{CiStep, When};

const PASSED: &str = "they have passed before";
const SWEPT: &str = "they have run before; each seed that failed then needs a scenario";
const ONLY_FULL: &str = "`.ci/run --full` runs them";

/// The gate starts no slow step after this time. On two slow processors, the longest one then still
/// ends within the gate's 90 minutes.
const LAST_START: Duration = Duration::from_mins(50);

/// The steps that a release runs on the program in its packages.
const PACKAGED: &str =
    "packages contract troubles upgrade database-upgrade rollback latest-clients requests";
/// The steps that those need. They always run, because the recording uses their output.
const RELEASE_TOOLS: &[&str] = &["build", "pip", "npm", "latest-program", "build-packages"];

#[derive(Default)]
pub(crate) struct Plan {
    pub(crate) steps: Vec<CiStep>,
    /// The names of all other steps, by the reason why they don't run.
    pub(super) left_out: BTreeMap<&'static str, Vec<&'static str>>,
    /// The time after which no slow step starts.
    pub(crate) last_start: Option<Duration>,
}

impl Plan {
    /// `omit` returns the reason to leave out a step that no other one needs.
    fn of(steps: &[CiStep], omit: impl Fn(&CiStep) -> Option<&'static str>) -> Self {
        let mut plan = Self::default();
        for step in steps.iter().rev() {
            let is_needed = plan.steps.iter().any(|it| it.needs.contains(&step.name));
            match omit(step).filter(|_| !is_needed) {
                Some(reason) => plan.left_out.entry(reason).or_default().insert(0, step.name),
                None => plan.steps.insert(0, *step),
            }
        }
        plan
    }

    /// The gate for a change of these files.
    pub(crate) fn gate(files: &[String], has_passed: impl Fn(&CiStep) -> bool) -> Self {
        let plan = Self::of(STEPS, |step| match step.when {
            When::Gate => None,
            _ if files.iter().any(|it| step.owns(it)) => has_passed(step).then_some(PASSED),
            _ => Some(ONLY_FULL),
        });
        Self { last_start: Some(LAST_START), ..plan }
    }

    pub(crate) fn full(has_passed: impl Fn(&CiStep) -> bool) -> Self {
        Self::of(STEPS, |step| match step.when {
            When::Needed => Some("no step needs them"),
            When::Sweep => has_passed(step).then_some(SWEPT),
            _ => has_passed(step).then_some(PASSED),
        })
    }

    pub(crate) fn release(has_passed: impl Fn(&CiStep) -> bool) -> Self {
        let packaged = |step: &CiStep| {
            let is_packaged = PACKAGED.split(' ').any(|name| name == step.name);
            if is_packaged { CiStep { is_packaged, needs: RELEASE_TOOLS, ..*step } } else { *step }
        };
        Self::of(&STEPS.iter().map(packaged).collect::<Vec<_>>(), |step| match step.when {
            _ if RELEASE_TOOLS.contains(&step.name) => None,
            when if when == When::Gate || step.is_packaged => has_passed(step).then_some(PASSED),
            _ => Some(ONLY_FULL),
        })
    }

    pub(crate) fn named(names: &[&str]) -> Self {
        let steps = Self::of(STEPS, |step| (!names.contains(&step.name)).then_some("")).steps;
        Self { steps, ..Self::default() }
    }
}
