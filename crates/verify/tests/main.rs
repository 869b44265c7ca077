//! The tests of `countersign-verify`.
