//! Says in words what a check has covered: its bounds, the faults and requests that they exclude, and which properties apply.

use itertools::Itertools as _;
use raft_checker::check::Report;
use raft_checker::config::BoundedConfig;
use raft_checker::config::claim::{Fault, budgets};
use raft_checker::fair_runs::Deliveries;
use raft_core::LeaderStability;
use raft_support::quantity::counted;
use raft_trace::{ApplyMode, DiskMode};
use raft_view::bounds::{self, Budget};
use raft_view::ending::Standing;
use raft_view::properties::Property;
use raft_view::verdict::Network;

use crate::verdict::liveness;

const ANY_NETWORK: &str = "any loss, duplication and reordering of messages";

/// A configuration with the report of its search.
pub(crate) type Checked<'a> = (&'a BoundedConfig, &'a Report);

/// Describes the bounds of one configuration, or the largest bounds of several.
pub(crate) fn bounds(all: &[Checked<'_>]) -> String {
    if let [only] = all {
        return bounds_of(*only);
    }
    let most = |of: fn(&BoundedConfig) -> u64, noun| {
        counted(all.iter().map(|it| of(it.0)).max().unwrap_or(0), noun)
    };
    let with = |has: fn(&Report) -> bool| all.iter().filter(|it| has(it.1)).count();
    format!(
        "up to {}, {} and {}, not all at once. {} of the {} have {ANY_NETWORK}, and {} any number of crashes.",
        most(|it| it.settings.servers, "server"),
        most(|it| it.bounds.max_term, "term"),
        most(|it| it.bounds.proposals.into(), "client command"),
        with(|it| it.summary.network == Network::Any),
        all.len(),
        with(|it| it.summary.any_crashes),
    )
}

/// Settings at their defaults are left out.
fn bounds_of((config, report): Checked<'_>) -> String {
    let BoundedConfig { settings, bounds, script, .. } = config;
    let (limits, usual) = (settings.limits, BoundedConfig::named("").settings.limits);
    let when = |applies: bool, text: &str| applies.then(|| text.to_owned());
    let some = |number: u64, noun| (number > 0).then(|| counted(number, noun));
    let is_bounded = report.summary.network == Network::Bounded;
    let sizes = [counted(settings.servers, "server"), counted(bounds.max_term, "term")].into_iter();
    let mut sizes = sizes.chain(bounds::in_words(&budgets(bounds))).chain(
        [(bounds.heartbeats, "heartbeat"), (bounds.duplicates, "duplicated message")]
            .into_iter()
            .filter_map(|(number, noun)| some(number.into(), noun).filter(|_| is_bounded)),
    );
    let network = if is_bounded {
        format!(
            "{} in flight, lost or reordered at will",
            counted(bounds.in_flight as u64, "message")
        )
    } else {
        ANY_NETWORK.to_owned()
    };
    let variant = settings.describe_variant();
    let others = [
        some(settings.spares, "spare server"),
        when(settings.disk == DiskMode::Queued, "writes that a crash can lose"),
        bounds.pending_writes.map(|it| format!("at most {}", counted(it.into(), "pending write"))),
        when(settings.apply == ApplyMode::Separate, "state machines that lag"),
        when(settings.stability.pre_vote, "pre-vote"),
        when(settings.stability.check_quorum, "check quorum"),
        when(limits.batch != usual.batch, &format!("batch {}", limits.batch)),
        when(limits.window != usual.window, &format!("window {}", limits.window)),
        when(!variant.is_empty(), &format!("the variant {variant}")),
    ];
    let others = others.into_iter().flatten().join(", ");
    let others = if others.is_empty() { others } else { format!("; with {others}") };
    let start = some(script.len() as u64, "step")
        .map_or_default(|it| format!(" Every run begins with a script of {it}."));
    format!("{}; {network}{others}.{start}", sizes.join(", "))
}

/// Lists the faults and requests that no run has, and counts the configurations that exclude each other fault.
pub(crate) fn excluded(all: &[Checked<'_>]) -> String {
    let faults = [Fault::Crash, Fault::CrashDuringWrite, Fault::Duplicate].map(|fault| {
        let excludes = |it: &&Checked<'_>| {
            // Without crashes, there is none during a write.
            let implies = |other: &Fault| {
                *other == fault || (*other, fault) == (Fault::Crash, Fault::CrashDuringWrite)
            };
            it.1.excluded_faults.iter().any(implies)
        };
        (fault, all.iter().filter(excludes).count())
    });
    let has_crashes = faults[0].1 < all.len();
    let faults = faults
        .into_iter()
        .filter(|it| it.1 > 0 && (has_crashes || it.0 != Fault::CrashDuringWrite));
    let (everywhere, in_some): (Vec<_>, Vec<_>) = faults.partition(|it| it.1 == all.len());
    let is_unused = |budget: &Budget| {
        all.iter().flat_map(|it| budgets(&it.0.bounds)).all(|it| it.0 != *budget || it.1 == 0)
    };
    let requests =
        [Budget::Commands, Budget::Reads, Budget::Snapshots, Budget::Transfers, Budget::Changes];
    let requests = requests.into_iter().filter(is_unused).map(|it| it.words().1);
    let never = everywhere.iter().map(|it| it.0.plural()).chain(requests).join(", ");
    let seldom =
        in_some.iter().map(|(fault, number)| format!("{} in {number}", fault.plural())).join(", ");
    let seldom = if seldom.is_empty() { seldom } else { format!("{seldom} of the {}", all.len()) };
    let parts = [never, seldom].into_iter().filter(|it| !it.is_empty()).join("; ");
    if parts.is_empty() { parts } else { parts + "." }
}

/// Sums up the fairness that the liveness properties assume, if any was checked.
pub(crate) fn fairness(all: &[Checked<'_>]) -> String {
    let used = all.iter().flat_map(|it| liveness(it.1)).map(|it| it.fairness).collect_vec();
    if used.is_empty() {
        return String::new();
    }
    let up =
        if used.iter().any(|it| it.all_up) { "all servers stay up" } else { "a majority stays up" };
    let order =
        if used.iter().any(|it| it.deliveries == Deliveries::Rounds) { " in rounds" } else { "" };
    format!("the faults end, {up}, and messages arrive{order} before timeouts.")
}

/// Returns what a search that was complete, and found no violation, has shown of a property.
pub(crate) fn standing(property: Property, (config, report): Checked<'_>) -> Standing {
    let BoundedConfig { settings, bounds, .. } = config;
    let LeaderStability { pre_vote, check_quorum } = settings.stability;
    let applies = match property {
        Property::Reads => bounds.reads > 0,
        Property::SnapshotIsPrefix => bounds.snapshots > 0,
        Property::TransferEnds => bounds.transfers > 0,
        Property::LatestMembership | Property::OneChangeAtATime => bounds.changes > 0,
        Property::PreVotesAreHonest => pre_vote,
        Property::NoCaptiveLeader => check_quorum,
        Property::Undisturbed => pre_vote || check_quorum,
        Property::RecoversOnAnyGraph => pre_vote && check_quorum,
        _ => true,
    };
    let is_left_out = report.except.contains(property)
        || report.cells.iter().any(|it| it.unchecked.contains(&property))
        || property == Property::CanRecover && !config.recover
        || property == Property::RecoversOnAnyGraph && !config.recover_on_any_graph;
    if report.summary.properties_tested.contains(&property) {
        Standing::AtRisk
    } else if !applies && !report.except.contains(property) {
        Standing::DoesNotApply
    } else if is_left_out {
        Standing::NotChecked
    } else {
        Standing::NeverAtRisk
    }
}
