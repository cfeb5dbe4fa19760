//! Raft on the port of a tonic server: each stream is one bidirectional call.

#[cfg(test)]
mod tests;

use std::io;
use std::time::Duration;

use checked_raft::{Peer, Transport};
use subtle::ConstantTimeEq;
use tokio::io::{AsyncWriteExt, DuplexStream, WriteHalf};
use tokio_stream::StreamExt;
use tokio_util::io::ReaderStream;
use tonic::codegen::{BoxStream, StdError};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Endpoint;
use tonic::{Request, Response, Status, Streaming};

use proto::Chunk;
use proto::tunnel_client::TunnelClient;
use proto::tunnel_server::{Tunnel, TunnelServer};

#[expect(clippy::pedantic, reason = "generated code")]
mod proto {
    #[derive(Clone, prost::Message)]
    pub struct Chunk {
        #[prost(bytes = "vec", tag = "1")]
        pub data: Vec<u8>,
    }

    tonic::include_proto!("raft.Tunnel");
}

/// The metadata key of the secret.
const SECRET: &str = "raft-secret";

/// Returns the transport for `Config::transport`, and the service to add to your tonic server. A caller counts as a server
/// only if it knows the secret.
///
/// # Errors
///
/// The secret is short enough to be guessed, or is not printable ASCII.
pub fn over_grpc(secret: &str) -> Result<(Transport, TunnelServer<Acceptor>), StdError> {
    if secret.len() < 16 {
        return Err("the secret of the Raft tunnel must have at least 16 characters".into());
    }
    let mut secret: AsciiMetadataValue = secret.parse()?;
    secret.set_sensitive(true);
    let own = secret.clone();
    let transport = Transport::new(move |to| {
        let dialling = dial(to, own.clone());
        async { dialling.await.map_err(io::Error::other) }
    });
    Ok((transport.clone(), TunnelServer::new(Acceptor { transport, secret })))
}

async fn dial(address: String, secret: AsciiMetadataValue) -> Result<DuplexStream, StdError> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    let channel = endpoint.http2_keep_alive_interval(Duration::from_secs(10)).connect().await?;
    let (stream, outgoing, writer) = pipe();
    let mut call = Request::new(outgoing);
    call.metadata_mut().insert(SECRET, secret);
    let incoming = TunnelClient::new(channel).open(call).await?;
    tokio::spawn(receive(incoming.into_inner(), writer));
    Ok(stream)
}

pub struct Acceptor {
    transport: Transport,
    secret: AsciiMetadataValue,
}

#[tonic::async_trait]
impl Tunnel for Acceptor {
    type OpenStream = BoxStream<Chunk>;

    async fn open(
        &self,
        call: Request<Streaming<Chunk>>,
    ) -> Result<Response<Self::OpenStream>, Status> {
        let given = call.metadata().get(SECRET);
        if !given.is_some_and(|it| it.as_bytes().ct_eq(self.secret.as_bytes()).into()) {
            return Err(Status::unauthenticated(
                "the secret of the Raft tunnel is missing or wrong",
            ));
        }
        let (stream, outgoing, writer) = pipe();
        tokio::spawn(receive(call.into_inner(), writer));
        self.transport.accept(stream, Peer::Trusted);
        Ok(Response::new(Box::pin(outgoing.map(Ok))))
    }
}

fn pipe() -> (DuplexStream, impl tokio_stream::Stream<Item = Chunk>, WriteHalf<DuplexStream>) {
    let (for_raft, for_grpc) = tokio::io::duplex(64 << 10);
    let (reader, writer) = tokio::io::split(for_grpc);
    let chunks = ReaderStream::with_capacity(reader, 64 << 10);
    (for_raft, chunks.map_while(|it| Some(Chunk { data: it.ok()?.to_vec() })), writer)
}

/// Runs as a task, because dropping `incoming` with the stream would cancel the call and lose the last bytes.
async fn receive(
    mut incoming: Streaming<Chunk>,
    mut to: WriteHalf<DuplexStream>,
) -> io::Result<()> {
    while let Ok(Some(chunk)) = incoming.message().await {
        to.write_all(&chunk.data).await?;
    }
    to.shutdown().await
}
