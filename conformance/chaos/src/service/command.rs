//! The commands of the test service in each version, and their effect on a key.

use std::fmt::Debug;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use checked_raft::{Import, Index, OpenWith};
use raft_linearizability::{Answer, Operation};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::protocol::{CANARY_KEY, DIVERGED_VALUE, POISON_KEY};

/// A key-value store, in memory or on disk.
pub(super) trait Store<V>:
    OpenWith<
        Context = Context,
        Command = Command<V>,
        Answer = Receipt,
        Query = String,
        Reply = Option<Value>,
    > + Sized
{
    fn import(values: Vec<(String, Value)>) -> Import<Self>;
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Value {
    pub(super) text: String,
    /// The index of the last change.
    pub(super) version: u64,
}

#[derive(Clone)]
pub(super) struct Context {
    pub(super) own_database: Option<std::path::PathBuf>,
    pub(super) poison_fixed_through: Index,
    pub(super) diverges: Arc<AtomicBool>,
    pub(super) leader_task: Arc<Mutex<Option<(u64, u64)>>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Command<V> {
    Write { key: String, operation: Operation },
    Padding(String),
    Versioned(V),
}

/// An answer that identifies its command.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Receipt {
    pub(super) command: String,
    pub(super) index: Index,
    pub(super) answer: Answer,
}

impl<V: Version> Command<V> {
    pub(super) fn name(&self) -> String {
        match self {
            Command::Write { key, operation } => format!("{key}: {operation}"),
            Command::Padding(text) => format!("{} bytes", text.len()),
            Command::Versioned(command) => format!("{command:?}"),
        }
    }

    pub(super) fn frees_space(&self) -> bool {
        matches!(self, Command::Write { operation: Operation::Delete, .. })
    }

    /// Applies the command to a store, in which `replace` sets or removes a key and returns its former value.
    pub(super) fn apply<E>(
        self,
        context: &Context,
        index: Index,
        mut replace: impl FnMut(&str, Option<Value>) -> Result<Option<Value>, E>,
    ) -> Result<Receipt, E> {
        if context.diverges.swap(false, Ordering::Relaxed) {
            let right = replace(CANARY_KEY, None)?;
            replace(CANARY_KEY, right.map(|it| Value { text: DIVERGED_VALUE.to_owned(), ..it }))?;
        }
        let mut receipt = Receipt { command: self.name(), index, answer: Answer::Missing };
        if let Command::Write { key, operation } = self {
            assert!(key != POISON_KEY || index <= context.poison_fixed_through, "a poison command");
            let mut value = replace(&key, None)?;
            receipt.answer = perform(&operation, &mut value, index);
            replace(&key, value)?;
        }
        Ok(receipt)
    }
}

pub(super) fn found(value: Option<&Value>) -> Answer {
    value.map_or(Answer::Missing, |it| Answer::Found {
        value: it.text.as_str().into(),
        version: it.version,
    })
}

fn perform(operation: &Operation, stored: &mut Option<Value>, Index(version): Index) -> Answer {
    let present = stored.as_ref().map(|it| it.version);
    let (start, end) = match operation {
        Operation::Get => return found(stored.as_ref()),
        Operation::Delete => return Answer::Deleted { existed: stored.take().is_some() },
        Operation::CompareAndSet { expected, .. } if *expected != present => {
            return Answer::Conflict { present };
        }
        Operation::Put { value } | Operation::CompareAndSet { value, .. } => (None, value),
        Operation::Append { suffix } => (stored.take(), suffix),
    };
    let text = start.map_or_default(|it| it.text) + &*String::from_utf8_lossy(end);
    let length = text.len() as u64;
    *stored = Some(Value { text, version });
    Answer::Written { version, length }
}

/// The part of the command type in which the versions of the program differ.
pub(super) trait Version:
    Debug + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// Returns the commands that the old version does not know.
    fn additions() -> Vec<Self>;
}

/// Defines a version whose types have these further variants and fields, in the styles that serde offers.
macro_rules! version {
    ($name:ident, [$($variant:ident)?], [$($field:ident)?], [$($unused:ident)?]) => {
        pub(super) mod $name {
            use serde::{Deserialize, Serialize};

            #[derive(Debug, Serialize, Deserialize)]
            pub(crate) enum Styles {
                Nested(Vec<Option<Plain>>),
                Fields(Fields),
                Tagged(Tagged),
                BesideFlatten(BesideFlatten),
                BesideUntagged(BesideUntagged),
                $($variant,)?
                $($unused)?
            }

            #[derive(Debug, Serialize, Deserialize)]
            pub(crate) enum Plain { Known, $($variant)? }

            #[derive(Debug, Default, Serialize, Deserialize)]
            pub(crate) struct Fields {
                pub(super) known: u8,
                $(#[serde(default, skip_serializing_if = "Option::is_none")] pub(super) $field: Option<u8>)?
            }

            #[derive(Debug, Serialize, Deserialize)]
            #[serde(tag = "type")]
            pub(crate) enum Tagged { Known, $($variant,)? #[serde(other)] Other }

            #[derive(Debug, Serialize, Deserialize)]
            pub(crate) struct BesideFlatten {
                #[serde(flatten)]
                pub(super) fields: Fields,
                pub(super) plain: Plain,
            }

            #[derive(Debug, Serialize, Deserialize)]
            pub(crate) enum BesideUntagged { Known, $($variant,)? #[serde(untagged)] Other(String) }
        }
    };
}

version!(old, [], [], []);
version!(new, [Added], [added], []);
version!(newer, [Added], [added], [Unused]);

impl Version for old::Styles {
    fn additions() -> Vec<Self> {
        Vec::new()
    }
}

impl Version for new::Styles {
    fn additions() -> Vec<Self> {
        use new::{BesideFlatten, BesideUntagged, Fields, Plain, Tagged};
        vec![
            Self::Added,
            Self::Nested(vec![None, Some(Plain::Added)]),
            Self::Fields(Fields { known: 1, added: Some(1) }),
            Self::Tagged(Tagged::Added),
            Self::BesideFlatten(BesideFlatten { fields: Fields::default(), plain: Plain::Added }),
            Self::BesideUntagged(BesideUntagged::Added),
        ]
    }
}

impl Version for newer::Styles {
    fn additions() -> Vec<Self> {
        let bytes = checked_raft::encode(&new::Styles::additions());
        bytes
            .and_then(|it| checked_raft::decode(it.as_slice()))
            .expect("this version only adds a variant")
    }
}
