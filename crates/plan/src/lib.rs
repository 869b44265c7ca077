//! Makes and opens plans: canonical bytes that are the same on every machine. Performs no I/O, edits
//! no text and guesses no secret, so the result depends on the bytes of a plan alone.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod check;
mod derive;
pub mod built;
pub mod diff;
pub mod in_change;
pub mod live_text;
pub mod rebase;
mod order;
mod packing;
mod parse;
mod risk;
mod hidden_values;
mod sealed_plan;
pub mod source_diff;
pub mod unblock;

pub use derive::open_questions;
pub use packing::{UnpackError, add_packed_members, read_unverified};
pub use risk::{RecordedRisk, Risk, adopt, shorten};
pub use sealed_plan::{MakeError, OpenError, Plan, first_difference};

/// What a plan names as its planner if no key signs it: the check has made it for an auto-approval rule,
/// or for `sign-from`. The name is the same before and after the merge, for policies.
pub const PLANNER_WITHOUT_KEY: &str = "standing-approval";
