//! `raftcheck bless`: accepts what is explored as the baseline.

use std::path::Path;

use raft_checker::config::{Catalog, Tier};
use raft_cli::interrupt::Interrupt;
use raft_core::Paper;
use raft_support::text_width::wrap;
use raft_verify::command::NOT_BLESSED;
use raft_verify::steps::{Options, Steps};
use raft_verify_clusters::bless::{self, Selection};
use raft_verify_clusters::harm;
use raft_view::exit_code::Exit;

use crate::args::BlessArgs;
use crate::failure::{Failure, print};

pub(crate) fn run(folder: Option<&Path>, args: &BlessArgs) -> Result<Exit, Failure> {
    let (catalog, has_no_names) = (Catalog::open(folder)?, args.names.is_empty());
    // The whole built-in baseline stands for raft-core, so no step of it may be wrong.
    let mut output_hashes = None;
    if folder.is_none() && has_no_names {
        let steps =
            Steps::check(&Options::all(args.search.threads.number()), &Paper, &Interrupt::listen());
        if steps.exit() != Exit::Fine {
            let step = steps.failure().map_or_default(|it| harm::explain(it, None, false));
            print(&format!("{step}\n{}\n{NOT_BLESSED}", wrap(&steps.sentence(), "")))?;
            return Ok(steps.exit());
        }
        output_hashes = Some(steps.output_hashes());
    }
    let chosen = catalog.choose(&args.names, args.tier.map(Tier::from))?;
    let selection = Selection {
        chosen,
        with_accepted: has_no_names && args.tier.is_none(),
        removes_unknown: has_no_names,
        steps: output_hashes,
    };
    Ok(bless::run(&catalog, selection, &args.baseline, &args.search)?)
}
