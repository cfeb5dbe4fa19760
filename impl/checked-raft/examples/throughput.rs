//! Our part of `impl/checked-raft/benchmark/run`, and the floor of this machine: `throughput FOLDER SECONDS`.
//!
//! Three servers run in one process on loopback. Each client waits for its reply before it makes the next call.

use std::error::Error;
use std::fs::File;
use std::io::{Read, Seek, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use checked_raft::{Config, Role, Service, State};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

const COMMAND_BYTES: usize = 128;

#[derive(Debug, Default, Serialize, Deserialize)]
struct Count(u64);

impl State for Count {
    type Command = String;
    type Answer = u64;
    type Query = ();
    type Reply = u64;

    fn apply(&mut self, _: String) -> u64 {
        self.0 += 1;
        self.0
    }

    fn query(&self, (): ()) -> u64 {
        self.0
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let [_, folder, seconds] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: throughput FOLDER SECONDS".into());
    };
    let (folder, time) = (Path::new(folder), Duration::from_secs(seconds.parse()?));
    std::fs::create_dir_all(folder)?;
    println!("floor 1 {:.0}", floor(folder, time, false)?);
    println!("floor-with-two-syncs 1 {:.0}", floor(folder, time, true)?);

    let founders = [1, 2, 3].map(|id| (id, format!("127.0.0.1:{}", 26400 + id)));
    let config = |id: u64| Config::new("bench", id, folder.join(id.to_string()), founders.clone());
    let servers = [1, 2, 3].map(|id| Service::<Count>::start(config(id)));
    let servers = servers.into_iter().collect::<Result<Vec<_>, _>>()?;
    let kinds = [
        ("commands", Role::Leader, true),
        ("commands-at-a-follower", Role::Follower, true),
        ("reads", Role::Leader, false),
        ("reads-at-a-follower", Role::Follower, false),
    ];
    for (name, role, writes) in kinds {
        for clients in [1, 64, 256] {
            servers[0].query(()).await?;
            let server =
                servers.iter().find(|it| it.watch().now().role == role).ok_or("no leader")?;
            println!("{name} {clients} {:.0}", load(server, clients, writes, time).await);
        }
    }
    Ok(())
}

/// Returns the calls that succeed in a second.
async fn load(server: &Service<Count>, clients: u32, writes: bool, time: Duration) -> f64 {
    let began = Instant::now();
    let client = |_| {
        let server = server.clone();
        async move {
            let mut done = 0;
            while began.elapsed() < time {
                let reply = if writes {
                    server.submit("x".repeat(COMMAND_BYTES)).await
                } else {
                    server.query(()).await
                };
                done += u32::from(reply.is_ok());
            }
            done
        }
    };
    let done: u32 = (0..clients).map(client).collect::<JoinSet<_>>().join_all().await.iter().sum();
    f64::from(done) / began.elapsed().as_secs_f64()
}

/// Returns a file whose space is written already, so that a sync has no metadata to write.
fn prepared(path: &Path) -> std::io::Result<File> {
    let mut file = File::create(path)?;
    for _ in 0..2048 {
        file.write_all(&[0; 4096])?;
    }
    file.sync_all()?;
    file.rewind().map(|()| file)
}

/// Returns how often in a second a thread can send a command to another one, which syncs it and answers. No Raft can
/// commit faster for one client. With `syncs_too`, the sender syncs it meanwhile: a majority of three is two.
fn floor(folder: &Path, time: Duration, syncs_too: bool) -> std::io::Result<f64> {
    let (mut own, mut file) = (prepared(&folder.join("near"))?, prepared(&folder.join("far"))?);
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (mut near, mut far) = (TcpStream::connect(listener.local_addr()?)?, listener.accept()?.0);
    std::thread::spawn(move || -> std::io::Result<()> {
        let mut command = [0; COMMAND_BYTES];
        loop {
            far.read_exact(&mut command)?;
            file.write_all(&command)?;
            file.sync_data()?;
            far.write_all(&[0])?;
        }
    });
    let (began, mut done) = (Instant::now(), 0);
    while began.elapsed() < time {
        near.write_all(&[1; COMMAND_BYTES])?;
        if syncs_too {
            own.write_all(&[1; COMMAND_BYTES])?;
            own.sync_data()?;
        }
        near.read_exact(&mut [0])?;
        done += 1;
    }
    Ok(f64::from(done) / began.elapsed().as_secs_f64())
}
