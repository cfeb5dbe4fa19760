//! The file of the alarms that outlast a restart.

use std::io;

use raft_core::{Index, NodeId};

use crate::storage::checksummed::{decode_lines, encode_lines};
use crate::storage::small_files::SmallFiles;
use crate::types::{Alarm, StoredAlarms};

/// The file in the data directory. Each line has a kind, the id of a server, and an index or a time.
pub const FILE: &str = "findings";

/// The kind of line that releases up to 0.2.0 ignore if its time is long ago. So the checksum has this kind, and so has
/// [`StoredAlarms::copied_from`], with the time 0.
const IGNORED: &str = "went-back ";

impl StoredAlarms {
    /// Reads the alarms. Without the file, there are none.
    pub fn read(files: &SmallFiles) -> io::Result<StoredAlarms> {
        let Some(bytes) = files.read(FILE)? else { return Ok(StoredAlarms::default()) };
        let why = "the file is corrupt. It lists the servers whose data diverged or was reverted. \
             Remove it and `expect-findings`, and run a consistency check";
        let alarms =
            parse(&bytes).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, why))?;
        if alarms.encode() != bytes {
            // After a rollback, 0.2.0 could empty a file without a checksum. On a full disk, the file works as it is.
            let _ = alarms.write(files);
        }
        Ok(alarms)
    }

    /// Stores the alarms.
    pub fn write(&self, files: &SmallFiles) -> io::Result<()> {
        files.write(FILE, self.encode())
    }

    fn encode(&self) -> Vec<u8> {
        let differing = self.differing.iter().filter_map(|(id, alarm)| match alarm {
            Alarm::Differs(index) => Some(format!("differs {} {index}\n", id.0)),
            Alarm::Disputed(index) => Some(format!("disputed {} {index}\n", id.0)),
            _ => None,
        });
        let went_back =
            self.went_back.iter().map(|(id, time)| format!("went-back {} {time}\n", id.0));
        let copied_from = self.copied_from.iter().map(|id| format!("{IGNORED}{} 0\n", id.0));
        let lines: String = copied_from.chain(differing).chain(went_back).collect();
        encode_lines(IGNORED, &lines)
    }
}

fn parse(bytes: &[u8]) -> Option<StoredAlarms> {
    let mut kept = StoredAlarms::default();
    for line in decode_lines(IGNORED, bytes)?.lines() {
        let (kind, rest) = line.split_once(' ')?;
        let (id, number) = rest.split_once(' ')?;
        let (id, number) = (NodeId(id.parse().ok()?), number.parse().ok()?);
        match kind {
            "differs" => kept.differing.extend([(id, Alarm::Differs(Index(number)))]),
            "disputed" => kept.differing.extend([(id, Alarm::Disputed(Index(number)))]),
            "went-back" if number == 0 => kept.copied_from = Some(id),
            "went-back" => kept.went_back.extend([(id, number)]),
            _ => return None,
        }
    }
    Some(kept)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::directory::OsDirectory;

    #[test]
    fn an_empty_file_is_accepted_only_from_an_earlier_release() {
        let home = tempfile::tempdir().unwrap();
        let read = || StoredAlarms::read(&SmallFiles::new(OsDirectory::at(home.path()).unwrap()));
        std::fs::write(home.path().join(FILE), "").unwrap();
        assert!(read().is_ok() && read().is_ok());
        std::fs::write(home.path().join(FILE), "").unwrap();
        assert_eq!(read().unwrap_err().kind(), io::ErrorKind::InvalidData);
    }

    #[test]
    fn findings_are_read_as_they_were_written_and_a_damaged_file_is_not_an_empty_one() {
        let home = tempfile::tempdir().unwrap();
        let directory = SmallFiles::new(OsDirectory::at(home.path()).unwrap());
        let mut kept = parse(b"differs 1 7\ndisputed 2 8\nwent-back 3 9\n").unwrap();
        kept.copied_from = Some(NodeId(4));
        assert_eq!(kept.went_back, [(NodeId(3), 9)].into());
        kept.write(&directory).unwrap();
        assert_eq!(StoredAlarms::read(&directory).unwrap(), kept);
        std::fs::write(home.path().join(FILE), "differs 1").unwrap();
        assert!(StoredAlarms::read(&directory).is_err());
    }
}
