//! Prints measured times to stderr and appends them as JSON to the file in `WAXWING_FIGURES`.
//! `scripts/bench/measurements/presence.py` reads them.

use std::io::Write;
use std::time::Duration;

#[expect(clippy::print_stderr, reason = "shows what a test measured")]
pub fn record_time(name: &str, time: Duration) {
    let value = time.as_secs_f64();
    eprintln!("figure: {name} = {value:.3} s");
    let Some(path) = std::env::var_os("WAXWING_FIGURES") else { return };
    let line = serde_json::json!({ "name": name, "value": value, "unit": "s" });
    let file = std::fs::OpenOptions::new().create(true).append(true).open(path);
    if let Err(error) = file.and_then(|mut file| writeln!(file, "{line}")) {
        eprintln!("can't write figure {name} to the file in WAXWING_FIGURES: {error}");
    }
}
