//! Plans of source text: rule changes, and the files of a target that cannot be built. They bind
//! what a pull request changes and write nothing.

pub(crate) mod execute;
