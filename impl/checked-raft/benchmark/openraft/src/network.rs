//! Openraft has no transport of its own. This one has a TCP connection for each vote and for each stream of
//! appends, which it pipelines.

use std::error::Error;
use std::io;
use std::pin::pin;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{SinkExt as _, Stream, StreamExt as _, TryStreamExt as _};
use openraft::alias::{LogIdOf, SnapshotOf, VoteOf};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendError, VoteRequest,
    VoteResponse,
};
use openraft::{EmptyNode, Raft, RaftNetworkFactory};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::codec::{FramedRead, FramedWrite, LengthDelimitedCodec};

use crate::counter::Counter;
use crate::types::Types;

/// A server's port is one of these plus its id, as in `examples/throughput`.
const PORTS: u64 = 26400;
const PROXY_PORTS: u64 = 26500;

pub(crate) type Server = Raft<Types, Counter>;
type Reader = FramedRead<OwnedReadHalf, LengthDelimitedCodec>;
type Writer = FramedWrite<OwnedWriteHalf, LengthDelimitedCodec>;

/// An [`AppendResult`] without the hint for a conflict, which a healthy cluster does not need.
type OnWire = Result<Option<LogIdOf<Types>>, StreamAppendError<Types>>;

/// The first frame of a connection.
#[derive(Serialize, Deserialize)]
enum Call {
    Vote(VoteRequest<Types>),
    Appends,
}

fn framed(socket: TcpStream) -> io::Result<(Reader, Writer)> {
    socket.set_nodelay(true)?;
    let codec = LengthDelimitedCodec::builder().max_frame_length(u32::MAX as usize).new_codec();
    let (from, to) = socket.into_split();
    Ok((FramedRead::with_capacity(from, codec.clone(), 1 << 16), FramedWrite::new(to, codec)))
}

fn encode(value: &impl Serialize) -> io::Result<Bytes> {
    Ok(postcard::to_vec(value).map_err(io::Error::other)?.into())
}

fn values<T: DeserializeOwned>(
    frames: impl Stream<Item = io::Result<bytes::BytesMut>>,
) -> impl Stream<Item = io::Result<T>> {
    frames.map(|frame| postcard::from_bytes(&frame?).map_err(io::Error::other))
}

async fn receive<T: DeserializeOwned>(from: &mut Reader) -> io::Result<T> {
    values(from).next().await.ok_or(io::ErrorKind::UnexpectedEof)?
}

/// Listens for the other servers, in a task.
pub(crate) async fn listen(id: u64, server: Server) -> io::Result<()> {
    let listener = TcpListener::bind(format!("127.0.0.1:{}", PORTS + id)).await?;
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            // An error closes the connection, which the caller sees.
            tokio::spawn(answer(socket, server.clone()));
        }
    });
    Ok(())
}

async fn answer(socket: TcpStream, server: Server) -> io::Result<()> {
    let (mut from, mut to) = framed(socket)?;
    match receive(&mut from).await? {
        Call::Vote(request) => {
            to.send(encode(&server.vote(request).await.map_err(io::Error::other)?)?).await
        }
        Call::Appends => {
            let requests = values(from).scan((), |(), it| std::future::ready(it.ok()));
            let results = server.stream_append(requests);
            let on_wire = |it: AppendResult<Types>| -> OnWire { it.map_err(Into::into) };
            results.map(|it| encode(&on_wire(it.map_err(io::Error::other)?))).forward(to).await
        }
    }
}

pub(crate) struct Network;

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, _: &EmptyNode) -> Peer {
        Peer { port: id + if std::env::var_os("PROXY").is_some() { PROXY_PORTS } else { PORTS } }
    }
}

pub(crate) struct Peer {
    port: u64,
}

impl Peer {
    async fn call(&self, call: &Call) -> io::Result<(Reader, Writer)> {
        let (from, mut to) = framed(TcpStream::connect(format!("127.0.0.1:{}", self.port)).await?)?;
        to.send(encode(call)?).await?;
        Ok((from, to))
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn unreachable(error: impl Error + 'static) -> RPCError<Types> {
    Unreachable::new(&error).into()
}

type Answer<T> = Result<T, RPCError<Types>>;

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = ();

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Answer<BoxStream<'s, Answer<AppendResult<Types>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        Box::pin(async move {
            let (from, to) = self.call(&Call::Appends).await.map_err(unreachable)?;
            tokio::spawn(requests.map(|it| encode(&it)).forward(to));
            let results = values(from).map_ok(|it: OnWire| it.map_err(Into::into));
            Ok(results.map_err(unreachable).boxed())
        })
    }

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Answer<AppendResult<Types>> {
        let mut results = pin!(self.stream_append(stream::iter([request]), option).await?);
        let ended = || unreachable(io::Error::from(io::ErrorKind::UnexpectedEof));
        results.next().await.ok_or_else(ended)?
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Answer<VoteResponse<Types>> {
        let (mut from, _to) = self.call(&Call::Vote(request)).await.map_err(unreachable)?;
        receive(&mut from).await.map_err(unreachable)
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<Types>,
        _: SnapshotOf<Types, ()>,
        _: impl Future<Output = ReplicationClosed>,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        Err(Unreachable::new(&io::Error::from(io::ErrorKind::Unsupported)).into())
    }
}
