//! Analysis of changes for any target: classification, dependencies, blast radius and apply order.

pub mod assessment;
pub mod blast_radius;
pub mod class;
pub mod defaults;
pub mod facts;
pub mod label_selector;
pub mod object_fields;
pub mod observed;
pub mod precautions;
pub(crate) mod selectors;
pub mod stack_walk;
pub mod validate;
pub mod waves;
