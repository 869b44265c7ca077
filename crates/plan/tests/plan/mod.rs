//! What is derived from the changes of a plan.

mod diff;
mod impact;
mod older_rules;
mod stack;
mod wanted;
