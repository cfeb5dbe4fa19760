//! A counter with mutual TLS. Create the certificates in `pki` as `docs/operate/tls.md` shows, and run
//! `cargo run -p checked-raft --example tls -- ID` for the ids 1 to 3, and once with `1 init`. Each server keeps
//! writing, and prints its alarms.

use std::error::Error;
use std::time::Duration;

use checked_raft::{Config, Service, State};

#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
struct Counter(u64);

impl State for Counter {
    type Command = ();
    type Answer = u64;
    type Query = ();
    type Reply = u64;

    fn apply(&mut self, (): ()) -> u64 {
        self.0 += 1;
        self.0
    }

    fn query(&self, (): ()) -> u64 {
        self.0
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().init();
    let id: u64 = std::env::args().nth(1).ok_or("usage: tls ID [init]")?.parse()?;
    let members = [1, 2, 3].map(|id| (id, format!("127.0.0.1:{}", 7500 + id)));
    let config = Config::new("counter", id, format!("tls-data/{id}"), members);
    let (certificate, key) = (format!("pki/node-{id}.pem"), format!("pki/node-{id}.key"));
    let config = config.tls_files("pki/ca.pem", certificate, key)?;
    if std::env::args().nth(2).is_some_and(|it| it == "init") {
        return Ok(Service::<Counter>::bootstrap(config).await?);
    }
    let service = Service::<Counter>::open(config).await?;
    service.join(Duration::from_mins(1)).await?;
    loop {
        println!("count {:?}, alarms {:?}", service.submit(()).await, service.alarms().await);
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
