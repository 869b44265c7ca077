//! Tests of `manifest`.

mod any_text;
mod any_value;
mod identity;
mod read;
mod scalars;
mod secret_values;
