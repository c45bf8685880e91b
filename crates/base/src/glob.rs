//! Matches names against glob patterns.
//!
//! The syntax is that of Redis. `*` matches any bytes and `?` matches one byte. `[a-z]` matches one
//! byte of a set and `[^a]` one byte outside of a set. `\` escapes the next byte.

/// Whether `glob` matches all of `text`. The time is at most proportional to the product of the
/// lengths, because the matcher backtracks to the last `*` only.
pub fn matches(glob: &[u8], text: &[u8]) -> bool {
    let (mut g, mut t) = (0, 0);
    let mut star: Option<(usize, usize)> = None;
    loop {
        if glob.get(g) == Some(&b'*') {
            g += 1;
            if g == glob.len() {
                return true;
            }
            star = Some((g, t));
            continue;
        }
        if t == text.len() && g == glob.len() {
            return true;
        }
        if let Some(&byte) = text.get(t).filter(|_| g < glob.len())
            && let Some(width) = match_element(&glob[g..], byte)
        {
            g += width;
            t += 1;
            continue;
        }
        match &mut star {
            Some((after, from)) if *from < text.len() => {
                *from += 1;
                (g, t) = (*after, *from);
            }
            _ => return false,
        }
    }
}

/// Compares `byte` with the first element of `glob`, which must not be `*`. Returns the length of
/// the element if it matches.
fn match_element(glob: &[u8], byte: u8) -> Option<usize> {
    match glob[0] {
        b'?' => Some(1),
        b'\\' if glob.len() > 1 => (glob[1] == byte).then_some(2),
        b'[' => {
            let (is_match, len) = match_set(glob, byte);
            is_match.then_some(len)
        }
        literal => (literal == byte).then_some(1),
    }
}

/// Compares `byte` with the set that `glob` begins with. Also returns the length of the set.
fn match_set(glob: &[u8], byte: u8) -> (bool, usize) {
    let mut at = 1;
    let negated = glob.get(at) == Some(&b'^');
    at += usize::from(negated);
    let mut hit = false;
    loop {
        match glob.get(at) {
            None => break,
            Some(b']') => {
                at += 1;
                break;
            }
            Some(b'\\') if at + 1 < glob.len() => {
                hit |= glob[at + 1] == byte;
                at += 2;
            }
            Some(&low) if glob.get(at + 1) == Some(&b'-') && at + 2 < glob.len() => {
                // Redis on x86 compares signed characters, so bytes from 128 sort before ASCII.
                let ends = (low.cast_signed(), glob[at + 2].cast_signed());
                let ends = ends.0.min(ends.1)..=ends.0.max(ends.1);
                hit |= ends.contains(&byte.cast_signed());
                at += 3;
            }
            Some(&literal) => {
                hit |= literal == byte;
                at += 1;
            }
        }
    }
    (hit != negated, at)
}

/// The length of the first element of `glob`, which must be a wildcard.
pub fn wildcard_len(glob: &[u8]) -> usize {
    if glob[0] == b'[' { match_set(glob, 0).1 } else { 1 }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn globs_match_as_in_redis() {
        for (glob, text, expected) in [
            ("*", "", true),
            ("*", "anything", true),
            ("room:*", "room:1", true),
            ("room:*", "room:", true),
            ("room:*", "room", false),
            ("h?llo", "hello", true),
            ("h?llo", "hllo", false),
            ("h[ae]llo", "hallo", true),
            ("h[ae]llo", "hillo", false),
            ("h[^e]llo", "hallo", true),
            ("h[^e]llo", "hello", false),
            ("h[a-c]llo", "hbllo", true),
            ("h[c-a]llo", "hbllo", true),
            ("h[a-c]llo", "hdllo", false),
            (r"a\*b", "a*b", true),
            (r"a\*b", "axb", false),
            (r"[\]]", "]", true),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "a-c-b", false),
            ("a**c", "abc", true),
            ("[", "[", false),
            ("[a", "a", true),
            ("a\\", "a\\", true),
            ("", "", true),
            ("", "a", false),
        ] {
            assert_eq!(matches(glob.as_bytes(), text.as_bytes()), expected, "{glob:?} on {text:?}");
        }
    }

    #[test]
    fn byte_ranges_compare_signed_bytes() {
        for (glob, text, expected) in [
            (&b"[\xff-]"[..], &b"A"[..], true),
            (b"[\xff-]", b"b", false),
            (b"[\x80-\xff]", b"\xa0", true),
            (b"[\x80-\xff]", b"a", false),
        ] {
            assert_eq!(matches(glob, text), expected, "{glob:?} on {text:?}");
        }
    }

    #[test]
    fn many_stars_match_in_bounded_time() {
        let glob: Vec<u8> = b"a*".repeat(500);
        let text = vec![b'a'; 20_000];
        assert!(matches(&glob, &text));
        let glob = [glob, vec![b'b']].concat();
        assert!(!matches(&glob, &text));
    }

    /// The simplest matcher, for short inputs, because it takes exponential time.
    fn naive(glob: &[u8], text: &[u8]) -> bool {
        match glob.first() {
            None => text.is_empty(),
            Some(b'*') => (0..=text.len()).any(|skip| naive(&glob[1..], &text[skip..])),
            Some(_) => text.first().is_some_and(|&byte| {
                match_element(glob, byte).is_some_and(|width| naive(&glob[width..], &text[1..]))
            }),
        }
    }

    proptest! {
        #[test]
        fn matcher_agrees_with_naive_matcher(glob in r"[ab*?\[\]\\^-]{0,8}", text in "[ab*-]{0,8}") {
            prop_assert_eq!(matches(glob.as_bytes(), text.as_bytes()), naive(glob.as_bytes(), text.as_bytes()));
        }
    }
}
