//! The comparison of exported transitions with the specification, by `Steps.tla`.

use raft_checker::control::Control;

use crate::error::Error;
use crate::export::Module;
use crate::step_mismatch::StepMismatch;
use crate::tlc::Tlc;
use crate::tlc_output::Transcript;

/// The most differences that are shown. One cause can have a hundred kinds of effects.
const MAX_EXAMPLES: usize = 10;

/// The result of comparing some modules.
#[derive(Debug, Default)]
pub struct Comparison {
    /// The transitions that TLC has compared.
    pub compared: u64,
    /// Those to which the specification has another answer.
    pub different: u64,
    /// The first ones of different kinds: of role, type of input, and fields that differ.
    pub examples: Vec<StepMismatch>,
}

impl Comparison {
    /// Lets TLC compare one more module.
    ///
    /// # Errors
    ///
    /// If TLC does not compare all of its transitions.
    pub fn add(&mut self, tlc: &Tlc, module: &Module, control: &Control) -> Result<(), Error> {
        let printed = tlc.run("Steps", &[("Exported.tla", &module.text)], control)?;
        self.read(Transcript(&printed), module.transitions)
    }

    fn read(&mut self, transcript: Transcript<'_>, exported: u64) -> Result<(), Error> {
        for value in transcript.printed("difference")? {
            let example = StepMismatch::read(&value).ok_or_else(|| {
                Error::Unreadable(format!("{value} is not a valid `difference` record"))
            })?;
            let is_new = self.examples.iter().all(|known| known.kind() != example.kind());
            if is_new && self.examples.len() < MAX_EXAMPLES {
                self.examples.push(example);
            }
        }
        transcript.completed()?;
        let rows = transcript.printed("compared")?;
        let sum = |field| rows.iter().map(|row| row.number(field)).sum::<Option<u64>>();
        let Some(different) = sum("different").filter(|_| sum("all") == Some(exported)) else {
            return Err(Error::Unreadable(format!(
                "the totals do not match the {exported} exported transitions"
            )));
        };
        self.compared += exported;
        self.different += different;
        Ok(())
    }
}
