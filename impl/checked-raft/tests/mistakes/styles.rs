//! A set whose results have a hand-written `Debug`. Its style is no bug, and hides none.

use std::collections::HashSet;
use std::fmt::{self, Debug};

use checked_raft::{Cause, Check, State};
use serde::{Deserialize, Serialize};

type Style = fn(&HashSet<u8>, &mut fmt::Formatter<'_>) -> fmt::Result;

const STYLES: [Style; 12] = [
    |set, f| write!(f, "{} members: {set:?}", set.len()),
    |set, f| write!(f, "it's [0..9) }} {set:#?} \""),
    |set, f| set.iter().try_for_each(|it| write!(f, "{it}")),
    |set, f| set.iter().try_for_each(|it| writeln!(f, "{it},")),
    |set, f| set.iter().zip(1..).try_for_each(|(it, place)| write!(f, "{place}: {it}, ")),
    |set, f| write!(f, "Members({:?})", Vec::from_iter(set)),
    |set, f| write!(f, "such as {:?}", set.iter().next()),
    |set, f| write!(f, "{set:p}"),
    |set, f| f.debug_list().entries(set).finish(),
    |set, f| f.debug_set().entries(set.iter().take(2)).finish_non_exhaustive(),
    |set, f| f.debug_map().entries(set.iter().map(|it| ((it, 0..*it), set))).finish(),
    |set, f| format!("{set:?}").fmt(f),
];

#[derive(Serialize, Deserialize)]
struct Styled(usize, HashSet<u8>);

impl Debug for Styled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        STYLES[self.0](&self.1, f)
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Members<const FORGETS: bool> {
    kept: HashSet<u8>,
    #[serde(skip)]
    forgotten: HashSet<u8>,
}

impl<const FORGETS: bool> State for Members<FORGETS> {
    type Command = (usize, u8);
    type Answer = Vec<Styled>;
    type Query = usize;
    type Reply = Option<Styled>;

    fn apply(&mut self, (style, member): (usize, u8)) -> Vec<Styled> {
        if FORGETS { &mut self.forgotten } else { &mut self.kept }.insert(member);
        vec![Styled(style, self.kept.clone())]
    }

    fn query(&self, style: usize) -> Option<Styled> {
        Some(Styled(style, &self.kept | &self.forgotten))
    }
}

fn members<const FORGETS: bool>(styles: usize) -> Check<Members<FORGETS>> {
    let check = Check::new((0..styles, 7..13_u8), 0..styles).regressions(None).seed(1);
    check.runs_alone(100).longest_run(60).cluster_runs(2)
}

#[test]
fn no_style_of_debug_is_accused() {
    members::<false>(STYLES.len()).run().unwrap();
}

#[test]
fn a_bug_that_shows_only_in_hand_written_text_is_found() {
    assert_eq!(members::<true>(1).run().unwrap_err().cause, Cause::Snapshot);
}
