//! Tests of `manifest`.

mod any_text;
mod any_value;
mod edit;
mod identity;
mod minimal_edits;
mod read;
mod scalars;
mod schema;
mod secret_values;
