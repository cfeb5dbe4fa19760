//! Whole nodes of openraft 0.10 as a driver for `raftcheck hunt`.

mod log_store;
mod network;
mod node;
mod options;
#[path = "../../../languages/rust/raftdriver.rs"]
mod raftdriver;
mod runtime;
mod state_machine;
mod types;

use std::process::ExitCode;

use node::Node;
use options::Options;
use raftdriver::About;

fn main() -> ExitCode {
    match serve(&std::env::args().skip(1).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
    }
}

fn serve(flags: &[String]) -> Result<(), Box<dyn std::error::Error>> {
    let options = Options::parse(flags)?;
    let config = options.config()?.into();
    let limits = [
        "the tasks of a node run in one order",
        "every write ends before the next input",
        "appends are not pipelined",
    ];
    let about = About {
        name: format!("openraft 0.10.2 {}", flags.join(" ")).trim_end().to_owned(),
        limits: limits.map(Into::into).into(),
        ordered: false,
    };
    Ok(raftdriver::serve(&about, |host| Node::start(host, options, &config))?)
}
