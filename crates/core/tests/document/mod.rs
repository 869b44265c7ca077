//! Tests of `document`.

mod canonical;
