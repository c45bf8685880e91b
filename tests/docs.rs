//! Checks the links between the pages of the documentation.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// Folders with pages, besides the top-level one.
const FOLDERS: &[&str] = &["docs", "clients", "examples", "scripts", "testdata"];
/// Folders of these names have pages of other projects.
const FOREIGN: &[&str] = &["dist", "node_modules", "site-packages"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn pages() -> Vec<PathBuf> {
    let mut found = Vec::new();
    add_pages(root(), false, &mut found);
    for folder in FOLDERS {
        add_pages(&root().join(folder), true, &mut found);
    }
    assert!(found.len() > 20, "only {} pages", found.len());
    found
}

fn add_pages(folder: &Path, with_folders: bool, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("the folder is readable") {
        let path = entry.expect("the entry is readable").path();
        let is_foreign = FOREIGN.iter().any(|name| path.ends_with(name));
        if is_page(&path) {
            found.push(path);
        } else if with_folders && path.is_dir() && !is_foreign {
            add_pages(&path, true, found);
        }
    }
}

fn is_page(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// Returns a page without its blocks of code.
fn prose(page: &Path) -> String {
    let text = fs::read_to_string(page).expect("the page is readable");
    let blocks = format!("\n{text}");
    // Every second part is code. It begins with the name of its language.
    blocks.split("\n```").step_by(2).collect::<Vec<_>>().join("\n")
}

fn links(prose: &str) -> impl Iterator<Item = &str> {
    prose.split("](").skip(1).filter_map(|rest| rest.split(')').next())
}

/// Returns the names that a link can have after `#`: those of headings, and those in `<a id="">`.
fn anchors(prose: &str) -> BTreeSet<String> {
    let headings = prose.lines().filter(|line| line.starts_with('#')).map(|line| {
        let title = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect::<String>()
    });
    let ids = prose.split("<a id=\"").skip(1).filter_map(|rest| rest.split('"').next());
    headings.chain(ids.map(str::to_owned)).collect()
}

#[test]
fn links_between_pages_have_a_destination() {
    let mut broken = Vec::new();
    for page in pages() {
        let text = prose(&page);
        for link in links(&text).filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let has_anchor = || !is_page(&target) || anchors(&prose(&target)).contains(anchor);
            if !target.exists() || !anchor.is_empty() && !has_anchor() {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "these links lead nowhere:\n{}", broken.join("\n"));
}

#[test]
fn every_page_is_in_the_summary() {
    let summary = prose(&root().join("docs/SUMMARY.md"));
    let listed: BTreeSet<&str> = links(&summary).chain(["SUMMARY.md"]).collect();
    let all = pages();
    let missing: Vec<_> = all
        .iter()
        .filter_map(|page| page.strip_prefix(root().join("docs")).ok())
        .filter(|page| page.to_str().is_none_or(|page| !listed.contains(page)))
        .collect();
    assert!(missing.is_empty(), "add these pages to docs/SUMMARY.md: {missing:?}");
}
