//! Which steps of CI run for a change.

use std::{env, fs, process};

use crate::changes;
use crate::ci::steps::STEPS;
use crate::ci::{Plan, When, paths};
use crate::shell::{Run as _, command};
use crate::workspace::{names_in, root};

fn slow_steps(files: Option<&[String]>) -> Vec<&'static str> {
    let steps = Plan::new(files, |_| false).steps.into_iter();
    steps.filter(|step| step.when != When::Always).map(|step| step.name).collect()
}

#[test]
fn changed_file_adds_its_slow_steps() {
    let all = slow_steps(None);
    assert!(all.contains(&"upgrade") && !all.contains(&"long-simulation"), "{all:?}");
    let of_file = |file: &str| slow_steps(Some(&[file.to_owned()]));
    for (file, wanted) in [
        ("docs/cli.md", &[][..]),
        ("Dockerfile", &["balancer", "handlers", "deployment", "containers"]),
        ("crates/store/src/lib.rs", &all),
        ("Cargo.lock", &all),
        ("testdata/app-variable.json", &all),
        (
            "testdata/released/0.1.0-abc/facts.json",
            &["latest-program", "latest-clients", "untidy", "upgrade", "database-upgrade"],
        ),
    ] {
        assert_eq!(of_file(file), wanted, "{file}");
    }
    let of_client = of_file("clients/python/pyproject.toml");
    assert!(of_client.contains(&"untidy") && !of_client.contains(&"upgrade"), "{of_client:?}");
}

#[test]
fn earlier_pass_skips_only_slow_steps() {
    let steps = Plan::new(None, |step| step.name != "upgrade").steps;
    let (quick, slow): (Vec<_>, Vec<_>) = steps.into_iter().partition(|it| it.when == When::Always);
    assert_eq!(quick.len(), STEPS.iter().filter(|it| it.when == When::Always).count());
    assert_eq!(slow.iter().map(|it| it.name).collect::<Vec<_>>(), ["latest-program", "upgrade"]);
}

#[test]
fn continued_run_has_remaining_steps_and_their_needs() {
    let names = |plan: Plan| plan.steps.iter().map(|it| it.name).collect::<Vec<_>>();
    assert_eq!(names(Plan::remaining(|_| false)).len(), STEPS.len());
    let remaining = Plan::remaining(|step| step.name != "viewers");
    assert_eq!(names(remaining), ["apt", "pip", "build", "viewers"]);
}

#[test]
fn named_step_adds_the_steps_it_needs() {
    let steps = Plan::with_needs(vec!["seeds"]).steps;
    let names: Vec<_> = steps.iter().map(|it| it.name).collect();
    assert_eq!(names, ["apt", "build", "tests", "seeds"]);
}

#[test]
fn each_path_of_a_step_exists() {
    for step in STEPS {
        let When::Changed(own) = step.when else { continue };
        for path in own.iter().chain([&paths::ALL_STEPS]).flat_map(|list| list.split(' ')) {
            let (folder, start) = path.rsplit_once('/').unwrap_or(("", path));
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
        ("true", None),
        ("git init -qb main; export GIT_COMMITTER_DATE=2020-01-01T00:00; commit old", Some("")),
        ("commit first; commit 'zweite Änderung'", Some("zweite Änderung,first")),
        ("git update-ref refs/remotes/origin/main HEAD; commit unpushed", Some("unpushed")),
        ("git mv old moved; touch untracked", Some("moved,old,unpushed,untracked")),
    ] {
        let mut shell = command("sh -ec");
        shell.arg(format!("{COMMIT}\n{script}")).env("GIT_CONFIG_GLOBAL", "/dev/null");
        shell.current_dir(&folder).run().unwrap();
        let changed = changes::recent(&folder).unwrap().map(|files| files.join(","));
        assert_eq!(changed.as_deref(), wanted, "{script}");
    }
    fs::remove_dir_all(folder).unwrap();
}
