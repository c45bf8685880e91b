//! Builds the parts of a node, each after those that it needs: ports, membership, router and
//! replicator, links, control, broker, status, fronts.
//!
//! The ports listen from the start. So early clients wait in the kernel's queue and are not
//! refused.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use anyhow::Context as _;
use futures_util::FutureExt as _;
use waxwing_broker::{Authenticator, Broker};
use waxwing_changes::{Changes, ChangesDeps};
use waxwing_config::Config;
use waxwing_config::limits::LimitsHandle;
use waxwing_control::raft::store::{self, Store};
use waxwing_control::raft::transport::LinkTransport;
use waxwing_control::service::{self, ClusterView, Control, ControlConfig};
use waxwing_database::{Address, ClusterIdentity, Dispatcher, DispatcherDeps};
use waxwing_grpc::{GrpcDeps, GrpcFront};
use waxwing_handlers::{Handlers, HandlersDeps};
use waxwing_http::{HttpDeps, HttpFront, PublicRoutes, TopicRoutes};
use waxwing_link::{LinkConfig, LinkLimits, Links};
use waxwing_live::{LiveDeps, LivePages};
use waxwing_membership::{Addresses, IncarnationStore, Membership, MembershipConfig};
use waxwing_occupancy::{Occupancy, OccupancyDeps};
use waxwing_replicator::{Replicator, ReplicatorConfig, SHARDS_SETTING};
use waxwing_resp::{RespDeps, RespFront};
use waxwing_router::{Router, RouterConfig, RouterHandle};
use waxwing_runtime::metrics::Exporter;
use waxwing_runtime::net::Listener;
use waxwing_runtime::supervise::descriptors::Descriptors;
use waxwing_runtime::supervise::{SharedCommands, Shutdown, Supervisor, Task};
use waxwing_runtime::tls::{Tls, WebTls};
use waxwing_status::{NodeInputs, Probe, ProbeDeps, StatusDeps, StatusHandle, UsageStorage};
use waxwing_store::{DiskStore, SharedStore};
use waxwing_web::{BackendApi, WebDeps, WebFront, WebPort};
use waxwing_webhook::{BackendDeps, HttpTransport};

use super::access::{self, AccessUpdater};
use super::commands::Commands;
use super::drain::DrainRun;
use super::identity::IncarnationFile;
use super::log_level::LogLevels;
use super::members_file::MembersFile;
use super::memory::watch::limit_unsent;
use super::ports::{Bound, Ports};
use super::rules::{RulesGuard, without_keys};
use super::{Environment, Node, NodeHandle, Parts, issuer_keys, load, notices, readiness};
use crate::telemetry::LogLevel;

pub(super) async fn start(
    config: Config,
    log: LogLevel,
    Environment { network, clock, disk, pages }: Environment,
) -> anyhow::Result<Node> {
    let clock = clock.of_node();
    let database = database_address(&config)?;
    let Ports { grpc, links: links_listener, gossip, http, redis, redis_cluster, web, bound } =
        Ports::bind(&config.listen, &*network).await?;
    if let (Some(budget), Listener::Host(grpc)) = (config.memory_budget, &grpc) {
        let others = [&http, &redis, &redis_cluster, &web].into_iter().flatten();
        others.chain([grpc]).for_each(|listener| limit_unsent(listener, budget));
    }
    let supervisor = Supervisor::new(Shutdown::new());
    // Installed first, so that it counts everything.
    let exporter = Arc::new(Exporter::install());
    let shutdown = supervisor.shutdown().clone();
    let limits = LimitsHandle::new(config.limits.clone());
    let tls = config.tls.material.clone().map(Tls::new);
    let web_tls = config.web.material.clone().map(WebTls::new);
    let addresses = advertised(&config, bound);

    let store = config.node.data_dir.as_deref().map(IncarnationFile::open).transpose()?;
    let store = store.map(|store| Arc::new(store) as Arc<dyn IncarnationStore>);
    let expect = Arc::new(AtomicUsize::new(config.cluster.expect));
    let mut control_config = ControlConfig {
        cluster: config.cluster.name.clone(),
        name: config.node.name.clone(),
        data_dir: config.node.data_dir.clone(),
        has_seeds: !config.cluster.seeds.is_empty(),
        expect: expect.clone(),
    };
    // Opened before other nodes learn of this one, because an error here must be fixed first.
    let control_store = service::open_store(&control_config)?;
    let mut membership = MembershipConfig::new(&config, addresses.clone(), store);
    if let Some(data_dir) = &config.node.data_dir {
        membership.remembered = MembersFile::new(data_dir).read(&control_store);
        membership.raft_id = control_store.identity().raft_id;
        // A node that has lost its store must not start a second group beside its members.
        control_config.has_seeds |= !membership.remembered.is_empty();
    }
    let membership = Membership::start(membership, gossip, &supervisor, clock)
        .await
        .context("cannot start gossip")?
        .handle();
    let router = Router::start(
        RouterConfig { cluster: config.cluster.name.clone(), name: config.node.name.clone() },
        membership.clone(),
        limits.clone(),
        &supervisor,
        clock,
    );
    router.history().set_expected_nodes(expect.clone());
    let replicator = Replicator::start(
        ReplicatorConfig {
            diff_interval: config.presence.diff_interval,
            transfer_max: config.limits.presence_transfer,
            ..ReplicatorConfig::new(config.cluster.name.clone())
        },
        Arc::new(membership.clone()),
        router.watch_interest(),
        &supervisor,
        clock,
    );
    let links = Links::new(
        LinkConfig {
            cluster: config.cluster.name.clone(),
            name: config.node.name.clone(),
            secrets: config.cluster.secrets.clone(),
            versions: waxwing_link::VERSIONS,
            settings: BTreeMap::from([(SHARDS_SETTING.0.to_owned(), SHARDS_SETTING.1.to_string())]),
            limits: LinkLimits {
                handshake: limits.get().handshake,
                window_bytes: limits.get().link_window,
                window_age: limits.get().link_window_age,
                ..LinkLimits::default()
            },
            tls: tls.clone(),
        },
        Arc::new(membership.clone()),
        network,
        supervisor.clone(),
        clock,
        router.link_handler(),
        replicator.handler(),
    );
    membership.set_carrier(links.handle().gossip_carrier());
    let control = Control::start(
        control_config,
        control_store,
        Arc::new(LinkTransport { links: links.handle(), members: membership.watch() }),
        ClusterView::new(membership.clone(), clock),
        clock,
    )
    .await
    .context("cannot start control")?;
    links.handle().answer_calls(control.rpc_handler());
    router.history().start(&links.handle());
    let broker = Broker::new(
        config.node.name.clone(),
        router.clone(),
        replicator.clone(),
        membership.clone(),
        limits.clone(),
        &supervisor,
        access::authenticator(&config, clock),
    );
    let access = AccessUpdater::new(&config, broker.clone(), control.handle(), clock)?;
    let web_authenticator = broker.authenticator().for_pages();
    broker.start_removals(control.handle(), links.handle());
    let transport = || Arc::new(HttpTransport::new(config.security.handler_networks.clone()));
    let dispatcher = database.map(|address| {
        let name = config.cluster.name.clone();
        Dispatcher::start(DispatcherDeps {
            address,
            cluster: Arc::new(ClusterIdentity::new(name, &config.cluster.secrets, clock)),
            control: control.handle(),
            starts_alone: config.cluster.seeds.is_empty() && config.cluster.expect <= 1,
            is_on_platform: config.node.platform,
            transport: transport(),
            broker: broker.clone(),
            router: router.clone(),
            membership: membership.clone(),
            supervisor: supervisor.clone(),
            clock,
        })
    });
    start_store(&config, &router, disk, dispatcher.as_ref());
    let handlers = Handlers::start(HandlersDeps {
        states: dispatcher.clone().map(|dispatcher| Arc::new(dispatcher) as _),
        transport: transport(),
        authenticator: web_authenticator.clone(),
        broker: broker.clone(),
        router: router.clone(),
        replicator: replicator.clone(),
        membership: membership.clone(),
        limits: limits.clone(),
        supervisor: supervisor.clone(),
        clock,
    });
    let live = LivePages::new(LiveDeps {
        transport: transport(),
        broker: broker.clone(),
        handlers: handlers.clone(),
        membership: membership.clone(),
        limits: limits.clone(),
        supervisor: supervisor.clone(),
        clock,
    });
    let occupancy = Occupancy::start(OccupancyDeps {
        authenticator: web_authenticator.clone(),
        router: router.clone(),
        replicator: replicator.clone(),
        membership: membership.clone(),
        backend: BackendDeps {
            transport: transport(),
            limits: limits.clone(),
            supervisor: supervisor.clone(),
            clock,
        },
    });
    let status = StatusHandle::new(StatusDeps {
        node: NodeInputs::of(&config),
        expect: expect.clone(),
        membership: membership.clone(),
        links: links.handle(),
        router: router.clone(),
        replicator: replicator.clone(),
        broker: broker.clone(),
        handlers: handlers.clone(),
        live: live.clone(),
        occupancy: occupancy.clone(),
        dispatcher: dispatcher.clone(),
        limits: limits.clone(),
        supervisor: supervisor.clone(),
        clock,
        tls: tls.clone(),
        web_tls: web_tls.clone().filter(|_| web.is_some()),
        control: control.handle(),
        usage_storage: usage_storage(&config, dispatcher.as_ref()),
    });

    let parts = Arc::new(Parts {
        config,
        expect: expect.clone(),
        bound,
        addresses,
        supervisor: supervisor.clone(),
        clock,
        limits: limits.clone(),
        tls: tls.clone(),
        web_tls,
        membership: membership.clone(),
        links: links.handle(),
        replicator,
        router: router.clone(),
        broker: broker.clone(),
        handlers,
        live,
        occupancy,
        dispatcher,
        control: control.handle(),
        access: Arc::new(access),
        status: status.clone(),
    });
    let drain_run = Arc::new(DrainRun::new(parts.clone()));
    let log = LogLevels::new(log, parts.config.log.level.clone(), supervisor.clone());
    let commands: SharedCommands = Arc::new(Commands {
        membership: membership.clone(),
        drain_run: drain_run.clone(),
        log: log.clone(),
    });

    notices::started(&parts);
    if let Some(path) = parts.config.cluster.expect_file.clone() {
        let shutdown = shutdown.clone();
        let follow = move || {
            let follow = super::expect_file::follow(path.clone(), expect.clone(), clock);
            shutdown.clone().run_until_cancelled_owned(follow).map(drop)
        };
        supervisor.spawn_restarting(Task::ExpectFile, follow);
    }
    // Before the fronts, so that no client comes in earlier.
    if broker.authenticator().requires_auth() {
        let guard = Arc::new(RulesGuard::new(parts.clone()));
        supervisor.spawn_restarting(Task::ControlRules, move || guard.clone().run());
    } else if !parts.config.security.allow_anonymous {
        let parts = parts.clone();
        supervisor.spawn_restarting(Task::ControlRules, move || without_keys::run(parts.clone()));
    }
    supervisor.spawn(Task::LinkAcceptor, links.run(links_listener, shutdown.clone()));
    let deps = GrpcDeps {
        broker: broker.clone(),
        router: router.clone(),
        status: status.clone(),
        commands: commands.clone(),
        membership: membership.clone(),
        limits: limits.clone(),
        supervisor: supervisor.clone(),
        clock,
        control: control.handle(),
        tls: tls.clone(),
    };
    let front = GrpcFront::new(deps, waxwing_admin::SERVICES);
    supervisor.spawn(Task::FrontGrpc, front.run(grpc, shutdown.clone()));
    let redis: Vec<_> = redis.into_iter().chain(redis_cluster).collect();
    if !redis.is_empty() {
        let front = RespFront::new(RespDeps {
            status: status.clone(),
            broker: broker.clone(),
            router: router.clone(),
            config: parts.config.redis.clone(),
            cluster_address: bound.redis_cluster,
            limits: limits.clone(),
            supervisor: supervisor.clone(),
            clock,
            tls: tls.clone(),
            membership: membership.clone(),
            expect: parts.expect.clone(),
        });
        supervisor.spawn(Task::FrontRedis, front.run(redis, shutdown.clone()));
    }
    if let Some(listener) = web {
        let port = pages.map_or(WebPort::Tcp(listener), |it| WebPort::Memory(it.into()));
        start_web(&parts, port, &status, &exporter, web_authenticator);
    }
    if let Some(listener) = http {
        let sessions_ended = broker.drain_signals().sessions_ended.clone();
        let front = HttpFront::new(HttpDeps {
            status: status.clone(),
            broker,
            router: router.clone(),
            limits,
            supervisor: supervisor.clone(),
            exporter: exporter.clone(),
            tls,
            dispatcher: parts.dispatcher.clone(),
            is_local_only: parts.config.web.development && !parts.config.web.open_development,
        });
        let (ended, shutdown) = (sessions_ended, shutdown.clone());
        supervisor.spawn(Task::FrontHttp, async move {
            front.run(listener, ended.clone()).await;
            // The port closes before the node stops. Without that signal, the front has failed.
            if ended.is_cancelled() {
                shutdown.cancelled().await;
            }
        });
    }
    let (me, of_probe) = (parts.config.node.name.clone(), status);
    supervisor.spawn_restarting(Task::Probe, move || {
        let probe = Probe::new(ProbeDeps {
            me: me.clone(),
            membership: membership.clone(),
            router: router.clone(),
            status: of_probe.clone(),
            exporter: exporter.clone(),
            clock,
        });
        probe.run(shutdown.clone())
    });
    start_own_tasks(&parts, &drain_run);
    start_control(&parts, &control);
    let handle = NodeHandle { parts, drain_run, commands };
    Ok(Node { handle, log })
}

/// On a platform the database comes first, because the next instance may have another disk.
fn start_store(
    config: &Config,
    router: &RouterHandle,
    disk: Option<SharedStore>,
    dispatcher: Option<&Dispatcher>,
) {
    let disk = disk.or_else(|| Some(Arc::new(DiskStore::new(config.node.data_dir.as_deref()?))));
    let database = dispatcher.map(|it| Arc::new(it.new_pool()) as SharedStore);
    let preferred = database.clone().filter(|_| config.node.platform || disk.is_none());
    if let Some(store) = preferred.or(disk) {
        router.history().set_store(store);
    }
    if let Some(database) = database {
        router.history().start_relay(database);
    }
}

/// Chooses as `start_store` does.
fn usage_storage(config: &Config, dispatcher: Option<&Dispatcher>) -> Option<UsageStorage> {
    let disk = config.node.data_dir.clone().map(UsageStorage::DataDir);
    let preferred = dispatcher.filter(|_| config.node.platform || disk.is_none());
    preferred.map(|it| UsageStorage::Database(Arc::new(it.new_pool()))).or(disk)
}

/// Returns the error that a start would have for a file which `Config::load` does not read. Takes
/// no lock and changes no file, so the node may be running.
pub fn check_files(config: &Config) -> anyhow::Result<()> {
    database_address(config)?;
    if let Some(data_dir) = &config.node.data_dir {
        IncarnationFile::check(data_dir)?;
        Store::check(&data_dir.join(store::FILE), &config.cluster.name)?;
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "runs at the start")]
fn database_address(config: &Config) -> anyhow::Result<Option<Address>> {
    let (setting, url) = match (&config.database.url, &config.database.url_file) {
        (Some(url), _) => ("database.url", Ok(String::from_utf8_lossy(url.expose()).into_owned())),
        (None, Some(path)) => ("database.url_file", waxwing_config::secrets::read_private(path)),
        (None, None) => return Ok(None),
    };
    let address = url.and_then(|url| Address::parse(&url));
    address.map(Some).map_err(|what| anyhow::anyhow!("{setting}: {what}"))
}

fn start_web(
    parts: &Parts,
    mut port: WebPort,
    status: &StatusHandle,
    exporter: &Arc<Exporter>,
    authenticator: Authenticator,
) {
    let deps = HttpDeps {
        status: status.clone(),
        broker: parts.broker.clone(),
        router: parts.router.clone(),
        limits: parts.limits.clone(),
        supervisor: parts.supervisor.clone(),
        exporter: exporter.clone(),
        tls: None,
        dispatcher: None,
        // The front for browsers checks origins itself.
        is_local_only: false,
    };
    let backend = parts.config.node.platform.then(|| -> BackendApi {
        let dispatcher = parts.dispatcher.clone();
        let routes = PublicRoutes::new(HttpDeps { dispatcher, ..deps.clone() });
        Arc::new(move |request, from| Box::pin(routes.clone().respond(request, from)))
    });
    let topics = TopicRoutes::new(deps);
    let descriptors = match &mut port {
        WebPort::Tcp(_) => Descriptors::of_process(),
        WebPort::Memory(listener) => listener.get_mut().descriptors.clone(),
    };
    let front = WebFront::new(WebDeps {
        status: status.clone(),
        broker: parts.broker.clone(),
        router: parts.router.clone(),
        config: parts.config.web.clone(),
        limits: parts.limits.clone(),
        supervisor: parts.supervisor.clone(),
        clock: parts.clock,
        descriptors,
        tls: parts.web_tls.clone(),
        allow_plaintext: parts.config.security.allow_plaintext,
        topics: Arc::new(move |request, auth, from| {
            Box::pin(topics.clone().respond(request, auth, from))
        }),
        backend,
        authenticator,
        handlers: parts.handlers.clone(),
        live: parts.live.clone(),
        changes: parts.dispatcher.clone().map(|dispatcher| {
            let (broker, supervisor) = (parts.broker.clone(), parts.supervisor.clone());
            Changes::new(ChangesDeps { dispatcher, broker, supervisor, clock: parts.clock })
        }),
    });
    let shutdown = parts.supervisor.shutdown().clone();
    parts.supervisor.spawn(Task::FrontWeb, front.run(port, shutdown));
}

fn start_own_tasks(parts: &Arc<Parts>, drain_run: &Arc<DrainRun>) {
    let supervisor = &parts.supervisor;
    let (of_task, drain_run) = (parts.clone(), drain_run.clone());
    supervisor.spawn_restarting(Task::Readiness, move || {
        readiness::run(of_task.clone(), drain_run.clone())
    });
    let of_task = parts.clone();
    supervisor.spawn_restarting(Task::LoadReport, move || load::report(of_task.clone()));
    let (status, shutdown) = (parts.status.clone(), supervisor.shutdown().clone());
    supervisor.spawn_restarting(Task::Usage, move || {
        shutdown.clone().run_until_cancelled_owned(status.clone().store_usage()).map(drop)
    });
    if let Some(what) = notices::insecure(&parts.config) {
        let of_task = parts.clone();
        supervisor.spawn_restarting(Task::Notices, move || {
            notices::repeat_insecure(of_task.clone(), what)
        });
    }
}

fn start_control(parts: &Arc<Parts>, control: &Control) {
    let supervisor = &parts.supervisor;
    let (of_task, shutdown) = (control.clone(), supervisor.shutdown().clone());
    supervisor.spawn_restarting(Task::Control, move || of_task.clone().run(shutdown.clone()));
    if parts.broker.authenticator().policy().is_some() {
        let (of_task, shutdown) = (parts.access.clone(), supervisor.shutdown().clone());
        supervisor
            .spawn_restarting(Task::ControlAccess, move || of_task.clone().run(shutdown.clone()));
    }
    if parts.access.has_file() {
        let (of_task, shutdown) = (parts.clone(), supervisor.shutdown().clone());
        supervisor.spawn_restarting(Task::IssuerKeys, move || {
            let authenticator = of_task.broker.authenticator().clone();
            issuer_keys::run(of_task.access.clone(), authenticator, of_task.clock, shutdown.clone())
        });
    }
    let (of_task, shutdown) = (control.clone(), supervisor.shutdown().clone());
    supervisor
        .spawn_restarting(Task::ControlWriter, move || of_task.clone().write(shutdown.clone()));
    let (broker, of_task) = (parts.broker.clone(), control.handle());
    let shutdown = supervisor.shutdown().clone();
    supervisor.spawn_restarting(Task::ControlReports, move || {
        waxwing_broker::report(broker.clone(), of_task.clone(), shutdown.clone())
    });
}

/// The addresses that other nodes and clients receive: the configured ones, or those that the node
/// listens on.
fn advertised(config: &Config, bound: Bound) -> Addresses {
    let configured = &config.advertise;
    // Without a setting, both Redis ports have the same host.
    let redis_plain = bound.redis.map(|plain| match (&configured.redis, bound.redis_cluster) {
        (None, Some(cluster)) if plain.ip().is_unspecified() => {
            SocketAddr::new(cluster.ip(), plain.port()).to_string()
        }
        (None, _) => plain.to_string(),
        (Some(redis), None) => redis.clone(),
        (Some(redis), Some(_)) => {
            let host = redis.rsplit_once(':').map_or(redis.as_str(), |(host, _)| host);
            format!("{host}:{}", plain.port())
        }
    });
    Addresses {
        grpc: configured.grpc.clone().unwrap_or_else(|| bound.grpc.to_string()),
        peer: configured.peer.clone().unwrap_or_else(|| bound.peer.to_string()),
        http: configured
            .http
            .clone()
            .or_else(|| bound.http.map(|addr| addr.to_string()))
            .unwrap_or_default(),
        redis: bound
            .redis_cluster
            .or(bound.redis)
            .map(|addr| configured.redis.clone().unwrap_or_else(|| addr.to_string()))
            .unwrap_or_default(),
        redis_plain: redis_plain
            .map(|derived| configured.redis_plain.clone().unwrap_or(derived))
            .unwrap_or_default(),
    }
}
