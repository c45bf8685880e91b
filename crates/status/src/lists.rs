//! Limits the lists of a document, and names those that lack rows.

/// Keeps the first rows. Returns whether there were more.
pub(super) fn cut<T>(rows: &mut Vec<T>, most: usize) -> bool {
    let is_cut = rows.len() > most;
    rows.truncate(most);
    is_cut
}

/// The names of the lists that are cut.
pub(super) fn cut_lists<const N: usize>(lists: [(&str, bool); N]) -> Vec<String> {
    lists.into_iter().filter(|(_, is_cut)| *is_cut).map(|(name, _)| name.to_owned()).collect()
}
