//! The steps of a run. Numbers are pods.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    // The servers and the network.
    Round(usize),
    FaultyRound(usize, Fault, usize),
    Request(usize),
    LateRequest(usize),
    Deliver,
    Replicate(usize),
    Timeout,
    /// All of the above, without faults, until nothing changes. Only an opening has it.
    Settle,
    // Clients and accidents.
    Write(usize),
    Crash(usize),
    StopAll,
    Isolate(usize),
    /// Every TLS handshake between this pod and another fails. Unlike a partition, that shows that something runs.
    MissRotation(usize),
    /// The IP address behind the name of the first pod has passed to the second.
    Misdirect(usize, usize),
    Heal,
    LoseDisk(usize),
    LoseSeeds,
    /// With fixed ids, a volume is missing, and the server starts on the empty mount point.
    Unmount(usize),
    Damage(usize),
    LoseLog(usize),
    // The procedures of the manual.
    Start(usize),
    Bootstrap(usize),
    DuplicatedBootstrap,
    Add(usize),
    AddServer(usize),
    Remove(usize),
    RemoveDead,
    Move(usize, usize),
    Swap(usize, usize),
    MoveAll,
    ConfirmMove(usize),
    Recover(usize),
    Restore(usize),
    Salvage(usize),
    Import(usize),
    RecoverWithout(usize),
    // Operator errors.
    BootstrapAgain(usize),
    RecoverOnly(usize),
    RestoreOnly(usize),
    SalvageOnly(usize),
    ReuseId(usize),
    Copy(usize, usize),
    Stage,
    RecoverStaging(usize),
    OwnSeed(usize),
    Respell(usize),
}

/// What happens to one inquiry of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fault {
    Lost,
    LateInquiry,
    LateAnswer,
}

/// The kinds of action whose number a configuration bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    Write,
    Crash,
    StopAll,
    NetworkFault,
    MissRotation,
    Misdirect,
    LoseDisk,
    LoseSeeds,
    Unmount,
    Damage,
    LoseLog,
    BootstrapAgain,
    DuplicatedBootstrap,
    Resize,
    Move,
    MoveAll,
    Recover,
    Import,
    RecoverWithout,
    RecoverOnly,
    RestoreOnly,
    SalvageOnly,
    ReuseId,
    Copy,
    Stage,
    RecoverStaging,
    OwnSeed,
    Respell,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Write => "write",
            Kind::Crash => "crash",
            Kind::StopAll => "stop of all",
            Kind::NetworkFault => "network fault",
            Kind::MissRotation => "missed rotation of the authority",
            Kind::Misdirect => "reused IP address",
            Kind::LoseDisk => "lost disk",
            Kind::LoseSeeds => "loss of all seeds",
            Kind::Unmount => "missing volume",
            Kind::BootstrapAgain => "careless bootstrap",
            Kind::DuplicatedBootstrap => "bootstrap request with a late duplicate",
            Kind::Damage => "damaged log",
            Kind::LoseLog => "lost log",
            Kind::SalvageOnly => "careless salvage",
            Kind::ReuseId => "empty disk with a used id",
            Kind::Resize => "added or removed server",
            Kind::Move => "moved or swapped disk",
            Kind::MoveAll => "move of all",
            Kind::Recover => "recovery or restore",
            Kind::Import => "import",
            Kind::RecoverWithout => "recovery without a poison command",
            Kind::RecoverOnly => "careless recovery",
            Kind::RestoreOnly => "careless restore",
            Kind::Copy => "copied disk",
            Kind::Stage => "staging copy",
            Kind::RecoverStaging => "recovery in staging",
            Kind::OwnSeed => "wrong seed list",
            Kind::Respell => "respelt address",
        }
    }
}

impl Action {
    /// Returns every action on this many pods, whether it is possible or not.
    #[rustfmt::skip]
    pub fn all(pods: usize) -> impl Iterator<Item = Action> {
        use Action as A;
        let global = [
            A::Deliver, A::StopAll, A::Heal, A::LoseSeeds, A::DuplicatedBootstrap, A::RemoveDead, A::MoveAll,
            A::Stage, A::Timeout, A::Settle,
        ];
        let at_one = [
            A::Round, A::Request, A::LateRequest, A::Replicate, A::Write, A::Crash, A::Isolate, A::LoseDisk, A::Start,
            A::Add, A::Remove, A::ConfirmMove, A::Recover, A::Restore, A::RecoverOnly, A::RestoreOnly, A::RecoverStaging,
            A::OwnSeed, A::Respell, A::Damage, A::Salvage, A::Import, A::RecoverWithout, A::LoseLog, A::SalvageOnly,
            A::ReuseId, A::AddServer, A::Bootstrap, A::BootstrapAgain, A::Unmount, A::MissRotation,
        ];
        let at_two = |(one, other)| {
            let faults = [Fault::Lost, Fault::LateInquiry, Fault::LateAnswer].map(|it| A::FaultyRound(one, it, other));
            [A::Move, A::Swap, A::Copy, A::Misdirect].map(|it| it(one, other)).into_iter().chain(faults)
        };
        let pairs = itertools::iproduct!(0..pods, 0..pods).filter(|(one, other)| one != other);
        (0..pods).flat_map(move |pod| at_one.map(|it| it(pod))).chain(global).chain(pairs.flat_map(at_two))
    }

    /// Returns none for an action that can occur any number of times.
    pub fn kind(self) -> Option<Kind> {
        Some(match self {
            Action::Write(_) => Kind::Write,
            Action::Crash(_) => Kind::Crash,
            Action::StopAll => Kind::StopAll,
            Action::FaultyRound(..) | Action::LateRequest(_) | Action::Isolate(_) => {
                Kind::NetworkFault
            }
            Action::MissRotation(_) => Kind::MissRotation,
            Action::Misdirect(..) => Kind::Misdirect,
            Action::LoseDisk(_) => Kind::LoseDisk,
            Action::LoseSeeds => Kind::LoseSeeds,
            Action::Unmount(_) => Kind::Unmount,
            Action::BootstrapAgain(_) => Kind::BootstrapAgain,
            Action::DuplicatedBootstrap => Kind::DuplicatedBootstrap,
            Action::Add(_) | Action::Remove(_) => Kind::Resize,
            Action::Move(..) | Action::Swap(..) => Kind::Move,
            Action::MoveAll => Kind::MoveAll,
            Action::Recover(_) | Action::Restore(_) | Action::Salvage(_) => Kind::Recover,
            Action::Import(_) => Kind::Import,
            Action::RecoverWithout(_) => Kind::RecoverWithout,
            Action::Damage(_) => Kind::Damage,
            Action::RecoverOnly(_) => Kind::RecoverOnly,
            Action::RestoreOnly(_) => Kind::RestoreOnly,
            Action::Copy(..) => Kind::Copy,
            Action::LoseLog(_) => Kind::LoseLog,
            Action::SalvageOnly(_) => Kind::SalvageOnly,
            Action::ReuseId(_) => Kind::ReuseId,
            Action::Stage => Kind::Stage,
            Action::RecoverStaging(_) => Kind::RecoverStaging,
            Action::OwnSeed(_) => Kind::OwnSeed,
            Action::Respell(_) => Kind::Respell,
            _ => return None,
        })
    }
}

impl fmt::Display for Action {
    #[rustfmt::skip]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Action::Round(pod) => write!(f, "(pod {pod} asks its seeds and peers)"),
            Action::FaultyRound(pod, fault, to) => {
                let (message, fate) = match fault {
                    Fault::Lost => ("inquiry to", "lost"),
                    Fault::LateInquiry => ("inquiry to", "delayed"),
                    Fault::LateAnswer => ("answer from", "delayed"),
                };
                write!(f, "(pod {pod} asks its seeds and peers; the {message} pod {to} is {fate})")
            }
            Action::Request(pod) => write!(f, "(pod {pod} has its next membership change committed)"),
            Action::LateRequest(pod) => write!(f, "(pod {pod} requests a membership change, which is delayed)"),
            Action::Deliver => write!(f, "(the delayed message arrives)"),
            Action::Replicate(pod) => write!(f, "(pod {pod} leads, and replicates its log)"),
            Action::Timeout => write!(f, "(the servers notice that their leader is gone)"),
            Action::Settle => write!(f, "(the servers take their steps until nothing changes)"),
            Action::Write(pod) => write!(f, "Write at pod {pod}, and get an acknowledgement."),
            Action::Crash(pod) => write!(f, "Kill pod {pod}."),
            Action::StopAll => write!(f, "Stop all pods."),
            Action::Isolate(pod) => write!(f, "Cut pod {pod} off the network."),
            Action::MissRotation(pod) => write!(f, "Replace the certificate authority, except at pod {pod}."),
            Action::Misdirect(pod, to) => write!(f, "Let the address of pod {pod} lead to pod {to}."),
            Action::Heal => write!(f, "Repair the network."),
            Action::LoseDisk(pod) => write!(f, "Stop pod {pod}, and wipe its disk."),
            Action::LoseSeeds => write!(f, "Stop all seeds, and wipe their disks."),
            Action::Damage(pod) => write!(f, "Stop pod {pod}, and damage its log."),
            Action::LoseLog(pod) => write!(f, "Stop pod {pod}, and delete its log. A snapshot remains."),
            Action::Salvage(pod) => write!(f, "Stop all pods, salvage pod {pod}, and wipe the others."),
            Action::Start(pod) => write!(f, "Start pod {pod}."),
            Action::Unmount(pod) => write!(f, "Stop pod {pod}, and take its volume away."),
            Action::Bootstrap(pod) => write!(f, "Request a bootstrap at pod {pod}."),
            Action::BootstrapAgain(pod) => write!(f, "Request another bootstrap at pod {pod}."),
            Action::DuplicatedBootstrap => write!(f, "Request a bootstrap. A duplicate is delayed."),
            Action::Add(pod) => write!(f, "Create pod {pod} with an empty disk."),
            Action::AddServer(pod) => write!(f, "Call add_server for pod {pod} at a member."),
            Action::Remove(pod) => write!(f, "Remove pod {pod} from the cluster, and delete it."),
            Action::RemoveDead => write!(f, "Remove the members whose disks are lost."),
            Action::Move(from, to) => write!(f, "Delete pod {from}, and give its disk to a new pod {to}."),
            Action::Swap(one, other) => write!(f, "Stop pods {one} and {other}, and swap their disks."),
            Action::MoveAll => write!(f, "Delete all pods, and give their disks to new pods with new seeds."),
            Action::ConfirmMove(pod) => write!(f, "Stop pod {pod}, and confirm that it has moved."),
            Action::Recover(pod) => write!(f, "Stop all pods, recover pod {pod}, and wipe the others."),
            Action::Restore(pod) => write!(f, "Stop and wipe all pods, and restore a backup at pod {pod}."),
            Action::Import(pod) => write!(f, "Stop and wipe all pods, and import a state at pod {pod}."),
            Action::RecoverWithout(pod) => write!(f, "Commit a poison command, recover pod {pod} without it, and wipe the others."),
            Action::RecoverOnly(pod) => write!(f, "Stop and recover pod {pod}. Leave the others as they are."),
            Action::RestoreOnly(pod) => write!(f, "Stop and wipe pod {pod}, and restore a backup there."),
            Action::SalvageOnly(pod) => write!(f, "Stop and salvage pod {pod}. Leave the others as they are."),
            Action::ReuseId(pod) => write!(f, "Give pod {pod} an empty disk, and initialize it with its old id."),
            Action::Copy(from, to) => write!(f, "Copy the disk of pod {from} to a new pod {to}."),
            Action::Stage => write!(f, "Copy all disks to new pods with their own seeds, for staging."),
            Action::RecoverStaging(pod) => write!(f, "Stop and recover the staging pod {pod}."),
            Action::OwnSeed(pod) => write!(f, "Stop and wipe pod {pod}, and make it its own only seed."),
            Action::Respell(pod) => write!(f, "Stop and wipe pod {pod}, and spell its address differently."),
        }
    }
}
