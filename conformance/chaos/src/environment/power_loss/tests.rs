//! Each test runs itself again with the preloaded library, changes files there, and compares the set of states that
//! many power losses leave with all that are allowed.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_support::process::output;
use rand::SeedableRng as _;

use super::*;
use crate::environment::disk::Disk;
use crate::environment::files;
use crate::environment::programs::Programs;
use crate::protocol::VOLUME;

/// Returns the files as `name=contents`, with one letter for each sector. Zeros are `0`.
fn describe(volume: &Path) -> String {
    let file = |path: PathBuf| {
        let bytes = fs::read(&path).unwrap();
        let letters = bytes.chunks(SECTOR).map(|it| char::from(it[0].max(b'0'))).join("");
        format!("{}={letters}", path.strip_prefix(volume).unwrap().display())
    };
    files::below(volume).into_iter().map(file).join(" ")
}

fn put(name: &str, letters: &str) -> File {
    let file = File::options().read(true).write(true).create(true).truncate(false).open(name);
    let sectors = letters.bytes().flat_map(|it| [it; SECTOR]).collect_vec();
    file.inspect(|it| it.write_all_at(&sectors, 0).unwrap()).unwrap()
}

fn sync(path: &str) {
    File::open(path).unwrap().sync_all().unwrap();
}

/// `change` runs in a volume that has the durable file `a=xy`.
#[track_caller]
fn assert_leaves(change: fn(), allowed: &[&str]) {
    if std::env::var_os("CHAOS_UNDO").is_some() {
        std::env::set_current_dir(VOLUME).unwrap();
        put("a", "xy").sync_data().unwrap();
        sync(".");
        return change();
    }
    let programs = Programs::prepare(Path::new(".")).unwrap();
    let state = |seed| {
        let home = tempfile::tempdir().unwrap();
        let disk = Disk::create(home.path(), false).unwrap();
        let mut this_test = Command::new(&programs.service);
        this_test.args(["--exact", std::thread::current().name().unwrap()]);
        disk.attach(this_test.current_dir(&home), &programs.preload);
        output(&mut this_test).unwrap();
        disk.cache.lose_power(&mut SmallRng::seed_from_u64(seed)).unwrap();
        describe(&home.path().join(VOLUME))
    };
    let found: BTreeSet<String> = (0..60).map(state).collect();
    assert_eq!(found, allowed.iter().map(ToString::to_string).collect());
}

#[test]
fn each_unsynced_sector_is_old_or_new() {
    assert_leaves(|| drop(put("a", "pq")), &["a=xy", "a=py", "a=xq", "a=pq"]);
}

#[test]
fn an_unsynced_append_is_lost_kept_or_left_as_zeros() {
    assert_leaves(|| drop(put("a", "xyz")), &["a=xy", "a=xy0", "a=xyz"]);
}

#[test]
fn an_unsynced_truncation_may_be_lost() {
    assert_leaves(|| put("a", "").set_len(SECTOR as u64).unwrap(), &["a=xy", "a=x"]);
}

#[test]
fn a_directory_keeps_its_changes_up_to_some_point() {
    let change = || {
        put("b", "p").sync_data().unwrap();
        fs::rename("b", "a").unwrap();
        fs::remove_file("a").unwrap();
    };
    assert_leaves(change, &["a=xy", "a=xy b=p", "a=p", ""]);
}

#[test]
fn a_file_that_is_renamed_before_its_fsync_may_have_no_contents() {
    let change = || {
        put("b", "p");
        fs::rename("b", "a").unwrap();
        sync(".");
    };
    assert_leaves(change, &["a=", "a=0", "a=p"]);
}

#[test]
fn a_directory_whose_name_is_lost_takes_its_synced_files_along() {
    let change = || {
        fs::create_dir("d").unwrap();
        put("d/b", "p").sync_data().unwrap();
        sync("d");
    };
    assert_leaves(change, &["a=xy", "a=xy d/b=p"]);
}

#[test]
fn nothing_that_is_synced_is_lost() {
    let change = || {
        put("b", "p").sync_data().unwrap();
        fs::rename("b", "a").unwrap();
        sync(".");
    };
    assert_leaves(change, &["a=p"]);
}
