//! The state machine of a node, which is a list of commands, and its snapshot.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use futures_util::{Stream, TryStreamExt as _};
use openraft::alias::{SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{AsyncRuntime as _, EntryPayload, RaftSnapshotBuilder, StoredMembership};
use serde::{Deserialize, Serialize};

use crate::options::Options;
use crate::raftdriver::Host;
use crate::runtime::Runtime;
use crate::types::{LogId, Types};

/// A node with this state machine.
pub(crate) type Raft = openraft::Raft<Types, StateMachine>;

const WRITE_TIME: Duration = Duration::from_micros(2);

pub(crate) type Snapshot = SnapshotOf<Types, Vec<String>>;

/// What a state machine has applied. A snapshot is a copy of it.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    pub(crate) meta: SnapshotMetaOf<Types>,
    pub(crate) commands: Vec<String>,
}

impl From<State> for Snapshot {
    fn from(state: State) -> Snapshot {
        Snapshot { meta: state.meta, snapshot: state.commands }
    }
}

#[derive(Clone)]
pub(crate) struct StateMachine {
    host: Host,
    is_durable: bool,
    pub(crate) state: Rc<RefCell<State>>,
    pub(crate) snapshot: Rc<RefCell<Option<State>>>,
}

impl StateMachine {
    /// Openraft itself restores the snapshot if the state is older.
    pub(crate) fn open(host: Host, options: Options) -> StateMachine {
        let state = Rc::new(RefCell::new(host.load("state").unwrap_or_default()));
        let snapshot = Rc::new(RefCell::new(host.load("snapshot")));
        StateMachine { host, is_durable: options.durable_state, state, snapshot }
    }

    async fn set_state(&self, state: State) {
        if self.is_durable {
            Runtime::sleep(WRITE_TIME).await;
            self.host.store("state", &state);
        }
        self.state.replace(state);
    }

    async fn set_snapshot(&self, snapshot: State) {
        Runtime::sleep(WRITE_TIME).await;
        self.host.store("snapshot", &snapshot);
        self.snapshot.replace(Some(snapshot));
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = Vec<String>;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembershipOf<Types>)> {
        let meta = self.state.borrow().meta.clone();
        Ok((meta.last_log_id, meta.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut state = self.state.borrow().clone();
            state.meta.last_log_id = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(command) => state.commands.push(command),
                EntryPayload::Membership(members) => {
                    state.meta.last_membership = StoredMembership::new(Some(entry.log_id), members);
                }
            }
            self.set_state(state).await;
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder { machine: self.clone(), state: self.state.borrow().clone() }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<Types>,
        commands: Vec<String>,
    ) -> io::Result<()> {
        let state = State { meta: meta.clone(), commands };
        self.set_snapshot(state.clone()).await;
        self.set_state(state).await;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.snapshot.borrow().clone().map(Snapshot::from))
    }
}

/// Makes a snapshot of the state that the machine had when openraft asked for the builder.
pub(crate) struct Builder {
    machine: StateMachine,
    state: State,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = Vec<String>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        self.machine.set_snapshot(self.state.clone()).await;
        Ok(self.state.clone().into())
    }
}
