//! Reads the fields of encoded protobuf messages, without decoding or copying them.

use std::ops::Range;

/// The value of a field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    Varint(u64),
    /// The position of a length-delimited field in the buffer.
    Bytes(Range<usize>),
    /// A fixed-width number. The client protocol has no such fields.
    Fixed,
}

/// Invalid protobuf, or an encoding that only prost handles.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unusual;

/// Reads the fields of the message at a range in a buffer.
///
/// `next_field` reads any field. A caller that expects certain keys reads them with `varint`, and
/// their values with `varint` or `bytes`.
#[derive(Debug, Clone)]
pub struct Fields<'a> {
    /// Ends with the message.
    buffer: &'a [u8],
    at: usize,
}

impl<'a> Fields<'a> {
    #[inline]
    pub fn new(buffer: &'a [u8], range: Range<usize>) -> Self {
        Self { buffer: &buffer[..range.end], at: range.start }
    }

    /// Position of the next read in the buffer.
    #[inline]
    pub const fn position(&self) -> usize {
        self.at
    }

    #[inline]
    pub const fn is_at_end(&self) -> bool {
        self.at == self.buffer.len()
    }

    /// Reads a number. Returns `None` if it is invalid.
    #[inline]
    pub fn varint(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = *self.buffer.get(self.at)?;
            self.at += 1;
            value |= u64::from(byte & 0x7F) << shift;
            if byte < 0x80 {
                // The tenth byte has the last of 64 bits.
                return (shift < 63 || byte < 2).then_some(value);
            }
        }
        None
    }

    /// Reads a length, and returns the position of that many bytes. Returns `None` if the message
    /// ends before them.
    #[inline]
    pub fn bytes(&mut self) -> Option<Range<usize>> {
        let len = self.varint()?;
        self.skip(len)
    }

    #[inline]
    fn skip(&mut self, len: u64) -> Option<Range<usize>> {
        let start = self.at;
        let len = usize::try_from(len).ok().filter(|len| *len <= self.buffer.len() - start)?;
        self.at = start + len;
        Some(start..self.at)
    }

    /// The number and value of the next field. `None`: the message has ended.
    #[inline(always)] // Clients call it for each field of each message.
    pub fn next_field(&mut self) -> Result<Option<(u32, Value)>, Unusual> {
        if self.is_at_end() {
            return Ok(None);
        }
        let key = self.varint().and_then(|key| u32::try_from(key).ok()).ok_or(Unusual)?;
        let number = key >> 3;
        if number == 0 {
            return Err(Unusual);
        }
        let value = match key & 7 {
            0 => Value::Varint(self.varint().ok_or(Unusual)?),
            1 => {
                self.skip(8).ok_or(Unusual)?;
                Value::Fixed
            }
            2 => Value::Bytes(self.bytes().ok_or(Unusual)?),
            5 => {
                self.skip(4).ok_or(Unusual)?;
                Value::Fixed
            }
            // The start or end of a group, or an unknown type.
            _ => return Err(Unusual),
        };
        Ok(Some((number, value)))
    }

    /// The position of the next length-delimited field with this number. `None`: there is none
    /// before the end or the first unusual field.
    #[inline]
    pub fn next_bytes(&mut self, number: u32) -> Option<Range<usize>> {
        loop {
            let key = self.varint()?;
            let len = match key & 7 {
                0 => {
                    self.varint()?;
                    continue;
                }
                1 => 8,
                2 => self.varint()?,
                5 => 4,
                _ => return None,
            };
            let at = self.skip(len)?;
            if key == u64::from(number << 3 | 2) {
                return Some(at);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_have_number_and_value() {
        let message = b"\xff\x08\x96\x01\x11abcdefgh\x1a\x02xy\x25abcd\x1a\x01z\x08";
        let fields = Fields::new(message, 1..message.len() - 1);
        let mut all = fields.clone();
        for expected in [
            (1, Value::Varint(150)),
            (2, Value::Fixed),
            (3, Value::Bytes(15..17)),
            (4, Value::Fixed),
            (3, Value::Bytes(24..25)),
        ] {
            assert_eq!(all.next_field(), Ok(Some(expected)));
        }
        assert_eq!(all.next_field(), Ok(None));
        let mut third = fields;
        assert_eq!(third.next_bytes(3), Some(15..17));
        assert_eq!(third.next_bytes(3), Some(24..25));
        assert_eq!(third.next_bytes(3), None);
    }

    #[test]
    fn invalid_fields_and_groups_are_unusual() {
        for (message, why) in [
            (&b"\x08"[..], "no value"),
            (b"\x08\x80", "incomplete number"),
            (b"\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02", "number of 65 bits"),
            (b"\x0a\x02x", "one of two bytes"),
            (b"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "length of 64 bits"),
            (b"\x09abcdefg", "seven of eight bytes"),
            (b"\x0dabc", "three of four bytes"),
            (b"\x00\x01", "field 0"),
            (b"\x0b\x0c", "group"),
            (b"\x0e\x01", "unknown type"),
            (b"\x88\x80\x80\x80\x10\x01", "key of 33 bits"),
        ] {
            let mut fields = Fields::new(message, 0..message.len());
            assert_eq!(fields.next_field(), Err(Unusual), "{why}");
        }
    }
}
