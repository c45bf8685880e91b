//! Settings of the database.

use super::{path, shown_path, text};
use crate::Secret;
use crate::keys::Key;

pub(super) const KEYS: &[Key] = &[
    Key::new(
        "database",
        "url",
        "URL",
        "URL of the PostgreSQL database for jobs and the outbox. Without one, the node opens no connection. Use the variable or database.url_file for a URL with a password.",
        |c, v| {
            let url = v.text()?.trim();
            c.database.url = (!url.is_empty()).then(|| Secret::new(url.into()));
            Ok(())
        },
        |c| text(if c.database.url.is_some() { "(hidden)" } else { "" }),
    ),
    Key::new(
        "database",
        "url_file",
        "FILE",
        "File with the URL of the database. Only its owner may read it.",
        |c, v| path(v).map(|it| c.database.url_file = it),
        |c| shown_path(c.database.url_file.as_ref()),
    ),
];
