//! Errors of the database, each with the next step.

use std::error::Error;
use std::io;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}; {hint}")]
pub struct DatabaseError {
    /// A stable name. It begins with `database_` unless the request itself is at fault.
    pub code: &'static str,
    pub message: String,
    pub hint: String,
}

const MIGRATE: &str = "run: waxwing database migrate";
const LOCKED: &str = "an open transaction holds this job, its key or its queue";
const CHECK_SERVER: &str = "check that PostgreSQL runs, and the host and the port in the URL";

impl DatabaseError {
    pub(crate) fn new(code: &'static str, message: impl Into<String>, hint: &str) -> Self {
        Self { code, message: message.into(), hint: hint.to_owned() }
    }

    pub(crate) fn down(why: &str) -> Self {
        Self::down_with_hint(why, CHECK_SERVER)
    }

    fn down_with_hint(why: &str, hint: &str) -> Self {
        Self::new("database_down", format!("cannot use the database: {why}"), hint)
    }

    pub(crate) fn no_free_connection() -> Self {
        let hint = "check that PostgreSQL answers, look for slow statements in pg_stat_activity, or raise connection_limit in the URL";
        Self::down_with_hint("no connection has become free in time", hint)
    }

    pub(crate) fn zero_byte() -> Self {
        Self::new("invalid", "a value has a zero byte", "remove it")
    }

    pub(crate) fn no_schema() -> Self {
        Self::new("database_schema", "the database has no current schema waxwing", MIGRATE)
    }

    /// Makes a lock timeout an error of the database. Workers and senders take a `conflict` as final.
    pub fn with_lock_as_busy(self) -> Self {
        if self.message == LOCKED { Self { code: "database_busy", ..self } } else { self }
    }

    /// Whether the database works, and has refused the request.
    pub fn is_refusal(&self) -> bool {
        !self.code.starts_with("database_")
    }
}

/// The next step for the cause of a failed connection.
fn hint_for(cause: &(dyn Error + 'static)) -> &'static str {
    match cause.downcast_ref::<io::Error>().map(io::Error::get_ref) {
        Some(Some(inner)) if inner.is::<rustls::Error>() => {
            "check sslmode and sslrootcert in the URL, and the certificate of the server"
        }
        Some(_) => CHECK_SERVER,
        // The driver has refused the server's terms. Its reasons have no types.
        None => {
            "check sslmode and channel_binding in the URL and the PG* variables, or add the password if it is missing"
        }
    }
}

impl From<tokio_postgres::Error> for DatabaseError {
    fn from(error: tokio_postgres::Error) -> Self {
        let Some(refusal) = error.as_db_error() else {
            let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
            let hint = error.source().map_or(CHECK_SERVER, hint_for);
            return Self::down_with_hint(&format!("{error}{cause}"), hint);
        };
        Self::of_state(refusal.code().code(), refusal.message(), refusal.hint().unwrap_or_default())
    }
}

impl DatabaseError {
    /// The error for an SQLSTATE.
    pub(crate) fn of_state(state: &str, message: &str, own_hint: &str) -> Self {
        let message: String = message.chars().take(300).collect();
        let (code, hint) = match state {
            "WX400" => ("invalid", own_hint),
            "WX403" => ("forbidden", own_hint),
            "WX404" => ("not_found", own_hint),
            "WX409" => ("conflict", own_hint),
            "WX413" => ("payload_too_large", own_hint),
            "WX429" => ("busy", own_hint),
            "WX503" => ("database_schema", own_hint),
            "WXCLU" => ("database_of_other_cluster", own_hint),
            "55P03" => {
                return Self::new("conflict", LOCKED, "try again when the transaction has ended");
            }
            "3F000" | "42883" | "42P01" => return Self::no_schema(),
            "28000" | "28P01" => {
                ("database_login", "check the user and the password in the URL, and pg_hba.conf")
            }
            "53300" => (
                "database_down",
                "give the application fewer connections, or raise the limit of the database",
            ),
            "3D000" => {
                ("database_missing", "check its name in the URL, or create it with createdb")
            }
            "42501" => (
                "database_rights",
                "use the role that owns the schema waxwing; to create the schema, it needs the right CREATE on the database; after a restore without owners, run as the role that restored: waxwing database migrate --owner ROLE",
            ),
            state if state.starts_with("22") || state.starts_with("54") => {
                ("invalid", "correct this value")
            }
            _ => ("database_down", "try again, and look at the log of PostgreSQL"),
        };
        Self::new(code, message, hint)
    }
}

impl From<deadpool_postgres::PoolError> for DatabaseError {
    fn from(error: deadpool_postgres::PoolError) -> Self {
        match error {
            deadpool_postgres::PoolError::Backend(error) => error.into(),
            other => Self::down(&other.to_string()),
        }
    }
}
