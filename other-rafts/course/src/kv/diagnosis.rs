//! Guesses whether Raft or the service caused a violation, and which bug it is. It uses only the events of the run, not
//! the source code.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use itertools::Itertools as _;

use super::history::{Call, Event, Judgement, Kind, Operation, judge};
use super::runner::{Property, Run};
use super::script::MISSING_KEY;

const RAFT_IS_RIGHT: &str =
    "The service is at fault: Raft delivered the same commands on every applyCh.";

const SAME_COMMANDS: &str = "Raft delivered the same commands on every applyCh, in order.";

const TRIM: &str = "The service must take a snapshot whenever the Raft state size approaches maxraftstate, on \
    followers too. If it already does, Raft is at fault: Raft must discard the entries that a snapshot covers.";

const NOT_WATCHED: &str = "It is not known whether Raft or the service is at fault: the run does not fail while \
    applyCh is traced.";

const CHECK_RAFT: &str = "Check Raft alone first: run raftcheck lab on its package.";

const NO_SUCH_KEY: &str = "The calls use a key that does not exist. In the labs up to 2024, a Get of it returns \"\". \
    Since 2025, a Get returns ErrNoKey, and a Put with a version above 0 is rejected.";

/// A failing run, with the facts that its diagnosis needs.
pub(super) struct Evidence<'e> {
    pub(super) run: &'e Run,
    /// Whether the run includes the traced calls of `Start` and messages on `applyCh`.
    pub(super) is_tapped: bool,
    /// Whether the failure needs snapshots: the run was tried without them, and passed.
    pub(super) needs_snapshots: bool,
}

impl Evidence<'_> {
    pub(super) fn diagnosis(&self, property: Property) -> String {
        if let Some(fault) = self.fault_of_raft() {
            return format!("Raft is at fault: {fault} {CHECK_RAFT}");
        }
        let is_missing = self.run.calls.iter().any(|it| it.key == MISSING_KEY);
        let with_snapshot = |end| [self.side()].into_iter().chain(self.snapshot(end)).join(" ");
        match property {
            Property::Linearizable | Property::CallsEnd if is_missing => NO_SUCH_KEY.to_owned(),
            Property::NoPanic => with_snapshot(self.run.events.len()),
            Property::CallsEnd => self.standstill(),
            Property::LogIsTrimmed => TRIM.to_owned(),
            Property::Linearizable | Property::Harness => match self.bug_of_service() {
                Some(bug) => format!("{RAFT_IS_RIGHT} {bug}"),
                None => with_snapshot(self.run.conflict.last().map_or(0, Call::end)),
            },
        }
    }

    /// Returns a sentence on whether Raft behaved correctly in this run.
    fn side(&self) -> String {
        match self.disorder() {
            _ if !self.is_tapped => NOT_WATCHED.to_owned(),
            Some(text) => {
                format!("Raft is at fault, unless the service is meant to tolerate this: {text}")
            }
            None => SAME_COMMANDS.to_owned(),
        }
    }

    fn events(&self, kind: Kind) -> impl DoubleEndedIterator<Item = (usize, &Event)> {
        self.run.events.iter().enumerate().filter(move |it| it.1.kind == kind)
    }

    /// Describes a Raft failure that no service could tolerate, if the run has one.
    fn fault_of_raft(&self) -> Option<String> {
        let (mut leaders, mut log) = (BTreeMap::new(), BTreeMap::new());
        let two_leaders =
            self.events(Kind::Leads).find_map(|(_, Event { server, number: term, .. })| {
                let first = *leaders.entry(term).or_insert(server);
                (first != server)
                    .then(|| format!("S{first} and S{server} are both leader of term {term}."))
            });
        let two_commands = self.events(Kind::Applied).find_map(|(_, event)| {
            let (first, Event { server, number: index, .. }) =
                (*log.entry(event.number).or_insert(event), event);
            (first.text != event.text).then(|| {
                format!(
                    "at index {index}, S{server} applies a different command than S{} did.",
                    first.server
                )
            })
        });
        // A Raft may withhold its own no-op entries from `applyCh`. So a skipped index counts only if another server
        // applied a command there.
        let gap = self.steps_on_apply_ch().into_iter().find_map(|(last, next)| {
            let skipped = log
                .keys()
                .find(|it| last < **it && **it < next.number && next.kind == Kind::Applied)?;
            Some(format!(
                "S{} sends index {} on applyCh, and skips index {skipped}.",
                next.server, next.number
            ))
        });
        two_leaders.or(two_commands).or(gap)
    }

    /// Describes a message on `applyCh` whose index goes backwards, if there is one. Many services tolerate that.
    fn disorder(&self) -> Option<String> {
        self.steps_on_apply_ch().into_iter().find_map(
            |(last, Event { kind, server, number, .. })| match kind {
                Kind::Applied if *number <= last => {
                    Some(format!("S{server} sends index {number} on applyCh after index {last}."))
                }
                Kind::Snapshot if (1..last).contains(number) => Some(format!(
                    "S{server} sends a snapshot up to index {number} on applyCh after index {last}."
                )),
                _ => None,
            },
        )
    }

    /// Returns each message on `applyCh` with the last index that its server had applied before. Messages for which
    /// that index is unknown are omitted.
    fn steps_on_apply_ch(&self) -> Vec<(i64, &Event)> {
        let (mut reached, mut steps) = (BTreeMap::new(), Vec::new());
        for event in &self.run.events {
            if matches!(event.kind, Kind::Applied | Kind::Snapshot) {
                steps.extend(reached.get(&event.server).map(|last| (*last, event)));
            }
            match event.kind {
                Kind::Boot if event.number == 0 => _ = reached.insert(event.server, 0),
                // The applied index is unknown after a snapshot, because `CondInstallSnapshot` may reject it.
                Kind::Boot | Kind::Snapshot => _ = reached.remove(&event.server),
                Kind::Applied => _ = reached.insert(event.server, event.number),
                _ => {}
            }
        }
        steps
    }

    /// Returns the event index of the request that caused a call of `Start`: the server's newest unanswered request.
    fn request_of(&self, place: usize, started: &Event) -> Option<usize> {
        let is_open = |request: &Event| {
            !self.events(Kind::Reply).any(|it| it.0 < place && it.1.number == request.number)
        };
        let mut before = self.events(Kind::Request).rev().filter(|it| it.0 < place);
        before.find(|(_, it)| it.server == started.server && is_open(it)).map(|it| it.0)
    }

    /// Returns the `Started` events that a call's requests caused, each with the event index of its request.
    fn starts(&self, call: &Call) -> Vec<(usize, &Event)> {
        let is_own = |place: &usize| {
            (call.invoked..call.end()).contains(place)
                && self.run.events[*place].clerk == call.clerk
        };
        let during =
            self.events(Kind::Started).filter(|it| (call.invoked..call.end()).contains(&it.0));
        during
            .filter_map(|(place, it)| Some((self.request_of(place, it).filter(is_own)?, it)))
            .collect()
    }

    /// Maps each log index at which a call is applied to the event index of its first application there.
    fn applications(&self, call: &Call) -> BTreeMap<i64, usize> {
        let applied = |started: &Event| {
            let (place, _) = self
                .events(Kind::Applied)
                .find(|(_, it)| it.number == started.number && it.text == started.text)?;
            Some((started.number, place))
        };
        // A server may forward a request to the leader, whose `Start` then has no clerk request of its own.
        let is_passed_on = |(place, started): &(usize, &Event)| {
            (call.invoked..call.end()).contains(place)
                && self.request_of(*place, started).is_none()
                && started.text.contains(call.written().unwrap_or(&call.key))
        };
        let starts =
            self.starts(call).into_iter().chain(self.events(Kind::Started).filter(is_passed_on));
        starts.filter_map(|it| applied(it.1)).collect()
    }

    /// Returns the event index and the server of the request whose reply completed a call.
    fn last_request(&self, call: &Call) -> Option<(usize, u8)> {
        let is_own = |it: &(usize, &Event)| {
            it.1.clerk == call.clerk && (call.invoked..call.end()).contains(&it.0)
        };
        let (_, received) =
            self.events(Kind::Received).rfind(is_own).filter(|_| call.returned.is_some())?;
        self.events(Kind::Request)
            .find(|it| it.1.number == received.number)
            .map(|it| (it.0, it.1.server))
    }

    /// Looks for a known service bug, between `Start` and the reply, that explains the wrong result.
    fn bug_of_service(&self) -> Option<String> {
        let last = self.run.conflict.last().filter(|_| self.run.has(Kind::Started))?;
        let mut calls =
            self.run.calls.iter().filter(|it| it.key == last.key && it.invoked < last.end());
        let suspects = || self.run.conflict.iter().rev();
        suspects()
            .find_map(|it| self.given_up(it))
            .or_else(|| suspects().find_map(|it| self.by_index(it, self.last_request(it)?.0)))
            .or_else(|| suspects().find_map(|it| self.rejected_retry(it)))
            .or_else(|| calls.find_map(|it| self.repeated(it, last)))
            .or_else(|| suspects().find_map(|it| self.without_log(it)))
    }

    /// Detects a Put that returned `ErrMaybe` although it was neither applied nor rejected.
    fn given_up(&self, call: &Call) -> Option<String> {
        let is_refused = self.events(Kind::Received).any(|(place, it)| {
            it.clerk == call.clerk
                && (call.invoked..call.end()).contains(&place)
                && it.text.contains("ErrVersion")
        });
        (call.has_returned("ErrMaybe") && !is_refused && !self.is_applied_in_time(call)).then(|| {
            format!(
                "Likely cause: the clerk gives up. {call} returns ErrMaybe, although no server has applied it. \
                 ErrMaybe is for a retry that gets ErrVersion. After any other failure, the clerk must retry."
            )
        })
    }

    fn is_applied_in_time(&self, call: &Call) -> bool {
        self.applications(call).values().any(|place| *place < call.end())
    }

    /// Detects that a different command was applied at a request's log index while the request was waiting.
    fn by_index(&self, call: &Call, request: usize) -> Option<String> {
        let (_, started) = self.starts(call).into_iter().find(|it| it.0 == request)?;
        let (server, index) = (started.server, started.number);
        let reply =
            self.events(Kind::Reply).find(|it| it.1.number == self.run.events[request].number);
        let waiting = request..reply.map_or(usize::MAX, |it| it.0);
        let reaches = |kind, is_at: fn(&i64, &i64) -> bool| {
            self.events(kind).any(|(at, it)| {
                waiting.contains(&at) && it.server == server && is_at(&it.number, &index)
            })
        };
        let then = if reaches(Kind::Applied, i64::eq) {
            "applies a different command there"
        } else if reaches(Kind::Snapshot, i64::ge) {
            "receives a snapshot with a different command there"
        } else {
            return None;
        };
        let caller = Some(&started.place).filter(|it| !it.is_empty());
        let caller = caller.map_or_default(|it| format!("\nStart is called in {it}."));
        (!self.applications(call).contains_key(&index)).then(|| {
            format!(
                "Likely cause: a result is matched to its request by log index alone, or by an id that is not unique. \
                 Start on S{server} gives {call} the index {index}, and S{server} then {then}. A handler must check \
                 that the command at its index is its own.{caller}"
            )
        })
    }

    /// Detects a Put that took effect but returned the `ErrVersion` of its retry. Only the labs since 2025 have
    /// versions, and they need no deduplication table. The run does not show whether the service has such a table
    /// anyway.
    fn rejected_retry(&self, call: &Call) -> Option<String> {
        let applications = self.applications(call);
        let (first, since) = applications.first_key_value()?;
        let is_retried = applications.len() > 1
            || self
                .events(Kind::Request)
                .any(|it| it.1.clerk == call.clerk && (*since..call.end()).contains(&it.0));
        if !(call.has_returned("ErrVersion") && is_retried && self.is_right_with_err_maybe()) {
            return None;
        }
        let table = self.restorer_of_answer(*since, call).map(|server| {
            format!(
                " This lab needs no deduplication table. If your clerk relies on one instead, that table is not in the \
                 snapshot, which S{server} restores before it rejects the retry."
            )
        });
        Some(format!(
            "Likely cause: a retry is treated as a new call. {call} takes effect at index {first}, and its retry is \
             rejected. The clerk must then return ErrMaybe: after a failed RPC, and also after ErrWrongLeader from a \
             server that has appended the command to its log.{}",
            table.unwrap_or_default()
        ))
    }

    /// Returns whether the history would be linearizable with `ErrMaybe` in place of each `ErrVersion`.
    fn is_right_with_err_maybe(&self) -> bool {
        let mut calls = self.run.calls.clone();
        let answers = calls.iter_mut().filter_map(|it| it.returned.as_mut());
        for (_, answer) in answers.filter(|it| it.1.error == "ErrVersion") {
            "ErrMaybe".clone_into(&mut answer.error);
        }
        matches!(judge(&calls), Judgement::Linearizable)
    }

    /// Detects a write that is in the log twice, if the result of the call `last` shows the duplicate.
    fn repeated(&self, call: &Call, last: &Call) -> Option<String> {
        let (value, applications) = (call.written()?, self.applications(call));
        let ((first, since), (second, _)) =
            (applications.first_key_value()?, applications.last_key_value()?);
        let read = last.answer()?.read.clone().unwrap_or_default();
        let shows = match call.operation {
            Operation::Append(_) => read.value.matches(value).count() > 1,
            Operation::Put(_) => read.value.starts_with(value),
            Operation::PutIf(_, version) => read.value == value && read.version > version + 1,
            Operation::Get => false,
        };
        if !shows || first == second {
            return None;
        }
        let twice = format!("{call} is in the log at index {first}, and again at index {second}.");
        Some(if matches!(call.operation, Operation::PutIf(..)) {
            let advice = format!(
                "Likely cause: a retried call is executed twice. {twice} Each server must compare the version when \
                 applying a Put, and a retry needs the same version as the original request."
            );
            [advice].into_iter().chain(self.snapshot(last.end())).join(" ")
        } else if let Some(server) = self.restorer_of_answer(*since, last) {
            format!(
                "Likely cause: the deduplication table is not in the snapshot. {twice} In between, S{server} restores \
                 its state from a snapshot, and then does not recognise the retry. Save all deduplication state in \
                 the snapshot, and restore it from there."
            )
        } else {
            format!(
                "Likely cause: a retried call is executed twice. {twice} Each server must detect the duplicate when \
                 applying it, so a retry needs the same id as the original request."
            )
        })
    }

    /// Detects a call that returned before any of its requests was applied.
    fn without_log(&self, call: &Call) -> Option<String> {
        if call.returned.is_none() || self.is_applied_in_time(call) {
            return None;
        }
        let is_own = |it: &(usize, &Event)| {
            it.1.clerk == call.clerk && (call.invoked..call.end()).contains(&it.0)
        };
        // The last reply also counts as a rejection if the clerk retried after an identical earlier reply.
        let mut replies = self.events(Kind::Received).filter(is_own).map(|it| &it.1.text);
        let is_error = |it: &str| it.contains("ErrWrongLeader") || it.contains("ErrTime");
        if replies.next_back().is_some_and(|last| is_error(last) || replies.contains(&last)) {
            return Some(format!(
                "Likely cause: the clerk gives up. {call} returns, although no server has answered or applied it. A \
                 clerk must keep retrying, however long the network is down."
            ));
        }
        let (_, server) = self.last_request(call)?;
        let answers = format!("S{server} answers {call}, although no server has applied it.");
        Some(if call.operation == Operation::Get {
            format!(
                "Likely cause: a read bypasses the log. {answers} A leader may be partitioned, or may not have \
                 applied all committed entries. Send a Get through Raft as well."
            )
        } else {
            format!(
                "Likely cause: the server replies before the command is applied, or treats a new call as a retry. \
                 {answers}"
            )
        })
    }

    fn snapshot(&self, end: usize) -> Option<String> {
        Some(format!(
            "S{} restores its state from a snapshot, and the run does not fail without snapshots. A snapshot must \
             contain the complete state at its index, and all of it must be restored.",
            self.restorers(0, end).next_back()?
        ))
    }

    /// Returns the servers that restore a snapshot between two event indexes. It is empty unless the failure is known
    /// to need snapshots.
    fn restorers(&self, from: usize, to: usize) -> impl DoubleEndedIterator<Item = u8> {
        let restores =
            |it: &&Event| it.kind == Kind::Snapshot || (it.kind == Kind::Boot && it.number > 0);
        let between = self.run.events.get(from..to).filter(|_| self.needs_snapshots);
        between.unwrap_or_default().iter().filter(restores).map(|it| it.server)
    }

    /// Returns the server that answered a call, if it restored a snapshot after the event index `since`. A snapshot on
    /// any other server cannot have changed the answer.
    fn restorer_of_answer(&self, since: usize, call: &Call) -> Option<u8> {
        let (_, server) = self.last_request(call)?;
        self.restorers(since, call.end()).find(|it| *it == server)
    }

    /// Describes a call that never returns: which activity continues in the second half of the wait, and where
    /// goroutines are blocked at the end.
    fn standstill(&self) -> String {
        const LATE_MICROS: u64 = 10_000_000;
        let end = self.run.events.iter().map(|it| it.micros).max().unwrap_or_default();
        let goes_on = |kind| self.events(kind).any(|it| it.1.micros + LATE_MICROS > end);
        let state = if goes_on(Kind::Return) {
            "Other calls still complete. A handler must stop waiting if its server loses leadership, or if a snapshot \
             covers its index. A clerk must try all servers, and a retry must get a reply."
        } else if !self.is_tapped {
            "Calls are no longer answered."
        } else if goes_on(Kind::Applied) {
            "Commands are still applied, but no call is answered."
        } else if goes_on(Kind::Started) {
            "Start accepts commands, but none passes through applyCh: Raft sends none, or the service does not read."
        } else {
            "Commands are no longer appended to the log."
        };
        let waiting = self.events(Kind::Waiting).map(|it| it.1.text.as_str()).join("");
        let places = (!waiting.is_empty())
            .then(|| format!("\nAt the end, goroutines are blocked here:{waiting}"));
        format!("{} {state}{}", self.side(), places.unwrap_or_default())
    }
}
