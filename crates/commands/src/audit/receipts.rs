//! The receipts of every ledger that the branch has named, and those that were committed to it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_change::request::{WorkTree, split_plan_path};
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_core::error_chain;
use countersign_core::trust::root::TrustRoot;
use countersign_ledger::git::GitStore;
use countersign_ledger::{Ledger, LedgerBackend, LedgerError, StoredPlan, parse_receipt};
use countersign_manifest::document::basis::{Basis, PushRange};
use countersign_manifest::document::receipt::Receipt;
use countersign_manifest::text;
use countersign_project::config::{self, Config};
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;

use crate::history::Step;
use crate::ledger::open::{self, OpenMode};
use crate::plan_files::receipts::verify_receipt;
use crate::{Session, log};

const MAX_READ: u64 = 2 << 30;

/// A receipt whose signature is not verified yet.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) receipt: Receipt,
    envelope: Vec<u8>,
    /// Whether a ledger has it. Anybody can commit a file that looks like a receipt.
    pub(super) in_ledger: bool,
}

/// The receipts that no row has taken yet.
#[derive(Default)]
pub(super) struct Receipts {
    /// By plan, oldest first.
    pub(super) open: BTreeMap<Digest, Vec<Entry>>,
    /// The plans of standing approvals, by the commit that they were applied for.
    pub(super) standing: BTreeMap<String, BTreeMap<Digest, PushRange>>,
    /// The approvals of the applies that have ended, and that rows have taken.
    pub(super) spent: BTreeSet<(Digest, ApprovalId)>,
    ledgers: Vec<Ledger>,
}

impl Receipts {
    /// Reads all receipts. Also says which ledgers it could not read.
    pub(super) fn read(
        tree: &WorkTree,
        steps: &[Step],
        session: &mut Session<'_>,
    ) -> Result<(Self, Vec<String>), WorkflowError> {
        let versions = |is_wanted: &dyn Fn(&str) -> bool| {
            let changed = steps.iter().flat_map(|step| &step.differences);
            let wanted =
                changed.filter(|one| one.path.strip_prefix(tree.prefix()).is_some_and(is_wanted));
            let ids: Vec<ObjectId> =
                wanted.filter_map(|one| one.after.as_ref()?.id.clone()).collect();
            Ok::<Vec<Vec<u8>>, WorkflowError>(
                tree.repository().blobs(&ids, MAX_READ)?.into_iter().flatten().collect(),
            )
        };
        let (mut all, mut notes, mut seen) = (Self::default(), Vec::new(), Vec::new());
        let parse = |bytes: Vec<u8>| Config::parse(text::decode(&bytes).ok()?.content()).ok();
        for (age, config) in versions(&|path| path == "countersign.toml")?
            .into_iter()
            .rev()
            .filter_map(parse)
            .enumerate()
        {
            for selection in log::all_ledgers(&config) {
                let key = (config.ledger_name(), selection.configured(&config).clone());
                if seen.contains(&key) {
                    continue;
                }
                match open_ledger(tree, &config, &key.1, age == 0, session)? {
                    Ok(ledger) => all.add_ledger(ledger)?,
                    Err(why) => notes.push(format!(
                        "a ledger was not read, so only receipts on the branch count for it: {why}"
                    )),
                }
                seen.push(key);
            }
        }
        let is_receipt = |path: &str| {
            split_plan_path(path).is_some_and(|(_, file)| file.starts_with("receipts/"))
        };
        for envelope in versions(&is_receipt)?.into_iter().map(crlf_to_lf) {
            if let Ok((statement, _)) = parse_receipt(&envelope) {
                all.add(
                    statement.plan,
                    Entry { receipt: statement.predicate, envelope, in_ledger: false },
                );
            }
        }
        all.open
            .values_mut()
            .for_each(|entries| entries.sort_by_key(|one| one.receipt.finished_at));
        Ok((all, notes))
    }

    fn add_ledger(&mut self, ledger: Ledger) -> Result<(), LedgerError> {
        for target in ledger.targets()? {
            for one in ledger.receipts(&target)? {
                let (plan, receipt) = (one.statement.plan, one.statement.predicate);
                if let Some(merge) = receipt.basis.as_ref().and_then(Basis::merge) {
                    self.standing
                        .entry(merge.commit.clone())
                        .or_default()
                        .insert(plan, merge.clone());
                }
                self.add(plan, Entry { receipt, envelope: one.envelope, in_ledger: true });
            }
        }
        self.ledgers.push(ledger);
        Ok(())
    }

    fn add(&mut self, plan: Digest, entry: Entry) {
        let known = self.open.entry(plan).or_default();
        if known.iter().all(|one| one.envelope != entry.envelope) {
            known.push(entry);
        }
    }

    /// The receipts of a plan's next apply, with its resumes, that an applier of `root` has signed.
    pub(super) fn next_run(&self, plan: Digest, root: &TrustRoot) -> Vec<Entry> {
        let mut run = Vec::new();
        for entry in self.open.get(&plan).into_iter().flatten() {
            if verify_receipt(&entry.envelope, plan, root).is_ok() {
                run.push(entry.clone());
                if entry.receipt.outcome.is_final() {
                    break;
                }
            }
        }
        run
    }

    /// Marks receipts as belonging to a row.
    pub(super) fn take(&mut self, plan: Digest, run: &[Entry]) {
        let open = self.open.entry(plan).or_default();
        open.retain(|one| run.iter().all(|taken| taken.envelope != one.envelope));
        let ended = run.iter().filter(|one| one.receipt.outcome.is_final());
        self.spent
            .extend(ended.flat_map(|one| &one.receipt.approvals).map(|id| (plan, id.clone())));
    }

    /// Those of `plans` that a ledger has stored.
    pub(super) fn stored_plans(
        &self,
        plans: &[Digest],
    ) -> Result<BTreeMap<Digest, StoredPlan>, WorkflowError> {
        let mut found = BTreeMap::new();
        for ledger in &self.ledgers {
            let stored = ledger.stored_plans(plans)?;
            found.extend(stored.into_iter().map(|one| (one.plan, one)));
        }
        Ok(found)
    }
}

/// Opens a ledger, without the network if the clone has it. The inner error says why it can be left
/// out: it is on another machine, or no longer `current`, so that its address must not be contacted.
fn open_ledger(
    tree: &WorkTree,
    config: &Config,
    ledger: &config::Ledger,
    current: bool,
    session: &mut Session<'_>,
) -> Result<Result<Ledger, String>, WorkflowError> {
    let is_local = matches!(ledger, config::Ledger::Local(_));
    let fetched = if let config::Ledger::Git(git) = ledger {
        GitStore::open_fetched(tree.repository(), open::git_location(git, session)).ok()
    } else {
        None
    };
    let backend = match fetched {
        Some(store) => Ok(LedgerBackend::shared(Arc::new(store))),
        None if current || is_local => {
            open::open(config, ledger, OpenMode::Existing { files: false }, session)?
                .map(|opened| opened.backend)
        }
        None => return Ok(Err("an earlier countersign.toml names it".to_owned())),
    };
    match backend.and_then(|backend| Ledger::open(backend, &config.name)) {
        Ok(ledger) => Ok(Ok(ledger)),
        Err(error) if !current || (is_local && matches!(error, LedgerError::Missing(_))) => {
            Ok(Err(error_chain::to_line(&error)))
        }
        Err(error) => Err(error.into()),
    }
}
