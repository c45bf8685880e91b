//! The files that run the nodes for each value of `--for`.

use super::files::fill;
use crate::cli::app::deployment::{FOLDER, Record};

/// The image that `docker build` creates by the manual. No registry has it.
const LOCAL_IMAGE: &str = "waxwing";
const BUILD: &str = "No image of Waxwing is published. In its repository, run: docker build -t";
const CONTAINERS: [&str; 3] = ["a", "b", "c"];
const CADDY_VERSION: &str = "2.11.2";
/// The path of the nodes in a domain that they share with the backend.
const PREFIX: &str = "/_waxwing";
/// Behind a CDN, the requests of one visitor come from several addresses.
const BY_VISITOR: &str =
    "lb_policy header X-Real-IP\n\t\theader_up X-Forwarded-For {header.X-Real-IP}";
const NAMED_NODES: &str = "# A node is not ready from the start of its drain.
		health_uri /readyz
		health_port 7402
		health_interval 1s
		health_timeout 5s";
const NODES_FROM_DNS: &str = "# The ready pods. DNS may still list one that has ended.
		dynamic a waxwing-ready 7404 {
			refresh 1s
		}
		fail_duration 5s";
const REDIS_SETTINGS: &str = r#"
redis = "{{any}}:7403"
redis_cluster = "{{any}}:7406""#;
const REDIS_VARIABLES: &str = r#"
      WAXWING_LISTEN_REDIS: 0.0.0.0:7403
      WAXWING_LISTEN_REDIS_CLUSTER: 0.0.0.0:7406
      WAXWING_ADVERTISE_REDIS: "{{redis_cluster}}"
      WAXWING_ADVERTISE_REDIS_PLAIN: "{{redis}}""#;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Platform {
    /// A node, Caddy and your backend on one machine. More hosts can follow.
    Host,
    /// A service that runs a Dockerfile, such as Heroku, Render, Railway or Fly.
    #[value(name = "platform")]
    Managed,
    /// Three nodes with Docker Compose, on one machine.
    Compose,
    /// A node on each host that you reach with ssh.
    Systemd,
    /// Kubernetes 1.30 or later.
    Kubernetes,
}

/// Checked values of the flags.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) platform: Platform,
    pub(super) domain: String,
    pub(super) hosts: Vec<String>,
    /// One for each host, or none if the hosts' names are their addresses.
    pub(super) addresses: Vec<String>,
    /// One for each host, or none.
    pub(super) zones: Vec<String>,
    /// The networks of a CDN in front of Caddy.
    pub(super) cdn: Vec<String>,
    pub(super) folder: String,
    pub(super) image: Option<String>,
    /// The number of pods.
    pub(super) nodes: Option<u16>,
    /// Whether the nodes accept Redis clients.
    pub(super) redis: bool,
    pub(super) env: Option<String>,
}

impl Plan {
    /// Whether `apply.sh` writes the variables of the backend.
    pub(super) const fn has_backend(&self) -> bool {
        matches!(self.platform, Platform::Host | Platform::Managed)
    }

    const fn uses_systemd(&self) -> bool {
        matches!(self.platform, Platform::Host | Platform::Systemd)
    }

    pub(super) fn count(&self) -> usize {
        if self.uses_systemd() { self.hosts.len() } else { self.nodes.map_or(3, usize::from) }
    }

    /// Whether `localhost` is the same machine for all nodes.
    pub(super) fn shares_localhost(&self) -> bool {
        self.uses_systemd() && self.count() == 1
    }

    /// The name and the text of each file.
    pub(super) fn files(&self, cluster: &str, app: &str, database: bool) -> Vec<(String, String)> {
        let files = match self.platform {
            Platform::Managed => owned(&[
                ("Dockerfile", include_str!("templates/Dockerfile")),
                ("apply.sh", include_str!("templates/platform.sh")),
                ("fly.toml", include_str!("templates/fly.toml")),
                ("fly.backend.toml", include_str!("templates/fly.backend.toml")),
                ("railway.ts", include_str!("templates/railway.ts")),
                ("render.yaml", include_str!("templates/render.yaml")),
                ("heroku.sh", include_str!("templates/heroku.sh")),
            ]),
            Platform::Compose => self.compose(),
            Platform::Host | Platform::Systemd => self.systemd(),
            Platform::Kubernetes => self.kubernetes(database),
        };
        let namespace = self.env.as_ref().map(|env| format!("--namespace {env} "));
        // Each folder has its own services on a platform.
        let service = match self.folder.as_str() {
            FOLDER => app.to_owned(),
            other => format!("{app}-{}", super::name_from(other.trim_start_matches("waxwing-"))),
        };
        let values: &[(&str, &str)] = &[
            ("variable", include_str!("templates/variable.sh")),
            ("app", app),
            ("service", &service),
            ("folder", &self.folder),
            ("cluster", cluster),
            ("domain", &self.domain),
            ("count", &self.count().to_string()),
            ("hosts", &self.hosts.join(" ")),
            ("proxy", self.hosts.first().map_or("", String::as_str)),
            ("proxy_address", self.addresses().first().map_or("", String::as_str)),
            ("namespace", &namespace.unwrap_or_default()),
            ("caddy", CADDY_VERSION),
            ("image", self.image.as_deref().unwrap_or(LOCAL_IMAGE)),
            ("pull", if self.image.is_some() { "missing" } else { "never" }),
            ("policy", if self.image.is_some() { "IfNotPresent" } else { "Never" }),
        ];
        files.into_iter().map(|(name, text)| (name, fill(&text, values))).collect()
    }

    /// The Caddyfile, and an `apply.sh` that ends with `script`. Without `upstreams`, Caddy looks up
    /// the nodes in DNS.
    fn behind_caddy(&self, upstreams: &[String], script: &str) -> Vec<(String, String)> {
        let (backend, path) = if self.has_backend() {
            (include_str!("templates/backend.caddy"), format!("{PREFIX}/* "))
        } else {
            ("", String::new())
        };
        // install.sh chooses the option for the Caddy of its host.
        let trust =
            if self.uses_systemd() { "tls_trusted_ca_certs" } else { "tls_trust_pool file" };
        let health = if upstreams.is_empty() { NODES_FROM_DNS } else { NAMED_NODES };
        let upstreams = upstreams.iter().fold(path, |words, upstream| words + upstream + " ");
        let (cdn, affinity) = if self.cdn.is_empty() {
            ("", "lb_policy ip_hash")
        } else {
            (include_str!("templates/cdn.caddy"), BY_VISITOR)
        };
        let networks = self.cdn.join(" ");
        let values = [
            ("cdn", cdn),
            ("networks", &networks),
            ("affinity", affinity),
            ("backend", backend),
            ("upstreams", &upstreams),
            ("health", health),
            ("trust", trust),
        ];
        owned(&[
            ("Caddyfile", &fill(include_str!("templates/Caddyfile"), &values)),
            ("apply.sh", &[include_str!("templates/apply.sh"), script].concat()),
        ])
    }

    pub(super) fn record(&self, options: String, cluster: String, database: bool) -> Record {
        let path = if self.platform == Platform::Host { PREFIX } else { "" };
        let pages = vec![format!("https://{}{path}", self.domain)];
        let is_public = self.platform == Platform::Managed;
        Record {
            options,
            cluster: Some(cluster),
            database,
            grpc: self.for_backends(7400),
            http: if is_public { pages.clone() } else { self.for_backends(7402) },
            pages,
        }
    }

    /// What the operator must do before the nodes can start.
    pub(super) fn preparations(&self) -> Vec<String> {
        let domain = &self.domain;
        let image = |local: &str| match &self.image {
            Some(image) => format!("{BUILD} {image} . && docker push {image}"),
            None => format!("{BUILD} {LOCAL_IMAGE} .{local}"),
        };
        match self.platform {
            Platform::Compose => vec![
                image(""),
                format!("Point {domain} at this machine, and open its ports 80 and 443."),
            ],
            Platform::Managed => {
                vec![image("\n   Push it to a registry, and set its name in the new Dockerfile.")]
            }
            Platform::Host if self.count() == 1 => vec![
                format!("Install waxwing, Caddy and curl on {}.", self.hosts[0]),
                format!("Point {domain} at this host. Open 80 and 443, and close 7400 to 7404."),
            ],
            Platform::Host | Platform::Systemd => vec![
                format!("Install waxwing on each host, and Caddy on {}.", self.hosts[0]),
                format!("Point {domain} at {}, and open its ports 80 and 443.", self.hosts[0]),
                "Open 7401 (TCP and UDP) and 7404 between the hosts, and 7400 and 7402 for all \
                 hosts and your backend."
                    .to_owned(),
            ],
            Platform::Kubernetes => vec![
                image("\n   Load it into the cluster, or push it and set its name in nodes.yaml."),
                format!("Point {domain} at the service waxwing-caddy, when it has its address."),
            ],
        }
    }

    pub(super) fn for_backends(&self, port: u16) -> Vec<String> {
        match self.platform {
            Platform::Compose => {
                let host = self.hosts.first().map_or("127.0.0.1", String::as_str);
                [0, 10, 20].map(|more| format!("{}:{}", bracketed(host), port + more)).to_vec()
            }
            Platform::Host | Platform::Systemd | Platform::Managed => self.on_hosts(port),
            Platform::Kubernetes => vec![format!("waxwing:{port}")],
        }
    }

    fn addresses(&self) -> &[String] {
        if self.addresses.is_empty() { &self.hosts } else { &self.addresses }
    }

    fn on_hosts(&self, port: u16) -> Vec<String> {
        self.addresses().iter().map(|host| format!("{}:{port}", bracketed(host))).collect()
    }

    fn compose(&self) -> Vec<(String, String)> {
        let [grpc, http, redis, redis_cluster] =
            [7400, 7402, 7403, 7406].map(|port| self.for_backends(port));
        let node = |(at, name): (usize, &str)| {
            let values = [
                ("redis_settings", if self.redis { REDIS_VARIABLES } else { "" }),
                (
                    "redis_ports",
                    if self.redis { r#", "{{redis}}:7403", "{{redis_cluster}}:7406""# } else { "" },
                ),
                ("name", name),
                ("grpc", &grpc[at]),
                ("http", &http[at]),
                ("redis", &redis[at]),
                ("redis_cluster", &redis_cluster[at]),
            ];
            fill(include_str!("templates/compose-node.yaml"), &values)
        };
        let nodes: String = CONTAINERS.into_iter().enumerate().map(node).collect();
        let compose = fill(include_str!("templates/compose.yaml"), &[("nodes", &nodes)]);
        let upstreams = CONTAINERS.map(|name| format!("{name}:7404"));
        let mut files = self.behind_caddy(&upstreams, include_str!("templates/compose.sh"));
        files.push(("compose.yaml".to_owned(), compose));
        files
    }

    fn systemd(&self) -> Vec<(String, String)> {
        let seeds = format!("\"{}\"", self.on_hosts(7401).join("\", \""));
        // A single node with seeds would wait for others at each start.
        let seeds = if self.count() == 1 { String::new() } else { seeds };
        let any =
            if self.addresses().iter().any(|host| host.contains(':')) { "[::]" } else { "0.0.0.0" };
        let node = |(at, (host, address)): (usize, (&String, &String))| {
            let zone = self.zones.get(at).map(|zone| format!("\nzone = \"{zone}\""));
            let (name, address) =
                (host.replace([':', '_'], "-").to_ascii_lowercase(), bracketed(address));
            let values = [
                ("redis", if self.redis { REDIS_SETTINGS } else { "" }),
                ("zone", zone.as_deref().unwrap_or_default()),
                ("any", any),
                ("host", host),
                ("name", &name),
                ("address", &address),
                ("seeds", &seeds),
            ];
            (format!("{host}.toml"), fill(include_str!("templates/node.toml"), &values))
        };
        // systemd finds the program in /usr/local/bin, and that of the Debian package in /usr/bin.
        let unit = from(include_str!("../../../scripts/deploy/waxwing.service"), "# Stopping");
        let unit = edited(
            unit,
            &[
                ("/usr/local/bin/", ""),
                ("ExecStart=", "EnvironmentFile=/etc/waxwing/variables.env\nExecStart="),
            ],
        );
        let install = include_str!("templates/install.sh");
        let mut files = owned(&[("waxwing.service", &unit), ("install.sh", install)]);
        files.extend(self.hosts.iter().zip(self.addresses()).enumerate().map(node));
        let mut script = include_str!("templates/systemd.sh").to_owned();
        if self.has_backend() {
            script += include_str!("templates/host.sh");
            files.extend(owned(&[
                ("backend.sh", include_str!("templates/backend.sh")),
                ("waxwing-backend.service", include_str!("templates/waxwing-backend.service")),
                ("waxwing-worker.service", include_str!("templates/waxwing-worker.service")),
            ]));
        }
        files.extend(self.behind_caddy(&self.on_hosts(7404), &script));
        files
    }

    /// The nodes are those of the manifest for an own authority, with other credentials.
    fn kubernetes(&self, database: bool) -> Vec<(String, String)> {
        let manifest = from(include_str!("../../../scripts/deploy/kubernetes.yaml"), "apiVersion");
        let nodes = with_sections(manifest, include_str!("templates/kubernetes-sections.yaml"));
        let nodes = edited(
            &nodes,
            &[
                ("CLUSTER_NAME, value: prod", "CLUSTER_NAME, value: {{cluster}}"),
                ("expect: \"3\"", "expect: \"{{count}}\""),
                ("replicas: 3", "replicas: {{count}}"),
            ],
        );
        let head = "# The Waxwing nodes. If pods have only IPv6 addresses, listen on [::], and put $(POD_IP)\n\
                    # in brackets.\n";
        let values = [("job", ", migrate.yaml"), ("url", ", applied/nodes/database.url")]
            .map(|(name, item)| (name, if database { item } else { "" }));
        let mut files = owned(&[
            ("nodes.yaml", &[head, &nodes].concat()),
            ("caddy.yaml", include_str!("templates/caddy.yaml")),
            ("kustomization.yaml", &fill(include_str!("templates/kustomization.yaml"), &values)),
        ]);
        if database {
            files.extend(owned(&[("migrate.yaml", include_str!("templates/migrate.yaml"))]));
        }
        files.extend(self.behind_caddy(&[], include_str!("templates/kubernetes.sh")));
        files
    }
}

fn owned(files: &[(&str, &str)]) -> Vec<(String, String)> {
    files.iter().map(|&(name, text)| (name.to_owned(), text.to_owned())).collect()
}

/// The manifest, in which each section from `# begin NAME` to `# end` is that of `sections`.
fn with_sections(manifest: &str, sections: &str) -> String {
    let is_end = |line: &&str| line.trim() == "# end";
    let (mut lines, mut text) = (manifest.split_inclusive('\n'), String::new());
    while let Some(line) = lines.next() {
        if line.trim_start().starts_with("# begin ") {
            lines.find(is_end).expect("the section has an end");
            let own = from(sections, line.trim_start()).split_inclusive('\n').skip(1);
            text.extend(own.take_while(|line| !is_end(line)));
        } else {
            text.push_str(line);
        }
    }
    text
}

/// The text with each pair's first part replaced by its second. Panics if a first part is missing.
fn edited(text: &str, edits: &[(&str, &str)]) -> String {
    edits.iter().fold(text.to_owned(), |text, (old, new)| {
        assert!(text.contains(old), "the included file lacks {old:?}");
        text.replace(old, new)
    })
}

/// The text from the first `start` on.
fn from<'a>(text: &'a str, start: &str) -> &'a str {
    &text[text.find(start).expect("the included file has this text")..]
}

fn bracketed(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}
