//! Why a join is refused, or a channel ends.

use waxwing_database::DatabaseError;

/// The client joins again after each of these.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangesError {
    #[error(
        "no watch of {table} lists the role {role:?}; check the name and the claim role of the token, or call waxwing.watch with roles"
    )]
    NotWatched { table: String, role: String },
    #[error("the role {role:?} may not read {table}; grant it SELECT, and USAGE on the schema")]
    Forbidden { table: String, role: String },
    #[error(
        "{table} has row security, but no primary key that the role {role:?} may read; add the key, or grant SELECT on its columns"
    )]
    NoReadableKey { table: String, role: String },
    #[error("{0}; correct the filter or select of the channel")]
    InvalidFilter(String),
    #[error("a policy of the table has failed: {0}; correct it, or grant the role what it needs")]
    PolicyFailed(String),
    #[error(
        "the check of a row takes more than 1 s; add an index for the policy or simplify the filter, and join again in 30 s"
    )]
    PolicySlow,
    #[error("the node can't use its database; the operator finds the cause with: waxwing status")]
    DatabaseDown,
    #[error("changes may be lost; load the data again after the next join")]
    Lost,
    #[error("a changed row has more than 1 MiB; load the data again after the next join")]
    RowTooLarge,
    #[error(
        "the columns, rights or watch of {0} have changed; load the data again after the next join"
    )]
    TableChanged(String),
    #[error("the client reads too slowly; load the data again after the next join")]
    TooSlow,
    #[error("the new token has another role; load the data again after the next join")]
    RoleChanged,
}

impl ChangesError {
    /// A stable code for programs.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NotWatched { .. } => "not_watched",
            Self::Forbidden { .. } | Self::NoReadableKey { .. } => "forbidden",
            Self::InvalidFilter(_) => "invalid_filter",
            Self::PolicyFailed(_) => "policy_failed",
            Self::PolicySlow => "policy_slow",
            Self::DatabaseDown => "database_down",
            Self::Lost => "changes_lost",
            Self::RowTooLarge => "row_too_large",
            Self::TableChanged(_) => "table_changed",
            Self::TooSlow => "too_slow",
            Self::RoleChanged => "role_changed",
        }
    }
}

/// Clients don't learn the details of the database.
impl From<DatabaseError> for ChangesError {
    fn from(_: DatabaseError) -> Self {
        Self::DatabaseDown
    }
}
