//! The log. It goes to stderr as text or JSON, and its level can change while the node runs.
//!
//! Each event is one line, and its fields have no control characters, whatever a client has sent.
//!
//! Invariant: an event never waits for stderr. A thread writes the lines, and a full queue drops
//! and counts them.

use std::fmt;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tracing_appender::non_blocking::{NonBlocking, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::format::{DefaultFields, Writer};
use tracing_subscriber::fmt::{FormatFields, MakeWriter};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Registry, reload};
use waxwing_base::terminal::is_control;
use waxwing_config::LogFormat;
use waxwing_config::level::parse_level;
use waxwing_runtime::files;
use waxwing_runtime::metrics::names;

/// Why the log or its level could not be set. The earlier setting stays.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    #[error("level {0}")]
    BadLevel(String),
    #[error("another logger is already installed in this process")]
    AlreadySet,
}

/// Changes the level of the running log. Cheap to clone; clones change the same log.
#[derive(Debug, Clone)]
pub struct LogLevel {
    current: Arc<Mutex<String>>,
    /// `None` for a node in a test: the log then belongs to the test.
    filter: Option<reload::Handle<EnvFilter, Registry>>,
}

impl LogLevel {
    /// Creates a level that is not connected to a log, for nodes that share a process.
    pub fn detached() -> Self {
        Self { current: Arc::new(Mutex::new("info".to_owned())), filter: None }
    }

    pub fn current(&self) -> String {
        self.current.lock().clone()
    }

    /// Sets a level or a `RUST_LOG` filter. Returns the previous one, so that the caller can
    /// restore it.
    pub fn set(&self, level: &str) -> Result<String, LogError> {
        let filter = parse_level(level).map_err(LogError::BadLevel)?;
        let mut current = self.current.lock();
        if let Some(handle) = &self.filter {
            handle.reload(filter).map_err(|_| LogError::AlreadySet)?;
        }
        Ok(std::mem::replace(&mut *current, level.to_owned()))
    }
}

/// The lines that wait for stderr.
#[derive(Debug)]
pub struct QueuedLines(WorkerGuard);

impl QueuedLines {
    /// Ends the log. Returns `false` if stderr has not taken all lines in time. The guard can block
    /// on stdout, which is often the same stream, so another thread drops it.
    pub async fn flush(self) -> bool {
        let flushed = tokio::task::spawn_blocking(move || {
            drop(self.0);
            // A write that blocks holds this lock.
            drop(io::stderr().lock());
        });
        tokio::time::timeout(FLUSH_TIME_MAX, flushed).await.is_ok()
    }
}

/// Installs the process's logger. Fails if one is installed already.
pub fn init(
    format: LogFormat,
    level: &str,
    colours: bool,
) -> Result<(LogLevel, QueuedLines), LogError> {
    let filter = parse_level(level).map_err(LogError::BadLevel)?;
    let (filter, handle) = reload::Layer::new(filter);
    let registry = tracing_subscriber::registry().with(filter);
    let queue = NonBlockingBuilder::default().buffered_lines_limit(QUEUED_LINES_MAX);
    let (queue, guard) = queue.thread_name("log").finish(ListedStderr);
    let to_stderr = |format| OneLine { queue: queue.clone(), format };
    let layer = tracing_subscriber::fmt::layer();
    match format {
        LogFormat::Text => {
            let writer = to_stderr(format);
            registry
                .with(layer.fmt_fields(EscapedFields).with_writer(writer).with_ansi(colours))
                .try_init()
        }
        LogFormat::Json => {
            let layer = layer.with_writer(to_stderr(format)).with_ansi(false);
            registry.with(layer.json().flatten_event(true)).try_init()
        }
    }
    .map_err(|_| LogError::AlreadySet)?;
    Ok((
        LogLevel { current: Arc::new(Mutex::new(level.to_owned())), filter: Some(handle) },
        QueuedLines(guard),
    ))
}

/// Lets the status report a write to stderr that hangs.
struct ListedStderr;

impl Write for ListedStderr {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        files::listed(Path::new("the log"), || io::stderr().write(lines))
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// Writes each event as one bounded line.
#[derive(Debug, Clone)]
struct OneLine {
    queue: NonBlocking,
    format: LogFormat,
}

impl MakeWriter<'_> for OneLine {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        self.clone()
    }
}

const TEXT_LINE_LEN_MAX: usize = 16 * 1024;
const QUEUED_LINES_MAX: usize = 4_096;
/// Shorter than the second after which the guard gives up.
const FLUSH_TIME_MAX: Duration = Duration::from_millis(900);

impl Write for OneLine {
    /// The formatter passes one complete event per call.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        self.queue.write_all(&one_line(event, self.format))?;
        let dropped = self.queue.error_counter().dropped_lines();
        if dropped > 0 {
            metrics::counter!(names::LOG_DROPPED).absolute(dropped as u64);
        }
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Escapes the fields of an event, but not the colours around them.
struct EscapedFields;

impl<'writer> FormatFields<'writer> for EscapedFields {
    fn format_fields<R: RecordFields>(
        &self,
        mut writer: Writer<'writer>,
        fields: R,
    ) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&escape(&text))
    }
}

/// Writes control characters as JSON does.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' => escaped += "\\n",
            '\r' => escaped += "\\r",
            _ if is_control(character) => escaped += &format!("\\u{:04x}", u32::from(character)),
            _ => escaped.push(character),
        }
    }
    escaped
}

fn one_line(event: &[u8], format: LogFormat) -> Vec<u8> {
    let body = event.strip_suffix(b"\n").unwrap_or(event);
    match format {
        LogFormat::Text if body.len() > TEXT_LINE_LEN_MAX => {
            [&body[..TEXT_LINE_LEN_MAX], b" ...\n"].concat()
        }
        LogFormat::Text => [body, b"\n"].concat(),
        // A truncated line would be invalid, so the code that logs a field bounds it.
        LogFormat::Json => (escape(&String::from_utf8_lossy(body)) + "\n").into_bytes(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "a\n\r\u{1b}[2J\u{9b}\u{202e}é";

    #[test]
    fn text_has_only_printable_fields() {
        let file = Arc::new(tempfile::NamedTempFile::new().expect("a file"));
        let writer = Arc::new(file.reopen().expect("the file"));
        let log = tracing_subscriber::fmt().fmt_fields(EscapedFields).with_writer(writer);
        waxwing_runtime::log::tracing::subscriber::with_default(
            log.with_ansi(false).finish(),
            || {
                waxwing_runtime::log::warn!(topic = %HOSTILE, "dropped {HOSTILE}");
            },
        );
        let line = io::read_to_string(file.as_file()).expect("a line");
        assert!(line.ends_with(" topic=a\\n\\r\\u001b[2J\\u009b\\u202eé\n"), "{line:?}");
        assert_eq!(line.matches(is_control).count(), 1, "{line:?}");
    }

    #[test]
    fn json_keeps_values_without_control_characters() {
        let event = format!("{}\n", serde_json::json!({ "topic": HOSTILE }));
        let line = String::from_utf8(one_line(event.as_bytes(), LogFormat::Json)).expect("text");
        assert_eq!(line.matches(is_control).count(), 1, "{line:?}");
        let read: serde_json::Value = serde_json::from_str(&line).expect("JSON");
        assert_eq!(read["topic"], HOSTILE);
    }

    #[test]
    fn long_text_is_truncated() {
        assert_eq!(one_line(b"plain\n", LogFormat::Text), b"plain\n");
        let long = one_line(&[b'x'; 2 * TEXT_LINE_LEN_MAX], LogFormat::Text);
        assert_eq!(long.len(), TEXT_LINE_LEN_MAX + 5);
    }

    #[test]
    fn detached_level_returns_the_previous_one() {
        let level = LogLevel::detached();
        assert_eq!(level.set("debug").expect("a valid level"), "info");
        let error = level.set("nonsense").expect_err("an invalid level").to_string();
        assert!(error.contains("nonsense"), "{error}");
        assert_eq!(level.current(), "debug");
    }
}
