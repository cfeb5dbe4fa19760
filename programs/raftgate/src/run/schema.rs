//! The published form of `results.json`: `specs/results.schema.json` is made from the types that write
//! the file, and other programs can rely on it. `BLESS=1 cargo test-crate raft-gate schema` writes
//! it again.
//!
//! The schema is that of what this program writes. So every field is there, null where there is nothing
//! to say. The report of a program is described by that program, and is any JSON here. Nothing of this is
//! a part of the program itself.

use boon::{Compiler, Schemas};
use raft_testing::{assert_golden, json, repository};
use schemars::generate::SchemaSettings;
use serde_json::Value;

use super::results::Results;

fn schema() -> Value {
    let generator = SchemaSettings::draft2020_12().for_serialize().into_generator();
    generator.into_root_schema_for::<Results>().to_value()
}

fn validate(value: &Value) -> Vec<String> {
    let (mut schemas, mut compiler) = (Schemas::new(), Compiler::new());
    compiler.add_resource("results.schema.json", schema()).expect("it is the only one");
    let schema = compiler.compile("results.schema.json", &mut schemas).expect("it is a schema");
    let checked = schemas.validate(value, schema);
    checked.err().iter().flat_map(|error| &error.causes).map(ToString::to_string).collect()
}

fn stored() -> Value {
    json(&repository("programs/browser/results.json"))
}

#[test]
fn the_schema_is_current() {
    let text = serde_json::to_string_pretty(&schema()).expect("plain data") + "\n";
    assert_golden("specs/results.schema.json", &text);
}

#[test]
fn results_with_every_part_fit() {
    assert_eq!(validate(&stored()), Vec::<String>::new());
}

#[test]
fn results_of_another_form_do_not_fit() {
    let changes: [&dyn Fn(&mut Value); 5] = [
        &|results| results["schema"] = 2.into(),
        &|results| results["verdict"] = "passed".into(),
        &|results| results["checks"][0]["extra"] = 1.into(),
        &|results| results["checks"] = Value::Null,
        &|results| _ = results.as_object_mut().expect("an object").remove("commit"),
    ];
    for (place, change) in changes.iter().enumerate() {
        let mut results = stored();
        change(&mut results);
        assert_eq!(validate(&results).len(), 1, "change {place}");
    }
}
