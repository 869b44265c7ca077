//! The readings of snippets, and the translations of commands that edit files.

#[cfg(feature = "opentofu")]
mod hcl;
mod lines;
mod property;
mod saved_answers;
mod sed;
mod shortened;
mod yq;

use countersign_snippets::edit::{Reading, Standing};

/// The readings that count: with more than one, or none that is likely, the author is asked.
fn rivals(readings: &[Reading]) -> Vec<&Reading> {
    readings.iter().filter(|reading| reading.standing != Standing::Remote).collect()
}

/// The reading that is planned without a question. One that changes nothing is no plan.
fn unasked<'r>(readings: &'r [Reading], file: &str) -> Option<&'r Reading> {
    let mut rivals = rivals(readings);
    rivals.retain(|reading| reading.text != file);
    match rivals.as_slice() {
        [only] if only.standing == Standing::Likely => Some(only),
        _ => None,
    }
}
