//! Plans that are made from a target. The other tests of plans are in `crates/plan`.

mod related_objects;
mod files;
mod folder;
mod golden;
mod make;
mod stack_secrets;

#[path = "../../../crates/plan/tests/plan/impact"]
#[allow(dead_code, reason = "shared with the tests of `countersign-plan`")]
pub(crate) mod impact {
    pub(crate) mod harness;
}

#[path = "../../../crates/plan/tests/plan/stack"]
#[allow(dead_code, reason = "shared with the tests of `countersign-plan`")]
pub(crate) mod stack {
    pub(crate) mod harness;
}
