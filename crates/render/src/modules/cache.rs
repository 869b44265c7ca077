//! Keeps the last analysis of each module. Most commits change nothing that a given module's analysis
//! has looked at, so a walk through history parses a module only when it changes.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use countersign_project::config::OpentofuTarget;
use countersign_project::git::Repository;

use super::checkout::Checkout;
use super::error::SourceError;
use super::listing::Listing;
use super::sources::Sources;
use super::tree_files::TreeFiles;

/// Bounds the memory of a server that sees many configurations.
const KEPT_ANALYSES: usize = 1_000;

thread_local! {
    static ANALYSES: RefCell<VecDeque<Analysis>> = RefCell::default();
}

/// All that decides an analysis, apart from the tree.
#[derive(Clone, PartialEq)]
pub(super) struct ModuleSettings {
    pub(super) prefix: String,
    pub(super) target: OpentofuTarget,
    pub(super) max_bytes: u64,
}

struct Analysis {
    settings: ModuleSettings,
    sources: Sources<TreeFiles>,
}

/// Calls `ask` with the sources of a module in a tree. Their files have paths, but no contents.
pub(super) fn with_sources<T>(
    repository: &Repository,
    listing: &Rc<Listing>,
    settings: &ModuleSettings,
    ask: impl FnOnce(&Sources<TreeFiles>) -> T,
) -> Result<T, SourceError> {
    let mut previous = ANALYSES.with_borrow_mut(|analyses| {
        let position = analyses.iter().position(|analysis| analysis.settings == *settings)?;
        analyses.remove(position)
    });
    let still_valid = previous
        .take_if(|analysis| analysis.sources.checkout.storage.switch_if_equivalent(listing));
    let analysis = match still_valid {
        Some(analysis) => analysis,
        None => analyse(repository, listing, settings)?,
    };
    let answer = ask(&analysis.sources);
    ANALYSES.with_borrow_mut(|analyses| {
        if analyses.len() >= KEPT_ANALYSES {
            analyses.pop_front();
        }
        analyses.push_back(analysis);
    });
    Ok(answer)
}

fn analyse(
    repository: &Repository,
    listing: &Rc<Listing>,
    settings: &ModuleSettings,
) -> Result<Analysis, SourceError> {
    let files = TreeFiles::new(repository, Rc::clone(listing));
    let checkout = Checkout::new(files, &settings.prefix, settings.max_bytes);
    let mut sources = Sources::find(checkout, &settings.target)?;
    for file in sources.checkout.files.values_mut() {
        file.bytes = Vec::new();
    }
    Ok(Analysis { settings: settings.clone(), sources })
}
