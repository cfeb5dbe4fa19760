//! The verdict of a check, and the summary of the search behind it.

use std::fmt;

use raft_core::Rule;
use raft_support::stop_reason::StopReason;
use raft_trace::ClusterTrace;
use serde::{Deserialize, Serialize, Serializer};

use crate::exit_code::Exit;
use crate::properties::{Property, Witness};

/// The verdict of a check. Only [`Verdict::Holds`] is a success, and only for the properties that
/// were tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Verdict {
    /// All states within the stated bounds were explored, and every property that was tested holds.
    Holds,
    /// Nothing is broken, but a property that the configuration is for was not tested.
    Vacuous,
    /// A property is broken. There is a trace, unless the limits left no time to make one.
    Violated,
    /// A limit or an interrupt ended the search, or the strategy never comes to an end.
    Incomplete,
}

impl Verdict {
    /// Returns the exit code of a check with this verdict.
    pub const fn exit(self) -> Exit {
        match self {
            Verdict::Violated => Exit::Violated,
            Verdict::Incomplete => Exit::Incomplete,
            Verdict::Vacuous => Exit::Vacuous,
            Verdict::Holds => Exit::Fine,
        }
    }

    /// Returns the verdict's name in tables.
    pub const fn name(self) -> &'static str {
        match self {
            Verdict::Holds => "HOLDS",
            Verdict::Vacuous => "VACUOUS",
            Verdict::Violated => "VIOLATED",
            Verdict::Incomplete => "INCOMPLETE",
        }
    }
}

/// The reason for [`Verdict::Incomplete`]. JSON reports have its text.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Incomplete {
    /// A limit or an interrupt ended the search.
    Stopped(StopReason),
    /// The search ended early for another reason, such as the violation of another property.
    Unfinished,
    /// Only random runs were tried.
    Simulation,
    /// This field of a server grows without bound, so the search cannot end.
    EndlessCounter(String),
    /// The search saw a violation, of this property or of a query, but ended before it had built the run.
    ViolationWithoutRun(Option<Property>, Option<StopReason>),
    /// The check was to show that raft-core treats all ids alike, and it does not.
    Asymmetric,
    /// The graph of the fair runs exceeds its limit.
    FairRunsTooLarge,
    /// The graph of the fair runs is infinite.
    FairRunsUnbounded,
    /// A fair loop of the folded graph is not a loop of the real servers.
    LoopUnconfirmed,
    /// A driver died, hung or gave an invalid response.
    DriverFailed,
    /// Two servers of a driver with the same view behave differently.
    ViewOmitsState,
    /// A driver's view never repeats.
    ViewGrows,
}

impl Incomplete {
    /// Returns whether only a liveness property is undecided.
    pub fn is_about_liveness(&self) -> bool {
        matches!(self, Self::FairRunsTooLarge | Self::FairRunsUnbounded | Self::LoopUnconfirmed)
    }
}

impl From<Option<StopReason>> for Incomplete {
    fn from(stop: Option<StopReason>) -> Incomplete {
        stop.map_or(Incomplete::Unfinished, Incomplete::Stopped)
    }
}

impl fmt::Display for Incomplete {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Stopped(reason) => return reason.fmt(out),
            Self::Asymmetric => "raft-core depends on the ids of the servers",
            Self::EndlessCounter(counter) => {
                let advice = "bound the action that increases it, or use the network `bounded`";
                return write!(out, "{counter} grows without bound; {advice}");
            }
            Self::ViolationWithoutRun(property, stop) => {
                let what = property.map_or("a property", Property::name);
                let why = stop.map_or("the search ended".to_owned(), |it| it.to_string());
                return write!(out, "{what} seems violated, but {why} before a run was built");
            }
            Self::Unfinished => "not every state was visited",
            Self::Simulation => "a simulation only samples the state space",
            Self::FairRunsTooLarge => {
                "the fair runs have too many states; set `deliveries` to `rounds`, or lower the bounds"
            }
            Self::FairRunsUnbounded => {
                "terms, logs or messages grow without bound in the fair runs, in a way that the search cannot fold"
            }
            Self::LoopUnconfirmed => {
                "the search found a loop, but could not repeat it with the real terms and indexes"
            }
            Self::DriverFailed => "the driver did not respond correctly",
            Self::ViewOmitsState => "the view omits state",
            Self::ViewGrows => "the view grows without bound",
        })
    }
}

impl Serialize for Incomplete {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The verdict and the counts of a search, of raft-core or of a driver. The names of the fields are those of the JSON
/// report.
#[derive(Clone, Debug, Serialize)]
pub struct Summary {
    /// The configuration.
    pub name: String,
    /// The verdict.
    pub verdict: Verdict,
    /// The reason for INCOMPLETE.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incomplete_because: Option<Incomplete>,
    /// The network that was explored.
    pub network: Network,
    /// Whether servers could crash any number of times.
    pub any_crashes: bool,
    /// Over any network, the distinct tuples of servers, budgets and history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_tuples: Option<u64>,
    /// A hash of all visited states, which does not depend on their order; none unless all were
    /// visited.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub states_hash: Option<String>,
    /// The number of visited states; over any network, of those with the most messages. A simulation
    /// does not remember states and counts visits.
    pub distinct_states: u64,
    /// The symmetry that was folded: `servers`, or none.
    pub symmetry: Option<&'static str>,
    /// The number of states without folding: the sum of the sizes of the orbits.
    pub orbit_states: u64,
    /// The number of enabled actions of visited states, without those that change nothing.
    pub transitions: u64,
    /// The number of distinct pairs of a server and an action on it, up to the folding.
    pub local_transitions: u64,
    /// The longest of the shortest paths to a state; null unless the search was in level order and
    /// complete. For a violation, the number of levels that were completed.
    pub depth: Option<u64>,
    /// Wall time.
    pub seconds: f64,
    /// The peak memory of the process during the check, in bytes. The caller fills it in.
    pub peak_bytes: u64,
    /// How often the cap on messages in flight made an action impossible.
    pub blocked_by_in_flight: u64,
    /// The probability that two states shared a fingerprint, so that one of them was not visited.
    pub collision_odds: f64,
    /// The witnesses that were reached.
    pub witnesses: Vec<Witness>,
    /// The properties that the configuration is for; null if it does not name any.
    pub properties_required: Option<Vec<Property>>,
    /// The properties that were tested: their witnesses were reached.
    pub properties_tested: Vec<Property>,
    /// The properties that were not tested, so that nothing is known about them.
    pub properties_not_tested: Vec<Property>,
    /// The untested properties that the configuration is for. Empty unless everything was explored.
    pub properties_missed: Vec<Property>,
    /// The property that is broken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub property: Option<Property>,
    /// The other properties that the same run breaks, and rejections or halts on the way.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub also_broken: Vec<Property>,
    /// The file with the run. The code that writes the file fills it in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trace: Option<String>,
    /// The rules that were asked in some explored step; none if a part of the exploration was done by
    /// another process.
    #[serde(skip)]
    pub rules_asked: Option<Vec<Rule>>,
    /// The run that breaks the property.
    #[serde(skip)]
    pub violation: Option<Violation>,
}

impl Summary {
    /// Returns the limit or the interrupt that made the verdict INCOMPLETE, if one did.
    pub fn stop_reason(&self) -> Option<StopReason> {
        match self.incomplete_because {
            Some(Incomplete::Stopped(reason)) => Some(reason),
            _ => None,
        }
    }
}

/// A run that breaks a property.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The run.
    pub trace: ClusterTrace,
    /// Whether the run is known to be a shortest one that breaks a property.
    pub shortest: bool,
}

/// The network between the servers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Network {
    /// Any number of messages in flight, each lost and repeated at will, and any number of heartbeats.
    Any,
    /// As the bounds say.
    #[default]
    Bounded,
}

impl Network {
    /// Returns its name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Network::Any => "any",
            Network::Bounded => "bounded",
        }
    }
}
