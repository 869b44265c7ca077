//! Tests of `policy`. The worker is always the built program.

mod answers;
mod builtin;
mod bundle;
mod check;
mod conftest;
mod harness;
mod heads;
mod imports;
mod limits;
mod monotone;
mod shipped;
mod ways_on;

use countersign_gate::policy::evaluate::evaluate_bytes;

use harness::{folder, limits, load, problems_of, program, small_plan, verdict_of};
