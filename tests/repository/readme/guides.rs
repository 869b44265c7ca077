//! The guides that need no server. Each page sets its own scene.

use super::{scratch, walk_through};
use crate::support::programs;

fn follow(guide: &str) {
    let (_directory, home) = scratch();
    walk_through(&format!("docs/guides/{guide}.md"), 2, &home, &programs::helm());
}

#[test]
fn review_a_change() {
    follow("review-a-change");
}

#[test]
fn comment_on_pull_requests() {
    follow("comment-on-pull-requests");
}

#[test]
fn require_approvals() {
    follow("require-approvals");
}

#[test]
fn approve() {
    follow("approve");
}

#[test]
fn manage_approvers() {
    follow("manage-approvers");
}

#[test]
fn write_a_policy() {
    follow("write-a-policy");
}

#[test]
fn recover() {
    follow("recover");
}

#[test]
fn audit() {
    follow("audit");
}
