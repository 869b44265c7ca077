//! Changes in Git: which target each edited file belongs to, and whether approved plans cover a
//! pull request.

mod base_files;
mod changes;
mod cover;
mod edits;
mod error;
mod objects;
mod owner;
mod proposal;
mod protected;
mod publish;
mod upstream;

pub use base_files::write_rules;
pub use changes::{ChangedFile, Compared, Request, mended_rules};
pub use cover::{Coverage, Covered, Uncovered, changes_nothing};
pub use edits::{Edits, TargetEdits, WorkTree};
pub use error::RequestError;
pub use objects::{object_proposal, operations_proposal};
pub use owner::{Owner, owners};
pub use proposal::{Names, proposal};
pub use protected::{merged_plans, protected_config, taken_names};
pub use publish::{Destination, Published, publish};
pub use upstream::{News, follow, news as upstream_news};
