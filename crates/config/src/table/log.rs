//! Settings of the log.

use super::text;
use crate::LogFormat;
use crate::keys::Key;
use crate::level::parse_level;
use crate::value::quoted;

pub(super) const KEYS: &[Key] = &[
    Key::new(
        "log",
        "format",
        "text|json",
        "Format of the log on stderr: text for people, or one JSON object per line.",
        |c, v| {
            c.log.format = match v.text()? {
                "text" => LogFormat::Text,
                "json" => LogFormat::Json,
                other => return Err(format!("is {}; must be \"text\" or \"json\"", quoted(other))),
            };
            Ok(())
        },
        |c| {
            text(match c.log.format {
                LogFormat::Text => "text",
                LogFormat::Json => "json",
            })
        },
    ),
    Key::new(
        "log",
        "level",
        "LEVEL",
        "error, warn, info, debug or trace; or a filter such as \"info,waxwing::link=debug\". RUST_LOG applies if no other source sets this.",
        |c, v| {
            let level = v.text()?;
            parse_level(level)?;
            c.log.level = level.to_owned();
            Ok(())
        },
        |c| text(&c.log.level),
    )
    .live(),
];
