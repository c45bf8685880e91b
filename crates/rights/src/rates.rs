//! Text format of rates: `100/s`, `100/s burst 500`, `1MiB/s`, `unlimited`.

use super::bucket::Rate;

const UNITS: [(&str, u64); 7] = [
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("GB", 1_000_000_000),
    ("MB", 1_000_000),
    ("KB", 1_000),
    ("B", 1),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RateUnit {
    Messages,
    Bytes,
}

const ZERO_RATE: &str =
    "a rate and its burst must be greater than 0; to forbid publishing, remove the right";

/// Returns `None` for an unlimited rate. The default burst is the amount of one second.
pub fn parse(text: &str, counted: RateUnit) -> Result<Option<Rate>, String> {
    let text = text.trim();
    if text == "unlimited" {
        return Ok(None);
    }
    let wrong = || match counted {
        RateUnit::Messages => {
            "invalid rate; give messages as \"100/s\", \"100/s burst 500\" or \"unlimited\""
                .to_owned()
        }
        RateUnit::Bytes => {
            "invalid rate; give bytes as \"1MiB/s\", \"1MiB/s burst 8MiB\" or \"unlimited\""
                .to_owned()
        }
    };
    let (rate, burst) = match text.split_once("burst") {
        Some((rate, burst)) => (rate.trim_end(), Some(burst)),
        None => (text, None),
    };
    let rate = rate.strip_suffix("/s").unwrap_or(rate);
    let per_second = amount(rate, counted).ok_or_else(wrong)?;
    let burst = burst.map(|burst| amount(burst, counted).ok_or_else(wrong)).transpose()?;
    let burst = burst.unwrap_or(per_second);
    if per_second == 0 || burst == 0 {
        return Err(ZERO_RATE.to_owned());
    }
    Ok(Some(Rate { per_second, burst }))
}

/// Formats a rate as `parse` reads it.
pub fn to_text(rate: Option<Rate>, counted: RateUnit) -> String {
    let Some(Rate { per_second, burst }) = rate else { return "unlimited".to_owned() };
    if burst == per_second {
        return format!("{}/s", show(per_second, counted));
    }
    format!("{}/s burst {}", show(per_second, counted), show(burst, counted))
}

fn amount(text: &str, counted: RateUnit) -> Option<u64> {
    let text = text.trim();
    let digits = text.find(|c: char| !(c.is_ascii_digit() || c == '_')).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let number: u64 = number.replace('_', "").parse().ok()?;
    let factor = match (unit.trim(), counted) {
        ("", _) => 1,
        (_, RateUnit::Messages) => return None,
        (unit, RateUnit::Bytes) => {
            UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit)).map(|(_, by)| *by)?
        }
    };
    number.checked_mul(factor)
}

/// Uses the largest unit that leaves no remainder.
fn show(number: u64, counted: RateUnit) -> String {
    let unit = UNITS[..3].iter().find(|(_, by)| number > 0 && number.is_multiple_of(*by));
    match (counted, unit) {
        (RateUnit::Bytes, Some((name, by))) => format!("{}{name}", number / by),
        (RateUnit::Bytes, None) => format!("{number}B"),
        (RateUnit::Messages, _) => number.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::bucket::Rate;
    use super::{RateUnit, parse, to_text};

    #[test]
    fn formatted_rates_parse_to_same_rate() {
        let rate = |per_second, burst| Some(Rate { per_second, burst });
        for (text, counted, rate, formatted) in [
            ("100/s", RateUnit::Messages, rate(100, 100), "100/s"),
            (" 1_000/s burst 5000 ", RateUnit::Messages, rate(1_000, 5_000), "1000/s burst 5000"),
            ("7", RateUnit::Messages, rate(7, 7), "7/s"),
            ("unlimited", RateUnit::Messages, None, "unlimited"),
            ("1MiB/s", RateUnit::Bytes, rate(1 << 20, 1 << 20), "1MiB/s"),
            ("1 mib/s burst 1500", RateUnit::Bytes, rate(1 << 20, 1_500), "1MiB/s burst 1500B"),
            ("64KB/s", RateUnit::Bytes, rate(64_000, 64_000), "64000B/s"),
        ] {
            let read = parse(text, counted);
            assert_eq!(read, Ok(rate), "{text}");
            assert_eq!(to_text(rate, counted), formatted);
            assert_eq!(parse(formatted, counted), Ok(rate));
        }
        for (text, counted) in [
            ("", RateUnit::Messages),
            ("fast", RateUnit::Messages),
            ("-1/s", RateUnit::Messages),
            ("1.5/s", RateUnit::Messages),
            ("1MiB/s", RateUnit::Messages),
            ("0/s", RateUnit::Messages),
            ("5/s burst 0", RateUnit::Messages),
            ("5/s burst", RateUnit::Messages),
            ("5/m", RateUnit::Messages),
            ("99999999999999999999/s", RateUnit::Bytes),
            ("18446744073709551615KiB/s", RateUnit::Bytes),
            ("1 parsec/s", RateUnit::Bytes),
        ] {
            assert!(parse(text, counted).is_err(), "{text}");
        }
    }
}
