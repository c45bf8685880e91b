//! Checks that each problem of the status can fire one of the alerts in `scripts/deploy`.

use waxwing_runtime::problem_codes::{PROBLEM_CODES, ProblemCode};

const RULES: &str = include_str!("../scripts/deploy/alerts.yml");

/// Problems whose alerts read another metric.
const BY_OTHER_METRIC: [(&str, &str); 8] = [
    ("certificate_expiring", "WaxwingCertificateNearItsEnd"),
    ("control_no_quorum", "WaxwingNoQuorum"),
    ("database_failing", "WaxwingDatabaseDown"),
    ("disk_full", "WaxwingDiskFull"),
    ("insecure", "WaxwingInsecure"),
    ("link_down", "WaxwingLinkDown"),
    ("memory_short", "WaxwingMemoryShort"),
    ("slow_sessions", "WaxwingSlowSessions"),
];

/// Whether a matcher such as `code!~"a|b"` selects the problem.
fn selects(matcher: &str, problem: &ProblemCode) -> bool {
    let (label, values) = matcher.trim_end_matches('"').split_once('"').unwrap_or_default();
    let own = if label.starts_with("code") { problem.name } else { problem.severity.as_str() };
    values.split('|').any(|value| value == own) != label.contains('!')
}

#[test]
fn each_problem_fires_exactly_one_alert() {
    let expressions = RULES.lines().filter(|line| line.ends_with("> 0"));
    let selectors: Vec<_> = expressions
        .filter_map(|line| line.split_once("waxwing_problems{")?.1.split('}').next())
        .collect();
    for problem in PROBLEM_CODES {
        let own = selectors.iter().filter(|it| it.split(',').all(|it| selects(it, problem)));
        let others = BY_OTHER_METRIC.iter().filter(|(code, alert)| {
            *code == problem.name && RULES.contains(&format!("alert: {alert}\n"))
        });
        assert_eq!(own.count() + others.count(), 1, "the alerts of {}", problem.name);
    }
}
