//! One folder per kind of target: `model` is pure, `preview` reads, `execute` writes, and `client`
//! speaks the protocol. A new kind is listed here and in `connect`.

pub mod cloudformation;
pub mod connect;
pub mod directory;
pub mod kubernetes;
pub mod opentofu;

use crate::document::effect::TargetIdentity;
use crate::target::Model;

/// The model for this kind of target.
pub fn model(target: &TargetIdentity) -> &'static dyn Model {
    match target {
        TargetIdentity::Directory { .. } => &directory::model::Model,
        TargetIdentity::Kubernetes { .. } => &kubernetes::model::Model,
        TargetIdentity::Cloudformation { .. } => &cloudformation::model::Model,
        TargetIdentity::Opentofu { .. } => &opentofu::model::Model,
    }
}
