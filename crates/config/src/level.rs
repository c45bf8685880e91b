//! Parses log levels and filters, more strictly than the filter library.

use tracing_subscriber::EnvFilter;

use super::unknown::closest;
use super::value::quoted;

const LEVELS: [&str; 6] = ["error", "warn", "info", "debug", "trace", "off"];
const LEVEL_LEN_MAX: usize = 1024;

/// Parses a level or filter. An error contains what to write. The library would read `inof` as a
/// module name and then log nothing.
pub fn parse_level(level: &str) -> Result<EnvFilter, String> {
    if LEVEL_LEN_MAX < level.len() {
        return Err(format!("is longer than {LEVEL_LEN_MAX} bytes; write a shorter filter"));
    }
    if level.trim().is_empty() {
        return Err(format!("is empty; must be one of {}", LEVELS[..5].join(", ")));
    }
    for part in level.split(',') {
        let part = part.trim();
        let name = part.rsplit_once('=').map_or(part, |(_, level)| level);
        if part.ends_with(']') || LEVELS.iter().any(|known| known.eq_ignore_ascii_case(name)) {
            continue;
        }
        return Err(match closest(name, LEVELS.into_iter()) {
            Some(meant) => format!("is {}; did you mean {meant}?", quoted(name)),
            None => format!(
                "is {}; must be one of {}, or a filter such as \"info,waxwing::link=debug\"",
                quoted(name),
                LEVELS[..5].join(", ")
            ),
        });
    }
    let filter = EnvFilter::try_new(level).map_err(|_| {
        format!("is {}; must be a filter such as \"info,waxwing::link=debug\"", quoted(level))
    })?;
    // openraft logs each of its steps. `control` logs the important ones itself.
    let is_named = level.contains("openraft") || level.trim().eq_ignore_ascii_case("off");
    Ok(match "openraft=off".parse() {
        Ok(quiet) if !is_named => filter.add_directive(quiet),
        _ => filter,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_and_filters_are_checked() {
        for valid in
            ["info", "WARN", "off", "info,waxwing::link=debug", "waxwing[session{id=1}]=trace,warn"]
        {
            assert_eq!(parse_level(valid).err(), None, "{valid}");
        }
        for (wrong, expected) in [
            ("inof", "did you mean info?"),
            ("", "is empty"),
            ("loud", "must be one of error"),
            ("info,waxwing=laud", "must be one of"),
            ("waxwing", "must be one of"),
            ("a[=info", "must be a filter"),
        ] {
            let what = parse_level(wrong).expect_err(wrong);
            assert!(what.contains(expected), "{wrong}: {what}");
        }
        assert!(parse_level(&"info,".repeat(400)).is_err());
        for (level, is_quiet) in [("info", true), ("openraft=debug", false), ("off", false)] {
            let filter = parse_level(level).expect("a valid level").to_string();
            assert_eq!(filter.contains("openraft=off"), is_quiet, "{filter}");
        }
    }
}
