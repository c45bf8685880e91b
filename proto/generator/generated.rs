//! Generates `crates/proto/generated` from `proto/` without protoc, and fails if a file is stale.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use prost::Message as _;

const UPDATE: &str = "UPDATE_GENERATED=1 cargo xtask ci proto";

const PUBLIC: &[&str] = &[
    "waxwing/v1/frames.proto",
    "waxwing/v1/session.proto",
    "waxwing/v1/pubsub.proto",
    "waxwing/v1/presence.proto",
    "waxwing/v1/admin.proto",
    "waxwing/v1/control.proto",
];

const PEER: &[&str] = &[
    "waxwing/peer/v1/link.proto",
    "waxwing/peer/v1/presence.proto",
    "waxwing/peer/v1/router.proto",
    "waxwing/peer/v1/history.proto",
];

/// Messages that contain secrets. `crates/proto/src/redacted.rs` implements `Debug` for them.
const SECRET: &[&str] = &[
    ".waxwing.v1.Hello",
    ".waxwing.v1.Welcome",
    ".waxwing.v1.AcquireLeaseRequest",
    ".waxwing.v1.AcquireLeaseResponse",
    ".waxwing.v1.RenewLeaseRequest",
    ".waxwing.v1.ReleaseLeaseRequest",
    ".waxwing.v1.TopicHandler",
    ".waxwing.v1.CreateKeyResponse",
    ".waxwing.v1.BackupPart",
];

#[test]
fn generated_files_match_proto() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folder = root.join("../../crates/proto/generated");
    let out = tempfile::tempdir().expect("create a temporary folder");
    generate(&root.join(".."), out.path());

    let (expected, current) = (files(out.path()), files(&folder));
    let names: BTreeSet<&String> = expected.keys().chain(current.keys()).collect();
    let mut stale = Vec::new();
    for name in names.into_iter().filter(|name| expected.get(*name) != current.get(*name)) {
        if std::env::var_os("UPDATE_GENERATED").is_none() {
            stale.push(name);
        } else if let Some(content) = expected.get(name) {
            fs::write(folder.join(name), content).expect("write the generated file");
        } else {
            fs::remove_file(folder.join(name)).expect("remove the old file");
        }
    }
    assert!(stale.is_empty(), "stale in crates/proto/generated: {stale:?}; update them: {UPDATE}");
}

fn generate(proto: &Path, out: &Path) {
    let public = protox::compile(PUBLIC, [proto]).expect("compile the public files");
    // gRPC reflection serves these descriptors, so that grpcurl needs no files.
    fs::write(out.join("waxwing_v1.bin"), public.encode_to_vec()).expect("write the descriptors");
    let peer = protox::compile(PEER, [proto]).expect("compile the files for peers");
    for descriptors in [public, peer] {
        tonic_prost_build::configure()
            .server_mod_attribute(".", "#[cfg(feature = \"server\")]")
            .bytes(".")
            .skip_debug(SECRET)
            .out_dir(out)
            .compile_fds(descriptors)
            .expect("generate the code");
    }
}

/// Returns the content of each file in a folder, by name.
fn files(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(folder).expect("the folder is readable");
    let paths = entries.map(|entry| entry.expect("the entry is readable").path());
    let name = |path: &Path| path.file_name().expect("a name").to_string_lossy().into_owned();
    paths.map(|path| (name(&path), fs::read(&path).expect("the file is readable"))).collect()
}
