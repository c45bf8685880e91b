//! Notices changed certificate files, and the day on which the node issues its next certificate. So
//! the node uses renewed certificates without a command.

use std::time::Duration;

use waxwing_config::Config;
use waxwing_config::apps::FileStates;
use waxwing_runtime::tls::today;

const POLL_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Certificates {
    seen: FileStates,
    /// Whether the files must be read again, also without a change.
    is_due: bool,
    /// The day of the latest check, if the node issues its own certificate.
    day: Option<i64>,
}

impl Certificates {
    /// The first check reports a change, because the files may have changed since they were read.
    pub(super) fn of(config: &Config) -> Self {
        let Config { tls, web, .. } = config;
        let files =
            [&tls.cert, &tls.key, &tls.client_ca, &tls.peer_ca, &web.cert, &web.key].into_iter();
        Self {
            seen: FileStates::unread(files.flatten().cloned()),
            is_due: true,
            day: tls.derive.then(today),
        }
    }

    /// Waits until a file or the day has changed. Never returns without TLS.
    pub(super) async fn changed(&mut self, is_on: bool) {
        loop {
            if !is_on {
                return std::future::pending().await;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            let now = self.seen.sample().await;
            let day = self.day.map(|_| today());
            if std::mem::take(&mut self.is_due) || now != self.seen || day != self.day {
                (self.seen, self.day) = (now, day);
                return;
            }
        }
    }

    /// Makes the next check report a change, so that the files are read again.
    pub(super) fn forget(&mut self) {
        self.is_due = true;
    }
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn new_day_renews_an_issued_certificate() {
        let mut config = Config::for_test("a");
        config.tls.derive = true;
        let mut certificates = Certificates::of(&config);
        certificates.changed(true).await;
        let quiet = Duration::from_secs(60);
        // A clock may also be set back.
        for step in [-1, 1] {
            assert!(tokio::time::timeout(quiet, certificates.changed(true)).await.is_err());
            certificates.day = certificates.day.map(|day| day + step);
            assert!(tokio::time::timeout(quiet, certificates.changed(true)).await.is_ok());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn replaced_file_is_noticed_once() {
        let dir = tempfile::tempdir().unwrap();
        let [of_node, of_web] = ["node.pem", "web.pem"].map(|name| dir.path().join(name));
        let mut config = Config::for_test("a");
        config.tls.cert = Some(of_node.clone());
        config.web.cert = Some(of_web.clone());
        let mut certificates = Certificates::of(&config);
        certificates.changed(true).await;
        let quiet = Duration::from_secs(60);
        for file in [of_node, of_web] {
            assert!(tokio::time::timeout(quiet, certificates.changed(true)).await.is_err());
            std::fs::write(dir.path().join("new"), "two").unwrap();
            std::fs::rename(dir.path().join("new"), &file).unwrap();
            certificates.changed(true).await;
        }
        assert!(tokio::time::timeout(quiet, certificates.changed(true)).await.is_err());
        certificates.forget();
        certificates.changed(true).await;
        assert!(tokio::time::timeout(quiet, certificates.changed(false)).await.is_err());
    }
}
