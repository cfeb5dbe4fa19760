//! What the gate cannot see is named, and nothing else is.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::NonZeroU8;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Cause, Command, Old, inspect};

#[track_caller]
fn assert_blind<T: Serialize + DeserializeOwned>(may_invent: bool, expected: &[(Cause, &str)]) {
    let expected = expected.iter().map(|(cause, path)| (*cause, (*path).to_owned())).collect();
    assert_eq!(inspect::<T>(may_invent).1.0, expected);
}

#[derive(Serialize, Deserialize)]
#[serde(try_from = "String")]
struct Sku(String);

impl TryFrom<String> for Sku {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Sku, &'static str> {
        text.starts_with("sku-").then_some(Sku(text)).ok_or("no SKU")
    }
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged<T> {
    Unit,
    Batch {
        all: Vec<Tagged<T>>,
    },
    One {
        inner: T,
    },
    #[serde(other)]
    Unknown,
}

#[test]
fn common_types_have_no_blind_spot() {
    #[derive(Serialize, Deserialize)]
    #[serde(transparent)]
    struct Id(String);
    type Common = (
        Id,
        NonZeroU8,
        char,
        Duration,
        serde_json::Value,
        [u8; 32],
        BTreeMap<u8, f32>,
        Option<bool>,
        (),
    );
    assert_blind::<(IpAddr, Common, Tagged<Common>, Command<Old>)>(true, &[]);
}

#[test]
fn each_pattern_that_hides_names_is_reported_at_its_place() {
    #[derive(Serialize, Deserialize)]
    #[serde(untagged)]
    enum Untagged {
        Number(u8),
        Text(String),
    }
    #[derive(Serialize, Deserialize)]
    #[serde(from = "u8")]
    struct Opcode(u8);
    impl From<u8> for Opcode {
        fn from(code: u8) -> Opcode {
            Opcode(if code < 3 { code } else { 0 })
        }
    }
    #[derive(Deserialize)]
    struct Raw {
        code: String,
    }
    #[derive(Serialize, Deserialize)]
    #[serde(try_from = "Raw")]
    struct Parsed {
        code: Sku,
    }
    impl TryFrom<Raw> for Parsed {
        type Error = &'static str;

        fn try_from(raw: Raw) -> Result<Parsed, &'static str> {
            Ok(Parsed { code: raw.code.try_into()? })
        }
    }
    #[derive(Serialize, Deserialize)]
    enum All {
        Parsed(Parsed),
        Opcode(Opcode),
        Flat {
            #[serde(flatten)]
            op: Old,
        },
        Untagged {
            values: Vec<Untagged>,
        },
        Tuple(Sku, Old),
        Tagged(Tagged<Sku>),
    }
    let expected = [
        (Cause::CustomCode, "::Opcode"),
        (Cause::CustomCode, "::Parsed"),
        (Cause::Flatten, "::Flat"),
        (Cause::FlattenedEnum, "::Flat"),
        (Cause::Untagged, "::Untagged.values[0]"),
        (Cause::CustomCode, "::Tuple[0]"),
        (Cause::NoSample, "::Tuple[0]"),
        (Cause::Other, "::Tagged"),
        (Cause::NotWritten, "::Parsed"),
    ];
    assert_blind::<All>(true, &expected);
}

#[test]
fn if_a_panic_would_abort_the_programs_code_gets_no_invented_value() {
    static WAS_CALLED: AtomicBool = AtomicBool::new(false);
    #[derive(Serialize, Deserialize)]
    #[serde(from = "String")]
    struct Trusting;
    impl From<String> for Trusting {
        fn from(_: String) -> Trusting {
            WAS_CALLED.store(true, Ordering::Relaxed);
            Trusting
        }
    }
    let expected = [(Cause::PanicAborts, "::Ok[1]"), (Cause::PanicAborts, "::Err")];
    assert_blind::<Result<(u8, Trusting, Old), Tagged<Trusting>>>(false, &expected);
    assert!(!WAS_CALLED.load(Ordering::Relaxed));
}
