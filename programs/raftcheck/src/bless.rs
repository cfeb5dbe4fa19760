//! `raftcheck bless`: accepts what is explored as the baseline.

use std::path::Path;

use raft_checker::config::{Catalog, Tier};
use raft_verify_clusters::bless::{self, Selection};
use raft_view::exit_code::Exit;

use crate::args::BlessArgs;
use crate::failure::Failure;

pub(crate) fn run(folder: Option<&Path>, args: &BlessArgs) -> Result<Exit, Failure> {
    let (catalog, has_no_names) = (Catalog::open(folder)?, args.names.is_empty());
    let selection = Selection {
        chosen: catalog.choose_with_queries(&args.names, args.tier.map(Tier::from))?,
        with_accepted: has_no_names && args.tier.is_none(),
        removes_unknown: has_no_names,
    };
    Ok(bless::run(&catalog, selection, &args.baseline, &args.search)?)
}
