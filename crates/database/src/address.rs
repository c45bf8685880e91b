//! The URL of a database, as libpq reads it.
//!
//! Invariant: no output and no error contains the password.

use std::fmt;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode, TargetSessionAttrs};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::tls::TlsOptions;

const EXAMPLE: &str = "postgres://user:password@host:5432/database";
const CONNECT_TIME_MAX: Duration = Duration::from_secs(3);
/// Time after which a connection to a host that has vanished ends.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Options of Prisma, Rails and libpq that say nothing about the server.
const FOREIGN_OPTIONS: [&str; 9] = [
    "client_encoding",
    "fallback_application_name",
    "sslcompression",
    "schema",
    "pgbouncer",
    "connection_limit",
    "pool_timeout",
    "pool",
    "encoding",
];

#[derive(Clone)]
pub struct Address {
    pub(crate) config: Config,
    pub(crate) tls: MakeRustlsConnect,
}

impl Address {
    /// Also reads the certificates that the URL names.
    pub fn parse(url: &str) -> Result<Self, String> {
        let url = url.trim_start_matches('\u{feff}').trim();
        if !url.starts_with("postgres://") && !url.starts_with("postgresql://") {
            return Err(format!("the URL of the database must look like {EXAMPLE}"));
        }
        let invalid = || {
            format!(
                "the URL of the database is invalid or has an unknown option; it must look like {EXAMPLE}, with %40 for @, %2F for / and %3F for ? in the password"
            )
        };
        let (base, query) = url.split_once('?').unwrap_or((url, ""));
        // With another @, a part of the password would count as a name, which errors show.
        if query.contains('@') && !base.contains('@') {
            return Err(invalid());
        }
        if base.matches('@').count() > 1 {
            return Err(invalid());
        }
        let (mut tls, mut others) = (TlsOptions::from_environment(), Vec::new());
        for option in query.split('&').filter(|option| !option.is_empty()) {
            let (name, value) = option.split_once('=').ok_or_else(invalid)?;
            let value = percent_decode_str(value).decode_utf8().map_err(|_| invalid())?;
            let is_ignored = FOREIGN_OPTIONS.contains(&name)
                || matches!(option, "gssencmode=disable" | "gssencmode=prefer");
            if !tls.set(name, &value) && !is_ignored {
                others.push(option);
            }
        }
        let mut config = read_config(base, &others).ok_or_else(invalid)?;
        if config.get_hosts().is_empty() {
            // TLS needs a name.
            let names: Vec<_> = config.get_hostaddrs().iter().map(ToString::to_string).collect();
            for name in names {
                config.host(name);
            }
        }
        if config.get_hosts().is_empty() {
            return Err(format!(
                "the URL of the database has no host; write {EXAMPLE}, or add ?host=/var/run/postgresql"
            ));
        }
        if config.get_password().is_none()
            && let Ok(password) = std::env::var("PGPASSWORD")
        {
            config.password(password);
        }
        if config.get_hosts().len() > 1 {
            // The driver waits forever for a paused server. So the next try must begin elsewhere.
            config.load_balance_hosts(tokio_postgres::config::LoadBalanceHosts::Random);
        }
        if config.get_application_name().is_none() {
            config.application_name("waxwing");
        }
        if config.get_connect_timeout().is_none() {
            config.connect_timeout(CONNECT_TIME_MAX);
        }
        config
            .target_session_attrs(TargetSessionAttrs::ReadWrite)
            .tcp_user_timeout(SILENCE_MAX)
            .keepalives_idle(SILENCE_MAX)
            .ssl_mode(tls.mode()?);
        if config.get_hostaddrs().is_empty()
            && config.get_hosts().iter().all(|host| matches!(host, Host::Unix(_)))
        {
            config.ssl_mode(SslMode::Disable);
        }
        Ok(Self { config, tls: tls.connector()? })
    }
}

/// The options `host` and `port` replace those before the path. tokio-postgres would add them.
fn read_config(base: &str, options: &[&str]) -> Option<Config> {
    let given = |name: &str| options.iter().find_map(|option| option.strip_prefix(name));
    let (host, port) = (given("host="), given("port="));
    if host.is_none() && port.is_none() {
        return format!("{base}?{}", options.join("&")).parse().ok();
    }
    let start = base.find('@').map_or(base.find("//")? + 2, |at| at + 1);
    let (before, rest) = base.split_at(start);
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let mut config: Config = format!("{before}{path}?{}", options.join("&")).parse().ok()?;
    let replaced: Config = format!("postgres://{authority}").parse().ok()?;
    for replaced in replaced.get_hosts().iter().filter(|_| host.is_none()) {
        match replaced {
            Host::Tcp(name) => config.host(name),
            Host::Unix(path) => config.host_path(path),
        };
    }
    for replaced in replaced.get_ports().iter().filter(|_| port.is_none()) {
        config.port(*replaced);
    }
    Some(config)
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ports = self.config.get_ports();
        let hosts = self.config.get_hosts().iter().enumerate().map(|(index, host)| {
            let port = ports.get(index).or(ports.first()).unwrap_or(&5432);
            match host {
                Host::Tcp(name) if name.contains(':') => format!("[{name}]:{port}"),
                Host::Tcp(name) => format!("{name}:{port}"),
                Host::Unix(path) => format!("{}:{port}", path.display()),
            }
        });
        let hosts = hosts.collect::<Vec<_>>().join(",");
        let user = self.config.get_user().map(|user| format!("{user}@")).unwrap_or_default();
        write!(f, "postgres://{user}{hosts}/{}", self.config.get_dbname().unwrap_or_default())
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::Address;

    #[test]
    fn urls_are_shown_without_their_password() {
        for (url, shown) in [
            ("postgres://ann:canary@db/app\r\n", "postgres://ann@db:5432/app"),
            ("postgresql://a:1,[::1]:2/app?password=canary", "postgres://a:1,[::1]:2/app"),
            ("postgres://db/app?sslmode=require&schema=public", "postgres://db:5432/app"),
            ("postgres://ann:canary@db/app?port=1&ssl=true", "postgres://ann@db:1/app"),
            ("postgres://db:1/app?host=/run&gssencmode=disable", "postgres:///run:1/app"),
            ("postgres:///app?hostaddr=127.0.0.1", "postgres://127.0.0.1:5432/app"),
        ] {
            assert_eq!(format!("{:?}", Address::parse(url).unwrap()), shown);
        }
    }

    #[test]
    fn errors_name_the_fault_and_hide_the_password() {
        for (url, expected) in [
            ("mysql://ann:canary@db/app", "must look like"),
            ("postgres://ann:x@canary@db/app", "%40"),
            ("postgres://ann:canary@db:port/app", "is invalid"),
            ("postgres://ann:x?canary=1@db/app", "is invalid"),
            ("postgres://db/app?password=canary@db", "%40"),
            ("postgres:///app?password=canary", "has no host"),
            ("postgres://ann:canary@db/app?sslmode=on", "sslmode must be"),
            ("postgres://ann:canary@db/app?sslrootcert=/missing.pem", "/missing.pem"),
        ] {
            let error = Address::parse(url).unwrap_err();
            assert!(error.contains(expected) && !error.contains("canary"), "{url}: {error}");
        }
    }
}
