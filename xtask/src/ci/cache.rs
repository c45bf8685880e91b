//! What CI keeps between runs, outside of the checkout: the steps that have passed, compiled
//! dependencies, and the programs of releases.
//!
//! Invariant: the name of a file has a hash of the compiler and of its other inputs, and a file
//! appears only when it is complete. So all checkouts can share the folder, and it can be deleted.

use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::io::Result;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::{env, fs, process};

use crate::changes;
use crate::shell::{Run as _, command};
use crate::workspace::{names_in, target};

pub(crate) struct Cache {
    folder: PathBuf,
    compiler: String,
}

impl Cache {
    /// Opens the user's cache. A user without a home has it in the build folder.
    pub(crate) fn open() -> Result<Self> {
        let folder = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|it| it.is_absolute());
        let folder = folder.or_else(|| Some(env::home_dir()?.join(".cache")));
        let folder = folder.map(|it| it.join("waxwing-ci"));
        let folder = folder.filter(|it| fs::create_dir_all(it).is_ok());
        Self::at(folder.unwrap_or_else(|| target("ci/cache")))
    }

    pub(crate) fn at(folder: PathBuf) -> Result<Self> {
        fs::create_dir_all(&folder)?;
        Ok(Self { folder, compiler: command("rustc -vV").read()? })
    }

    pub(crate) fn file(&self, name: &str, inputs: impl Hash) -> PathBuf {
        let mut hasher = DefaultHasher::new();
        (&self.compiler, inputs).hash(&mut hasher);
        self.folder.join(format!("{name}.{:016x}", hasher.finish()))
    }

    /// Returns the file that exists if the step has passed with the current content of the files
    /// that it `reads`. Returns `None` in a source archive, where git can't list the files.
    pub(crate) fn pass_record(
        &self,
        repository: &Path,
        step: &str,
        reads: impl Fn(&str) -> bool,
    ) -> Option<PathBuf> {
        let content = |name: String| {
            let path = repository.join(&name);
            let is_program = fs::metadata(&path).ok()?.permissions().mode() & 0o100 != 0;
            Some((name, is_program, fs::read(path).ok()?))
        };
        let names = changes::all_files(repository)?.into_iter().filter(|name| reads(name));
        Some(self.file(&format!("passed-{step}"), names.filter_map(content).collect::<Vec<_>>()))
    }

    /// Runs `build` with the dependencies that an earlier run has compiled into `profile`, a folder
    /// such as `target/debug`. The workspace's own crates are never cached: Cargo compares them by
    /// the times of their files, which prove nothing in another checkout.
    pub(crate) fn with_dependencies(
        &self,
        name: &str,
        lock_file: &Path,
        profile: &Path,
        build: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let lock = fs::read_to_string(lock_file)?;
        let packages: Vec<_> = lock.split("\n\n").filter(|it| it.contains("\nchecksum")).collect();
        let names: Vec<_> = packages.iter().filter_map(|it| it.split('"').nth(1)).collect();
        if !compiled_files(profile, &names).is_empty() {
            return build();
        }
        let name = format!("dependencies-{name}");
        let archive = self.file(&name, &packages);
        fs::create_dir_all(profile)?;
        let tar = |words, archive: &Path| {
            let mut tar = command(words);
            tar.arg(archive).arg("-C").arg(profile);
            tar
        };
        // A damaged archive must not leave half a file, so it is listed first.
        if tar("tar -tf", &archive).succeeds() {
            tar("tar -xf", &archive).run()?;
        }
        let restored = compiled_files(profile, &names);
        build()?;
        let compiled = compiled_files(profile, &names);
        if compiled != restored {
            let save =
                |to: &Path| tar("tar --format=posix -cf", to).args(compiled).read().map(drop);
            if let Err(error) = self.remove(&name).and_then(|()| write_atomically(&archive, save)) {
                eprintln!("xtask: can't save {}: {:.200}", archive.display(), error.to_string());
            }
        }
        Ok(())
    }

    /// Removes the files of this name, for all inputs.
    fn remove(&self, name: &str) -> Result<()> {
        let files = names_in(&self.folder)?.into_iter().map(|file| self.folder.join(file));
        files.filter(|it| it.file_stem() == Some(name.as_ref())).try_for_each(fs::remove_file)
    }
}

/// Creates `file` under another name first.
pub(crate) fn write_atomically(file: &Path, write: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    let partial = file.with_extension(format!("partial-{}", process::id()));
    write(&partial).and_then(|()| fs::rename(&partial, file))
}

/// Returns what Cargo has compiled of these packages. All names of one unit end with its hash.
fn compiled_files(profile: &Path, packages: &[&str]) -> Vec<String> {
    let names = |folder| names_in(&profile.join(folder)).unwrap_or_default();
    let units = names(".fingerprint");
    let units = units.iter().filter_map(|unit| unit.rsplit_once('-'));
    let hashes: Vec<_> = units.filter(|it| packages.contains(&it.0)).map(|it| it.1).collect();
    let paths = |folder| names(folder).into_iter().map(move |name| format!("{folder}/{name}"));
    let paths = [".fingerprint", "build", "deps"].into_iter().flat_map(paths);
    paths.filter(|path| hashes.iter().any(|hash| path.contains(hash))).collect()
}
