//! Generates the gRPC service that `MIGRATING.md` defines, without needing protoc.

use tonic_build::manual::{Builder, Method, Service};

fn main() {
    let open = Method::builder()
        .name("open")
        .route_name("Open")
        .input_type("super::Chunk")
        .output_type("super::Chunk")
        .codec_path("tonic_prost::ProstCodec")
        .client_streaming()
        .server_streaming();
    let service = Service::builder().package("raft").name("Tunnel").method(open.build());
    Builder::new().compile(&[service.build()]);
}
