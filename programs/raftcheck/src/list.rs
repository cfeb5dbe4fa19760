//! `raftcheck list`: lists the configurations, or the properties.

use std::path::Path;

use raft_checker::config::{BoundedConfig, Catalog, Tier};
use raft_view::exit_code::Exit;

use crate::args::ListArgs;
use crate::failure::{Failure, print, refuse_without_effect};
use crate::table;

pub(crate) fn run(folder: Option<&Path>, args: &ListArgs) -> Result<Exit, Failure> {
    if args.properties {
        refuse_without_effect(folder.is_some(), "--configs", "on the list of properties")?;
        return print(&table::properties());
    }
    let catalog = Catalog::open(folder)?;
    let tier = args.tier.map(Tier::from);
    let wanted = |config: &&BoundedConfig| tier.is_none_or(|tier| config.tier == tier);
    let configs: Vec<BoundedConfig> = catalog.all().iter().filter(wanted).cloned().collect();
    print(&table::configs(&configs))
}
