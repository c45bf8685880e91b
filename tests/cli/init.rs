//! `waxwing init`.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use cluster_tests::cli::{Output, output, waxwing};
use waxwing_base::app::AppVariable;
use waxwing_base::dotenv;
use waxwing_rights::derive::ClusterSecret;

/// The folder of an application.
struct Folder {
    path: PathBuf,
    _parent: tempfile::TempDir,
}

impl Folder {
    fn named(name: &str) -> Self {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join(name);
        fs::create_dir(&path).unwrap();
        Self { path, _parent: parent }
    }

    fn run(&self, line: &str) -> Output {
        output(waxwing(&line.split(' ').collect::<Vec<_>>()).current_dir(&self.path))
    }

    #[track_caller]
    fn ok(&self, line: &str) -> Output {
        self.run(line).expect_code(0)
    }

    fn read(&self, name: &str) -> String {
        waxwing_config::text::decode(fs::read(self.path.join(name)).unwrap()).unwrap()
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.path.join(name), bytes).unwrap();
    }

    fn mode(&self, name: &str) -> u32 {
        fs::metadata(self.path.join(name)).unwrap().mode() & 0o777
    }
}

fn cluster(secret: &str) -> ClusterSecret {
    ClusterSecret::new(secret.trim().as_bytes()).unwrap()
}

#[test]
fn init_writes_an_app_and_its_private_variable() {
    for (folder, name) in [
        ("My Shop_2", "my-shop-2"),
        ("магазин", "app"),
        ("twenty-seven-characters-and-more", "twenty-seven-characters-and"),
    ] {
        let folder = Folder::named(folder);
        folder.ok("init");
        let env = folder.read(".env");
        let get = |name| dotenv::get(&env, name).unwrap();
        let app = AppVariable::parse(get("WAXWING_APP")).unwrap();
        assert_eq!(app.name, name);
        assert_eq!(app.secret, cluster(get("WAXWING_DEV_SECRET")).app_secret(name, 1));
        assert_eq!(get("APP_URL"), "http://localhost:8000");
        assert_eq!((folder.mode(".env"), folder.read(".gitignore")), (0o600, ".env\n".to_owned()));
        folder.ok("init");
        assert_eq!(folder.read(".env"), env);
    }
}

#[test]
fn init_keeps_the_lines_of_env() {
    let utf16 = "\u{feff}APP_URL=mine\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for before in
        [b"APP_URL=mine".to_vec(), b"export APP_URL='mine'\r\nWAXWING_APP=\r\n".to_vec(), utf16]
    {
        let folder = Folder::named("shop");
        folder.write(".env", &before);
        folder.write(".gitignore", "target");
        folder.ok("init");
        assert!(fs::read(folder.path.join(".env")).unwrap().starts_with(&before));
        assert_eq!(dotenv::get(&folder.read(".env"), "APP_URL"), Some("mine"));
        assert_eq!(folder.read(".gitignore"), "target\n.env\n");
    }
}
