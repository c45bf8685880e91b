//! Encodes replies in RESP2 and RESP3. A client's bytes can't forge a reply: they are sent as bulk
//! strings, and errors lose their line breaks.

use waxwing_pubsub::Resp;
use waxwing_pubsub::resp::put_decimal;

/// Appends replies to a buffer, in one of the two protocols.
#[derive(Debug)]
pub(super) struct Printer<'a> {
    pub(super) out: &'a mut Vec<u8>,
    pub(super) resp: Resp,
}

impl<'a> Printer<'a> {
    pub(super) fn new(out: &'a mut Vec<u8>, resp: Resp) -> Self {
        Self { out, resp }
    }

    fn is_three(&self) -> bool {
        self.resp == Resp::Three
    }

    pub(super) fn simple(&mut self, text: &'static str) {
        self.line(b'+', text.as_bytes());
    }

    pub(super) fn ok(&mut self) {
        self.simple("OK");
    }

    /// Appends an error. The text starts with its code. Line breaks become spaces.
    pub(super) fn error(&mut self, text: &str) {
        self.out.push(b'-');
        let one_line = text.bytes().map(|byte| match byte {
            b'\r' | b'\n' => b' ',
            other => other,
        });
        self.out.extend(one_line);
        self.end();
    }

    pub(super) fn integer(&mut self, value: u64) {
        self.number(b':', value);
    }

    pub(super) fn bulk(&mut self, bytes: &[u8]) {
        self.number(b'$', bytes.len() as u64);
        self.out.extend_from_slice(bytes);
        self.end();
    }

    /// Appends text for people. It is a verbatim string in RESP3, and a bulk string in RESP2.
    pub(super) fn text(&mut self, text: &str) {
        if self.is_three() {
            self.number(b'=', text.len() as u64 + 4);
            self.out.extend_from_slice(b"txt:");
            self.out.extend_from_slice(text.as_bytes());
            self.end();
        } else {
            self.bulk(text.as_bytes());
        }
    }

    pub(super) fn null(&mut self) {
        self.out.extend_from_slice(if self.is_three() { b"_\r\n" } else { b"$-1\r\n" });
    }

    /// Starts an array. The caller appends `len` elements.
    pub(super) fn array(&mut self, len: usize) {
        self.number(b'*', len as u64);
    }

    pub(super) fn set(&mut self, len: usize) {
        self.number(if self.is_three() { b'~' } else { b'*' }, len as u64);
    }

    /// Starts a map. The caller appends `pairs` keys and values.
    pub(super) fn map(&mut self, pairs: usize) {
        if self.is_three() {
            self.number(b'%', pairs as u64);
        } else {
            self.array(2 * pairs);
        }
    }

    /// Starts a push message, which RESP3 uses for messages and for acknowledgements of
    /// subscriptions.
    pub(super) fn push(&mut self, len: usize) {
        self.number(if self.is_three() { b'>' } else { b'*' }, len as u64);
    }

    /// Appends the lines of a `HELP` subcommand.
    pub(super) fn help(&mut self, lines: &[&'static str]) {
        self.array(lines.len());
        for line in lines {
            self.simple(line);
        }
    }

    fn line(&mut self, prefix: u8, text: &[u8]) {
        self.out.push(prefix);
        self.out.extend_from_slice(text);
        self.end();
    }

    fn number(&mut self, prefix: u8, value: u64) {
        self.out.push(prefix);
        put_decimal(self.out, value);
        self.end();
    }

    fn end(&mut self) {
        self.out.extend_from_slice(b"\r\n");
    }
}
