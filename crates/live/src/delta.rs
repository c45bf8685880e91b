//! The delta between two versions of a part's HTML.
//!
//! A delta is the JSON array `[old length, new length, …steps]`, with lengths in bytes. A string
//! is inserted. Two numbers copy bytes from the old text followed by the new one so far: the
//! distance from the end of the last copy's source, and a length.
//!
//! A copy never reads its own output, and each step ends at the border of a character. The time is
//! linear in the two lengths: each position has two candidates, and the search skips a match.

use std::ops::Range;

use serde_json::Value;

/// The size of an indexed block, and of the shortest match.
const BLOCK: usize = 16;

/// The length from which a match probably continues after the next change.
const LONG: usize = 64;

/// How far a match may grow backward, over earlier steps.
const BACKWARD: usize = 1024;

/// Bytes of the new text that also occur earlier. Positions count from the start of the old text.
#[derive(Clone, Copy)]
struct Match {
    from: usize,
    to: usize,
    len: usize,
}

impl Match {
    fn end(self) -> usize {
        self.to + self.len
    }

    /// The part of this match inside `range` that has only complete characters, if any.
    fn cut(self, text: &str, range: Range<usize>) -> Option<Self> {
        let range = self.to.max(range.start)..=self.end().min(range.end);
        let mut borders = range.filter(|&at| text.is_char_boundary(at));
        let (to, end) = (borders.next()?, borders.next_back()?);
        Some(Self { from: self.from + (to - self.to), to, len: end - to })
    }
}

/// Returns the delta that turns `old` into `new`. If `old` is empty, the delta needs no old text.
pub(crate) fn encode(old: &str, new: &str) -> String {
    let text = [old, new].concat();
    let all = old.len()..text.len();
    let worthwhile = |len| if len < BLOCK { 0 } else { len };
    let start = worthwhile(common_start(old.as_bytes(), new.as_bytes()));
    let end = worthwhile(common_end(old.as_bytes(), &new.as_bytes()[start..]));

    let mut matches = Vec::new();
    matches.extend(Match { from: 0, to: all.start, len: start }.cut(&text, all.clone()));
    search(&text, old.len(), all.start + start..all.end - end, &mut matches);
    matches.extend(Match { from: old.len() - end, to: all.end - end, len: end }.cut(&text, all));

    let mut delta = vec![Value::from(old.len()), Value::from(new.len())];
    let (mut written, mut read) = (old.len(), 0);
    for copy in matches {
        if written < copy.to {
            delta.push(text[written..copy.to].into());
        }
        delta.extend([Value::from(copy.from as i64 - read as i64), Value::from(copy.len)]);
        (written, read) = (copy.end(), copy.from + copy.len);
    }
    if written < text.len() {
        delta.push(text[written..].into());
    }
    serde_json::to_string(&delta).expect("numbers and strings are valid JSON")
}

/// Appends matches for the range `changed` of `text`, whose new part begins at `old_len`.
fn search(text: &str, old_len: usize, changed: Range<usize>, matches: &mut Vec<Match>) {
    if changed.len() < BLOCK {
        return;
    }
    let bytes = &text.as_bytes()[..changed.end];
    let mut index = Index::new(bytes);
    // The distance between the last long match in the old text and its source.
    let mut distance = old_len;
    let mut at = changed.start;
    while at + BLOCK <= bytes.len() {
        let candidate =
            |from| Match { from, to: at, len: common_start(&bytes[from..at], &bytes[at..]) };
        let (continued, indexed) = (candidate(at - distance), candidate(index.find(at)));
        let Match { from, len, .. } = if indexed.len > continued.len { indexed } else { continued };
        if len < BLOCK {
            at += 1;
            continue;
        }
        // The source may grow only until it touches its output.
        let room = BACKWARD.min(at - old_len).min(at - from - len);
        let more = common_end(&bytes[..from], &bytes[at - room..at]);
        let found = Match { from: from - more, to: at - more, len: len + more };
        if found.from < old_len && found.len >= LONG {
            distance = at - from;
        }
        while matches.pop_if(|last| last.to >= found.to).is_some() {}
        let written = matches.last().map_or(old_len, |last| last.end());
        matches.extend(found.cut(text, written..changed.end));
        at += len;
    }
}

/// A hash table of the blocks that begin at multiples of `BLOCK`. A slot keeps its first block,
/// because an early source allows a long match. A collision costs only a possible match.
struct Index<'a> {
    bytes: &'a [u8],
    /// The number of a block plus 1, or 0 if the slot is free.
    slots: Vec<u32>,
    blocks: u32,
}

impl<'a> Index<'a> {
    fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, slots: vec![0; (2 * bytes.len() / BLOCK).next_power_of_two()], blocks: 0 }
    }

    /// Returns an earlier position that may have the same block as `at`, or else `at`.
    fn find(&mut self, at: usize) -> usize {
        while (self.blocks as usize + 1) * BLOCK <= at {
            let slot = self.slot(self.blocks as usize * BLOCK);
            self.blocks += 1;
            if self.slots[slot] == 0 {
                self.slots[slot] = self.blocks;
            }
        }
        self.slots[self.slot(at)].checked_sub(1).map_or(at, |block| block as usize * BLOCK)
    }

    fn slot(&self, at: usize) -> usize {
        const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
        let block = self.bytes[at..].first_chunk().map_or(0, |block| u128::from_le_bytes(*block));
        let half = (block as u64).wrapping_mul(ODD).rotate_left(32);
        let hash = (half ^ (block >> 64) as u64).wrapping_mul(ODD);
        (hash >> (u64::BITS - self.slots.len().ilog2())) as usize
    }
}

/// The length of the common start. Comparing chunks first lets the compiler use vectors.
fn common_start(a: &[u8], b: &[u8]) -> usize {
    let chunks = a.as_chunks::<BLOCK>().0.iter().zip(b.as_chunks::<BLOCK>().0);
    let len = BLOCK * chunks.take_while(|(a, b)| a == b).count();
    len + a[len..].iter().zip(&b[len..]).take_while(|(a, b)| a == b).count()
}

/// The length of the common end.
fn common_end(a: &[u8], b: &[u8]) -> usize {
    let chunks = a.as_rchunks::<BLOCK>().1.iter().rev().zip(b.as_rchunks::<BLOCK>().1.iter().rev());
    let len = BLOCK * chunks.take_while(|(a, b)| a == b).count();
    let rest = a[..a.len() - len].iter().rev().zip(b[..b.len() - len].iter().rev());
    len + rest.take_while(|(a, b)| a == b).count()
}

/// Applies a delta as a page does, for tests and fuzzers. Panics if it breaks a rule of the format.
pub(crate) fn apply(old: &str, delta: &str) -> String {
    let delta: Vec<Value> = serde_json::from_str(delta).expect("a JSON array");
    let number = |value: &Value| value.as_i64().expect("an integer") as isize;
    assert_eq!(delta[0], old.len());
    let (mut text, mut from) = (old.to_owned(), 0_usize);
    let mut steps = delta[2..].iter();
    while let Some(step) = steps.next() {
        if let Some(inserted) = step.as_str() {
            text.push_str(inserted);
            continue;
        }
        from = from.checked_add_signed(number(step)).expect("a source inside the text");
        let end =
            from + usize::try_from(number(steps.next().expect("a length"))).expect("a length");
        // This panics if the copy reads its own output, or splits a character.
        text.extend_from_within(from..end);
        from = end;
    }
    assert_eq!(delta[1], text.len() - old.len());
    text.split_off(old.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::{Index, select};

    use super::{apply, encode};

    /// The size of the delta, which must give `new`.
    fn size(old: &str, new: &str) -> usize {
        let delta = encode(old, new);
        assert!(apply(old, &delta) == new, "the delta gives another text");
        delta.len()
    }

    /// A number that looks random.
    fn mix(n: usize) -> u64 {
        let n = (n as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (n ^ n >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 24
    }

    fn row(id: usize, price: u64) -> String {
        let name = ["Ann", "Björn", "Chloé", "Dmitri", "恵子"][mix(id) as usize % 5];
        format!(
            "<tr id=\"order-{id}\" class=\"order\">\n  <td class=\"customer\">{name} {}</td>\n  \
             <td class=\"price text-right\">{price} €</td>\n  <td class=\"actions\"><button \
             class=\"button button-small\" phx-click=\"ship\" phx-value-id=\"{id}\">Ship this \
             order</button></td>\n</tr>\n",
            mix(id) % 1000
        )
    }

    #[test]
    fn steps_have_the_documented_form() {
        let (start, end) = ("<p class=\"count\">", "</p><button>Add</button>");
        let (old, new) = (format!("{start}9{end}"), format!("{start}10{end}"));
        assert_eq!(encode(&old, &new), r#"[42,43,0,17,"10",1,24]"#);
        assert_eq!(encode(&old, &old), "[42,42,0,42]");
        assert_eq!(encode(&old, ""), "[42,0]");
        assert_eq!(encode("", "\"é\""), r#"[0,4,"\"é\""]"#);
    }

    #[test]
    fn changes_of_a_table_give_small_deltas() {
        type Change = fn(&mut Vec<String>);
        let cases: [(&str, Change, usize); 6] = [
            ("one cell", |rows| rows[250] = row(250, 7), 50),
            ("row at the top", |rows| rows.insert(0, row(500, 7)), 120),
            ("row removed", |rows| drop(rows.remove(250)), 50),
            ("row moved", |rows| rows[100..400].rotate_left(1), 70),
            ("50 cells", |rows| (0..50).for_each(|n| rows[n * 10] = row(n * 10, 7)), 1_000),
            (
                "sorted",
                |rows| rows.sort_by_key(|row| row.split_once('\n').unwrap().1.to_owned()),
                18_000,
            ),
        ];
        let rows: Vec<_> = (0..500).map(|id| row(id, mix(id + 500) % 100_000)).collect();
        let old = rows.concat();
        assert!(size("", &old) < old.len() / 3, "a join has {} bytes", size("", &old));
        for (name, change, limit) in cases {
            let mut rows = rows.clone();
            change(&mut rows);
            let size = size(&old, &rows.concat());
            assert!(size <= limit, "{name}: {size} bytes");
        }
    }

    /// A search that is quadratic would not end on these texts.
    #[test]
    fn large_repetitive_and_random_texts_stay_bounded() {
        let text = |piece: &dyn Fn(usize) -> String| -> String {
            (0..(1 << 20) / piece(0).len()).map(piece).collect()
        };
        let same = "a".repeat(1 << 20);
        let nearly = text(&|n| format!("{}{}", "a".repeat(15), mix(n) % 10));
        let long_runs = text(&|n| format!("{}{:03}", "é".repeat(500), mix(n) % 1000));
        let random = text(&|n| format!("{:010x}", mix(n)));
        assert!(size("", &same) < 300);
        for (old, new) in
            [(&same, &nearly), (&nearly, &same), (&random, &long_runs), (&same, &random)]
        {
            assert!(size(old, new) < new.len() + 30);
        }
    }

    /// Pieces that repeat, need escapes, or have characters with common first or last bytes.
    fn pieces(most: usize) -> impl Strategy<Value = Vec<&'static str>> {
        let pieces = &[
            "a",
            "é",
            "è",
            "ũ",
            "😀",
            "😁",
            "\"\\\n\0",
            "\u{feff}",
            "<td class=\"cell\">",
            "€€€€€€",
        ];
        prop::collection::vec(select(pieces), 0..most)
    }

    proptest! {
        #[test]
        fn delta_of_edits_gives_the_new_text(
            old in pieces(200),
            edits in prop::collection::vec((0..4, any::<[Index; 3]>(), pieces(4)), 0..6),
        ) {
            let mut new = old.clone();
            for (kind, places, inserted) in edits {
                let mut places = places.map(|place| place.index(new.len() + 1));
                places.sort_unstable();
                let [a, b, c] = places;
                match kind {
                    0 => drop(new.splice(b..c.min(b + 1), inserted)),
                    1 => drop(new.drain(a..b)),
                    2 => new[a..c].rotate_left(b - a),
                    _ => new.extend_from_within(a..b),
                }
            }
            let (old, new) = (old.concat(), new.concat());
            for (old, new) in [(&*old, &*new), (&new, &old), ("", &new)] {
                prop_assert_eq!(apply(old, &encode(old, new)), new);
            }
        }
    }
}
