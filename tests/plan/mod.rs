//! Tests of `plan`.

mod related_objects;
mod diff;
mod files;
mod folder;
mod golden;
mod impact;
mod make;
mod older_rules;
pub(crate) mod stack;
mod wanted;
