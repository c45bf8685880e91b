//! The table lists every metric, and the page shows every metric of the table.

use super::*;

/// Reads the names from the source, because Rust can't list a module's constants.
fn constants() -> Vec<&'static str> {
    let source = include_str!("../metrics.rs");
    let body = source.split_once("pub mod names {").unwrap().1.split_once("\n}").unwrap().0;
    body.split('"').skip(1).step_by(2).collect()
}

#[test]
fn table_lists_every_name() {
    let mut constants = constants();
    let mut table: Vec<_> = TABLE.iter().map(|metric| metric.name).collect();
    assert!(constants.len() > 20, "too few names found in the source: {constants:?}");
    constants.sort_unstable();
    table.sort_unstable();
    assert_eq!(constants, table);
}

#[test]
fn names_labels_and_help_follow_conventions() {
    let labels = [
        "front",
        "peer",
        "reason",
        "kind",
        "limit",
        "task",
        "direction",
        "state",
        "version",
        "tenant",
        "action",
        "code",
        "severity",
        "queue",
        "port",
        "guard",
        "result",
    ];
    for metric in TABLE {
        assert!(metric.name.starts_with("waxwing_"), "{metric:?}");
        assert_eq!(metric.name.ends_with("_total"), metric.kind == Kind::Counter, "{metric:?}");
        assert!(metric.kind != Kind::Histogram || metric.name.ends_with("_seconds"), "{metric:?}");
        assert!(metric.labels.iter().all(|label| labels.contains(label)), "{metric:?}");
        assert!(metric.help.ends_with('.') && !metric.help.contains('\n'), "{metric:?}");
    }
}

#[test]
fn page_shows_each_metric_once() {
    let exporter = Exporter::install();
    let page = exporter.render(|| metrics::gauge!(names::TOPICS).set(3.0), |_| true);
    for metric in TABLE {
        let head = format!("# TYPE {} {}\n", metric.name, metric.kind.as_str());
        assert_eq!(page.matches(&head).count(), 1, "{head}\n{page}");
        assert!(page.contains(&format!("# HELP {} {}\n", metric.name, metric.help)), "{page}");
    }
    assert!(page.contains("waxwing_subscribe_unconfirmed_total 0\n"), "{page}");
    #[cfg(target_os = "linux")]
    for name in ["process_cpu_seconds_total", "process_resident_memory_bytes", "process_open_fds"] {
        assert!(page.contains(&format!("\n{name} ")), "{name}\n{page}");
    }
}

#[test]
fn nodes_in_one_process_share_counters() {
    let first = Exporter::install();
    let second = Exporter::install();
    let counter = "waxwing_test_of_sharing_total";
    metrics::counter!(counter).increment(2);
    for exporter in [&first, &second] {
        let page = exporter.render(|| (), |_| true);
        assert!(page.contains(&format!("{counter} 2\n")), "{page}");
        assert!(page.contains("nodes share this process"), "{page}");
    }
}

#[test]
fn histograms_have_the_configured_buckets() {
    let exporter = Exporter::install();
    metrics::histogram!(names::SUBSCRIBE_CONFIRM).record(0.003);
    exporter.upkeep();
    let page = exporter.render(|| (), |_| true);
    assert!(page.contains("waxwing_subscribe_confirm_seconds_bucket{le=\"0.005\"}"), "{page}");
}

#[test]
fn series_of_departed_peers_vanish() {
    let exporter = Exporter::install();
    for peer in ["here", "gone"] {
        metrics::counter!(names::LINK_BYTES, "peer" => peer, "direction" => "in").increment(1);
        metrics::histogram!(names::PROBE, "peer" => peer).record(0.003);
        metrics::gauge!(names::LINK_UP, "peer" => peer).set(1.0);
    }
    let page = exporter.render(|| (), |peer| peer == "here");
    assert!(page.contains("waxwing_link_up{peer=\"here\"} 1\n"), "{page}");
    assert!(!page.contains("\"gone\""), "{page}");
    for metric in TABLE {
        assert!(!metric.labels.iter().skip(1).any(|label| *label == "peer"), "{metric:?}");
    }
}
