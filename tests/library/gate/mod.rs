//! Tests of `gate`: each attack is refused with a specific code and changes nothing.

mod accepted;
mod approval_files;
mod approvals;
mod bytes;
mod crash;
mod disk;
mod fixtures;
mod interrupts;
mod forged_plans;
mod live;
mod planner;
mod race;
mod resume;
mod security_key;
mod trust;
