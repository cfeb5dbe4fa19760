//! The test needs a process that it can end, so it starts its own program again as a child.

#![cfg(unix)]

use std::io::{BufRead as _, BufReader};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Stdio};

use raft_cli::interrupt::Interrupt;

const IS_CHILD: &str = "INTERRUPT_TEST_CHILD";

fn listen() -> ! {
    let interrupt = Interrupt::listen();
    eprintln!("listening");
    while !interrupt.requested() {
        std::thread::yield_now();
    }
    eprintln!("requested");
    loop {
        std::thread::park();
    }
}

#[test]
fn the_first_signal_is_a_request_and_the_second_ends_the_process() {
    if std::env::var_os(IS_CHILD).is_some() {
        listen();
    }
    for (name, number) in [("INT", 2), ("TERM", 15)] {
        let mut command = Command::new(std::env::current_exe().expect("this program"));
        command.arg("--no-capture").env(IS_CHILD, "1").stdout(Stdio::null());
        let mut child = command.stderr(Stdio::piped()).spawn().expect("it starts");
        let mut lines = BufReader::new(child.stderr.take().expect("it is piped")).lines();
        let mut next = || lines.find_map(|it| it.ok().filter(|it| !it.is_empty()));
        assert_eq!(next().as_deref(), Some("listening"));
        raft_testing::send_signal(&child, name);
        assert_eq!(next().as_deref(), Some("requested"));
        raft_testing::send_signal(&child, name);
        assert_eq!(child.wait().expect("it ends").signal(), Some(number));
    }
}
