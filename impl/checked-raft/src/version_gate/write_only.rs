//! Finds what a command type writes and does not read.
//!
//! `Deserialize` knows nothing of a `skip_deserializing` field, of the tag of a struct, or of what `into`, `serialize_with` or
//! a hand-written `Serialize` adds. Yet a program without that part stops at it. So a sample command is written for each place in
//! the type, and whatever the schema does not list is added to it.

use super::blind_spot::Cause;
use super::derive::Derived;
use super::inspector::Inspector;

pub(super) fn add_write_only_parts(derived: &mut Derived, inspector: &Inspector) {
    // A scalar matters only if a part is written on a condition, such as that an option is set. So scalars get the work that is left.
    derived.places.sort_by_key(|(_, is_scalar)| *is_scalar);
    let mut unwritten = None;
    for (place, is_scalar) in &derived.places {
        let sample =
            (!inspector.is_running_low()).then(|| inspector.present_sample(place)).flatten();
        match sample.and_then(|it| inspector.written_command(place, it)) {
            Some(written) => derived.schema.add_write_only_parts(&written),
            None if *is_scalar => {}
            None => unwritten = unwritten.or(Some(place)),
        }
    }
    // One cause usually hides many places.
    derived.blind_spots.0.extend(unwritten.map(|place| (Cause::NotWritten, place.to_string())));
}
