//! Risk rules: the labelled changes in `fixtures/risk`, the built-in files and users' files.

mod builtin_files;
mod corpus;
mod defaults;
mod dependents;
mod modules;
mod user_rules;
