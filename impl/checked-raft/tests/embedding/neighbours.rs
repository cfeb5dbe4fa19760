//! Two deployments with one cluster name, whose dials reach each other. Two `Pipes` are like two Kubernetes namespaces:
//! the same name leads to another server in each.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use checked_raft::{Alarm, Config, Service, Transport};
use raft_testing::WAIT_TIMEOUT;

use super::pipes::{ABC, Pipes, await_obstacle, joined, soon};
use crate::support::Sum;

const XYZ: [&str; 3] = ["x", "y", "z"];

/// Returns the configuration of server `id`, whose initial members have these addresses.
fn fixed(pipes: &Pipes, id: u64, own: &str, founders: [&str; 3]) -> Config {
    Config::new("test", id, pipes.folder(own), (1..).zip(founders))
        .address(own)
        .transport(&pipes.transport(own))
        .tune(|it| it.bounds.request_timeout = WAIT_TIMEOUT)
}

fn founders(pipes: &Pipes, names: [&str; 3]) -> [Config; 3] {
    [(1, 0), (2, 1), (3, 2)].map(|(id, at)| fixed(pipes, id, names[at], names))
}

async fn open<const N: usize>(configs: [Config; N]) -> Vec<Service<Sum>> {
    let mut servers = Vec::new();
    for config in configs.clone() {
        servers.push(Service::open(config).await.unwrap());
    }
    tokio::spawn(Service::<Sum>::bootstrap(configs[0].clone()));
    servers
}

/// Waits for longer than a server listens before a bootstrap, and for several retries of each dial.
async fn let_them_try(server: &Service<Sum>) {
    for _ in 0..12 {
        server.node().next_tick().await.unwrap();
    }
}

/// Checks that servers form a cluster in which only this command is applied.
async fn assert_own_cluster(servers: &[Service<Sum>], amount: u64) {
    assert_eq!(soon(servers[0].submit(amount)).await, Ok(amount));
    for server in servers {
        assert_eq!(soon(server.query(())).await, Ok(amount));
        assert!(!server.watch().now().is_removed);
    }
}

#[tokio::test]
async fn a_cluster_bootstraps_while_one_with_the_very_same_configuration_dials_it() {
    for is_established in [true, false] {
        let (east, west) = (Pipes::new(), Pipes::new());
        let ([_, b, c], [first, second, third]) = (founders(&east, ABC), founders(&west, ABC));
        east.lead("a", &west.transport("a"));
        let eastern = if is_established { open([b, c]).await } else { open([b]).await };
        let mut western = open([first]).await;
        let_them_try(&western[0]).await;
        western.extend(open([second, third]).await);
        assert_own_cluster(&western, 1).await;
        if is_established {
            assert_own_cluster(&eastern, 2).await;
        }
    }
}

#[tokio::test]
async fn empty_deployments_that_have_swapped_all_their_ip_addresses_wait_until_the_names_follow() {
    let pipes = Pipes::new();
    let (east, west) = (founders(&pipes, ABC), founders(&pipes, XYZ));
    let transports = [ABC, XYZ].map(|names| names.map(|it| pipes.transport(it)));
    let publish = |names: [[&str; 3]; 2]| {
        let all = names.as_flattened().iter().zip(transports.as_flattened());
        all.for_each(|(name, to)| pipes.lead(name, to));
    };
    publish([XYZ, ABC]);
    let (eastern, western) = tokio::join!(open(east), open(west));
    let_them_try(&western[2]).await;
    publish([ABC, XYZ]);
    assert_own_cluster(&eastern, 1).await;
    assert_own_cluster(&western, 2).await;
}

#[tokio::test]
async fn a_new_member_does_not_join_the_twin_to_which_one_of_its_names_leads() {
    let pipes = Pipes::new();
    let (eastern, west) = (open(founders(&pipes, ABC)).await, founders(&pipes, XYZ));
    assert_own_cluster(&eastern, 1).await;
    let (own, new) = (pipes.transport("x"), fixed(&pipes, 4, "w", XYZ));
    pipes.lead("x", &pipes.transport("a"));
    let new = Service::<Sum>::open(new).await.unwrap();
    tokio::select! {
        joined = new.join(WAIT_TIMEOUT) => panic!("{joined:?}"),
        () = let_them_try(&new) => pipes.lead("x", &own),
    }
    let mut western = open(west).await;
    new.join(WAIT_TIMEOUT).await.unwrap();
    western.push(new);
    assert_own_cluster(&western, 2).await;
    assert_eq!(eastern[0].members().len(), 3);
}

#[tokio::test]
async fn servers_that_know_each_other_only_by_gateways_bootstrap_and_grow() {
    let pipes = Pipes::new();
    let behind_gateways = |id, own: &str| {
        let names =
            ABC.map(|it| if it == own { it.to_owned() } else { format!("{it}-from-{own}") });
        names.iter().zip(ABC).for_each(|(name, to)| pipes.lead(name, &pipes.transport(to)));
        fixed(&pipes, id, own, names.each_ref().map(String::as_str))
    };
    let founders = [(1, "a"), (2, "b"), (3, "c")].map(|(id, own)| behind_gateways(id, own));
    let mut servers = open(founders).await;
    servers[0].join(WAIT_TIMEOUT).await.unwrap();
    servers.push(joined(behind_gateways(4, "d")).await);
    assert_own_cluster(&servers, 1).await;
}

#[tokio::test]
async fn two_sites_that_know_each_other_only_by_gateways_form_one_cluster() {
    let (pipes, names) = (Pipes::new(), ["a", "b", "c", "x", "y"]);
    let config = |id: u64| {
        let own = names[usize::try_from(id).unwrap() - 1];
        let addresses = names.map(|it| {
            let is_near = ABC.contains(&it) == ABC.contains(&own);
            let address = if is_near { it.to_owned() } else { format!("gateway-to-{it}") };
            pipes.lead(&address, &pipes.transport(it));
            address
        });
        Config::new("test", id, pipes.folder(own), (1..).zip(addresses))
            .transport(&pipes.transport(own))
    };
    let servers = open([1, 2, 3, 4, 5].map(config)).await;
    for server in &servers {
        server.join(WAIT_TIMEOUT).await.unwrap();
    }
}

#[tokio::test]
async fn empty_seeds_bootstrap_their_own_cluster_although_another_dials_them_and_answers_one() {
    let pipes = Pipes::new();
    let production = pipes.start_all().await;
    let [x, y, z] = XYZ.map(|own| pipes.config(own, &XYZ));
    let own = pipes.transport("z");
    pipes.lead("z", &pipes.transport("a"));
    pipes.lead("c", &pipes.transport("x"));
    production[2].shutdown().await.unwrap();
    let waits = await_obstacle(y.clone(), "no address in common");
    let (x, (y, z)) = tokio::join!(joined(x), async {
        waits.await;
        pipes.lead("z", &own);
        tokio::join!(joined(y), joined(z))
    });
    assert_own_cluster(&[x, y, z], 1).await;
    assert_own_cluster(&production[..2], 2).await;
    assert_eq!(production[0].members().len(), 3);
    let alarms = production[0].alarms().await;
    assert!(!alarms.iter().any(|it| matches!(it.1, Alarm::SplitBrain(_))), "{alarms:?}");
}

#[tokio::test]
async fn a_server_joins_through_a_load_balancer_whose_name_no_member_knows() {
    let pipes = Pipes::new();
    let first = pipes.start("a", &["a"]).await;
    pipes.lead("balancer", &pipes.transport("a"));
    assert_own_cluster(&[first, pipes.start("b", &["balancer"]).await], 1).await;
}

#[tokio::test]
async fn a_new_server_on_the_former_ip_address_of_a_member_does_not_replace_it() {
    let pipes = Pipes::new();
    let servers = pipes.start_all().await;
    servers[2].shutdown().await.unwrap();
    pipes.lead("c", &pipes.transport("d"));
    assert_eq!(pipes.start("d", &ABC).await.members().len(), 4);
}

#[tokio::test]
async fn a_join_outlasts_names_that_all_lead_to_the_wrong_servers() {
    let pipes = Pipes::new();
    let servers = pipes.start_all().await;
    let (configs, transports) =
        (ABC.map(|it| pipes.config(it, &ABC)), ABC.map(|it| pipes.transport(it)));
    for (at, server) in servers.iter().enumerate() {
        server.shutdown().await.unwrap();
        pipes.lead(ABC[at], &transports[(at + 1) % 3]);
    }
    let servers = open(configs).await;
    let repair = async {
        let_them_try(&servers[0]).await;
        ABC.iter().zip(&transports).for_each(|(name, to)| pipes.lead(name, to));
    };
    assert_eq!(tokio::join!(servers[0].join(WAIT_TIMEOUT), repair).0, Ok(()));
}

#[tokio::test]
async fn a_server_that_has_removed_itself_is_no_longer_dialled() {
    let (pipes, dials) = (Pipes::new(), Arc::new(AtomicU64::new(0)));
    let (names, counted) = (Arc::downgrade(&pipes.names), dials.clone());
    let counting = Transport::new(move |name: String| {
        counted.fetch_add(1, Relaxed);
        let (near, far) = tokio::io::duplex(64 << 10);
        let target = names.upgrade().and_then(|it| it.lock().unwrap().get(&name).cloned());
        target.inspect(|it| it.accept(far, checked_raft::Peer::Trusted));
        std::future::ready(Ok(near))
    });
    pipes.lead("a", &counting);
    let (first, second) = (pipes.start("a", &["a"]).await, pipes.start("b", &["a"]).await);
    second.remove_server(second.id()).await.unwrap();
    second.shutdown().await.unwrap();
    soon(async {
        loop {
            let before = dials.load(Relaxed);
            for _ in 0..5 {
                first.node().next_tick().await.unwrap();
            }
            if dials.load(Relaxed) == before {
                return;
            }
        }
    })
    .await;
}
