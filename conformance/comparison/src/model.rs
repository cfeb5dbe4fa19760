//! The model as a process: the program of `specs/proof/Compare.lean`.

use std::convert::Infallible;
use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use raft_comparison_case::{Answer, Case};
use raft_core::{Variant, VariantDurable, VariantVolatile};

/// The reason why the model gives no answer.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ModelError {
    /// Its program cannot be started, or has ended.
    #[error("no response from the Lean model: {0}")]
    Process(#[from] io::Error),
    /// What it has written is no answer.
    #[error("cannot decode the Lean model's response: {0:?}")]
    Format(#[from] postcard::DeserializerError<postcard::UnexpectedEnd, Infallible>),
    /// The question has no form in postcard.
    #[error("cannot encode a question for the Lean model: {0:?}")]
    Question(#[from] postcard::SerializerError<Infallible, Infallible>),
}

/// A process of the model. It ends with this value.
#[derive(Debug)]
pub struct Model(Child);

impl Model {
    /// Starts the program that `lake build compare` has made in the folder of the proof.
    ///
    /// # Errors
    ///
    /// If there is no such program.
    pub fn start(proof: &Path) -> Result<Model, ModelError> {
        let mut command = Command::new(proof.join(".lake/build/bin/compare"));
        let defaults = [
            postcard::to_vec(&Variant::default())?,
            postcard::to_vec(&VariantDurable::default())?,
            postcard::to_vec(&VariantVolatile::default())?,
        ];
        let list = |bytes: Vec<u8>| bytes.iter().map(u8::to_string).collect::<Vec<_>>().join(",");
        command.env("VARIANT_DEFAULTS", defaults.map(list).join(";"));
        Ok(Model(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?))
    }

    /// Returns the model's answer to a case.
    ///
    /// # Errors
    ///
    /// If the model does not understand the case.
    pub fn answer(&mut self, case: &Case) -> Result<Answer, ModelError> {
        Ok(postcard::from_bytes(&self.exchange(&postcard::to_vec(case)?)?)?)
    }

    /// Sends a frame of cases, and returns that of the answers. The model reads a whole frame before it writes, so
    /// neither side waits for a full pipe.
    pub(crate) fn exchange(&mut self, cases: &[u8]) -> io::Result<Vec<u8>> {
        let Child { stdin: Some(input), stdout: Some(output), .. } = &mut self.0 else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        let mut length = u32::try_from(cases.len()).map_err(io::Error::other)?.to_le_bytes();
        input.write_all(&length)?;
        input.write_all(cases)?;
        output.read_exact(&mut length).map_err(|_| io::Error::other("the process exited"))?;
        let mut answers = vec![0; u32::from_le_bytes(length) as usize];
        output.read_exact(&mut answers)?;
        Ok(answers)
    }
}

impl Drop for Model {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
