pub(crate) mod pairs;
pub(crate) mod reach;
pub(crate) mod states;
pub(crate) mod transitions;
