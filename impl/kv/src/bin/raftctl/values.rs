//! `raftctl get`, `put`, `append`, `delete` and `cas`.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, IsTerminal as _, Read};
use std::path::Path;

use raft_kv::client::{Expected, Swapped};
use raft_kv::command::MAX_VALUE;

use crate::args::{CasArgs, DeleteArgs, GetArgs, PutArgs, ValueArgs};
use crate::cluster::Cluster;
use crate::failure::{Exit, Failure, complain};
use crate::output;

pub(crate) async fn get(cluster: &Cluster, args: GetArgs) -> Result<Exit, Failure> {
    let Some(found) = cluster.client()?.get(&bytes(args.key)).await? else {
        complain("Key not found.");
        return Ok(Exit::No);
    };
    if args.version {
        output::print(&format!("{}\n", found.version))?;
    } else {
        output::print_bytes(&found.value)?;
        if needs_newline(&found.value, io::stdout().is_terminal()) {
            output::print("\n")?;
        }
    }
    Ok(Exit::Fine)
}

pub(crate) async fn put(cluster: &Cluster, args: PutArgs) -> Result<Exit, Failure> {
    let value = args.value.read()?;
    let mut client = cluster.writer(&args.session).await?;
    let written = client.put(&bytes(args.key), value).await?;
    output::print(&format!("version {}\n", written.version))?;
    Ok(Exit::Fine)
}

pub(crate) async fn append(cluster: &Cluster, args: PutArgs) -> Result<Exit, Failure> {
    let value = args.value.read()?;
    let mut client = cluster.writer(&args.session).await?;
    let written = client.append(&bytes(args.key), value).await?;
    output::print(&format!("version {}, {} bytes\n", written.version, written.length))?;
    Ok(Exit::Fine)
}

pub(crate) async fn delete(cluster: &Cluster, args: DeleteArgs) -> Result<Exit, Failure> {
    let mut client = cluster.writer(&args.session).await?;
    if client.delete(&bytes(args.key)).await?.existed {
        return Ok(Exit::Fine);
    }
    complain("Key not found.");
    Ok(Exit::No)
}

pub(crate) async fn cas(cluster: &Cluster, args: CasArgs) -> Result<Exit, Failure> {
    let value = args.value.read()?;
    let expected = args.expected.expect.map_or(Expected::Absent, Expected::Version);
    let mut client = cluster.writer(&args.session).await?;
    match client.compare_and_set(&bytes(args.key), expected, value).await? {
        Swapped::Written(written) => {
            output::print(&format!("version {}\n", written.version))?;
            return Ok(Exit::Fine);
        }
        Swapped::Conflict { present: Some(version) } => {
            complain(format_args!("Conflict: the key has version {version}."));
        }
        Swapped::Conflict { present: None } => complain("Conflict: the key does not exist."),
    }
    Ok(Exit::No)
}

/// Returns whether a newline must follow the value. On a terminal, the next prompt then begins on a
/// new line. Programs get the bytes unchanged.
fn needs_newline(value: &[u8], is_terminal: bool) -> bool {
    is_terminal && !value.ends_with(b"\n")
}

impl ValueArgs {
    fn read(self) -> Result<Vec<u8>, Failure> {
        let value =
            match (self.file, self.value.map(bytes)) {
                (Some(path), _) if path != Path::new("-") => File::open(&path)
                    .and_then(read_limited)
                    .map_err(|source| Failure::Read { path, source })?,
                (None, Some(value)) if value != b"-" => value,
                _ => read_limited(io::stdin().lock()).map_err(Failure::Input)?,
            };
        if value.len() > MAX_VALUE { Err(Failure::TooLarge) } else { Ok(value) }
    }
}

/// Reads at most one byte more than a value may have. A pipe or a device does not tell its size in advance.
fn read_limited(source: impl Read) -> io::Result<Vec<u8>> {
    let mut value = Vec::new();
    source.take(MAX_VALUE as u64 + 1).read_to_end(&mut value).map(|_| value)
}

fn bytes(text: OsString) -> Vec<u8> {
    text.into_encoded_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_ends_with_a_newline_on_a_terminal_only() {
        let cases = [(&b"v"[..], true), (b"", true), (b"v\n", true), (b"v", false)];
        let needs = cases.map(|(value, is_terminal)| needs_newline(value, is_terminal));
        assert_eq!(needs, [true, true, false, false]);
    }
}
