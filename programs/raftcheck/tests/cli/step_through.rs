//! The server of the page.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::Child;

use raft_testing::{assert_exit, stderr};

use crate::support::{SMALL, folder_with, raftcheck, start};

/// The program, which is killed at the end.
struct Served(Child);

impl Drop for Served {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Sends a request on a connection of its own. Returns the answer.
fn ask(address: &str, request: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("it listens");
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("it answers");
    answer
}

#[test]
fn the_page_is_served_at_the_address_that_is_printed() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let arguments = ["step-through", "small.toml", "--address", "127.0.0.1:0"];
    let mut served = Served(start(&arguments, folder.path()));
    let mut line = String::new();
    let out = served.0.stdout.as_mut().expect("a pipe");
    BufReader::new(out).read_line(&mut line).expect("a line");
    let address = line.strip_prefix("http://").and_then(|rest| rest.split('/').next());
    let address = address.expect("an address");

    let head = |host: &str| format!("HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n");
    let page = ask(address, &format!("GET / {}\r\n", head(address)));
    assert!(page.starts_with("HTTP/1.1 200 ") && page.contains("Content-Security-Policy: "));
    assert!(page.ends_with("</html>\n"), "{page}");
    let body = r#"{"start":{"configuration":"small"},"actions":[]}"#;
    let length = format!("Content-Length: {}\r\n", body.len());
    let view = ask(address, &format!("POST /api/view {}{length}\r\n{body}", head(address)));
    assert!(view.starts_with("HTTP/1.1 200 ") && view.contains("n1 election timeout"), "{view}");
    let other = ask(address, &format!("GET / {}\r\n", head("evil.example")));
    assert!(other.starts_with("HTTP/1.1 403 "), "{other}");
    // A body that nobody can hold.
    let length = format!("Content-Length: {}\r\n", 1_u64 << 60);
    let mut huge = TcpStream::connect(address).expect("it listens");
    let request = format!("POST /api/view {}{length}\r\n", head(address));
    huge.write_all(request.as_bytes()).expect("it reads");
    let page = ask(address, &format!("GET / {}\r\n", head(address)));
    assert!(page.starts_with("HTTP/1.1 200 "), "it goes on: {page}");

    let taken = raftcheck(&["step-through", "--address", address], folder.path());
    assert_exit(&taken, 2);
    assert!(stderr(&taken).contains("cannot listen on"), "{}", stderr(&taken));
}
