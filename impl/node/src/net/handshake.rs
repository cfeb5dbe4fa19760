//! The dialling side of a handshake.
//!
//! ```text
//! dialler                                  receiver
//!    | -- inquiry, with its profile ---------> |
//!    | <-- answer, with its profile ---------- |   the dialler checks the identity
//!    | -- Hello -----------------------------> |   the receiver checks the identity
//!    | <-- Welcome or Refused ---------------- |
//! ```

use std::time::Instant;

use raft_node_core::decisions::lifecycle::handshake::Mismatch;
use raft_node_core::messages::inquiry::{Answer, Inquiry, Report, Sender};
use raft_node_core::messages::wire::{Frame, Hello};

use super::connector::ask;
use super::refusals::Origin;
use super::{
    By, Connection, Connector, HANDSHAKE_TIMEOUT, MAX_HANDSHAKE_FRAME, NetError, Refusals,
    SharedLifecycle, within,
};

/// One attempt to connect to a server at an address.
pub(super) struct Handshake<'h> {
    pub(super) address: &'h str,
    pub(super) hello: &'h Hello,
    pub(super) connector: &'h Connector,
    pub(super) lifecycle: &'h SharedLifecycle,
    pub(super) refusals: &'h Refusals,
}

impl Handshake<'_> {
    /// Returns a connection on which both ends know that the other is the intended server of their own cluster.
    pub(super) async fn run(&self) -> Result<Connection, NetError> {
        self.connector.first_lookup(self.address).await?;
        let (mut connection, report) = match self.introduce().await {
            Ok(introduced) => introduced,
            // It has another cluster name. It gets a hello, so that it can tell its own operator who has dialled.
            Err(NetError::Refused(why)) => {
                return Err(
                    match handshake_unidentified(self.address, self.hello, self.connector).await {
                        Err(NetError::Refused(more_exact)) => NetError::Stranger(more_exact),
                        _ => NetError::Stranger(why),
                    },
                );
            }
            Err(error) => return Err(error),
        };
        let mismatch = match self.recognize(&report) {
            Ok(()) => {
                send_hello(&mut connection, self.hello).await?;
                return self.compare_initial_states(&report).map(|()| connection);
            }
            Err(mismatch) => mismatch,
        };
        // The other end is sure to find these too. It gets the hello, so that it can tell its own operator.
        let is_mutual =
            matches!(mismatch, Mismatch::WrongAddress { .. } | Mismatch::OtherIdentity { .. });
        if is_mutual
            && let Err(NetError::Refused(why)) = send_hello(&mut connection, self.hello).await
        {
            // The server with the right id may know more, such as that the two were restored from different backups.
            let has_id = report.profile.id == self.hello.to;
            return Err(NetError::Stranger(if has_id { why } else { mismatch.to_string() }));
        }
        Err(mismatch.into())
    }

    async fn introduce(&self) -> Result<(Connection, Report), NetError> {
        let node = self.lifecycle.node();
        let own = self.lifecycle.member.borrow().profile(&node);
        let inquiry = Inquiry::new(&self.hello.cluster, Sender::Peer(own));
        let stream = self.connector.connect(self.address, Some(self.hello.to)).await?;
        match ask(stream, self.address, &inquiry).await? {
            (connection, Answer::Member(report)) => Ok((connection, report)),
            _ => Err(NetError::Empty),
        }
    }

    fn recognize(&self, Report { profile, .. }: &Report) -> Result<(), Mismatch> {
        match (self.lifecycle.recognize(profile), profile.id, self.hello.to) {
            (Err(mismatch @ Mismatch::OtherIdentity { .. }), ..) => Err(mismatch),
            (_, here, wanted) if here != wanted => Err(Mismatch::WrongAddress { here, wanted }),
            (recognized, ..) => recognized,
        }
    }

    fn compare_initial_states(&self, report: &Report) -> Result<(), NetError> {
        let (Hello { from, to, .. }, both) = (self.hello, self.refusals.basis().zip(report.basis));
        let Some(why) = both.and_then(|(own, other)| own.objection(*from, *to, other)) else {
            return Ok(());
        };
        // The peer comes to the same verdict, so each side refuses the other.
        let origin =
            Origin { address: self.address.to_owned(), ip: None, disk: report.profile.disk };
        self.refusals.note(*to, By::Us, Instant::now(), &why);
        self.refusals.note_origin(*to, origin);
        Err(NetError::Refused(why))
    }
}

/// Opens a connection that begins with the hello, without an inquiry. The receiver asks back who has dialled.
pub(crate) async fn handshake_unidentified(
    address: &str,
    hello: &Hello,
    connector: &Connector,
) -> Result<Connection, NetError> {
    connector.first_lookup(address).await?;
    let stream = connector.connect(address, Some(hello.to)).await?;
    let mut connection = Connection::new(stream);
    send_hello(&mut connection, hello).await.map(|()| connection)
}

async fn send_hello(connection: &mut Connection, hello: &Hello) -> Result<(), NetError> {
    let exchange = async {
        connection.send(&Frame::Hello(hello.clone())).await?;
        match connection.receive(MAX_HANDSHAKE_FRAME).await? {
            Frame::Welcome => Ok(()),
            Frame::Refused(why) => Err(NetError::Refused(why)),
            _ => Err(NetError::OutOfTurn),
        }
    };
    within(HANDSHAKE_TIMEOUT, exchange).await
}
