//! The conversion of a log of layout 2, which the first release wrote.
//!
//! Its records are framed as today's. Its identity names no initial members, and its snapshots name no members. And the
//! file that counts is the one that has got further, even without a `TakesOver` record.
//!
//! The conversion is one more transaction, and a change of files. Each step is durable before the next begins:
//!
//! 1. The file that counts is written again, as it is: a sync of it may have failed.
//! 2. Its state is written to the other file, in today's layout.
//! 3. That file takes over.
//! 4. The first record of the former file gets today's version. No release reads that file any more.
//!
//! A start that finds a file of layout 2 begins again, or goes on with step 4 if a file of today's layout has taken
//! over and has got further. So nothing is lost either if the first release has used the log in between.

use std::io;

use raft_core::{Bytes, Entry, Index, LogWrite, NodeId, Snapshot, Term, Write};
use serde::Deserialize;

use super::error::LogStoreError;
use super::file::{self, File, FileContents};
use super::new_file::{Sizes, salt};
use super::record::{self, FORMAT, Record};
use super::stored_writes::StoredVote;
use crate::storage::directory::RandomAccessFile;
use crate::types::{Identity, ids};

pub(super) const VERSION: u32 = 2;

#[derive(Deserialize)]
enum FormerBody {
    Start { _format: u32, cluster: String, node: NodeId, disk: u64, parts: u64 },
    Writes(Vec<(StoredVote, Option<FormerLogWrite>)>),
    TakesOver,
}

#[derive(Deserialize)]
enum FormerLogWrite {
    Append(Index, Vec<Entry>),
    Compact(Index, Term, Bytes),
    Install(Index, Term, Bytes),
}

impl From<FormerLogWrite> for LogWrite {
    fn from(write: FormerLogWrite) -> LogWrite {
        // The members could not change, so they are the initial members.
        let snapshot = |last_included_index, last_included_term, handle| Snapshot {
            last_included_index,
            last_included_term,
            handle,
            membership: None,
        };
        match write {
            FormerLogWrite::Append(first, entries) => LogWrite::Append { first, entries },
            FormerLogWrite::Compact(index, term, handle) => {
                LogWrite::Compact(snapshot(index, term, handle))
            }
            FormerLogWrite::Install(index, term, handle) => {
                LogWrite::Install(snapshot(index, term, handle))
            }
        }
    }
}

/// Decodes a first record: the identity, with the wanted initial members, and the number of parts.
fn start(record: &Record<'_>, wanted: &Identity) -> Option<(Identity, u64)> {
    let FormerBody::Start { cluster, node, disk, parts, .. } = record.decode()? else {
        return None;
    };
    Some((Identity { cluster, node, founders: wanted.founders.clone(), backup: None, disk }, parts))
}

fn writes(record: &Record<'_>) -> Option<Vec<Write>> {
    let FormerBody::Writes(writes) = record.decode()? else { return Some(Vec::new()) };
    let write = |(vote, log): (StoredVote, Option<FormerLogWrite>)| Write {
        vote: vote.into_record(),
        log: log.map(Into::into),
    };
    Some(writes.into_iter().map(write).collect())
}

/// Returns the identity that a file of this layout will have.
pub(super) fn owner(
    file: &dyn RandomAccessFile,
    wanted: &Identity,
) -> io::Result<Option<Identity>> {
    file::in_first_record(file, |record| Some(start(record, wanted)?.0))
}

/// Converts the log, if a file of it has this layout. A log that is damaged or foreign is not changed.
pub(super) fn convert(
    files: &mut [File; 2],
    acknowledged: Option<u64>,
    wanted: &Identity,
    seed: u64,
    sizes: Sizes,
) -> Result<(), LogStoreError> {
    let formats = [file::format(&*files[0].backend)?, file::format(&*files[1].backend)?];
    let is_former = formats.map(|format| format == Some(VERSION));
    if !is_former.contains(&true) {
        return Ok(());
    }
    let acknowledged = acknowledged.ok_or_else(file::acknowledged_is_gone)?;
    let (place, contents) = furthest(files, is_former, acknowledged, wanted)?;
    let identity = &contents.identity;
    identity.check(wanted)?;
    if is_former[place] {
        let (state, number) = (contents.state()?, contents.number.saturating_add(1));
        files[place].write_last_again(&contents)?;
        files[1 - place].begin(salt(seed, number));
        files[1 - place].write_state(number, identity, &state, sizes.part)?;
        files[1 - place].take_over(number)?;
        retire(&mut files[place], identity)?;
    } else {
        files[place].write_last_again(&contents)?;
        retire(&mut files[1 - place], identity)?;
    }
    tracing::info!(
        founders = ids(&identity.founders),
        "converted the log from format version {VERSION} to {FORMAT}; the release that wrote it can no longer read it"
    );
    Ok(())
}

/// Returns the file that counts, with its place.
fn furthest(
    files: &[File; 2],
    is_former: [bool; 2],
    mut written: u64,
    wanted: &Identity,
) -> Result<(usize, FileContents), LogStoreError> {
    let begun = [files[0].first_number()?, files[1].first_number()?];
    let mut whole = Vec::new();
    for (place, file) in files.iter().enumerate() {
        let contents = if is_former[place] {
            file.read_as(VERSION, writes, |record| start(record, wanted))?.filter(|it| it.has_parts)
        } else {
            file.read()?.filter(|it| it.complete)
        };
        if let Some(contents) = contents {
            written = written.max(contents.highest);
            whole.push((place, contents));
        }
    }
    let (place, contents) = whole
        .into_iter()
        .max_by_key(|(place, contents)| (contents.number, is_former[*place], begun[*place]))
        .ok_or_else(|| LogStoreError::Damaged("neither log file is complete".to_owned()))?;
    file::check_nothing_is_lost(written, contents.number)?;
    Ok((place, contents))
}

/// Gives a file a first record of the former shape with today's version. The first release refuses the log then,
/// and names the version. Later ones cannot decode the record, and pass the file over.
pub(super) fn retire(
    file: &mut File,
    Identity { cluster, node, disk, .. }: &Identity,
) -> io::Result<()> {
    file.begin(0);
    file.append(0, &(record::START, FORMAT, cluster, node, disk, 0_u64))?;
    file.sync()
}
