//! Which steps of CI run for a change.

use std::{env, fs, process};

use crate::changes;
use crate::ci::plan::Plan;
use crate::ci::steps::STEPS;
use crate::ci::{CiStep, When};
use crate::shell::{Run as _, command};
use crate::workspace::{names_in, root};

fn names(plan: &Plan, is_wanted: impl Fn(&CiStep) -> bool) -> String {
    let steps = plan.steps.iter().filter(|it| is_wanted(it));
    steps.map(|it| it.name).collect::<Vec<_>>().join(" ")
}

#[test]
fn gate_adds_only_steps_of_changed_scripts() {
    for (file, has_passed, wanted) in [
        ("crates/router/src/lib.rs", false, ""),
        ("Cargo.lock", false, ""),
        ("clients/python/pyproject.toml", false, "contract"),
        ("crates/client/src/lib.rs", false, "rust-gateway contract gateways"),
        ("scripts/checks/upgrade.py", false, "latest-program upgrade"),
        ("scripts/checks/upgrade.py", true, ""),
    ] {
        let plan = Plan::gate(&[file.to_owned()], |_| has_passed);
        assert_eq!(names(&plan, |it| it.when != When::Gate), wanted, "{file}");
        assert_eq!(plan.steps.iter().filter(|it| it.when == When::Gate).count(), 16);
    }
}

/// On two slow processors, each of these builds takes a third of the gate's 90 minutes.
#[test]
fn gate_builds_no_optimized_program() {
    let own_scripts = STEPS.iter().filter_map(|step| match step.when {
        When::Changed(own) => Some(own.split(' ').map(str::to_owned)),
        _ => None,
    });
    let plan = Plan::gate(&own_scripts.flatten().collect::<Vec<_>>(), |_| false);
    assert_eq!(names(&plan, |it| it.name.starts_with("optimized-")), "");
}

#[test]
fn continued_run_has_remaining_steps_and_needs() {
    assert_eq!(Plan::full(|_| false).steps.len(), STEPS.len());
    let remaining = Plan::full(|step| step.name != "seeds");
    assert_eq!(names(&remaining, |_| true), "build optimized-simulation seeds");
    assert_eq!(names(&Plan::named(&["seeds"]), |_| true), "build optimized-simulation seeds");
}

#[test]
fn release_checks_the_packaged_program() {
    let wanted =
        "contract troubles packages latest-clients rollback upgrade database-upgrade requests";
    assert_eq!(names(&Plan::release(|_| false), |it| it.is_packaged), wanted);
    let wanted = "apt pip npm build latest-program optimized-program build-packages upgrade";
    assert_eq!(names(&Plan::release(|step| step.name != "upgrade"), |_| true), wanted);
}

#[test]
fn slow_steps_have_scripts_and_table_rows() {
    let contributing = fs::read_to_string(root().join("CONTRIBUTING.md")).unwrap();
    for step in STEPS.iter().filter(|it| it.when != When::Gate && it.when != When::Needed) {
        assert!(contributing.contains(&format!("`{}`", step.name)), "no row for {}", step.name);
        let When::Changed(own) = step.when else { continue };
        for path in own.split(' ') {
            let (folder, start) = path.rsplit_once('/').unwrap();
            let names = names_in(&root().join(folder)).unwrap();
            assert!(names.iter().any(|name| name.starts_with(start)), "{}: {path}", step.name);
        }
    }
}

#[test]
fn change_with_git_is_difference_or_last_day() {
    const COMMIT: &str = r#"commit() {
        touch "$1" && git add . && git -c user.name=test -c user.email=test@localhost commit -qm "$1"
    }"#;
    let folder = env::temp_dir().join(format!("waxwing-xtask-{}.git", process::id()));
    fs::create_dir(&folder).unwrap();
    for (script, wanted) in [
        ("true", ""),
        ("git init -qb main; export GIT_COMMITTER_DATE=2020-01-01T00:00; commit old", ""),
        ("commit first; commit 'zweite Änderung'", "zweite Änderung,first"),
        ("git update-ref refs/remotes/origin/main HEAD; commit unpushed", "unpushed"),
        ("git mv old moved; touch untracked", "moved,old,unpushed,untracked"),
    ] {
        let mut shell = command("sh -ec");
        shell.arg(format!("{COMMIT}\n{script}")).env("GIT_CONFIG_GLOBAL", "/dev/null");
        shell.current_dir(&folder).run().unwrap();
        let changed = changes::recent(&folder).unwrap().join(",");
        assert_eq!(changed, wanted, "{script}");
    }
    fs::remove_dir_all(folder).unwrap();
}
