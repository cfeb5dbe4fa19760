//! Raft on the port of a tonic server: each stream is one bidirectional call.

#[cfg(test)]
mod tests;

use std::io;
use std::time::Duration;

use checked_raft::{Peer, Transport};
use tokio::io::{AsyncWriteExt, DuplexStream, WriteHalf};
use tokio_stream::StreamExt;
use tokio_util::io::ReaderStream;
use tonic::codegen::BoxStream;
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

/// Returns the transport for `Config::transport`, and the service to add to your tonic server.
pub fn over_grpc() -> (Transport, TunnelServer<Acceptor>) {
    let transport = Transport::new(|to| async { dial(to).await.map_err(io::Error::other) });
    (transport.clone(), TunnelServer::new(Acceptor(transport)))
}

async fn dial(address: String) -> Result<DuplexStream, tonic::codegen::StdError> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    let channel = endpoint.http2_keep_alive_interval(Duration::from_secs(10)).connect().await?;
    let (stream, outgoing, writer) = pipe();
    let incoming = TunnelClient::new(channel).open(outgoing).await?;
    tokio::spawn(receive(incoming.into_inner(), writer));
    Ok(stream)
}

pub struct Acceptor(Transport);

#[tonic::async_trait]
impl Tunnel for Acceptor {
    type OpenStream = BoxStream<Chunk>;

    async fn open(
        &self,
        call: Request<Streaming<Chunk>>,
    ) -> Result<Response<Self::OpenStream>, Status> {
        let (stream, outgoing, writer) = pipe();
        tokio::spawn(receive(call.into_inner(), writer));
        self.0.accept(stream, Peer::Trusted); // Authenticate the caller first.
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
