//! Parses commands: RESP arrays of bulk strings, and inline commands.
//!
//! The parser copies no bulk strings, and reads each byte of a complete command once. It checks
//! lengths before it allocates memory for them. As in Redis, a protocol error ends the connection,
//! because the rest of the stream can't be parsed reliably.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use smallvec::SmallVec;

/// Size limit of an inline command.
const INLINE_LEN_MAX: usize = 64 << 10;
/// Maximum number of arguments, as in Redis.
const ARGUMENTS_MAX: i64 = 1 << 20;
/// Longer arguments are protocol errors, as in Redis.
const BULK_LEN_MAX: usize = 512 << 20;
/// Limits for unauthenticated clients, as in Redis.
const UNAUTHENTICATED_ARGUMENTS_MAX: i64 = 10;
const UNAUTHENTICATED_BULK_MAX: i64 = 16 << 10;

/// Limits for the parts of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FrameLimits {
    arguments: i64,
    bulk: i64,
}

impl FrameLimits {
    /// `bulk` is the size limit of an argument.
    pub(super) fn new(bulk: usize) -> Self {
        Self { arguments: ARGUMENTS_MAX, bulk: i64::try_from(bulk).unwrap_or(i64::MAX) }
    }

    pub(super) const fn unauthenticated() -> Self {
        Self { arguments: UNAUTHENTICATED_ARGUMENTS_MAX, bulk: UNAUTHENTICATED_BULK_MAX }
    }
}

/// A protocol error. Most texts are those that Redis sends after "Protocol error: ".
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum FrameError {
    #[error("invalid multibulk length")]
    ArrayLength,
    #[error("unauthenticated multibulk length")]
    UnauthenticatedArrayLength,
    #[error("invalid bulk length")]
    BulkLength,
    #[error("unauthenticated bulk length")]
    UnauthenticatedBulkLength,
    #[error("expected '$', got '{}'", printable(*.0))]
    NoBulk(u8),
    #[error("expected a line end after a bulk string")]
    NoLineEnd,
    #[error("too big mbulk count string")]
    ArrayLine,
    #[error("too big bulk count string")]
    BulkLine,
    #[error("too big inline request")]
    InlineTooLong,
    #[error("unbalanced quotes in request")]
    Quotes,
    /// An HTTP request. A web page could make a browser send commands this way.
    #[error("this is the Redis port, not an HTTP port")]
    Http,
}

fn printable(byte: u8) -> char {
    match byte {
        // Line breaks would end the error reply. Redis replaces them by spaces, too.
        b'\r' | b'\n' => ' ',
        byte if byte.is_ascii_graphic() || byte == b' ' => char::from(byte),
        _ => '?',
    }
}

/// The positions of a command's arguments.
#[derive(Default)]
pub(super) struct Arguments {
    /// Positions in the parsed buffer, or in `inline` if that is not empty.
    spans: SmallVec<Range<u32>, 8>,
    /// Unquoted arguments of an inline command.
    inline: Vec<u8>,
}

/// A command's arguments. The first one is its name.
#[derive(Clone, Copy)]
pub(super) struct Command<'a> {
    bytes: &'a [u8],
    spans: &'a [Range<u32>],
}

// The `Debug` formats leave out the arguments, because they can contain keys.
impl fmt::Debug for Arguments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Arguments").field("count", &self.spans.len()).finish_non_exhaustive()
    }
}

impl fmt::Debug for Command<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Command").field("arguments", &self.spans.len()).finish_non_exhaustive()
    }
}

impl<'a> Command<'a> {
    pub(super) fn len(&self) -> usize {
        self.spans.len()
    }

    /// Returns an argument, or an empty slice if the command has fewer arguments.
    pub(super) fn get(&self, index: usize) -> &'a [u8] {
        self.spans
            .get(index)
            .map_or(&[], |span| &self.bytes[span.start as usize..span.end as usize])
    }

    /// Returns everything up to the end of an argument. If the command is an array, these are the
    /// bytes that the client sent.
    pub(super) fn up_to(&self, index: usize) -> &'a [u8] {
        self.spans.get(index).map_or(&[], |span| &self.bytes[..span.end as usize])
    }

    /// Returns the arguments from `index` on.
    pub(super) fn from(&self, index: usize) -> impl ExactSizeIterator<Item = &'a [u8]> + use<'a> {
        let bytes = self.bytes;
        let rest = self.spans.get(index..).unwrap_or_default();
        rest.iter().map(move |span| &bytes[span.start as usize..span.end as usize])
    }

    /// Returns an argument as text for error messages.
    pub(super) fn text(&self, index: usize) -> Cow<'a, str> {
        String::from_utf8_lossy(self.get(index))
    }
}

/// The result of parsing the beginning of a buffer.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Parsed {
    /// A complete command of this many bytes. It can be empty, and is then ignored.
    Command(usize),
    /// An incomplete command that has at least this many bytes.
    Partial(usize),
    /// A command with an argument of this length, which is over the limit. `Arguments::command`
    /// returns the arguments before it.
    TooLong(usize),
}

impl Arguments {
    /// Returns the command that `parse` has found in `buffer`.
    pub(super) fn command<'a>(&'a self, buffer: &'a [u8]) -> Command<'a> {
        let bytes = if self.inline.is_empty() { buffer } else { &self.inline[..] };
        Command { bytes, spans: &self.spans }
    }

    /// Parses the first command in `buffer`, which must be smaller than 4 GiB.
    pub(super) fn parse(
        &mut self,
        buffer: &[u8],
        limits: &FrameLimits,
    ) -> Result<Parsed, FrameError> {
        self.spans.clear();
        self.inline.clear();
        match buffer.first() {
            None => Ok(Parsed::Partial(1)),
            Some(b'*') => self.parse_array(buffer, limits),
            Some(_) => self.parse_inline(buffer),
        }
    }

    fn parse_array(&mut self, buffer: &[u8], limits: &FrameLimits) -> Result<Parsed, FrameError> {
        let errors = (FrameError::ArrayLength, FrameError::ArrayLine);
        let Some((count, mut at)) = length(buffer, 1, errors)? else {
            return Ok(Parsed::Partial(buffer.len() + 1));
        };
        if count > ARGUMENTS_MAX {
            return Err(FrameError::ArrayLength);
        }
        if count > limits.arguments {
            return Err(FrameError::UnauthenticatedArrayLength);
        }
        for _ in 0..count {
            match buffer.get(at) {
                None => return Ok(Parsed::Partial(at + 1)),
                Some(b'$') => {}
                Some(&other) => return Err(FrameError::NoBulk(other)),
            }
            let errors = (FrameError::BulkLength, FrameError::BulkLine);
            let Some((len, start)) = length(buffer, at + 1, errors)? else {
                return Ok(Parsed::Partial(buffer.len() + 1));
            };
            if len < 0 {
                return Err(FrameError::BulkLength);
            }
            if len > limits.bulk {
                return too_long(len, limits);
            }
            let end = start + usize::try_from(len).map_err(|_| FrameError::BulkLength)?;
            match buffer.get(end..end + 2) {
                None => return Ok(Parsed::Partial(end + 2)),
                Some(b"\r\n") => {}
                Some(_) => return Err(FrameError::NoLineEnd),
            }
            self.spans.push(span(start, end));
            at = end + 2;
        }
        Ok(Parsed::Command(at))
    }

    /// Parses an inline command as Redis's `sdssplitargs` does: blanks separate arguments, except
    /// in quotes.
    fn parse_inline(&mut self, buffer: &[u8]) -> Result<Parsed, FrameError> {
        let within = &buffer[..buffer.len().min(INLINE_LEN_MAX)];
        let Some(end) = within.iter().position(|byte| *byte == b'\n') else {
            return if within.len() == INLINE_LEN_MAX {
                Err(FrameError::InlineTooLong)
            } else {
                Ok(Parsed::Partial(buffer.len() + 1))
            };
        };
        let line = buffer[..end].strip_suffix(b"\r").unwrap_or(&buffer[..end]);
        let mut rest = line;
        loop {
            while let [blank, more @ ..] = rest
                && is_blank(*blank)
            {
                rest = more;
            }
            if rest.is_empty() {
                break;
            }
            let start = self.inline.len();
            rest = inline_argument(rest, &mut self.inline)?;
            self.spans.push(span(start, self.inline.len()));
        }
        let first = self.spans.first().map_or(&[][..], |span| &self.inline[..span.end as usize]);
        if first.eq_ignore_ascii_case(b"post") || first.eq_ignore_ascii_case(b"host:") {
            return Err(FrameError::Http);
        }
        if self.inline.is_empty() && !self.spans.is_empty() {
            // All arguments are empty quotes. `command` must not look up their spans in the buffer.
            self.inline.push(0);
        }
        Ok(Parsed::Command(end + 1))
    }
}

/// Returns the result for an argument that is longer than its limit.
fn too_long(len: i64, limits: &FrameLimits) -> Result<Parsed, FrameError> {
    if limits.arguments == UNAUTHENTICATED_ARGUMENTS_MAX {
        return Err(FrameError::UnauthenticatedBulkLength);
    }
    match usize::try_from(len) {
        Ok(len) if len <= BULK_LEN_MAX => Ok(Parsed::TooLong(len)),
        _ => Err(FrameError::BulkLength),
    }
}

const fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\x0b' | b'\x0c' | 0)
}

/// Appends one inline argument to `out` and returns the rest of the line.
fn inline_argument<'a>(mut rest: &'a [u8], out: &mut Vec<u8>) -> Result<&'a [u8], FrameError> {
    while let [byte, more @ ..] = rest {
        match *byte {
            b'"' | b'\'' => {
                rest = quoted(more, *byte, out)?;
                return match rest.first() {
                    Some(next) if !is_blank(*next) => Err(FrameError::Quotes),
                    _ => Ok(rest),
                };
            }
            blank if is_blank(blank) => return Ok(rest),
            other => {
                out.push(other);
                rest = more;
            }
        }
    }
    Ok(rest)
}

fn quoted<'a>(mut rest: &'a [u8], quote: u8, out: &mut Vec<u8>) -> Result<&'a [u8], FrameError> {
    loop {
        rest = match (quote, rest) {
            (_, []) => return Err(FrameError::Quotes),
            (b'"', [b'\\', b'x', high, low, more @ ..])
                if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() =>
            {
                out.extend(hex(*high).zip(hex(*low)).map(|(high, low)| high << 4 | low));
                more
            }
            (b'"', [b'\\', escaped, more @ ..]) => {
                out.push(match escaped {
                    b'n' => b'\n',
                    b'r' => b'\r',
                    b't' => b'\t',
                    b'b' => 8,
                    b'a' => 7,
                    other => *other,
                });
                more
            }
            (b'\'', [b'\\', b'\'', more @ ..]) => {
                out.push(b'\'');
                more
            }
            (_, [byte, more @ ..]) if *byte == quote => return Ok(more),
            (_, [byte, more @ ..]) => {
                out.push(*byte);
                more
            }
        };
    }
}

fn hex(digit: u8) -> Option<u8> {
    char::from(digit).to_digit(16).and_then(|value| u8::try_from(value).ok())
}

fn span(start: usize, end: usize) -> Range<u32> {
    let at = |at| u32::try_from(at).unwrap_or(u32::MAX);
    at(start)..at(end)
}

/// Returns the position of the last argument if `buffer` starts with a command like an earlier one.
/// `beginning` is the earlier command up to the end of its last argument but one. That command must
/// be an array.
///
/// Returns `None` for any other command, and for one that is incomplete or invalid. Then
/// `Arguments::parse` decides.
#[inline]
pub(crate) fn last_argument(buffer: &[u8], beginning: &[u8]) -> Option<Range<usize>> {
    const MARK: &[u8] = b"\r\n$";
    if !buffer.strip_prefix(beginning)?.starts_with(MARK) {
        return None;
    }
    let (len, start) = short_length(buffer, beginning.len() + MARK.len())?;
    let end = start + len as usize;
    matches!(buffer.get(end..end + 2), Some(b"\r\n")).then_some(start..end)
}

/// Size limit of a skipped command. If it is larger, the connection has to end.
const SKIPPED_BYTES_MAX: usize = 64 << 20;

/// A refused command. The node ignores its bytes when they arrive, and needs no memory for them.
#[derive(Debug)]
pub(crate) struct SkippedCommand {
    /// Number of bytes that the current argument still has, with its line end.
    bytes: usize,
    /// Number of arguments after it.
    arguments: usize,
    /// Size limit of these arguments.
    bytes_max: usize,
}

impl SkippedCommand {
    /// `buffer` starts with the command, of which `Arguments::parse` has read the first line.
    /// Returns the size of this line, too.
    pub(crate) fn new(buffer: &[u8]) -> Result<(Self, usize), FrameError> {
        let errors = (FrameError::ArrayLength, FrameError::ArrayLine);
        let (count, start) = length(buffer, 1, errors)?.ok_or(FrameError::ArrayLength)?;
        let arguments = usize::try_from(count).map_err(|_| FrameError::ArrayLength)?;
        Ok((Self { bytes: 0, arguments, bytes_max: SKIPPED_BYTES_MAX }, start))
    }

    /// Returns how many bytes at the beginning of `buffer` to ignore. If the command continues after
    /// them, they end before an incomplete line.
    pub(crate) fn advance(&mut self, buffer: &[u8]) -> Result<usize, FrameError> {
        let mut at = 0;
        loop {
            let ignored = self.bytes.min(buffer.len() - at);
            self.bytes -= ignored;
            at += ignored;
            if self.bytes > 0 || self.arguments == 0 {
                return Ok(at);
            }
            match buffer.get(at) {
                None => return Ok(at),
                Some(b'$') => {}
                Some(&other) => return Err(FrameError::NoBulk(other)),
            }
            let errors = (FrameError::BulkLength, FrameError::BulkLine);
            let Some((len, start)) = length(buffer, at + 1, errors)? else { return Ok(at) };
            let len = usize::try_from(len).map_err(|_| FrameError::BulkLength)?;
            self.bytes_max = self.bytes_max.checked_sub(len).ok_or(FrameError::BulkLength)?;
            self.bytes = len + 2;
            self.arguments -= 1;
            at = start;
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.bytes == 0 && self.arguments == 0
    }
}

/// Maximum number of characters in a length, including its sign.
const LENGTH_DIGITS_MAX: usize = 20;
/// A length with at most this many digits fits into 32 bits, even with one more digit.
const SHORT_DIGITS_MAX: usize = 8;

/// Like `length`, without checks for an overflow. Returns `None` for a line that is incomplete,
/// invalid or long.
#[inline]
fn short_length(buffer: &[u8], at: usize) -> Option<(u32, usize)> {
    let line = buffer.get(at..)?;
    let mut length = 0;
    for end in 0..=SHORT_DIGITS_MAX {
        match *line.get(end)? {
            digit @ b'0'..=b'9' => length = 10 * length + u32::from(digit - b'0'),
            b'\r' if end > 0 && line.get(end + 1) == Some(&b'\n') => {
                return Some((length, at + end + 2));
            }
            _ => return None,
        }
    }
    None
}

/// Parses the length at `at`. Returns it with the start of the next line, or `None` if the line is
/// incomplete.
fn length(
    buffer: &[u8],
    at: usize,
    (bad, too_long): (FrameError, FrameError),
) -> Result<Option<(i64, usize)>, FrameError> {
    let mut end = at;
    let mut value: i64 = 0;
    let is_negative = buffer.get(at) == Some(&b'-');
    end += usize::from(is_negative);
    let first = end;
    while let Some(digit @ b'0'..=b'9') = buffer.get(end) {
        if end - at >= LENGTH_DIGITS_MAX {
            return Err(too_long);
        }
        value = value
            .checked_mul(10)
            .and_then(|value| value.checked_add(i64::from(digit - b'0')))
            .ok_or(bad)?;
        end += 1;
    }
    match buffer.get(end..) {
        None | Some([]) => Ok(None),
        Some([b'\r']) if end > first => Ok(None),
        Some([b'\r', b'\n', ..]) if end > first => {
            Ok(Some((if is_negative { -value } else { value }, end + 2)))
        }
        Some(_) => Err(bad),
    }
}

// The path lets the crate in `fuzz/` include this file on its own.
#[cfg(any(test, fuzzing))]
#[path = "frame/check.rs"]
pub(super) mod check;

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests;
