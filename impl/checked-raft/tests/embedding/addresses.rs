//! Addresses that cannot work, or do not resolve yet.

use std::time::{Duration, Instant};

use checked_raft::{CallError, NodeId, Service, block_on};

use crate::support::{Site, Sum};

#[test]
fn a_url_is_refused_at_the_first_start_and_keeps_no_existing_server_down() {
    let site = Site::of(2);
    let url = format!("http://{}", site.address(2));
    let wrong = site.config(1).tune(|it| drop(it.founders.insert(NodeId(2), url)));
    let error = Service::<Sum>::start(wrong.clone()).unwrap_err().to_string();
    assert!(error.contains(&site.address(2)) && error.contains("it is a URL"), "{error}");
    site.start::<Sum>(1).stop().unwrap();
    Service::<Sum>::start(wrong).unwrap();
}

#[test]
fn a_server_is_not_added_at_an_address_that_cannot_work() {
    let site = Site::of(1);
    let server = site.start::<Sum>(1);
    for address in ["http://localhost:1", "localhost", "localhost:0"] {
        let result = block_on(server.add_server(2, address, Duration::ZERO));
        assert!(matches!(result, Err(CallError::InvalidAddress(_))), "{address}: {result:?}");
    }
}

#[test]
fn a_server_with_data_waits_for_its_name_to_resolve() {
    let (site, timeout) = (Site::of(1), Duration::from_secs(1));
    site.start::<Sum>(1).stop().unwrap();
    let (config, began) = (site.config(1).address("no.such.host.invalid:1"), Instant::now());
    let error = Service::<Sum>::start(config.discovery_timeout(timeout)).unwrap_err();
    assert!(began.elapsed() >= timeout && error.to_string().contains("cannot resolve"), "{error}");
}
