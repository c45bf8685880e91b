//! Clusters that clients of other hosts can use, for tests in CI.

use std::ffi::OsStr;

use super::{BASE_PORT, DevArgs, NODES};
use crate::cli::Usage;

/// Makes `waxwing start` and `waxwing dev` run such a cluster. CI services can set a variable, but
/// not the command of a container.
const VARIABLE: &str = "WAXWING_DEV";

/// Whether the variable requests an open cluster.
pub(in crate::cli) fn is_requested() -> Result<bool, Usage> {
    parse(std::env::var_os(VARIABLE).as_deref())
}

fn parse(value: Option<&OsStr>) -> Result<bool, Usage> {
    match value.map(OsStr::to_string_lossy).as_deref() {
        Some("1") => Ok(true),
        None | Some("" | "0") => Ok(false),
        Some(_) => Err(Usage(format!(
            "{VARIABLE} must be 1, which starts a cluster that every host can use, or 0"
        ))),
    }
}

/// Runs an open cluster in place of a node with these settings. Returns an error if there are any,
/// so that the variable never removes the protection of a configured node.
pub(in crate::cli) async fn run_in_place_of(settings: &[String]) -> anyhow::Result<()> {
    refuse(settings)?;
    let args = DevArgs {
        nodes: NODES,
        base_port: BASE_PORT,
        all_addresses: true,
        handler: None,
        app_file: None,
        no_app_file: true,
        database: None,
        backend: Vec::new(),
    };
    super::run(&args).await
}

fn refuse(settings: &[String]) -> Result<(), Usage> {
    if settings.is_empty() {
        return Ok(());
    }
    Err(Usage(format!(
        "{VARIABLE}=1 starts a cluster for tests, without TLS and keys, but these settings are for another node: {}; remove them or {VARIABLE}",
        settings.join(", ")
    )))
}

/// Says what an open cluster means.
pub(super) fn warning(first_port: u16, last_port: u16, has_keys: bool) -> String {
    let missing = if has_keys { "TLS" } else { "TLS and keys" };
    format!(
        "warning: every host that reaches this one can use the cluster, without {missing}, on ports {first_port} to {last_port}; use it for tests only"
    )
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::{parse, refuse};

    #[test]
    fn only_one_opens_the_cluster() {
        for (value, expected) in [
            (None, Some(false)),
            (Some(""), Some(false)),
            (Some("0"), Some(false)),
            (Some("1"), Some(true)),
            (Some("yes"), None),
        ] {
            assert_eq!(parse(value.map(OsStr::new)).ok(), expected, "{value:?}");
        }
    }

    #[test]
    fn configured_node_is_not_replaced() {
        assert!(refuse(&[]).is_ok());
        let error = refuse(&["--config".to_owned(), "WAXWING_TLS_CERT".to_owned()]).unwrap_err();
        assert!(error.to_string().contains("--config, WAXWING_TLS_CERT"), "{error}");
    }
}
