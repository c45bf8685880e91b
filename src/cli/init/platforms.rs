//! The files that run three nodes and Caddy with Compose, systemd and Kubernetes.

use super::files::fill;
use crate::cli::app::deployment::Record;

/// The image that `docker build` creates by the manual. No registry has it.
const LOCAL_IMAGE: &str = "waxwing";
const BUILD: &str = "No image of Waxwing is published. In its repository, run: docker build -t";
const CONTAINERS: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Platform {
    /// Docker Compose, on one machine.
    Compose,
    /// Three hosts that you reach with ssh.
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
    pub(super) image: Option<String>,
}

impl Plan {
    /// The name and the text of each file.
    pub(super) fn files(&self, cluster: &str) -> Vec<(String, String)> {
        let (mut files, script, upstreams) = match self.platform {
            Platform::Compose => (
                vec![("compose.yaml".to_owned(), self.compose())],
                include_str!("templates/compose.sh"),
                CONTAINERS.map(|name| format!("{name}:7404")).to_vec(),
            ),
            Platform::Systemd => {
                (self.systemd(), include_str!("templates/systemd.sh"), self.on_hosts(7404))
            }
            Platform::Kubernetes => (
                self.kubernetes(),
                include_str!("templates/kubernetes.sh"),
                (0..3).map(|pod| format!("waxwing-{pod}.waxwing-nodes:7404")).collect(),
            ),
        };
        files.push(("Caddyfile".to_owned(), include_str!("templates/Caddyfile").to_owned()));
        files.push(("apply.sh".to_owned(), [include_str!("templates/apply.sh"), script].concat()));
        let values: [(&str, &str); 7] = [
            ("cluster", cluster),
            ("domain", &self.domain),
            ("upstreams", &upstreams.join(" ")),
            ("hosts", &self.hosts.join(" ")),
            ("proxy", self.hosts.first().map_or("", String::as_str)),
            ("image", self.image.as_deref().unwrap_or(LOCAL_IMAGE)),
            ("pull", if self.image.is_some() { "missing" } else { "never" }),
        ];
        files.into_iter().map(|(name, text)| (name, fill(&text, &values))).collect()
    }

    pub(super) fn record(&self, options: String, cluster: String) -> Record {
        let pages = vec![format!("https://{}", self.domain)];
        Record {
            options,
            cluster: Some(cluster),
            grpc: self.for_backends(7400),
            http: self.for_backends(7402),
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
            Platform::Systemd => vec![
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

    fn for_backends(&self, port: u16) -> Vec<String> {
        match self.platform {
            Platform::Compose => {
                let host = self.hosts.first().map_or("127.0.0.1", String::as_str);
                [0, 10, 20].map(|more| format!("{}:{}", bracketed(host), port + more)).to_vec()
            }
            Platform::Systemd => self.on_hosts(port),
            Platform::Kubernetes => vec![format!("waxwing:{port}")],
        }
    }

    fn on_hosts(&self, port: u16) -> Vec<String> {
        self.hosts.iter().map(|host| format!("{}:{port}", bracketed(host))).collect()
    }

    fn compose(&self) -> String {
        let (grpc, http) = (self.for_backends(7400), self.for_backends(7402));
        let node = |(at, name): (usize, &str)| {
            let values = [("name", name), ("grpc", &grpc[at]), ("http", &http[at])];
            fill(include_str!("templates/compose-node.yaml"), &values)
        };
        let nodes: String = CONTAINERS.into_iter().enumerate().map(node).collect();
        fill(include_str!("templates/compose.yaml"), &[("nodes", &nodes)])
    }

    fn systemd(&self) -> Vec<(String, String)> {
        let seeds = format!("\"{}\"", self.on_hosts(7401).join("\", \""));
        let any = if self.hosts.iter().any(|host| host.contains(':')) { "[::]" } else { "0.0.0.0" };
        let node = |host: &String| {
            let (name, address) = (host.replace(':', "-"), bracketed(host));
            let values = [
                ("any", any),
                ("host", host),
                ("name", &name),
                ("address", &address),
                ("seeds", &seeds),
            ];
            (format!("{host}.toml"), fill(include_str!("templates/node.toml"), &values))
        };
        // systemd finds the program in /usr/local/bin, and that of the Debian package in /usr/bin.
        let unit = from(include_str!("../../../scripts/deploy/waxwing.service"), "# Stopping")
            .replace("/usr/local/bin/", "")
            .replace("ExecStart=", "EnvironmentFile=/etc/waxwing/variables.env\nExecStart=");
        let install = include_str!("templates/install.sh").to_owned();
        let shared = [("waxwing.service".to_owned(), unit), ("install.sh".to_owned(), install)];
        self.hosts.iter().map(node).chain(shared).collect()
    }

    /// The nodes are those of the manifest for an own authority, with other credentials.
    fn kubernetes(&self) -> Vec<(String, String)> {
        let manifest = from(include_str!("../../../scripts/deploy/kubernetes.yaml"), "apiVersion");
        let nodes = with_sections(manifest, include_str!("templates/kubernetes-sections.yaml"));
        let nodes = nodes.replace("CLUSTER_NAME, value: prod", "CLUSTER_NAME, value: {{cluster}}");
        let policy = if self.image.is_some() { "IfNotPresent" } else { "Never" };
        let nodes = fill(&nodes, &[("policy", policy)]);
        let head = "# Three Waxwing nodes. If pods have only IPv6 addresses, listen on [::], and put $(POD_IP)\n\
                    # in brackets.\n";
        [
            ("nodes.yaml", &*[head, &nodes].concat()),
            ("caddy.yaml", include_str!("templates/caddy.yaml")),
            ("kustomization.yaml", include_str!("templates/kustomization.yaml")),
        ]
        .map(|(name, text)| (name.to_owned(), text.to_owned()))
        .to_vec()
    }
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

/// The text from the first `start` on.
fn from<'a>(text: &'a str, start: &str) -> &'a str {
    &text[text.find(start).expect("the included file has this text")..]
}

fn bracketed(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}
