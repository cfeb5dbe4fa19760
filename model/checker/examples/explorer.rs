//! Opens a configuration in stateright's Explorer: `cargo run --example explorer [CONFIG] [PORT]`.

use std::error::Error;
use std::net::{Ipv4Addr, TcpListener};
use std::process::ExitCode;

use raft_checker::config::Catalog;
use raft_checker::stateright_model::StaterightModel;
use stateright::Model as _;

fn main() -> ExitCode {
    let Err(error) = serve() else { return ExitCode::SUCCESS };
    eprintln!("error: {error}\nusage: cargo run --example explorer [CONFIG] [PORT]");
    ExitCode::from(2)
}

fn serve() -> Result<(), Box<dyn Error>> {
    let mut args = std::env::args().skip(1);
    let config = Catalog::embedded()?.find(&args.next().unwrap_or("figure-3".to_owned()))?;
    let port =
        args.next().map_or(Ok(3000), |it| it.parse()).map_err(|_| "the port is no number")?;
    // Stateright panics if the port is taken, and does not say which one it got for 0.
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?.local_addr()?;
    println!("http://{address}/ shows {}. Ctrl-C ends it.", config.name);
    StaterightModel::new(config).checker().serve(address);
    Ok(())
}
