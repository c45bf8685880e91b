//! Finds names that are easily confused, such as `rooms:7` and `room:7`.

/// Longer names are only compared for equality, because searching for typos takes too long.
const TYPOS_LEN_MAX: usize = 256;
/// Names of this length can have two typos.
const TWO_TYPOS_LEN: usize = 8;

/// Whether the names differ only in upper case, separators, the prefix of Supabase clients, or a
/// typo.
pub(super) fn is_similar(one: &str, other: &str) -> bool {
    let (one, other) = (plain(one), plain(other));
    if one == other {
        return true;
    }
    let len = one.len().max(other.len());
    if len > TYPOS_LEN_MAX {
        return false;
    }
    let typos = if len < TWO_TYPOS_LEN { 1 } else { 2 };
    strsim::damerau_levenshtein(&one, &other) <= typos
}

/// Like `is_similar`, but `room:7` and `room:8` are different rooms and no typo.
pub(super) fn is_typo(one: &str, other: &str) -> bool {
    let digits = |name: &str| name.chars().filter(char::is_ascii_digit).collect::<String>();
    one != other && digits(one) == digits(other) && is_similar(one, other)
}

/// Whether the names are equal apart from the prefix of Supabase clients.
pub(super) fn differ_in_prefix(one: &str, other: &str) -> bool {
    one != other && without_prefix(one) == without_prefix(other)
}

fn without_prefix(name: &str) -> &str {
    name.strip_prefix(waxwing_pubsub::web::REALTIME_PREFIX).unwrap_or(name)
}

fn plain(name: &str) -> String {
    let is_separator = |c: &char| matches!(c, ':' | '/' | '.' | '-' | '_' | ' ');
    without_prefix(name).to_lowercase().chars().filter(|c| !is_separator(c)).collect()
}

#[cfg(test)]
mod tests {
    use super::{differ_in_prefix, is_similar, is_typo};

    #[test]
    fn similar_names_are_found() {
        for (one, other, similar, typo) in [
            ("rooms:7", "room:7", true, true),
            ("Room-7", "room:7", true, true),
            ("realtime:room:7", "room:7", true, true),
            ("room:8", "room:7", true, false),
            ("lobby", "room:7", false, false),
            ("chat:general", "chats:generl", true, true),
            ("chat:general", "chat:gamers", false, false),
            ("room:7", "room:7", true, false),
        ] {
            assert_eq!((is_similar(one, other), is_typo(one, other)), (similar, typo), "{one}");
        }
        assert!(differ_in_prefix("realtime:a", "a") && !differ_in_prefix("a", "a"));
        let long = "x".repeat(10_000);
        assert!(!is_similar(&long, &format!("{long}x")));
    }
}
