//! Parses the fuzzing corpora and the recorded frames of the last release.

use std::fs;
use std::path::{Path, PathBuf};

use super::{ALL, Parser};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    let mut found: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    found.sort();
    found
}

/// Parses the input as it is, cut at every length, and with one changed bit in every byte. Input
/// that once revealed a fault is likely to be close to another one.
fn parse_variants(parser: Parser, bytes: &[u8]) {
    const BYTES_MAX: usize = 600;
    parser(bytes);
    for at in 0..bytes.len().min(BYTES_MAX) {
        parser(&bytes[..at]);
        let mut changed = bytes.to_vec();
        changed[at] ^= 1 << (at % 8);
        parser(&changed);
    }
}

#[test]
fn corpora_and_their_variants_never_panic() {
    for (name, parser) in ALL {
        let corpus = files(&root().join("fuzz/corpus").join(name));
        assert!(!corpus.is_empty(), "{name} has no corpus");
        for file in corpus {
            parse_variants(*parser, &fs::read(file).unwrap());
        }
    }
}

/// Frames that this release writes, by parser.
fn current_frames() -> Vec<(&'static str, &'static str, Vec<u8>)> {
    let mut all = Vec::new();
    let mut add = |parser, frames: Vec<(&'static str, Vec<u8>)>| {
        all.extend(frames.into_iter().map(|(name, bytes)| (parser, name, bytes)));
    };
    add("link-frame", waxwing_link::fuzz::sample_frames());
    add("router-control", waxwing_router::fuzz::sample_frames());
    add("history-call", waxwing_router::fuzz::sample_history_calls());
    add("history-reply", waxwing_router::fuzz::sample_history_replies());
    add("gossip-envelope", waxwing_membership::fuzz::sample_envelopes());
    add("gossip-control", waxwing_membership::fuzz::sample_controls());
    all
}

/// The next release must understand a release's frames in the same way. `WAXWING_RECORD=1`
/// records the frames that no release has written yet. It never changes a record.
#[test]
fn recorded_frames_keep_their_meaning() {
    let recorded = root().join("testdata/frames");
    let own = recorded.join(env!("CARGO_PKG_VERSION"));
    for (parser, name, bytes) in current_frames() {
        let file = own.join(parser).join(name);
        let is_in = |release: &PathBuf| {
            fs::read(release.join(parser).join(name)).is_ok_and(|record| record == bytes)
        };
        if file.exists() || files(&recorded).iter().any(is_in) {
            continue;
        }
        assert!(
            std::env::var_os("WAXWING_RECORD").is_some(),
            "{parser}/{name} is not recorded: run this test with WAXWING_RECORD=1"
        );
        let summary = super::by_name(parser)(&bytes).expect("an encoded frame decodes");
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, &bytes).unwrap();
        fs::write(file.with_extension("txt"), summary).unwrap();
    }
    let mut replayed = 0;
    for release in files(&recorded) {
        for (name, parser) in ALL {
            for file in files(&release.join(name)) {
                if file.extension().is_some_and(|extension| extension == "txt") {
                    continue;
                }
                let wanted = fs::read_to_string(file.with_extension("txt")).unwrap();
                let summary = parser(&fs::read(&file).unwrap());
                assert_eq!(summary.as_deref(), Some(&*wanted), "{}", file.display());
                replayed += 1;
            }
        }
    }
    assert!(replayed >= current_frames().len());
}
