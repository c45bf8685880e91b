//! Prepares the database for `start --platform`.
//!
//! Invariant: a failure ends the start before a port opens, so the platform keeps the old instance.

use anyhow::Context as _;
use waxwing_config::apps::read_apps;
use waxwing_config::secrets::read_private;
use waxwing_config::{Config, Origins};
use waxwing_database::{Address, ClusterIdentity, Database};
use waxwing_runtime::log;
use waxwing_runtime::supervise::Clock;

use crate::cli::Usage;
use crate::cli::database::migrate_and_apply;

/// Changes nothing in the database of another cluster.
pub(super) async fn migrate(config: &Config, origins: &Origins) -> anyhow::Result<()> {
    let Config { database, cluster, security, .. } = config;
    let (setting, url) = match (&database.url, &database.url_file) {
        (Some(url), _) => ("url", Ok(String::from_utf8_lossy(url.expose()).into_owned())),
        (None, Some(path)) => ("url_file", read_private(path)),
        (None, None) => return Ok(()),
    };
    let source = origins.of("database", setting);
    let address = url.and_then(|url| Address::parse(&url));
    let address = address.map_err(|what| Usage(format!("{source}: {what}")))?;
    let apps = security.app_file.as_deref().map(|path| read_apps(path, None)).transpose()?;
    let database = Database::new(&address);
    let identity = ClusterIdentity::new(cluster.name.clone(), &cluster.secrets, Clock::new());
    database.check_cluster(&identity).await.with_context(|| source.to_string())?;
    let migrated = migrate_and_apply(&database, apps.as_ref()).await;
    migrated.with_context(|| format!("cannot migrate the database of {source}"))?;
    log::info!(%address, "the database has the current schema, queues and cron entries");
    Ok(())
}
