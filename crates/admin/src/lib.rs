//! The gRPC services `Admin` and `Control`, and reflection. Operators, the command line and clients
//! that need leases use them.

mod admin;
mod control;

use std::pin::Pin;
use std::sync::Arc;

use futures_util::Stream;
use tonic::service::Routes;
use tonic::{Response, Status};
use waxwing_grpc::{
    GrpcDeps, OperatorServices, UNAUTHENTICATED_BYTES_MAX, authenticated, without_key,
};
use waxwing_proto::v1::admin_server::AdminServer;
use waxwing_proto::v1::control_server::ControlServer;

use admin::AdminService;
use control::ControlService;
pub use control::convert::raw_topic_rule;

type Reply<T> = Result<Response<T>, Status>;
type ResponseStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// The services, for [`waxwing_grpc::GrpcFront`].
pub const SERVICES: OperatorServices = OperatorServices { add_admin, add_control, add_reflection };

fn add_admin(routes: Routes, deps: &Arc<GrpcDeps>) -> Routes {
    let admin = AdminServer::new(AdminService { deps: deps.clone() });
    routes.add_service(authenticated(deps, move |frame_max| {
        admin.clone().max_decoding_message_size(frame_max)
    }))
}

fn add_control(routes: Routes, deps: &Arc<GrpcDeps>) -> Routes {
    let control = ControlServer::new(ControlService::new(deps.clone()));
    routes.add_service(authenticated(deps, move |frame_max| {
        control.clone().max_decoding_message_size(frame_max)
    }))
}

fn add_reflection(routes: Routes) -> Routes {
    let descriptors = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(waxwing_proto::v1::DESCRIPTORS)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let v1 = descriptors().build_v1().expect("the generated descriptors are complete");
    let v1alpha = descriptors().build_v1alpha().expect("the generated descriptors are complete");
    routes
        .add_service(without_key(v1.max_decoding_message_size(UNAUTHENTICATED_BYTES_MAX)))
        .add_service(without_key(v1alpha.max_decoding_message_size(UNAUTHENTICATED_BYTES_MAX)))
}
