//! A run as the rows of a table and as a log, with the solution's own names for its fields and messages.

use itertools::Itertools as _;
use raft_view::table::Row;

use crate::run::record::{Message, RunRecord, StepRecord};
use crate::run::script::{ScriptStep, StepKind};
use crate::shared::damage::Damage;

/// The number of steps that are shown of a long recovery after the network heals.
const MAX_HEALING: usize = 16;

/// Returns a row for each step, with the state changes in its server's column. A long recovery is truncated, but never
/// before step `needed`, and not if the failure follows soon afterwards.
pub(crate) fn rows(played: &RunRecord, servers: usize, needed: usize) -> Vec<Row> {
    let mut latest: Vec<Option<&StepRecord>> =
        (0..servers).map(|server| played.start.get(server)).collect();
    let least = played.folded().count() + MAX_HEALING;
    let is_near = played.damage() != Some(Damage::NoRecovery)
        && played.steps.len() <= least + 4 * MAX_HEALING;
    let shown = if is_near { played.steps.len() } else { needed.max(least) };
    let mut rows = Vec::new();
    for (number, (step, record)) in (1..=shown).zip(&played.steps) {
        let mut cells = vec![String::new(); servers];
        if let Some(record) = record {
            let before = latest[step.server].replace(record).unwrap_or(record);
            cells[step.server] = changes(step, before, record).join(",\n");
        }
        rows.push(Row { mark: None, number, action: action(played, number - 1), servers: cells });
    }
    rows
}

fn action(played: &RunRecord, place: usize) -> String {
    let (step @ ScriptStep { server, peer, method, .. }, record) = &played.steps[place];
    let origin = played.steps.iter().position(|(it, _)| it.n == step.sent_at);
    let of = |near| match origin {
        Some(origin) if origin + near < place => format!(" of step {}", origin + 1),
        _ => String::new(),
    };
    // A step that panics has no record, so take its message from the step that sent it.
    let request = || {
        let sent = &played.steps[origin?].1.as_ref()?.sent;
        sent.iter().filter(|it| (it.to, &it.method) == (*server, method)).nth(step.nth)
    };
    let reply = || {
        let asked = |it: &ScriptStep| {
            *it == ScriptStep {
                n: it.n,
                server: *peer,
                peer: *server,
                what: StepKind::Request,
                ..step.clone()
            }
        };
        record
            .as_ref()
            .or(played.steps.iter().find(|(it, _)| asked(it))?.1.as_ref())?
            .reply
            .as_ref()
    };
    let text = |it: Option<&Message>| it.map_or_default(|it| format!(" {}", it.text));
    let what = match step.what {
        StepKind::Timeout => "election timeout",
        StepKind::Heartbeat => "heartbeat timer",
        StepKind::Start => match record.as_ref().and_then(|it| it.started) {
            Some((command, index)) => &format!("Start({command}) returns index {index}"),
            None => "Start",
        },
        StepKind::Request => &format!(
            "<- S{peer} {method}{}{}",
            of(1),
            text(record.as_ref().map_or_else(request, |it| it.request.as_ref()))
        ),
        StepKind::Reply => &format!("<- S{peer} reply to {method}{}{}", of(2), text(reply())),
        StepKind::Fail => &format!("{method}{} to S{peer} fails", of(1)),
        StepKind::Crash => "CRASH and restart",
        StepKind::Snapshot => "service calls Snapshot",
        StepKind::SnapshotNext => "service will call Snapshot after the next command",
        StepKind::Pause => "service stops reading applyCh",
        StepKind::Resume => "service reads applyCh again",
        StepKind::Elect | StepKind::Agree => return "the network HEALS".to_owned(),
        StepKind::ElectWithout | StepKind::AgreeWithout => {
            return format!("the network HEALS, but S{server} stays cut off");
        }
    };
    format!("S{server} {what}")
}

fn changes(step: &ScriptStep, before: &StepRecord, after: &StepRecord) -> Vec<String> {
    let changed = after.fields.iter().filter(|field| !before.fields.contains(field));
    let mut texts = changed.map(|(name, value)| format!("{name}={value}")).collect_vec();
    if after.leads && !before.leads && after.role.is_none() {
        texts.push("is leader".to_owned());
    }
    match after.commands.strip_prefix(before.commands.as_slice()) {
        Some([]) => {}
        Some(new) => texts.push(format!("applies {}", new.join(" "))),
        None => texts.push(format!("service has [{}]", after.commands.join(" "))),
    }
    texts.extend(
        after
            .reply
            .iter()
            .filter(|_| step.what == StepKind::Request)
            .map(|it| format!("replies {}", it.text)),
    );
    texts.extend(after.sent.iter().map(|it| format!("sends {}", it.method)).unique());
    texts
}

/// Formats the rows like the `DPrintf` of the course's lecture on debugging: time, topic, server, text. The step number
/// serves as the time.
pub(crate) fn log(played: &RunRecord, rows: &[Row]) -> String {
    let lines = rows.iter().zip(&played.steps).flat_map(|(row, (step, _))| {
        let method = step.method.to_lowercase();
        let topic = match step.what {
            StepKind::Timeout | StepKind::Heartbeat => "TIMR",
            StepKind::Start | StepKind::Pause | StepKind::Resume => "CLNT",
            StepKind::Fail => "DROP",
            StepKind::Crash => "PERS",
            StepKind::Snapshot | StepKind::SnapshotNext => "SNAP",
            StepKind::Request | StepKind::Reply if method.contains("vote") => "VOTE",
            StepKind::Request | StepKind::Reply if method.contains("snap") => "SNAP",
            StepKind::Request | StepKind::Reply => "LOG1",
            _ => "TEST",
        };
        let changes = Some(&row.servers[step.server]).filter(|it| !it.is_empty());
        let texts = std::iter::once(row.action.clone())
            .chain(changes.map(|it| format!("S{} {}", step.server, it.replace('\n', " "))));
        texts.map(move |text| format!("{:06} {topic} {text}\n", row.number))
    });
    lines.collect()
}
