//! Every kind of change, within every kind of container. The old program's decoder says what is right.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::num::NonZeroU32;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Announced, announce, inspect, objection};
use crate::encoding::{decode, encode};

macro_rules! types {
    ($($item:item)*) => {$(
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        $item
    )*};
}

/// Defines a version of the command type. `$new` is the condition for the additions.
macro_rules! version {
    ($name:ident, $new:tt) => {
        mod $name {
            use super::{BTreeMap, Deserialize, Serialize};

            types! {
                pub(super) enum Op { #[cfg($new)] Added, Known }
                pub(super) enum Open { Known, Full(Op), #[cfg($new)] Added, #[serde(other)] Unknown }
                pub(super) struct Fields {
                    #[serde(default, skip_serializing_if = "Option::is_none")] rare: Option<Op>,
                    #[cfg($new)] #[serde(default, skip_serializing_if = "Option::is_none")] added: Option<u8>,
                }
                #[serde(tag = "t", rename_all = "snake_case")]
                pub(super) enum Tagged { Known, Full { op: Op }, Fields(Fields), #[cfg($new)] Added, #[serde(other)] Unknown }
                #[serde(tag = "t", content = "c")]
                pub(super) enum Adjacent { Known, Numbers(u8, u8), Pair(u8, Op), Full { op: Op }, #[cfg($new)] Added }
                pub(super) enum Fallback { Known, #[cfg($new)] Added, #[serde(untagged)] Text(String) }
                #[serde(untagged)]
                pub(super) enum Untagged { Number(u8), List(Vec<Untagged>), Full { op: Op }, #[cfg($new)] Flag(bool), #[cfg($new)] Added { added: u8 } }
                pub(super) struct Flat { id: u8, #[serde(flatten)] op: Tagged }
                pub(super) struct FlatAdjacent { id: u8, #[serde(flatten)] op: Adjacent }
                pub(super) struct Extras { op: Option<Op>, #[serde(flatten)] rest: BTreeMap<String, Op> }
                #[serde(deny_unknown_fields)]
                pub(super) struct Strict { op: Op }
                pub(super) enum Change {
                    Op(Op), Open(Open), Fields(Fields), Tagged(Tagged), Adjacent(Adjacent), Fallback(Fallback),
                    Untagged(Untagged), Flat(Flat), FlatAdjacent(FlatAdjacent), Extras(Extras), Strict(Strict),
                }
            }
        }
    };
}

version!(old, false);
version!(new, true);

fn changes() -> Vec<new::Change> {
    let with_each_name = ["Known", "Added"].into_iter().flat_map(|op| {
        [
            json!({ "Op": op }),
            json!({ "Open": op }),
            json!({ "Open": { "Full": op } }),
            json!({ "Fields": { "rare": op } }),
            json!({ "Tagged": { "t": op.to_lowercase() } }),
            json!({ "Tagged": { "t": "full", "op": op } }),
            json!({ "Tagged": { "t": "fields", "rare": op } }),
            json!({ "Adjacent": { "t": op } }),
            json!({ "Adjacent": { "t": "Pair", "c": [1, op] } }),
            json!({ "Adjacent": { "t": "Full", "c": { "op": op } } }),
            json!({ "Fallback": op }),
            json!({ "Untagged": [1, [{ "op": op }]] }),
            json!({ "Flat": { "id": 1, "t": op.to_lowercase() } }),
            json!({ "Flat": { "id": 1, "t": "full", "op": op } }),
            json!({ "FlatAdjacent": { "id": 1, "t": "Pair", "c": [1, op] } }),
            json!({ "Extras": { "op": op } }),
            json!({ "Extras": { "any": op } }),
            json!({ "Strict": { "op": op } }),
        ]
    });
    let others = [
        json!({ "Open": "Unknown" }),
        json!({ "Fields": {} }),
        json!({ "Fields": { "added": 1 } }),
        json!({ "Tagged": { "t": "unknown" } }),
        json!({ "Tagged": { "t": "fields", "added": 1 } }),
        json!({ "Fallback": "any text" }),
        json!({ "Untagged": 1 }),
        json!({ "Untagged": true }),
        json!({ "Untagged": { "added": 1 } }),
    ];
    with_each_name.chain(others).map(|it| serde_json::from_value(it).unwrap()).collect()
}

types! {
    pub(super) struct Holder<T> { id: NonZeroU32, inner: T }
    pub(super) struct Flattened<T> { #[serde(flatten)] all: T }
    #[serde(tag = "kind")]
    pub(super) enum Tree<T> { Branch { children: Vec<Tree<T>> }, Leaf { inner: Holder<Holder<T>> }, Pair { pair: (NonZeroU32, T) } }
    #[serde(untagged)]
    pub(super) enum Either<T> { Number(u8), Holder(Holder<T>), Text(String) }
    pub(super) enum Within<T: Ord> {
        Plain(T),
        BehindValidated(NonZeroU32, std::net::SocketAddr, T),
        Key(BTreeMap<T, u8>),
        Value(BTreeMap<NonZeroU32, T>),
        BesideFlatten { #[serde(flatten)] meta: Holder<u8>, op: Option<T> },
        Flattened(Flattened<Flattened<Holder<T>>>),
        Tree(Tree<T>),
        Untagged(Either<T>),
    }
}

pub(super) fn everywhere<T: Clone + Ord>(value: &T) -> Vec<Within<T>> {
    let (id, it) = (NonZeroU32::MIN, || value.clone());
    let leaf = Tree::Leaf { inner: Holder { id, inner: Holder { id, inner: it() } } };
    vec![
        Within::Plain(it()),
        Within::BehindValidated(id, ([127, 0, 0, 1], 1).into(), it()),
        Within::Key([(it(), 1)].into()),
        Within::Value([(id, it())].into()),
        Within::BesideFlatten { meta: Holder { id, inner: 1 }, op: Some(it()) },
        Within::Flattened(Flattened { all: Flattened { all: Holder { id, inner: it() } } }),
        Within::Tree((0..12).fold(leaf, |child, _| Tree::Branch { children: vec![child] })),
        Within::Tree(Tree::Pair { pair: (id, it()) }),
        Within::Untagged(Either::Holder(Holder { id, inner: it() })),
    ]
}

/// Returns the number of rejected commands.
fn compare_with_decoder<Old, New>(commands: &[New]) -> usize
where
    Old: Debug + Serialize + DeserializeOwned,
    New: Debug + Serialize + DeserializeOwned,
{
    let (old, new) = (inspect::<Old>(true).0, inspect::<New>(true).0);
    let (mut wrong, mut rejected) = (Vec::new(), 0);
    for command in commands {
        let meaning = format!("{command:?}").replace(", added: None", "");
        let read = decode::<Old>(encode(command).unwrap().as_slice());
        let lacks = objection(&old, &new, command);
        if lacks.is_some() == read.is_ok_and(|it| format!("{it:?}") == meaning) {
            wrong.push(format!("{lacks:?} for {meaning}"));
        }
        rejected += usize::from(lacks.is_some());
        assert_eq!(objection(&new, &new, command), None, "{meaning}");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    rejected
}

#[test]
fn exactly_the_commands_that_the_old_program_would_refuse_or_misread_are_rejected() {
    let commands: Vec<_> = changes().iter().flat_map(everywhere).collect();
    assert_eq!(compare_with_decoder::<Within<old::Change>, _>(&commands), 22 * 9);
}

#[test]
fn text_for_a_fallback_does_not_excuse_a_new_variant_beside_it() {
    let text = || new::Fallback::Text("text".to_owned());
    let commands = [vec![text(), new::Fallback::Known], vec![text(), new::Fallback::Added]];
    assert_eq!(compare_with_decoder::<Vec<old::Fallback>, _>(&commands), 1);
}

#[test]
fn a_new_fallback_is_a_new_variant() {
    let commands = [new::Fallback::Known, new::Fallback::Text("text".to_owned())];
    assert_eq!(compare_with_decoder::<old::Op, _>(&commands), 1);
}

#[test]
fn builds_of_one_program_with_different_panic_strategies_reject_nothing() {
    for may_invent in [false, true] {
        let [own, other] = [may_invent, !may_invent].map(|it| {
            Announced::decode(announce::<new::Change>(10_000, it).0.as_slice(), may_invent).schema
        });
        for command in changes() {
            assert_eq!(objection(&other, &own, &command), None, "{command:?}");
        }
    }
}
