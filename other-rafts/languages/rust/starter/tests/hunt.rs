//! Hunts for bugs in the Raft behind the driver. A longer hunt goes further: `RAFTCHECK_TIME=10m cargo test`.

use std::process::Command;

#[test]
fn a_hunt_finds_nothing() {
    let time = std::env::var("RAFTCHECK_TIME").unwrap_or_else(|_| "30s".to_owned());
    let driver = format!("'{}'", env!("CARGO_BIN_EXE_driver").replace('\'', r"'\''"));
    let hunt = Command::new("raftcheck")
        .args(["hunt", &driver, "--first", "--time", &time])
        .output()
        .expect("raftcheck has to be on the PATH");
    let [report, errors] = [&hunt.stdout, &hunt.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(hunt.status.success(), "{errors}{report}");
}
