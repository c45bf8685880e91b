//! Keys that are stored in the cluster.

use std::time::UNIX_EPOCH;

use anyhow::Context as _;
use waxwing_rights::raw::RawRights;

use super::{CreateArgs, Listed, expiry, print_key};
use crate::cli::Globals;
use crate::cli::control::codec::{ClusterKeyRow, Control};
use crate::cli::control::warn_if_not_on_disk;
use crate::cli::output::print_notice;

/// The variable that sets the access file of a node.
const VARIABLE: &str = "WAXWING_SECURITY_ACCESS_FILE";

/// Connects to the cluster. If the environment names an access file, the user may have meant the
/// keys in that file. The command then prints how to use it.
async fn connect(globals: &Globals) -> anyhow::Result<Control> {
    if let Some(file) = std::env::var_os(VARIABLE) {
        let file = file.to_string_lossy();
        let what = format!(
            "using the keys stored in the cluster; for those in the access file of {VARIABLE}, add --file {file}"
        );
        print_notice(globals, &what);
    }
    Control::connect(globals).await.context(
        "use the keys stored in the cluster (for those in an access file, add --file FILE)",
    )
}

pub(super) async fn create(
    args: &CreateArgs,
    rights: RawRights,
    globals: &Globals,
) -> anyhow::Result<()> {
    let ends = args.expires.map(expiry).transpose()?;
    let ends_s = ends.map(|at| at.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs());
    let namespace = globals.namespace.clone().unwrap_or_default();
    let control = connect(globals).await?;
    let (key, text) = control.create_key(namespace.as_str(), &args.note, ends_s, rights).await?;
    let made = format!("key {} of namespace {} created in the cluster", key.id, key.namespace);
    print_notice(globals, &made);
    print_notice(
        globals,
        "the key is not shown again; every node with an access file or --control-keys accepts it",
    );
    print_key(&key.id, &key.namespace, &text, globals)?;
    warn_if_not_on_disk(&control, globals).await;
    Ok(())
}

/// Lists the keys of the chosen namespace, or of all namespaces.
pub(super) async fn list(globals: &Globals) -> anyhow::Result<Vec<Listed>> {
    let namespace = globals.namespace.as_ref().map(|namespace| namespace.as_str());
    let rows = connect(globals).await?.keys(namespace.unwrap_or_default()).await?;
    Ok(rows.into_iter().map(listed).collect())
}

pub(super) async fn revoke(id: &str, globals: &Globals) -> anyhow::Result<()> {
    connect(globals).await?.revoke_key(id).await?;
    print_notice(globals, &format!("key {id} revoked; its sessions end within a second"));
    Ok(())
}

fn listed(row: ClusterKeyRow) -> Listed {
    let ClusterKeyRow { id, namespace, note, ends_s, rights, overridden } = row;
    Listed::new(id, namespace, note, ends_s, rights, overridden)
}
