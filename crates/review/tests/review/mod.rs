//! Tests of `review`.

mod alarms;
mod everyday;
mod first_line;
mod hostile;
mod html;
mod large;
mod long_lines;
mod sanitize;
mod page;
mod plans;
mod repeated_values;
mod shared;
mod stacks;
mod structure;
mod ways;
mod whole_change;

use countersign_project::custody::masked::Masker;
use countersign_review::{Detail, Page};

fn markdown(pages: &[Page<'_>], detail: Detail) -> String {
    countersign_review::markdown(pages, detail, &Masker::with_secrets([])).to_string()
}
