//! The choices from which states and inputs are made.
//!
//! `states.rs` and `inputs.rs` ask for one number after the other. The same code then makes all cases, or a random
//! one, or shows that it makes a given one: only the answers differ.

use raft_core::{Entry, Input, Node, NodeId};

/// The case that the answers lead to.
pub(crate) struct Example<'e> {
    pub(crate) node: &'e Node,
    pub(crate) log: &'e [Entry],
    /// None for a restart.
    pub(crate) input: Option<&'e Input>,
    pub(crate) offered: &'e [Entry],
    /// Its names of n1, n2 and so on.
    pub(crate) names: Vec<NodeId>,
}

/// All sequences of answers, one after the other. The last answer changes fastest.
#[derive(Default)]
pub(crate) struct Odometer {
    /// The present sequence: each answer, and the highest that it can have.
    digits: Vec<(u64, u64)>,
    asked: usize,
    is_finished: bool,
}

impl Odometer {
    /// Calls `make` with the next sequence of answers. Returns none after the last.
    pub(crate) fn turn<T>(&mut self, make: impl FnOnce(&mut Choices<'_>) -> T) -> Option<T> {
        if self.is_finished {
            return None;
        }
        self.asked = 0;
        let result = make(&mut Choices::All(self));
        while self.digits.pop_if(|(value, highest)| value == highest).is_some() {}
        match self.digits.last_mut() {
            Some((value, _)) => *value += 1,
            None => self.is_finished = true,
        }
        Some(result)
    }

    fn answer(&mut self, lowest: u64, highest: u64) -> u64 {
        if self.asked == self.digits.len() {
            self.digits.push((lowest, highest));
        }
        self.asked += 1;
        self.digits[self.asked - 1].0
    }
}

/// The source of the answers.
pub(crate) enum Choices<'c> {
    /// One of all sequences of answers.
    All(&'c mut Odometer),
    /// Any numbers, which are cut to the range.
    Drawn(&'c mut dyn FnMut() -> u64),
    /// The answers that make an example.
    Like(&'c Example<'c>),
    /// Earlier [answers](Choices::answers), with other names for n1, n2 and so on.
    Renamed(&'c mut dyn Iterator<Item = u64>, &'c [NodeId]),
}

impl Choices<'_> {
    /// Calls `make` with every sequence of answers, as long as it returns true.
    pub(crate) fn each(mut make: impl FnMut(&mut Choices<'_>) -> bool) {
        let mut odometer = Odometer::default();
        while odometer.turn(&mut make) == Some(true) {}
    }

    /// Returns the answers so far, if this is one of all sequences.
    pub(crate) fn answers(&self) -> impl Iterator<Item = u64> {
        let digits = if let Choices::All(odometer) = self {
            &odometer.digits[..odometer.asked]
        } else {
            &[]
        };
        digits.iter().map(|(value, _)| *value)
    }

    /// Chooses a number from `lowest` to `highest`. Returns none if there is none, or if the example has another.
    #[inline]
    pub(crate) fn number(
        &mut self,
        lowest: u64,
        highest: u64,
        of: impl FnOnce(&Example<'_>) -> Option<u64>,
    ) -> Option<u64> {
        match self {
            Choices::Like(example) => of(example).filter(|it| (lowest..=highest).contains(it)),
            _ if lowest >= highest => (lowest == highest).then_some(lowest),
            Choices::All(odometer) => Some(odometer.answer(lowest, highest)),
            Choices::Renamed(answers, _) => answers.next(),
            Choices::Drawn(draw) => Some(lowest + draw() % (highest - lowest + 1)),
        }
    }

    /// Chooses no or, if that is allowed, yes.
    #[inline]
    pub(crate) fn flag(&mut self, allowed: bool, of: impl FnOnce(&Example<'_>) -> bool) -> bool {
        self.number(0, u64::from(allowed), |example| Some(u64::from(of(example)))) == Some(1)
    }

    /// Chooses one of the alternatives that are allowed.
    pub(crate) fn one_of<T: Copy + PartialEq>(
        &mut self,
        alternatives: &[(T, bool)],
        of: impl FnOnce(&Example<'_>) -> T,
    ) -> Option<T> {
        let allowed = || alternatives.iter().filter(|it| it.1).map(|it| it.0);
        let place = |example: &Example<'_>| {
            let wanted = of(example);
            allowed().position(|it| it == wanted).map(|place| place as u64 + 1)
        };
        let chosen = self.number(1, allowed().count() as u64, place)?;
        allowed().nth(usize::try_from(chosen - 1).ok()?)
    }

    /// Chooses nobody, or one of the servers from number `first` to number `last`.
    pub(crate) fn server(
        &mut self,
        first: u64,
        last: u64,
        of: impl FnOnce(&Example<'_>) -> Option<NodeId>,
    ) -> Option<NodeId> {
        let number = |example: &Example<'_>| {
            let id = of(example)?;
            example.names.iter().position(|name| *name == id).map(|place| place as u64 + 1)
        };
        let nobody = first - 1;
        let chosen = self.number(nobody, last.max(nobody), number)?;
        (chosen > nobody).then(|| self.name(chosen))
    }

    /// Returns the id of the server with a number. Server 1 takes the step, and server 2 has sent the message.
    pub(crate) fn name(&self, number: u64) -> NodeId {
        let names = match self {
            Choices::Like(example) => &example.names[..],
            Choices::Renamed(_, names) => names,
            Choices::All(_) | Choices::Drawn(_) => &[],
        };
        let name = usize::try_from(number - 1).ok().and_then(|place| names.get(place));
        name.copied().unwrap_or(NodeId(number))
    }

    /// Returns a value that raft-core only carries, such as a command: `usual` stands for any.
    pub(crate) fn opaque<T>(
        &self,
        usual: impl FnOnce() -> T,
        of: impl FnOnce(&Example<'_>) -> Option<T>,
    ) -> T {
        if let Choices::Like(example) = self { of(example) } else { None }.unwrap_or_else(usual)
    }
}
