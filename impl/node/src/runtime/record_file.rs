//! The file with the lifecycle's [`Record`].

use raft_node_core::NodeError;
use raft_node_core::decisions::lifecycle::{KnownCluster, Record};
use raft_node_core::storage::checksummed;
use raft_node_core::storage::small_files::SmallFiles;

const FILE: &str = "lifecycle";

pub(crate) fn read(files: &SmallFiles) -> Result<Option<Record>, NodeError> {
    let if_damaged = "the file is corrupt. It records this server's address, and whether it is fenced. If the \
         directory is not a copy and its cluster was not recovered elsewhere, remove the file and \
         `expect-lifecycle`";
    // Each release has appended a part, so the later ones may be absent.
    let decode = |bytes: Vec<u8>| {
        checksummed::decode(&bytes, if_damaged)
            .or_else(|_| checksummed::decode(&bytes, if_damaged).map(|parts| (parts, false)))
            .map(|((record, cluster, aliases), awaits_bootstrap)| {
                (Record { awaits_bootstrap, ..record }, KnownCluster { aliases, ..cluster })
            })
            .or_else(|_| checksummed::decode(&bytes, if_damaged))
            .map(|(record, cluster)| Record { cluster, ..record })
            .or_else(|_| checksummed::decode(&bytes, if_damaged))
    };
    let record = files.read(FILE).and_then(|bytes| bytes.map(decode).transpose());
    record.map_err(NodeError::file(files.directory.path(FILE)))
}

pub(crate) fn write(files: &SmallFiles, record: &Record) -> Result<(), NodeError> {
    checksummed::encode(&(
        record,
        &record.cluster,
        &record.cluster.aliases,
        record.awaits_bootstrap,
    ))
    .and_then(|bytes| files.write(FILE, bytes))
    .map_err(NodeError::file(files.directory.path(FILE)))
}

#[cfg(test)]
mod tests {
    use raft_core::NodeId;
    use raft_node_core::storage::directory::OsDirectory;

    use super::*;

    #[test]
    fn the_file_of_an_earlier_release_lacks_only_what_that_did_not_know() {
        let home = tempfile::tempdir().unwrap();
        let files = SmallFiles::new(OsDirectory::at(home.path()).unwrap());
        let earlier = Record { address: "here".to_owned(), ..Record::default() };
        let mut record = earlier.clone();
        record.cluster.founder_disks = Some([(NodeId(1), 7)].into());
        record.cluster.aliases = [(NodeId(1), "private".to_owned())].into();
        record.awaits_bootstrap = true;
        write(&files, &record).unwrap();
        assert_eq!(read(&files).unwrap().as_ref(), Some(&record));

        // Release 0.6.0 reads and writes three parts.
        let rolled_back: (Record, KnownCluster, raft_node_core::Addresses) =
            checksummed::decode(&files.read(FILE).unwrap().unwrap(), "").unwrap();
        files.write(FILE, checksummed::encode(&rolled_back).unwrap()).unwrap();
        record.awaits_bootstrap = false;
        assert_eq!(read(&files).unwrap().as_ref(), Some(&record));

        // Release 0.5.0 reads and writes two parts.
        let rolled_back: (Record, KnownCluster) =
            checksummed::decode(&files.read(FILE).unwrap().unwrap(), "").unwrap();
        files.write(FILE, checksummed::encode(&rolled_back).unwrap()).unwrap();
        record.cluster.aliases.clear();
        assert_eq!(read(&files).unwrap(), Some(record));

        // Release 0.3.0 reads and writes a `Record` alone.
        let rolled_back: Record =
            checksummed::decode(&files.read(FILE).unwrap().unwrap(), "").unwrap();
        files.write(FILE, checksummed::encode(&rolled_back).unwrap()).unwrap();
        assert_eq!(read(&files).unwrap(), Some(earlier));
    }
}
