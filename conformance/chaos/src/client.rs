//! A client of any server of one cluster. It makes one attempt for each request.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::sync::Arc;

use crate::environment::programs::Programs;
use crate::feature::Target;
use crate::protocol::{CLIENT_TIMEOUT, Error, Host, Request, Response};
use crate::raftd;

/// What a client needs to reach a cluster.
#[derive(Clone)]
pub(crate) struct Access {
    pub(crate) target: Target,
    pub(crate) programs: Arc<Programs>,
    /// The file of trusted CAs, with TLS.
    pub(crate) authorities: Option<PathBuf>,
}

pub(crate) struct Client {
    access: Access,
    connections: BTreeMap<Host, Connection>,
}

enum Connection {
    Service(BufReader<TcpStream>),
    Raftd(Box<raftd::Connection>),
}

impl Client {
    pub(crate) fn new(access: &Access) -> Client {
        Client { access: access.clone(), connections: BTreeMap::new() }
    }

    /// Closes the connections to all other hosts.
    pub(crate) fn keep_connections(&mut self, hosts: &[Host]) {
        self.connections.retain(|host, _| hosts.contains(host));
    }

    pub(crate) fn ask(&mut self, host: Host, request: &Request) -> Response {
        let mut connection = match self.connections.remove(&host) {
            Some(connection) => connection,
            None => self.connect(host).map_err(|it| Error::NotDone(it.to_string()))?,
        };
        let response = match &mut connection {
            Connection::Service(stream) => {
                exchange(stream, request).map_err(|it| Error::Unknown(it.to_string()))?
            }
            Connection::Raftd(connection) => Ok(connection.ask(request)?),
        };
        self.connections.insert(host, connection);
        response
    }

    fn connect(&self, host: Host) -> io::Result<Connection> {
        let Access { target, programs, authorities } = self.access.clone();
        if target == Target::Raftd {
            return Ok(Connection::Raftd(
                raftd::Connection::new(host, programs, authorities)?.into(),
            ));
        }
        let stream = TcpStream::connect_timeout(&host.for_clients().into(), CLIENT_TIMEOUT)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(CLIENT_TIMEOUT))?;
        stream.set_write_timeout(Some(CLIENT_TIMEOUT))?;
        Ok(Connection::Service(BufReader::new(stream)))
    }
}

fn exchange(stream: &mut BufReader<TcpStream>, request: &Request) -> io::Result<Response> {
    stream.get_mut().write_all((serde_json::to_string(request)? + "\n").as_bytes())?;
    let mut line = String::new();
    stream.read_line(&mut line)?;
    Ok(serde_json::from_str(&line)?)
}
