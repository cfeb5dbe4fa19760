//! The store of the test service, in memory.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::marker::PhantomData;

use checked_raft::{Import, InMemory, Index, StateWithContext};
use serde::{Deserialize, Serialize, Serializer};

use super::command::{Command, Context, Receipt, Store, Value, Version};
use crate::protocol::UNENCODABLE_KEY;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Map<V> {
    #[serde(serialize_with = "unless_unencodable")]
    values: BTreeMap<String, Value>,
    #[serde(skip)]
    version: PhantomData<V>,
}

fn unless_unencodable<S: Serializer>(
    values: &BTreeMap<String, Value>,
    out: S,
) -> Result<S::Ok, S::Error> {
    if values.contains_key(UNENCODABLE_KEY) {
        return Err(serde::ser::Error::custom("a value cannot be encoded"));
    }
    values.serialize(out)
}

impl<V: Version> StateWithContext for Map<V> {
    type Context = Context;
    type Command = Command<V>;
    type Answer = Receipt;
    type Query = String;
    type Reply = Option<Value>;

    fn new(_: &Context) -> Self {
        Map { values: BTreeMap::new(), version: PhantomData }
    }

    fn apply(&mut self, context: &Context, index: Index, command: Command<V>) -> Receipt {
        let Ok(receipt) = command.apply::<Infallible>(context, index, |key, value| match value {
            Some(value) => Ok(self.values.insert(key.to_owned(), value)),
            None => Ok(self.values.remove(key)),
        });
        receipt
    }

    fn frees_space(command: &Command<V>) -> bool {
        command.frees_space()
    }

    fn query(&self, _: &Context, key: String) -> Option<Value> {
        self.values.get(&key).cloned()
    }

    /// Offers a copy half of the time, so that both ways to take a snapshot are used.
    fn frozen_view(&self) -> Option<Self> {
        rand::random::<bool>().then(|| Map { values: self.values.clone(), version: PhantomData })
    }
}

impl<V: Version> Store<V> for InMemory<Map<V>> {
    fn import(values: Vec<(String, Value)>) -> Import<Self> {
        Map { values: values.into_iter().collect(), version: PhantomData }.into()
    }
}
