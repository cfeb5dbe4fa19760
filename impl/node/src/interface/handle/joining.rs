//! Adding a server, which takes several calls: it becomes a learner, catches up, and is promoted (thesis, section 4.2.1).

use std::time::{Duration, Instant};

use raft_core::NodeId;
use raft_node_core::decisions::lifecycle::{Fence, JoinStep, Member};
use raft_node_core::{Address, Call, CallError, MemberChange, MemberChangeError};

use super::NodeHandle;

/// The time that a join waits for the state even with a timeout of zero: enough for an election.
const SHORTEST_JOIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The time that a join waits for the leader to store a new address. It stores none while the former one still works.
const MOVE: Duration = Duration::from_secs(3);

impl NodeHandle {
    /// Makes a server a member, and returns when it has caught up and votes. The server has to run. This can be called
    /// at any member, and at that server itself while an initial member remains. It can be repeated.
    ///
    /// # Errors
    ///
    /// The leader refuses the change, or `timeout` has passed. If the server may have become a learner by then, the
    /// error is [`CallError::Unknown`].
    pub async fn add_voter(
        &self,
        server: NodeId,
        address: Address,
        timeout: Duration,
    ) -> Result<(), CallError> {
        let began = Instant::now();
        self.add_and_promote(server, address, || began.elapsed() >= timeout).await
    }

    async fn add_and_promote(
        &self,
        server: NodeId,
        address: Address,
        gives_up: impl Fn() -> bool,
    ) -> Result<(), CallError> {
        let (add, mut may_have_effect) = (MemberChange::Add { server, address }, false);
        for change in [add, MemberChange::Promote { server, replaces: None }] {
            while let Err(error) = self.call_for_change(change.clone()).await {
                if !may_pass(&error) || gives_up() {
                    tracing::warn!(
                        %server, %error,
                        "failed to make the server a voter; it may already be a learner. It is \
                         safe to retry"
                    );
                    return Err(if may_have_effect { error.after_doubt() } else { error });
                }
                may_have_effect |= error == CallError::Unknown;
            }
            may_have_effect = true;
        }
        Ok(())
    }

    /// Returns when this server, `own`, votes and has applied all that was committed before. With an `address`, it asks
    /// to become a voter if it is none.
    ///
    /// # Errors
    ///
    /// It was removed, the others refuse it, or `timeout` has passed.
    #[doc(hidden)]
    pub async fn join(
        &self,
        own: NodeId,
        address: Option<Address>,
        timeout: Duration,
    ) -> Result<(), CallError> {
        let gives_up = self.gives_up_joining(own, timeout);
        self.conclude_join(own, async {
            match address {
                Some(address) if !self.members().membership.is_voter(own) => {
                    self.add_and_promote(own, address, gives_up).await?;
                    self.catch_up(gives_up).await.map_err(CallError::after_doubt)
                }
                address => {
                    self.catch_up(gives_up).await?;
                    self.await_address(own, address, gives_up).await
                }
            }
        })
        .await
    }

    /// Does what [`join`](NodeHandle::join) does, for a server that has found its cluster by discovery.
    ///
    /// # Errors
    ///
    /// As for `join`.
    #[doc(hidden)]
    pub async fn join_discovered(&self, own: NodeId, timeout: Duration) -> Result<(), CallError> {
        let (gives_up, mut may_have_effect) = (self.gives_up_joining(own, timeout), false);
        let next = || self.member().map_or(JoinStep::Wait, |it| it.join_step(&self.members()));
        let changes = async {
            loop {
                let change = match next() {
                    JoinStep::Request(change) => change,
                    JoinStep::Wait if gives_up() => return Err(CallError::Unavailable),
                    JoinStep::Wait => {
                        self.next_tick().await?;
                        continue;
                    }
                    JoinStep::Done => {
                        // Its log may have been out of date.
                        self.catch_up(gives_up).await?;
                        if next() == JoinStep::Done {
                            return Ok(());
                        }
                        continue;
                    }
                };
                let result = self.call_for_change(change.clone()).await;
                may_have_effect |= matches!(result, Ok(()) | Err(CallError::Unknown));
                // The change may be done, and not yet in this server's log.
                if next() == JoinStep::Request(change) {
                    if gives_up() || result == Err(CallError::Members(MemberChangeError::TooMany)) {
                        return result.and(Err(CallError::Unknown));
                    }
                    self.next_tick().await?;
                }
            }
        };
        let joined = self.conclude_join(own, changes).await;
        joined.map_err(|error| {
            if may_have_effect && !matches!(error, CallError::Refused(_)) {
                error.after_doubt()
            } else {
                error
            }
        })
    }

    /// Returns the test of whether a join that begins now has to end.
    fn gives_up_joining(&self, own: NodeId, timeout: Duration) -> impl Fn() -> bool + Copy {
        let began = Instant::now();
        move || {
            began.elapsed() >= timeout.max(SHORTEST_JOIN_TIMEOUT)
                || self.members().have_removed(own)
                || self.routing.ticked.borrow().as_ref().is_some_and(|it| it.is_final)
                || self.fence().is_some_and(|it| it.is_permanent())
        }
    }

    /// Runs a join. A removal or a refusal explains its failure better than its own error.
    async fn conclude_join(
        &self,
        own: NodeId,
        join: impl Future<Output = Result<(), CallError>>,
    ) -> Result<(), CallError> {
        let was_member = self.is_member(own);
        let is_removed =
            || self.members().have_removed(own) || self.fence().is_some_and(|it| it.is_removal());
        let joined = if is_removed() { Ok(()) } else { join.await };
        let refusal = self.routing.ticked.borrow().clone();
        match (joined, refusal) {
            _ if is_removed() => Err(CallError::Members(MemberChangeError::WasRemoved(own))),
            // Its handshakes would be refused, if it made any.
            (Err(_), _) if let Some(fence @ Fence::ReusedId { .. }) = self.fence() => {
                Err(CallError::Refused(fence.to_string()))
            }
            (Err(_), _) if let Some(reason) = self.member().and_then(|it| it.obstacle()) => {
                Err(CallError::Fenced(reason))
            }
            (Err(_), Some(it)) if was_member == self.is_member(own) => {
                Err(CallError::Refused(it.reason))
            }
            (joined, _) => joined.map_err(|it| self.explain(it)),
        }
    }

    fn member(&self) -> Option<Member> {
        Some(self.routing.member.as_ref()?.borrow().clone())
    }

    fn fence(&self) -> Option<Fence> {
        self.member()?.record().fence.clone()
    }

    fn is_member(&self, server: NodeId) -> bool {
        self.members().membership.members().contains(&server)
    }

    /// Waits until this server has applied all that is committed now. That may take longer than a read may, and under load
    /// each new read would wait for a later index.
    async fn catch_up(&self, gives_up: impl Fn() -> bool) -> Result<(), CallError> {
        let applied = async {
            let index = loop {
                match self.call_for_index(Call::ReadIndex).await {
                    Err(CallError::Overloaded) => self.next_tick().await?,
                    Err(error) if may_pass(&error) && !gives_up() => {}
                    index => break index?,
                }
            };
            match self
                .watch()
                .until(|it| it.applied >= index && (it.differs || !it.is_unconfirmed))
                .await
            {
                None => Err(CallError::Stopped),
                // Programs end at this error. A server that a restore has changed should run on: it votes, and serves again
                // once the value is mended.
                Some(it) if it.differs && !it.is_unconfirmed => Err(CallError::Differs),
                Some(_) => Ok(()),
            }
        };
        tokio::select! {
            biased;
            applied = applied => applied,
            tick = self.tick_at_which(&gives_up) => tick.and(Err(CallError::Unavailable)),
        }
    }

    /// Waits a moment for the log to have the address of a member that has moved.
    async fn await_address(
        &self,
        own: NodeId,
        address: Option<Address>,
        gives_up: impl Fn() -> bool,
    ) -> Result<(), CallError> {
        let (Some(Address { peer, .. }), began) = (address, Instant::now()) else { return Ok(()) };
        let is_stored = || self.members().address(own).is_none_or(|stored| stored.peer == peer);
        if !is_stored() {
            self.tick_at_which(|| is_stored() || began.elapsed() >= MOVE || gives_up()).await?;
        }
        Ok(())
    }
}

/// Returns whether the same call can succeed a little later.
fn may_pass(error: &CallError) -> bool {
    match error {
        CallError::Members(error) => error.may_pass(),
        error => {
            matches!(error, CallError::Unavailable | CallError::NoCluster | CallError::Unknown)
        }
    }
}
