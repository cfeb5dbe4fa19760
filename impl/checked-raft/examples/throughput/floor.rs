//! What this machine allows a single client.

use std::fs::File;
use std::io::{Read, Seek, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

const COMMAND_BYTES: usize = 128;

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
pub(crate) fn floor(folder: &Path, time: Duration, syncs_too: bool) -> std::io::Result<f64> {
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
