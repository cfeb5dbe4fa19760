//! A run in Mermaid's language.

use std::fmt::Write as _;

use raft_cli::text::printable_line;

use crate::properties::Property;
use crate::story::{Fate, Message, Story};

/// Returns the run as a Mermaid sequence diagram. Lost messages end in a cross. Notes say when a
/// server is down, which step breaks a property, and which earlier step that contradicts.
pub fn mermaid(run: impl Into<Story>) -> String {
    let story = &run.into();
    let mut out = "sequenceDiagram\n".to_owned();
    for server in &story.start {
        let _ = writeln!(out, "    participant {}", server.id);
    }
    let mut down_since = vec![None; story.start.len()];
    for (place, step) in story.steps.iter().enumerate() {
        let number = place + 1;
        let to = step.server;
        let _ = match &step.message {
            Some(Message { from, text, fate: Fate::Delivered, .. }) => {
                writeln!(out, "    {from}->>{to}: {number} {}", escape(text))
            }
            Some(Message { from, text, fate: Fate::Lost, .. }) => {
                writeln!(out, "    {from}--x{to}: {number} lost: {}", escape(text))
            }
            _ => writeln!(out, "    Note over {to}: {number} {}", escape(&step.text)),
        };
        for (server, since) in step.after.iter().zip(&mut down_since) {
            match (&server.process, *since) {
                (None, None) => {
                    *since = Some(number);
                    let _ = writeln!(out, "    Note over {}: down from step {number}", server.id);
                }
                (Some(_), Some(first)) => {
                    *since = None;
                    let id = server.id;
                    let _ =
                        writeln!(out, "    Note over {id}: was down, steps {first} to {number}");
                }
                _ => {}
            }
        }
        write_marks(&mut out, story, place);
    }
    for (server, since) in story.start.iter().zip(down_since) {
        if let Some(first) = since {
            let id = server.id;
            let _ = writeln!(out, "    Note over {id}: down from step {first} to the end");
        }
    }
    out
}

fn write_marks(out: &mut String, story: &Story, place: usize) {
    let Some((violation, broken)) = story.violation else { return };
    let at = story.steps[place].server;
    if violation == place {
        let names: Vec<&str> = broken.iter().map(Property::name).collect();
        let _ = writeln!(out, "    Note over {at}: X breaks {}", names.join(", "));
    }
    if story.contradicted == Some(place) {
        let step = violation + 1;
        let _ = writeln!(out, "    Note over {at}: > step {step} contradicts this");
    }
}

/// Escapes a text for Mermaid. It ends a text at a semicolon or a line's end, and reads codes of characters (`#`),
/// HTML (`<`, `&`), directives (`%`) and formulas (`$`) in it.
fn escape(text: &str) -> String {
    let shown = |letter: char| match letter {
        '#' | ';' | '<' | '&' | '%' | '$' => format!("#{};", u32::from(letter)),
        letter => letter.to_string(),
    };
    printable_line(text).chars().map(shown).collect()
}
