//! The projects in `examples/starters`, as a part of the program.
//!
//! Invariant: a starter lists each file that git tracks in its folder. `tests/cli/new.rs` checks it.

use std::fs;
use std::path::Path;

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(super) enum Framework {
    /// Django, for Python.
    Django,
    /// Express, for Node.js.
    Express,
}

pub(super) struct Starter {
    /// Paths with their texts.
    pub(super) files: &'static [(&'static str, &'static str)],
    /// The folder of its client package in the repository.
    pub(super) client_folder: &'static str,
    /// The file in that folder that has the name of the package.
    pub(super) manifest: &'static str,
    /// The extension of the package as one file.
    pub(super) archive: &'static str,
}

macro_rules! embed {
    ($folder:literal: $($file:literal),* $(,)?) => {
        &[$(($file, include_str!(concat!("../../../examples/starters/", $folder, "/", $file)))),*]
    };
}

static DJANGO: Starter = Starter {
    files: embed!("django":
        ".dockerignore",
        ".gitignore",
        "Dockerfile",
        "README.md",
        "config/__init__.py",
        "config/health.py",
        "config/settings.py",
        "config/urls.py",
        "config/wsgi.py",
        "dev",
        "manage.py",
        "requirements.txt",
        "ruff.toml",
        "serve",
        "teams/__init__.py",
        "teams/forms.py",
        "teams/jobs.py",
        "teams/live.py",
        "teams/migrations/0001_initial.py",
        "teams/migrations/__init__.py",
        "teams/models.py",
        "teams/static/style.css",
        "teams/templates/403_csrf.html",
        "teams/templates/404.html",
        "teams/templates/base.html",
        "teams/templates/teams/account.html",
        "teams/templates/teams/assistant.html",
        "teams/templates/teams/board.html",
        "teams/templates/teams/editor.html",
        "teams/templates/teams/fields.html",
        "teams/templates/teams/home.html",
        "teams/templates/teams/join.html",
        "teams/templates/teams/new_card.html",
        "teams/templates/teams/pane.html",
        "teams/templates/teams/picker.html",
        "teams/templates/teams/profile.html",
        "teams/templates/teams/report.html",
        "teams/templates/teams/team.html",
        "teams/tests.py",
        "teams/views.py",
        "waxwing.app.toml",
    ),
    client_folder: "clients/python",
    manifest: "pyproject.toml",
    archive: "whl",
};

static EXPRESS: Starter = Starter {
    files: embed!("express":
        ".dockerignore",
        ".gitignore",
        "Dockerfile",
        "README.md",
        "accounts.js",
        "answers.js",
        "app.js",
        "assistant.js",
        "board.js",
        "db.js",
        "dev",
        "jobs.js",
        "package.json",
        "pane.js",
        "picker.js",
        "profile.js",
        "public/style.css",
        "report.js",
        "serve",
        "server.js",
        "teams.js",
        "test/app.test.js",
        "uploads.js",
        "views.js",
        "waxwing.app.toml",
        "worker.js",
    ),
    client_folder: "clients/typescript",
    manifest: "package.json",
    archive: "tgz",
};

impl Framework {
    pub(super) fn starter(self) -> &'static Starter {
        match self {
            Self::Django => &DJANGO,
            Self::Express => &EXPRESS,
        }
    }
}

impl Starter {
    /// Whether a folder or a file is the package waxwing-client for this framework.
    pub(super) fn is_client(&self, path: &Path) -> bool {
        if path.is_file() {
            let name = path.file_name().unwrap_or_default().to_string_lossy().replace('_', "-");
            return name.starts_with("waxwing-client")
                && path.extension().is_some_and(|extension| extension == self.archive);
        }
        let names_client =
            |line: &str| line.contains("name") && line.contains("\"waxwing-client\"");
        fs::read_to_string(path.join(self.manifest)).is_ok_and(|it| it.lines().any(names_client))
    }
}
