//! The configurations that `raftcheck check` explores: the named ones or a default one, with the flags applied.

use raft_checker::cluster::budget::{Bounds, Members};
use raft_checker::config::{BoundedConfig, Catalog, ConfigError, Network, Tier};
use raft_checker::query::{Kind, Query};
use raft_cli::file::Destination;
use raft_core::NodeId;
use raft_driver::Recovery;
use raft_verify_clusters::ending::CUSTOM;
use raft_view::properties::Property;

use crate::args::{CheckArgs, DiskArg, NetworkArg};
use crate::failure::{Failure, refuse_without_effect};

pub(crate) fn choose(catalog: &Catalog, args: &CheckArgs) -> Result<Vec<BoundedConfig>, Failure> {
    let is_custom = args.has_overrides() && args.names.is_empty() && args.tier.is_none();
    let mut all = if is_custom {
        vec![BoundedConfig::named(CUSTOM)]
    } else {
        catalog.choose(&args.names, args.tier.map(Tier::from))?
    };
    if !args.has_overrides() {
        return Ok(all);
    }
    refuse_without_effect(
        args.baseline.is_some(),
        "--baseline",
        "with bounds, queries or fairness as flags",
    )?;
    for it in &mut all {
        // The strategy of a built-in configuration suits only its own bounds.
        if it.strategy.is_some() && Catalog::embedded()?.all().contains(it) {
            it.strategy = None;
        }
        it.strategy = args.strategy_for_any_network().or(it.strategy);
        if args.has_bounds_or_queries() {
            override_bounds(it, args)?;
        }
        args.fairness.apply(&mut it.fairness);
        it.validate()?;
        for (kind, flag, texts) in [
            (Kind::Invariant, "--invariant", &args.own.invariant),
            (Kind::Reachable, "--reachable", &args.own.reachable),
            (Kind::Liveness, "--liveness", &args.own.liveness),
        ] {
            for text in texts {
                let query = Query::parse(kind, text, it.settings.servers);
                it.queries.push(query.map_err(|error| Failure::Query {
                    source_name: flag,
                    text: text.clone(),
                    error,
                })?);
            }
        }
        it.validate()?;
        refuse_without_effect(
            args.own.mutant.is_some() && it.queries.is_empty(),
            "--mutant",
            "without a query",
        )?;
    }
    if let Some(option) = args.fairness.given() {
        let has_effect = all.iter().any(|it| checks_liveness(it, args));
        refuse_without_effect(!has_effect, option, "without --liveness or --recovery all")?;
    }
    Ok(all)
}

fn checks_liveness(config: &BoundedConfig, args: &CheckArgs) -> bool {
    let skips_recovery =
        args.own.mutant.is_some() || config.settings.except.contains(Property::CanRecover);
    (config.recover && !skips_recovery) || config.queries.iter().any(|it| it.kind == Kind::Liveness)
}

/// Checks the script of a configuration, and returns a warning if the search can go on without a part of it.
///
/// A line that is not possible is an error in a user's script. A built-in script has to serve changed code, too.
pub(crate) fn check_script(
    config: &BoundedConfig,
    args: &CheckArgs,
) -> Result<Option<String>, Failure> {
    let network = args.network.map_or(config.network, Network::from);
    let Err(error) = (BoundedConfig { network, ..config.clone() }).check_script() else {
        return Ok(None);
    };
    let is_built_in = Catalog::embedded()?.all().iter().any(|it| it.script == config.script);
    match error {
        ConfigError::Script { .. } if !is_built_in => Err(error.into()),
        _ => Ok(Some(format!("SKIPPED a line of the configuration's script: {error}"))),
    }
}

/// Writes the file of `--save`, if it is wanted.
pub(crate) fn save(configs: &[BoundedConfig], args: &CheckArgs) -> Result<(), Failure> {
    let Some(path) = &args.own.save else { return Ok(()) };
    refuse_without_effect(configs.len() > 1, "--save", "with several configurations")?;
    Ok(Destination::new(path, false)?.write(configs[0].to_toml().as_bytes())?)
}

fn bounds_network(args: &CheckArgs) -> bool {
    args.own.heartbeats.or(args.own.duplicates).is_some() || args.own.in_flight.is_some()
}

fn chosen_network(args: &CheckArgs) -> Option<Network> {
    args.network.map(Network::from).or(bounds_network(args).then_some(Network::Bounded))
}

fn override_bounds(config: &mut BoundedConfig, args: &CheckArgs) -> Result<(), Failure> {
    let own = &args.own;
    refuse_without_effect(
        bounds_network(args) && args.network == Some(NetworkArg::Any),
        "--in-flight, --heartbeats or --duplicates",
        "with --network any",
    )?;
    if let Some(network) = chosen_network(args).filter(|it| *it != config.network) {
        (config.network, config.any_network_in) = (network, None);
    }
    let (before, flags) = (config.clone(), args.bounds.bounds(as_flags(config))?);
    refuse_without_effect(
        flags.recovery == Recovery::Sample,
        "--recovery sample",
        "without --driver",
    )?;
    let peers = usize::try_from(flags.servers.saturating_sub(1)).unwrap_or(0);
    let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
    config.bounds = Bounds {
        max_term: flags.terms,
        proposals: flags.commands,
        reads: flags.reads,
        crashes: flags.crashes,
        snapshots: flags.snapshots,
        transfers: flags.transfers,
        changes: flags.changes,
        members: flags
            .members
            .iter()
            .map(|it| Members { voters: ids(&it.voters), learners: ids(&it.learners) })
            .collect(),
        pending_writes: own
            .pending_writes
            .or(config.bounds.pending_writes.filter(|_| own.disk != Some(DiskArg::Atomic))),
        heartbeats: own.heartbeats.unwrap_or(config.bounds.heartbeats),
        duplicates: own.duplicates.unwrap_or(config.bounds.duplicates),
        // A candidate must be able to ask everybody at once.
        in_flight: own.in_flight.unwrap_or(config.bounds.in_flight.max(peers)),
    };
    let settings = &mut config.settings;
    settings.servers = flags.servers;
    settings.spares = own.spares.unwrap_or(settings.spares);
    settings.limits.batch = own.batch.unwrap_or(settings.limits.batch);
    settings.limits.window = own.window.unwrap_or(settings.limits.window);
    settings.disk = own.disk.map_or(settings.disk, Into::into);
    settings.apply = own.apply.map_or(settings.apply, Into::into);
    settings.stability.check_quorum = flags.check_quorum;
    settings.stability.pre_vote |= own.pre_vote;
    settings.except.extend(args.bounds.except.iter().copied().collect());
    config.recover = flags.recovery == Recovery::All;
    // What the file says it omits was true of its own bounds. Narrower ones may not exercise its properties.
    if *config != before {
        let BoundedConfig { about, leaves_out, .. } = BoundedConfig::named(CUSTOM);
        config.properties = config.properties.filter(|_| config.widens(&before));
        (config.about, config.leaves_out) = (about, leaves_out);
    }
    Ok(())
}

fn as_flags(
    BoundedConfig { settings, bounds, recover, .. }: &BoundedConfig,
) -> raft_driver::Bounds {
    let members = bounds.members.iter().map(|it| {
        let [voters, learners] =
            [&it.voters, &it.learners].map(|ids| ids.iter().map(|id| id.0).collect());
        raft_driver::Members { voters, learners }
    });
    raft_driver::Bounds {
        servers: settings.servers,
        terms: bounds.max_term,
        commands: bounds.proposals,
        crashes: bounds.crashes,
        snapshots: bounds.snapshots,
        reads: bounds.reads,
        transfers: bounds.transfers,
        changes: bounds.changes,
        members: members.collect(),
        check_quorum: settings.stability.check_quorum,
        failing_calls: false,
        recovery: if *recover { Recovery::All } else { Recovery::None },
    }
}
