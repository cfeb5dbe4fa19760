//! A run in Mermaid's language.

use std::fmt::Write as _;

use raft_support::printable::printable_line;

use super::labels::names;
use crate::run::{Fate, Message, Run};

/// Returns the run as a Mermaid sequence diagram. Lost messages end in a cross. Notes say when a
/// server is down, which step breaks a property, and which earlier step that contradicts. The steps
/// that repeat for ever are in a `loop` block.
pub fn mermaid(run: impl Into<Run>) -> String {
    let run = &run.into();
    let mut out = "sequenceDiagram\n".to_owned();
    for server in &run.start {
        let _ = writeln!(out, "    participant {}", server.id);
    }
    let mut down_since = vec![None; run.start.len()];
    for (place, step) in run.steps.iter().enumerate() {
        let number = place + 1;
        let to = step.server;
        if run.loop_start == Some(place) {
            out.push_str("    loop for ever\n");
        }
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
            let id = server.id;
            match (server.is_down(), *since) {
                (true, None) => {
                    *since = Some(number);
                    let _ = writeln!(out, "    Note over {id}: down from step {number}");
                }
                (false, Some(first)) => {
                    *since = None;
                    let _ =
                        writeln!(out, "    Note over {id}: was down, steps {first} to {number}");
                }
                _ => {}
            }
        }
        write_marks(&mut out, run, place);
    }
    if !run.loop_steps().is_empty() {
        out.push_str("    end\n");
    }
    for (server, since) in run.start.iter().zip(down_since) {
        if let Some(first) = since {
            let id = server.id;
            let _ = writeln!(out, "    Note over {id}: down from step {first} to the end");
        }
    }
    out
}

fn write_marks(out: &mut String, run: &Run, place: usize) {
    let Some((violation, broken)) = run.violation else { return };
    let at = run.steps[place].server;
    if violation == place {
        let _ = writeln!(out, "    Note over {at}: X violates {}", names(broken));
    }
    if run.contradicted == Some(place) {
        let step = violation + 1;
        let _ = writeln!(out, "    Note over {at}: > step {step} contradicts this");
    }
    if run.also_wrong.contains(&place) {
        let _ = writeln!(out, "    Note over {at}: > violates another obligation");
    }
}

/// Escapes a text for Mermaid. Mermaid ends a text at a semicolon or a line break, and interprets character codes
/// (`#`), HTML (`<`, `&`), directives (`%`) and formulas (`$`).
fn escape(text: &str) -> String {
    let shown = |letter: char| match letter {
        '#' | ';' | '<' | '&' | '%' | '$' => format!("#{};", u32::from(letter)),
        letter => letter.to_string(),
    };
    printable_line(text).chars().map(shown).collect()
}
