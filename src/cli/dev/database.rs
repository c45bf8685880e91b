//! The database of `dev --database`: a server that the user names, or one that `dev` starts.
//!
//! Invariant: the nodes get the URL through their environment, never as a flag.

use std::ffi::OsString;

use waxwing_base::types::NodeName;
use waxwing_config::{Config, Secret};
use waxwing_database::{Address, ClusterIdentity, Database};
use waxwing_rights::apps::Apps;
use waxwing_runtime::supervise::Clock;

use super::app::AppFile;
use super::postgres::Postgres;
use crate::cli::Usage;
use crate::cli::database::migrate_and_apply;

pub(super) struct DevDatabase {
    database: Database,
    cluster: ClusterIdentity,
    url: String,
    /// The URL to print. Only that of a server of `dev` has its password.
    shown: String,
    server: Option<Postgres>,
}

impl DevDatabase {
    /// Starts a server on this port if there is no URL. Creates the schema, and applies the apps.
    pub(super) async fn open(
        url: Option<&str>,
        port: u16,
        app: Option<&AppFile>,
    ) -> anyhow::Result<Self> {
        let (url, server) = match url {
            Some(url) => (url.to_owned(), None),
            None => Postgres::start(port).await.map(|it| (it.url().to_owned(), Some(it)))?,
        };
        let parse =
            if server.is_some() { Address::parse_without_variables } else { Address::parse };
        let address = parse(&url).map_err(|fault| Usage(format!("--database: {fault}")))?;
        let database = Database::new(&address);
        // The empty secret keeps `dev` away from a cluster that has a secret and the default name.
        let secret = Secret::new(app.map_or("", AppFile::secret_text).into());
        let name = Config::defaults(NodeName::parse("a")?).cluster.name;
        let cluster = ClusterIdentity::new(name, &[secret], Clock::new());
        if server.is_some() {
            database.migrate().await?;
            database.release().await?;
        }
        let shown = if server.is_some() { url.clone() } else { address.to_string() };
        let this = Self { database, cluster, url, shown, server };
        this.store(app.map(AppFile::apps)).await?;
        Ok(this)
    }

    /// Changes nothing in the database of another cluster.
    async fn store(&self, apps: Option<&Apps>) -> anyhow::Result<()> {
        self.database.check_cluster(&self.cluster).await?;
        migrate_and_apply(&self.database, apps).await
    }

    /// The variable for the nodes.
    pub(super) fn variable(&self) -> (&'static str, OsString) {
        ("WAXWING_DATABASE_URL", self.url.clone().into())
    }

    pub(super) fn shown_url(&self) -> &str {
        &self.shown
    }

    /// Stores the queues and cron entries of a saved file. Returns a message if that fails.
    pub(super) async fn apply(&self, apps: &Apps) -> Option<String> {
        let error = self.store(Some(apps)).await.err()?;
        Some(format!(
            "error: {error:#}\nthe database may lack the file's queues and cron entries; save the \
             file again to repeat this"
        ))
    }

    /// Returns one message when the server of `dev` has ended.
    pub(super) fn check(&mut self) -> Option<String> {
        let message = self.server.as_mut()?.ended()?;
        self.server = None;
        Some(format!("{message}\nrestart `waxwing dev` to start it again"))
    }

    pub(super) async fn close(self) {
        if let Some(server) = self.server {
            server.stop().await;
        }
    }
}
