//! `raftcheck graph`: prints the state graph of a small configuration.

use std::path::Path;

use raft_checker::config::Catalog;
use raft_view::exit_code::Exit;

use crate::failure::{Failure, print};
use crate::tla_args::GraphArgs;

pub(crate) fn run(folder: Option<&Path>, args: &GraphArgs) -> Result<Exit, Failure> {
    let config = Catalog::open(folder)?.find(&args.config)?;
    print(&raft_tla::dot::write(&config, args.most_states)?)
}
