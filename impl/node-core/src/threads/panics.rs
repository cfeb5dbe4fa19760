//! Describes panics.

use std::any::Any;
use std::panic::resume_unwind;

/// A panic, and the work during which it has happened.
struct During(Box<dyn Any + Send>, String);

/// Continues a panic. Its report says during `what` it has happened.
pub(crate) fn resume_during(panic: Box<dyn Any + Send>, what: String) -> ! {
    resume_unwind(Box::new(During(panic, what)))
}

/// Describes a panic, with the name of the thread or task and the panic message.
pub fn describe(name: &str, panic: &(dyn Any + Send)) -> String {
    if let Some(During(panic, what)) = panic.downcast_ref() {
        return format!("{} {what}", describe(name, &**panic));
    }
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    format!("{name} panicked ({})", text.unwrap_or("without a message"))
}
