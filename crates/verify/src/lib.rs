//! Proves that people signed what a Git branch changes. For each merge since a pinned commit:
//!
//! > Every changed path is listed as not deployed or exempt, or fits a signed auto-approval rule, or is
//! > exactly a diff that a quorum of the previous `trust.json` signed. In an emergency, one signer is
//! > enough if every affected environment allows that person emergencies. Configuration changes had
//! > the highest quorum. No approval counted twice.
//!
//! The crate reads Git objects, JSON and TOML. It has no YAML parser, renderer, policy engine or
//! network code. Countersign's own check, audit and publisher call [`proof::prove`] too, and can only
//! add demands. `docs/reference/specification.md` defines the formats.
//!
//! Read the modules in this order:
//!
//! | module | answers |
//! |---|---|
//! | [`proof`] | Is every changed path signed? |
//! | [`rules`], [`patterns`], [`records`] | Whose signature does a path need? |
//! | [`change`], [`document`] | What did people sign, and are they a quorum? |
//! | [`approval`] | Is a signature valid? |
//! | [`path_change`], [`hunks`], [`place`] | Does a signed diff give exactly the merged file? |
//! | [`standing`], [`replaced_values`] | Did people allow the change in advance? |
//! | [`beside`] | Where are the records, if the branch does not have them? |
//! | [`history`], [`git`], [`report`] | Which commits belong to one pull request? |
//!
//! Keys, envelopes, canonical JSON, `trust.json` and the counting of people are in
//! `countersign-core`.

pub mod approval;
pub mod beside;
pub mod change;
pub mod document;
pub mod git;
pub mod history;
pub mod hunks;
pub mod path_change;
pub mod patterns;
pub mod place;
pub mod proof;
pub mod records;
pub mod replaced_values;
pub mod report;
pub mod rules;
pub mod standing;
