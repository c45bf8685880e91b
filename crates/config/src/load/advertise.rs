//! Chooses the addresses that a node advertises, and compares them with its certificate.

use std::net::SocketAddr;

use super::Loading;
use crate::fault::{Fault, Origin};
use crate::web::host_and_port;
use crate::{Config, Host, keys};

impl Loading {
    /// Sets the advertised addresses of a node that listens on all addresses.
    pub(super) fn advertise(&mut self, host: &Host) {
        let listen = self.config.listen.clone();
        let advertise = &mut self.config.advertise;
        for (name, address, advertised) in [
            ("grpc", Some(listen.grpc), &mut advertise.grpc),
            ("peer", Some(listen.peer), &mut advertise.peer),
            ("http", listen.http, &mut advertise.http),
        ] {
            let Some(address) = address.filter(|address| {
                advertised.is_none() && address.ip().is_unspecified() && address.port() != 0
            }) else {
                continue;
            };
            let ip = host.address_for(address.ip(), name == "peer");
            if let (Some(ip), Some(index)) = (ip, keys::find("advertise", name)) {
                *advertised = Some(SocketAddr::new(ip, address.port()).to_string());
                self.origins.0[index] = Origin::Host;
            }
        }
        advertise.is_grpc_guessed = *self.origins.of("advertise", "grpc") == Origin::Host;
        self.advertise_redis(host);
    }

    /// Redis clients use the host of gRPC clients, because the node's certificate has its name.
    fn advertise_redis(&mut self, host: &Host) {
        let Config { listen, advertise, .. } = &mut self.config;
        let Some(address) = listen.redis_cluster.or(listen.redis).filter(|address| {
            advertise.redis.is_none() && address.ip().is_unspecified() && address.port() != 0
        }) else {
            return;
        };
        let of_grpc = advertise.grpc.as_deref().and_then(|grpc| grpc.rsplit_once(':'));
        let redis = match of_grpc {
            Some((name, _)) => Some(format!("{name}:{}", address.port())),
            None => host
                .address_for(address.ip(), false)
                .map(|ip| SocketAddr::new(ip, address.port()).to_string()),
        };
        if let (Some(redis), Some(index)) = (redis, keys::find("advertise", "redis")) {
            advertise.redis = Some(redis);
            self.origins.0[index] = Origin::Host;
        }
    }

    /// Advertises the name of the gRPC port for the Redis port, if both have one address and the
    /// certificate has only that name. Warns of other hosts that the certificate lacks.
    pub(super) fn certified_addresses(&mut self) {
        let Config { listen, advertise, tls, .. } = &mut self.config;
        let Some(material) = &tls.material else { return };
        let is_certified =
            |address: &str| host_and_port(address).is_none_or(|(host, _)| material.has_host(host));
        let shares_address = [listen.redis, listen.redis_cluster]
            .iter()
            .flatten()
            .all(|it| it.ip() == listen.grpc.ip());
        if let Some(redis) = listen.redis_cluster.or(listen.redis)
            && advertise.redis.is_none()
            && shares_address
            && redis.port() != 0
            && !is_certified(&redis.to_string())
            && let Some(grpc) = advertise.grpc.as_deref().filter(|grpc| is_certified(grpc))
            && let Some(((name, _), index)) =
                grpc.rsplit_once(':').zip(keys::find("advertise", "redis"))
        {
            advertise.redis = Some(format!("{name}:{}", redis.port()));
            self.origins.0[index] = Origin::Host;
        }
        let redis = listen.redis_cluster.or(listen.redis);
        for (name, address) in [
            ("grpc", advertise.grpc.clone()),
            ("redis", redis.map(|it| advertise.redis.clone().unwrap_or_else(|| it.to_string()))),
            ("redis_plain", listen.redis.and(advertise.redis_plain.clone())),
        ] {
            if let Some(address) = address.filter(|address| !is_certified(address)) {
                let what = format!(
                    "clients receive {address}, but tls.cert lacks this host, so they can't verify it; \
                     set a host of the certificate, or add the host with waxwing certs node --host"
                );
                let origin = self.origins.of("advertise", name).clone();
                self.warnings.push(Fault { origin, key: format!("advertise.{name}"), what });
            }
        }
    }
}
