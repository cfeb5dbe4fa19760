//! Opens a configuration in stateright's Explorer. `USAGE` lists the arguments.

use std::error::Error;
use std::net::{Ipv4Addr, TcpListener};
use std::process::ExitCode;

use raft_checker::config::{Catalog, Network};
use raft_checker::stateright_model::StaterightModel;
use stateright::Model as _;

const USAGE: &str = "\
usage: cargo run --example explorer -- [CONFIG] [PORT] [--all] [--bounded]
  CONFIG     a built-in configuration or a file (default: figure-3)
  PORT       0 selects a free port (default: 3000)
  --all      lists every property, not only those of Figure 3
  --bounded  uses the bounded network instead of the configuration's own";

fn main() -> ExitCode {
    let Err(error) = serve() else { return ExitCode::SUCCESS };
    eprintln!("error: {error}\n{USAGE}");
    ExitCode::from(2)
}

fn serve() -> Result<(), Box<dyn Error>> {
    let mut args: Vec<String> = std::env::args().skip(1).collect();
    let mut flag = |name: &str| args.extract_if(.., |it| it == name).count() > 0;
    let (lists_all, is_bounded) = (flag("--all"), flag("--bounded"));
    if let Some(unknown) = args.iter().find(|it| it.starts_with("--")).or(args.get(2)) {
        return Err(format!("unexpected argument {unknown:?}").into());
    }
    let name = args.first().map_or("figure-3", String::as_str).to_owned();
    let port =
        args.get(1).map_or(Ok(3000), |it| it.parse()).map_err(|_| "the port is no number")?;
    let mut config = Catalog::embedded()?.choose(&[name], None)?.remove(0);
    if is_bounded {
        config.network = Network::Bounded;
    }
    config.check_script()?;
    let (name, in_flight) = (config.name.clone(), config.bounds.in_flight);
    let model = StaterightModel::with_queries(config)?;
    let model = if lists_all { model } else { model.naming_only_figure_3() };
    // Stateright panics if the port is taken, and does not say which one it got for 0.
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?.local_addr()?;
    println!(
        "http://{address}/ shows {name}, with at most {in_flight} messages in flight. Ctrl-C ends it."
    );
    if !lists_all {
        println!(
            "It lists Figure 3. --all adds the other properties, and the witnesses that they require."
        );
    }
    model.checker().serve(address);
    Ok(())
}
