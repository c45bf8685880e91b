//! Tests of files that an editor saved in UTF-16, or with a byte-order mark.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use waxwing_rights::key::KeyHash;

use crate::{Config, Sources};

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn marked_utf8(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").into_bytes()
}

type Encode = fn(&str) -> Vec<u8>;

#[test]
fn files_load_in_each_encoding() {
    let secret = "canary-canary-canary";
    let marked_secret = format!("\u{feff}{secret}");
    let encodings: [(&str, Encode, &str); 3] = [
        ("UTF-8", |text| text.as_bytes().to_vec(), secret),
        ("UTF-16", utf16, secret),
        // All nodes need the same secret, and earlier versions do not remove the mark.
        ("UTF-8 with a mark", marked_utf8, &marked_secret),
    ];
    for (name, encode, expected) in encodings {
        let dir = tempfile::tempdir().expect("a directory");
        let write = |file: &str, text: &str| -> PathBuf {
            let path = dir.path().join(file);
            std::fs::write(&path, encode(text)).expect("write");
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).expect("chmod");
            path
        };
        let hash = KeyHash::of(b"one");
        let keys = format!("[[key]]\r\nid = \"a\"\r\nhash = \"{hash}\"\r\nsubscribe = [\"*\"]\r\n");
        let (keys, secrets) =
            (write("access.toml", &keys), write("keys", &format!("{secret}\r\n")));
        let settings = format!(
            "[cluster]\r\nname = \"prod\"\r\nsecret_file = {secrets:?}\r\n[security]\r\naccess_file = {keys:?}\r\n"
        );
        let sources =
            Sources { file: Some(write("waxwing.toml", &settings)), ..Sources::default() };
        let loaded = Config::load(sources).expect(name);
        let config = loaded.config;
        assert_eq!(config.cluster.name.as_str(), "prod", "{name}");
        assert_eq!(config.security.access.map(|access| access.keys()), Some(1), "{name}");
        assert_eq!(config.cluster.secrets[0].expose(), expected.as_bytes(), "{name}");
        assert_eq!(loaded.warnings.len(), usize::from(expected != secret), "{name}");
    }
}
