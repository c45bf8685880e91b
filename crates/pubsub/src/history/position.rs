//! Positions: which messages of a topic a client has.
//!
//! A position has one entry for each start of a node. The entry is the number of the last message
//! from this start that the client has or does not need. Its text has the message ids of these
//! numbers, with dots between them. A client can therefore keep its position up to date without the
//! help of a node. The id of a received message replaces the id with the same first 18 characters.
//! If there is none, the client adds the id.
//!
//! `Receipts` follow in the same form, so clients need not know them.
//!
//! Invariant: `parse` accepts every text that `Display` writes, and ignores the order of the
//! entries.

use std::fmt;
use std::time::Duration;

use super::Receipts;
use crate::OnceKey;
use crate::batch::{BASE32, ID_LEN, base32};

/// Number of characters of a message id that name its start.
pub const START_LEN: usize = 18;

/// Number of bits that a message id has for the number.
const NUMBER_BITS: u32 = 40;

/// Number of starts in a position. A cluster has fewer nodes, and starts leave positions soon after
/// their end.
const STARTS_MAX: usize = 1_000;

/// The random part of a receipt's id. That of a start never has the highest bit.
const RECEIPT: u32 = 0xF7_BDEF;

/// One process start of a node.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Start {
    incarnation: u64,
    /// 24 bits.
    random: u32,
}

impl Start {
    /// `offset` is what the start adds to the numbers in its ids.
    pub const fn new(incarnation: u64, offset: u64) -> Self {
        Self { incarnation, random: (offset >> NUMBER_BITS) as u32 }
    }

    /// Parses the first 18 characters of an id.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() != START_LEN {
            return None;
        }
        let mut id = [b'0'; ID_LEN];
        id[..START_LEN].copy_from_slice(text.as_bytes());
        parse_digits(&id).map(|(start, _)| start)
    }

    /// A byte in which most starts differ.
    pub(crate) const fn suffix(self) -> u8 {
        self.random as u8
    }

    pub fn id(self, number: u64) -> [u8; ID_LEN] {
        let mut id = [0; ID_LEN];
        id[..13].copy_from_slice(&base32(self.incarnation));
        let offset = u64::from(self.random) << NUMBER_BITS;
        id[13..].copy_from_slice(&base32(offset.wrapping_add(number)));
        id
    }
}

/// The start and the number of a message id. People may type it in lower case.
pub fn parse_id(id: &str) -> Option<(Start, u64)> {
    parse_digits(id.as_bytes().try_into().ok()?)
}

/// The value of each byte that is a digit of an id.
const DIGIT_VALUES: [Option<u8>; 256] = {
    let (mut values, mut value) = ([None; 256], 0);
    while value < BASE32.len() {
        values[BASE32[value] as usize] = Some(value as u8);
        values[BASE32[value].to_ascii_lowercase() as usize] = Some(value as u8);
        value += 1;
    }
    values
};

fn parse_digits(digits: &[u8; ID_LEN]) -> Option<(Start, u64)> {
    let number = |digits: &[u8]| {
        digits.iter().try_fold(0_u64, |number, digit| {
            let value = u64::from(DIGIT_VALUES[usize::from(*digit)]?);
            (number >> 59 == 0).then_some(number << 5 | value)
        })
    };
    let (incarnation, low) = (number(&digits[..13])?, number(&digits[13..])?);
    Some((Start::new(incarnation, low), low & ((1 << NUMBER_BITS) - 1)))
}

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        put(f, &self.id(0)[..START_LEN])
    }
}

impl fmt::Debug for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

fn put(f: &mut impl fmt::Write, digits: &[u8]) -> fmt::Result {
    f.write_str(std::str::from_utf8(digits).unwrap_or_default())
}

/// The messages of a topic that a client has. The module documentation describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Position {
    starts: Vec<(Start, u64)>,
    pub receipts: Receipts,
}

impl Position {
    /// Returns `None` if an id is invalid, or if there is none.
    pub fn parse(text: &str) -> Option<Self> {
        let mut position = Self::default();
        for id in text.split('.') {
            let (start, number) = parse_id(id)?;
            match OnceKey::from_bits(start.incarnation).filter(|_| start.random == RECEIPT) {
                Some(key) => position.receipts.add(key, number * 1_000),
                None => position.advance(start, number),
            }
            if position.starts.len() + position.receipts.iter().len() > STARTS_MAX {
                return None;
            }
        }
        Some(position).filter(|position| !position.is_empty())
    }

    pub fn get(&self, start: Start) -> Option<u64> {
        self.index(start).ok().map(|at| self.starts[at].1)
    }

    pub fn set(&mut self, start: Start, number: u64) {
        match self.index(start) {
            Ok(at) => self.starts[at].1 = number,
            Err(at) => self.starts.insert(at, (start, number)),
        }
    }

    /// Like `set`, but never lowers a number.
    pub fn advance(&mut self, start: Start, number: u64) {
        let number = self.get(start).map_or(number, |before| before.max(number));
        self.set(start, number);
    }

    /// Raises the entries that are lower than those of another position. Adds none.
    pub fn raise(&mut self, other: &Self) {
        for (start, number) in &mut self.starts {
            *number = other.get(*start).map_or(*number, |other| other.max(*number));
        }
    }

    /// The entries that are higher than those of another position, without starts that it lacks.
    #[must_use]
    pub fn beyond(&self, other: &Self) -> Self {
        let is_beyond =
            |(start, number): &(Start, u64)| other.get(*start).is_some_and(|it| it < *number);
        Self { starts: self.iter().filter(is_beyond).collect(), ..Self::default() }
    }

    /// Keeps the entries for which `is_kept` returns true.
    pub fn retain(&mut self, mut is_kept: impl FnMut(Start, u64) -> bool) {
        self.starts.retain(|(start, number)| is_kept(*start, *number));
    }

    pub fn is_empty(&self) -> bool {
        self.starts.is_empty()
    }

    pub fn remove(&mut self, start: Start) {
        if let Ok(at) = self.index(start) {
            self.starts.remove(at);
        }
    }

    /// The entries in the order of their starts.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (Start, u64)> {
        self.starts.iter().copied()
    }

    fn index(&self, start: Start) -> Result<usize, usize> {
        self.starts.binary_search_by_key(&start, |(one, _)| *one)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_to(f)
    }
}

impl Position {
    pub(crate) fn write_to(&self, f: &mut impl fmt::Write) -> fmt::Result {
        let receipts = self.receipts.iter().map(|(key, time_ms)| {
            (Start { incarnation: key.bits(), random: RECEIPT }, time_ms / 1_000)
        });
        for (at, (start, number)) in self.iter().chain(receipts).enumerate() {
            f.write_str(if at == 0 { "" } else { "." })?;
            put(f, &start.id(number))?;
        }
        Ok(())
    }
}

/// The messages of a topic that a client requests.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Since {
    /// Everything that this position does not have.
    Position(Position),
    /// Messages that were published at this time or later, in milliseconds since 1970.
    Time(u64),
    /// This many of the newest messages.
    Last(u32),
    /// Of the `most` newest messages, those that were published at `from_ms` or later. Supabase
    /// clients receive them marked as replayed.
    Replay { from_ms: u64, most: u32 },
    /// The value of a topic with `latest`: its newest message, unless that one is gone.
    Latest,
}

impl Since {
    /// Parses a position, a time like `2026-01-31T12:00:00Z`, an age like `5m`, or a number of
    /// messages. `now_ms` is the time in milliseconds since 1970.
    pub fn parse(text: &str, now_ms: u64) -> Option<Self> {
        if text.len() >= ID_LEN
            && let Some(position) = Position::parse(text)
        {
            return Some(Self::Position(position));
        }
        if let Ok(messages) = text.parse() {
            return Some(Self::Last(messages));
        }
        let ms = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        if let Ok(age) = humantime::parse_duration(text) {
            return Some(Self::Time(now_ms.saturating_sub(ms(age))));
        }
        let time = humantime::parse_rfc3339_weak(text).ok()?;
        Some(Self::Time(time.duration_since(std::time::UNIX_EPOCH).map_or(0, ms)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;
    use waxwing_base::types::{Incarnation, NodeName};

    use super::{NUMBER_BITS, Position, START_LEN, Since, Start, parse_id};
    use crate::Origin;

    #[test]
    fn message_id_has_start_and_number() {
        let origin = Origin::new(&NodeName::parse("a").unwrap(), Incarnation(7)).apart(u64::MAX);
        for number in [0, 1, (1 << 40) - 1] {
            let id = origin.id_string(number);
            assert_eq!(parse_id(&id), Some((origin.start(), number)));
            assert_eq!(parse_id(&id.to_lowercase()), parse_id(&id));
            assert_eq!(Start::parse(&id[..START_LEN]), Some(origin.start()));
            assert_eq!(origin.start().id(number), origin.id(number));
        }
    }

    proptest! {
        /// A client replaces the id with the same start by that of the message, or adds it.
        #[test]
        fn client_keeps_position_without_help(
            received in prop::collection::vec(
                (prop_oneof![0_u64..3, any::<u64>()], 0_u64..4, 0_u64..1 << NUMBER_BITS),
                1..20,
            ),
        ) {
            let (mut position, mut kept) = (Position::default(), BTreeMap::new());
            for (incarnation, random, number) in received {
                let start = Start::new(incarnation, random << NUMBER_BITS);
                let id = String::from_utf8(start.id(number).to_vec()).unwrap();
                position.set(start, number);
                kept.insert(id[..START_LEN].to_owned(), id);
            }
            let text = position.to_string();
            let of_client: Vec<String> = kept.into_values().rev().collect();
            for text in [&text, &text.to_lowercase(), &of_client.join(".")] {
                prop_assert_eq!(Position::parse(text), Some(position.clone()));
            }
            for invalid in [&text[1..], &format!("{text}.")] {
                prop_assert!(Position::parse(invalid).is_none() || invalid == text);
            }
        }
    }

    #[test]
    fn since_is_position_time_age_or_number() {
        let position = Position::parse(&"0".repeat(26)).unwrap();
        assert_eq!(Since::parse(&"0".repeat(26), 0), Some(Since::Position(position)));
        assert_eq!(Since::parse("50", 0), Some(Since::Last(50)));
        assert_eq!(Since::parse("5m", 400_000), Some(Since::Time(100_000)));
        assert_eq!(Since::parse("1970-01-01T00:00:01Z", 0), Some(Since::Time(1_000)));
        for invalid in ["", "x", "-1", "@n1.4"] {
            assert_eq!(Since::parse(invalid, 0), None, "{invalid}");
        }
    }
}
