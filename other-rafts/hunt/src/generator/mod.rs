mod budget;
pub(crate) mod fault_rates;
pub(crate) mod faults;
pub(crate) mod host_faults;
pub(crate) mod run;
pub(crate) mod scenarios;
pub(crate) mod scheduler;
pub(crate) mod step_faults;
pub(crate) mod walk;
