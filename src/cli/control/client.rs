//! Client of the control service, with hints for its errors.

use tonic::Status;
use waxwing_proto::v1::control_client::ControlClient;

use crate::cli::Globals;
use crate::cli::connect::connect;
use crate::cli::failure::Hinted;
use crate::cli::service::{Service, Transport, error_code, status_error};

/// Room for a backup.
const ANSWER_LEN_MAX: usize = 128 << 20;
/// Maximum number of keys or namespaces in one answer.
pub(in crate::cli) const PAGE_LEN: u32 = 10_000;

/// Hints for error codes.
const HINTS: &[(&str, &str)] = &[
    (
        "no_quorum",
        "find the missing voters: waxwing control status. If the cluster never had a group, run `waxwing control init` once, or start its nodes \
         with --expect N. Only if most voters are lost for good: waxwing control init --from-copy",
    ),
    ("control_unknown", "most voters are slow or do not answer; see: waxwing control status"),
    ("namespace_in_use", "add --contents to delete them too, and --yes in a script"),
    ("other_revision", "another client has changed it; check it, then try again"),
    ("old_members", "see: waxwing members; docs/operations.md describes upgrades"),
    ("no_rule", "see: waxwing namespace show"),
    ("no_key", "see: waxwing key list; for a key in an access file, add --file FILE"),
    (
        "has_quorum",
        "use --from-copy only if most voters are lost for good; see: waxwing control status",
    ),
    ("written", "restore a backup only into a new cluster; see: waxwing control status"),
];

pub(in crate::cli) type Control = Service<ControlClient<Transport>>;

impl Control {
    pub(in crate::cli) async fn connect(globals: &Globals) -> anyhow::Result<Self> {
        let mut control = Self::new(connect(globals).await?, globals, |transport| {
            ControlClient::new(transport).max_decoding_message_size(ANSWER_LEN_MAX)
        })?;
        control.explain = control_error;
        Ok(control)
    }
}

pub(super) fn control_error(status: Status) -> anyhow::Error {
    // An error with a special cause names its own next step.
    let has_step = status.metadata().contains_key("waxwing-cause");
    let hint = HINTS.iter().find(|(of, _)| *of == error_code(&status) && !has_step);
    match hint {
        Some((_, hint)) => {
            Hinted { what: status.message().to_owned(), hint: (*hint).to_owned() }.into()
        }
        None => status_error(status),
    }
}
