//! The adapter, and the other code of `MIGRATING.md`.

use std::path::Path;
use std::time::{Duration, SystemTime};

use checked_raft::node::{Address, MemberChange};
use checked_raft::{Config, NodeId, Service, State, Transport};
use prost::Message;
use serde::{Deserialize, Serialize};
use tokio::{sync::oneshot, task::JoinHandle};
use tonic::transport::{Error, Server, server::TcpIncoming};

use crate::{Chunk, over_grpc};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const PATIENCE: Duration = Duration::from_mins(1);

#[derive(Serialize, Deserialize)]
struct Command {
    now: SystemTime,
    payload: bytes::Bytes,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Uploads {
    clock: Option<SystemTime>,
    bytes: usize,
}

impl State for Uploads {
    type Command = Command;
    type Answer = ();
    type Query = ();
    type Reply = usize;

    fn apply(&mut self, command: Command) {
        self.clock = self.clock.max(Some(command.now));
        self.bytes += Chunk::decode(command.payload).map_or(0, |it| it.data.len());
    }

    fn query(&self, (): ()) -> usize {
        self.bytes
    }
}

struct Port {
    address: String,
    transport: Transport,
    stop_grpc: oneshot::Sender<()>,
    grpc: JoinHandle<std::result::Result<(), Error>>,
}

impl Port {
    fn open() -> Result<Port> {
        let incoming = TcpIncoming::bind("127.0.0.1:0".parse()?)?.with_nodelay(Some(true));
        let address = incoming.local_addr()?.to_string();
        let (stop_grpc, stopped) = oneshot::channel();
        let secret = "known only to the servers".to_owned();
        let (transport, tunnel) = over_grpc(&secret)?;
        let router = Server::builder().add_service(tunnel);
        let stopped = async { stopped.await.unwrap_or_default() };
        let grpc = tokio::spawn(router.serve_with_incoming_shutdown(incoming, stopped));
        Ok(Port { address, transport, stop_grpc, grpc })
    }

    fn config(&self, id: u64, home: &Path, first: &Port) -> Config {
        let config = Config::new("uploads", id, home.join(id.to_string()), [(1, &first.address)]);
        let config = config.tune(|it| it.bounds.request_timeout = PATIENCE);
        config.address(&self.address).transport(&self.transport)
    }

    async fn serve(&self, id: u64, home: &Path, first: &Port) -> Result<Service<Uploads>> {
        Ok(Service::open(self.config(id, home, first)).await?)
    }

    async fn close(self, service: Service<Uploads>) -> Result {
        let Port { stop_grpc, grpc, .. } = self;
        service.shutdown().await?;
        let _ = stop_grpc.send(());
        grpc.await??;
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_adapter_meets_the_requirements_of_a_transport() -> Result {
    let port = Port::open()?;
    Ok(port.transport.check(&port.address).await?)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_without_the_secret_gets_no_stream() -> Result {
    let (port, wrong) = (Port::open()?, "a guess that is long enough".parse()?);
    let refusal = crate::dial(port.address, wrong).await.unwrap_err();
    assert!(refusal.to_string().contains("missing or wrong"), "{refusal}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_message_reaches_a_voter_and_a_learner_and_each_server_shuts_down() -> Result {
    let (home, ports) = (tempfile::tempdir()?, [Port::open()?, Port::open()?, Port::open()?]);
    let leader = ports[0].serve(1, home.path(), &ports[0]).await?;
    let service = ports[1].serve(2, home.path(), &ports[0]).await?;
    let learner = ports[2].serve(4, home.path(), &ports[0]).await?;
    Service::<Uploads>::bootstrap(ports[0].config(1, home.path(), &ports[0])).await?;
    leader.join(PATIENCE).await?;

    let peer = ports[2].address.clone();
    let address = Address { peer, client: String::new() };
    leader.node().change_member(MemberChange::Add { server: NodeId(4), address }).await?;
    service.join(PATIENCE).await?;

    let message = Chunk { data: vec![0xff; 1536 << 10] };
    let payload = message.encode_to_vec().into();
    service.submit(Command { now: SystemTime::now(), payload }).await?;
    assert_eq!(learner.query(()).await?, message.data.len());
    learner.submit(Command { now: SystemTime::now(), payload: "no protobuf".into() }).await?;
    learner.join(PATIENCE).await?;

    for (port, service) in ports.into_iter().zip([leader, service, learner]) {
        tokio::time::timeout(PATIENCE, port.close(service)).await??;
    }
    Ok(())
}

#[test]
fn all_code_of_the_page_is_built_here() {
    let without_space = |text: &str| text.split_whitespace().collect::<String>();
    let built = without_space(concat!(include_str!("lib.rs"), include_str!("tests.rs")));
    for block in include_str!("../../checked-raft/MIGRATING.md").split("```rust\n").skip(1) {
        let code = block.split_once("```").unwrap().0;
        assert!(built.contains(&without_space(code)), "{code}");
    }
}
