//! Problems with certificates that expire.

use waxwing_runtime::tls::certificate::date;

use super::place::place;
use super::{DetectedProblem, codes, problem};
use crate::inputs::StatusInputs;

/// A certificate is reported if it expires within this time.
const EXPIRES_WITHIN_S: i64 = 14 * 86_400;

pub(super) fn add(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let (name, me) = (&inputs.node.name, place(&inputs.me));
    let of_node = inputs.certificate.map(|certificate| certificate.not_after);
    for (subject, what, not_after, renew) in [
        ("", "the certificate", of_node, format!("run waxwing certs node {name} --replace")),
        (
            "authority",
            "the certificate authority",
            inputs.certificate.and_then(|certificate| certificate.authority_not_after),
            format!("run waxwing certs ca and waxwing certs node {name} as in docs/tls.md"),
        ),
        (
            "web",
            "the certificate for browsers",
            inputs.web_certificate,
            "renew web.cert and web.key at their authority".to_owned(),
        ),
    ] {
        let Some(not_after) = not_after else { continue };
        let (left, at) = (not_after - inputs.unix_s, date(not_after));
        let hint = format!("{renew}, and install both files on {me}");
        if left < 0 {
            let message = format!("{what} of this node has expired: {at}");
            all.push(problem(codes::CERTIFICATE_EXPIRED, subject, message, hint));
        } else if left < EXPIRES_WITHIN_S {
            let message = format!("{what} of this node expires in {} days: {at}", left / 86_400);
            all.push(problem(codes::CERTIFICATE_EXPIRING, subject, message, hint));
        }
    }
}
