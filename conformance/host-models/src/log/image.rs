//! The files of a disk as a value: what a power loss can leave, and how they can be damaged.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use raft_node_core::storage::directory::Directory;
use raft_node_core::storage::{ACKNOWLEDGED_FILE, LOG_FILES, SNAPSHOT_DIRECTORY};
use raft_testbed::disk::{Disk, Moment};

use super::step::Damage;

const SECTOR: usize = 512;
const BLOCK: usize = 4096;

pub(super) const HEALTHY: &str = "a simulated disk fails only when it is told to";

/// The contents of each file, by its name. The directory of snapshots counts as an empty file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Image(pub(super) BTreeMap<String, Vec<u8>>);

pub(super) fn is_of_log(name: &str) -> bool {
    LOG_FILES.contains(&name) || name == ACKNOWLEDGED_FILE
}

fn directory_of(disk: &Disk, name: &str) -> io::Result<Arc<dyn Directory>> {
    if is_of_log(name) { Ok(disk.root()) } else { disk.root().make_directory(SNAPSHOT_DIRECTORY) }
}

impl Image {
    /// Returns what a process would read.
    pub(super) fn of(disk: &Disk) -> io::Result<Image> {
        let (mut image, mut names) = (Image::default(), disk.root().list()?);
        while let Some(name) = names.pop() {
            let (directory, mut bytes) = (directory_of(disk, &name)?, Vec::new());
            if name == SNAPSHOT_DIRECTORY {
                names.extend(directory.list()?);
            } else {
                let file = directory.open(&name)?;
                bytes.resize(usize::try_from(file.len()?).map_err(io::Error::other)?, 0);
                file.read(0, &mut bytes)?;
            }
            image.0.insert(name, bytes);
        }
        Ok(image)
    }

    /// Returns a disk on which all of this is durable.
    pub(super) fn to_disk(&self) -> io::Result<Disk> {
        let disk = Disk::default();
        for (name, bytes) in &self.0 {
            let directory = directory_of(&disk, name)?;
            if name != SNAPSHOT_DIRECTORY {
                directory.create(name)?.write(0, bytes)?;
            }
        }
        Ok(disk.moment().after_power_loss(|| true))
    }

    /// Returns every image that a power loss can leave: each unsynced sector and length is kept or lost by itself.
    pub(super) fn after_power_loss(moment: &Moment) -> Vec<(Vec<bool>, Image)> {
        let (mut all, mut choices) = (Vec::new(), Vec::new());
        loop {
            let mut asked = 0;
            let disk = moment.after_power_loss(|| {
                asked += 1;
                choices.resize(choices.len().max(asked), false);
                choices[asked - 1]
            });
            all.push((choices.clone(), Image::of(&disk).expect(HEALTHY)));
            // Counts in binary. How many choices follow can depend on the earlier ones.
            let Some(last_lost) = choices.iter().rposition(|is_kept| !is_kept) else { return all };
            choices.truncate(last_lost);
            choices.push(true);
        }
    }

    /// Returns the faults of each sector and each block of the files that `are_meant`.
    pub(super) fn damages(&self, are_meant: fn(&str) -> bool) -> Vec<Damage> {
        let mut all =
            Vec::from_iter(self.0.contains_key(ACKNOWLEDGED_FILE).then_some(Damage::EmptyLog));
        for (name, bytes) in
            self.0.iter().filter(|(name, _)| *name != SNAPSHOT_DIRECTORY && are_meant(name))
        {
            all.push(Damage::Remove(name.clone()));
            for (at, sector) in (0..).step_by(SECTOR).zip(bytes.chunks(SECTOR)) {
                // The first byte is in a record's header, and the last one that is used is in its body.
                let Some(last) = sector.iter().rposition(|byte| *byte != 0) else { continue };
                all.extend([at, at + last].map(|at| Damage::Flip(name.clone(), at)));
                all.extend([
                    Damage::Zero(name.clone(), at, sector.len()),
                    Damage::Cut(name.clone(), at),
                ]);
                if at % BLOCK == 0 && bytes.len() > at + SECTOR {
                    all.push(Damage::Zero(name.clone(), at, BLOCK.min(bytes.len() - at)));
                }
            }
        }
        all
    }
}

/// Damages a disk durably.
pub(super) fn inflict(disk: &Disk, damage: &Damage) -> io::Result<()> {
    let (Damage::Flip(name, _)
    | Damage::Zero(name, ..)
    | Damage::Cut(name, _)
    | Damage::Remove(name)) = damage
    else {
        let mut names = LOG_FILES.into_iter().chain([ACKNOWLEDGED_FILE]);
        return names.try_for_each(|name| inflict(disk, &Damage::Cut(name.to_owned(), 0)));
    };
    let directory = directory_of(disk, name)?;
    let (file, mut byte) = (directory.open_alone(name)?, [0]);
    match *damage {
        Damage::Flip(_, at) => {
            file.read(at as u64, &mut byte).and_then(|()| file.write(at as u64, &[byte[0] ^ 1]))?;
        }
        Damage::Zero(_, at, length) => file.write(at as u64, &vec![0; length])?,
        Damage::Cut(_, at) => file.set_len(at as u64)?,
        Damage::Remove(_) | Damage::EmptyLog => {
            directory.remove(name).and_then(|()| directory.sync())?;
        }
    }
    file.sync_data()
}
