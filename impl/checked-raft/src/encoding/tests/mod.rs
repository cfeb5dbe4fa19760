//! Properties of generated values, and the values that are hard to store or to compare.

mod comparison;
mod exact;
mod generated;
mod normalised;
mod refusals;
mod schemas;
mod streams;

use std::fmt::Debug;

use serde::{Deserialize, Serialize};

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged<T> {
    Set { value: T },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Either<A, B> {
    First(A),
    Second(B),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Field<T> {
    value: T,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Flat<T> {
    #[serde(flatten)]
    rest: Field<T>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Newtype<T>(T);

/// Returns what `apply` gets for a command, or why `submit` refuses it.
fn applied<T: Serialize + DeserializeOwned>(command: T) -> Result<T, CallError> {
    encode_command(command).map(|bytes| decode(bytes.as_slice()).expect("it has passed its trial"))
}
