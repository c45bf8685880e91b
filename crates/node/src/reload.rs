//! Reloads settings after SIGHUP: limits, log level, certificates, keys and secrets. All of them
//! are checked first. If there is any error, nothing changes.

use std::path::Path;
use std::sync::Arc;

use tokio::sync::Notify;
use waxwing_config::{Config, Faults, Reloaded, TlsConfig, WebConfig, keys};
use waxwing_rights::AccessPolicy;
use waxwing_runtime::tls::certificate::date;
use waxwing_runtime::{files, log};
use waxwing_status::StatusHandle;

use super::certificates::Certificates;
use super::log_level::LogLevels;
use super::saved_files::SavedFiles;
use super::{Parts, memory};

/// Reloads when `requested` is notified, and when a file changes. Never returns.
pub(super) async fn run(parts: &Parts, status: &StatusHandle, log: &LogLevels, requested: &Notify) {
    let mut settings = parts.config.clone();
    let mut certificates = Certificates::of(&settings);
    let mut saved = SavedFiles::since(&settings.watched);
    loop {
        tokio::select! {
            () = requested.notified() => {}
            () = saved.changed(parts.clock) => {}
            () = certificates.changed(parts.tls.is_some() || parts.web_tls.is_some()) => {
                reload_certificates(parts, &mut settings, &mut certificates).await;
                continue;
            }
        }
        #[expect(clippy::disallowed_methods, reason = "runs in `files::call`")]
        let reloaded = read_files(&parts.config, Config::reload).await;
        // After a failed reload, changed certificates must still be noticed.
        if report(status, reloaded.map(|it| apply(parts, log, &mut settings, it)), &settings) {
            certificates = Certificates::of(&settings);
        }
    }
}

/// Runs `read` on a thread that may block.
async fn read_files<T: Send + 'static>(config: &Config, read: fn(&Config) -> T) -> T {
    let config = config.clone();
    files::call(Path::new("the files of the settings"), move || read(&config)).await
}

/// Logs the changes or the errors. Returns `false` for errors.
fn report(status: &StatusHandle, changed: Result<Vec<String>, Faults>, current: &Config) -> bool {
    match changed {
        Ok(changed) => {
            status.set_reload_faults(Faults::default());
            if changed.is_empty() {
                log::info!("settings read again; nothing changed");
            }
            for change in changed {
                log::audit(Some("file"), &change);
                log::info!("settings read again: {change}");
            }
            if let Some(warning) = memory::warning(current) {
                log::warn!("{warning}");
            }
            true
        }
        Err(faults) => {
            status.set_reload_faults(faults.clone());
            log::error!("settings read again have errors; nothing changed");
            for fault in faults.iter() {
                log::error!("{fault}");
            }
            false
        }
    }
}

/// Applies the settings to `current`, the active ones. Returns a description of each change.
fn apply(parts: &Parts, log: &LogLevels, current: &mut Config, new: Reloaded) -> Vec<String> {
    let Reloaded { limits, log_level, secrets, tls, web, access, mut waiting } = new;
    let mut before = current.clone();
    // An operator may have set another level since.
    before.log.level = log.permanent();
    current.limits = limits;
    current.log.level = log_level;
    current.cluster.secrets = secrets;
    let certificate = take_tls(parts, current, tls, &mut waiting);
    let web_certificate = take_web(parts, current, web, &mut waiting);

    let access = take_access(parts, access, &mut waiting);

    let mut changed = keys::changed(&before, current);
    changed.extend(certificate);
    changed.extend(web_certificate);
    changed.extend(access);
    parts.limits.set(current.limits.clone());
    if before.log.level != current.log.level {
        // The level is already checked, so this error concerns only the log itself.
        if let Err(error) = log.set(&current.log.level, None) {
            log::error!(error, filter = current.log.level, "cannot set the log level");
        }
    }
    if before.cluster.secrets != current.cluster.secrets {
        parts.membership.set_secrets(&current.cluster.secrets);
        parts.links.set_secrets(&current.cluster.secrets);
        parts.dispatcher.iter().for_each(|it| it.set_secrets(&current.cluster.secrets));
        changed.push(format!("{} cluster secrets", current.cluster.secrets.len()));
    }
    if !waiting.is_empty() {
        log::warn!(settings = waiting.join(", "), "some changed settings need a restart");
    }
    changed
}

/// Applies the access file. Returns a description of the change.
fn take_access(
    parts: &Parts,
    access: Option<Arc<AccessPolicy>>,
    waiting: &mut Vec<String>,
) -> Option<String> {
    let Some(access) = access else {
        if parts.access.has_file() {
            waiting.push("security.access_file".to_owned());
        }
        return None;
    };
    for warning in access.warnings() {
        log::warn!("{warning}");
    }
    let (keys, issuers) = (access.keys(), access.issuers());
    match parts.access.set_file(access) {
        Some(ended) => Some(format!(
            "{}, {}; ended {} whose keys were revoked or changed",
            counted(keys, "key"),
            counted(issuers, "issuer"),
            counted(ended, "session")
        )),
        None => {
            waiting.push("security.access_file".to_owned());
            None
        }
    }
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Reloads only the certificates, because their files have changed.
async fn reload_certificates(parts: &Parts, current: &mut Config, certificates: &mut Certificates) {
    let mut waiting = Vec::new();
    #[expect(clippy::disallowed_methods, reason = "runs in `files::call`")]
    let tls = read_files(current, Config::reload_tls).await;
    let of_node = tls.map(|tls| take_tls(parts, current, tls, &mut waiting));
    #[expect(clippy::disallowed_methods, reason = "runs in `files::call`")]
    let web = read_files(current, Config::reload_web).await;
    let of_web = web.map(|web| take_web(parts, current, web, &mut waiting));
    for result in [of_node, of_web] {
        match result {
            Ok(None) => {}
            Ok(Some(changed)) => log::info!("{changed}"),
            // Certificate and key are two files. They do not match while only one of them is
            // replaced.
            Err(faults) => {
                certificates.forget();
                for fault in faults.iter() {
                    log::warn!("cannot use the changed certificates yet: {fault}");
                }
            }
        }
    }
}

/// Applies the certificates. Returns a description of the change.
fn take_tls(
    parts: &Parts,
    current: &mut Config,
    new: TlsConfig,
    waiting: &mut Vec<String>,
) -> Option<String> {
    let (tls, material) = match (&parts.tls, &new.material) {
        (None, None) => return None,
        (Some(tls), Some(material)) if material.is_for_peers() == tls.material().is_for_peers() => {
            (tls, material.clone())
        }
        // TLS cannot be turned on or off while clients and peers expect the opposite.
        _ => {
            waiting.push("TLS on or off".to_owned());
            return None;
        }
    };
    let is_same = tls.material().digest() == material.digest();
    current.tls = new;
    if is_same {
        return None;
    }
    let expires = date(material.not_after());
    tls.set(material);
    let done = if current.tls.derive { "issued a certificate" } else { "certificates read again" };
    Some(format!("{done}; this node's certificate expires {expires}"))
}

/// Applies the certificate for browsers. Returns a description of the change.
fn take_web(
    parts: &Parts,
    current: &mut Config,
    new: WebConfig,
    waiting: &mut Vec<String>,
) -> Option<String> {
    let (tls, material) = match (&parts.web_tls, &new.material) {
        (None, None) => return None,
        (Some(tls), Some(material)) => (tls, material.clone()),
        _ => {
            waiting.push("TLS for browsers on or off".to_owned());
            return None;
        }
    };
    let is_same = tls.material().digest() == material.digest();
    current.web = new;
    if is_same {
        return None;
    }
    let expires = date(material.not_after());
    tls.set(material);
    Some(format!("certificate for browsers read again; it expires {expires}"))
}
