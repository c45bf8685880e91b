//! Keys that are stored in the cluster.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context as _;
use waxwing_proto::v1;
use waxwing_rights::convert_rights;
use waxwing_rights::raw::RawRights;

use super::{CreateArgs, Listed, expiry, print_key};
use crate::cli::Globals;
use crate::cli::control::client::{Control, PAGE_LEN};
use crate::cli::control::{use_of_state, warn_if_not_on_disk, warn_if_outdated};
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
    let request = v1::CreateKeyRequest {
        namespace: globals.namespace.clone().unwrap_or_default().to_string(),
        note: args.note.clone(),
        expires: ends_s.map(|ends| (UNIX_EPOCH + Duration::from_secs(ends)).into()),
        rights: Some(convert_rights!(rights => v1::Rights {})),
    };
    let control = connect(globals).await?;
    let created = control.call("create key", control.client().create_key(request)).await?;
    let (key, text) = (created.key.unwrap_or_default(), created.text);
    let made = format!("key {} of namespace {} created in the cluster", key.id, key.namespace);
    print_notice(globals, &made);
    print_notice(
        globals,
        "the key is not shown again; every node with an access file or --control-keys accepts it",
    );
    print_key(&key.id, &key.namespace, &text, globals)?;
    if use_of_state(globals).await.is_some_and(|node| node.ignores_keys) {
        let text = "warning: this key has no effect, because the node accepts clients without one; \
                    start it with --app-file, --access-file or --control-keys";
        print_notice(globals, text);
    }
    warn_if_not_on_disk(&control, globals).await;
    Ok(())
}

/// Lists the keys of the chosen namespace, or of all namespaces.
pub(super) async fn list(globals: &Globals) -> anyhow::Result<Vec<Listed>> {
    let namespace = globals.namespace.as_ref().map(|namespace| namespace.as_str());
    let control = connect(globals).await?;
    let (mut keys, mut page_token) = (Vec::new(), String::new());
    loop {
        let namespace = namespace.unwrap_or_default().to_owned();
        let request = v1::ListKeysRequest { namespace, page_size: PAGE_LEN, page_token };
        let page = control.call("list keys", control.client().list_keys(request)).await?;
        if keys.is_empty() {
            warn_if_outdated(page.fresh, globals);
        }
        keys.extend(page.keys.into_iter().map(listed));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            return Ok(keys);
        }
    }
}

pub(super) async fn revoke(id: &str, globals: &Globals) -> anyhow::Result<()> {
    let control = connect(globals).await?;
    let request = v1::RevokeKeyRequest { id: id.to_owned() };
    control.call("revoke key", control.client().revoke_key(request)).await?;
    print_notice(globals, &format!("key {id} revoked; its sessions end within a second"));
    Ok(())
}

fn listed(key: v1::KeyInfo) -> Listed {
    let ends_s = key.expires.and_then(|at| u64::try_from(at.seconds).ok());
    let rights = key.rights.unwrap_or_default();
    let rights = convert_rights!(rights => RawRights {});
    Listed::new(key.id, key.namespace, key.note, ends_s, rights, key.overridden)
}
