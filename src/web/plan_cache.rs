//! Caches plan status until files change, so that pages of large plans load quickly. The cache is
//! only for display: signing and applying check everything again.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use super::Server;
use super::browser_user::Visitor;
use crate::document::effect::Effect;
use crate::document::ids::Label;
use crate::files;
use crate::review::Style;
use crate::review::html::{Html, Listed, RuleTexts};
use crate::workflow::status::every_plan;
use crate::workflow::view::{rule_texts, shown};
use crate::workflow::{self, Context, PlanStatus, Session, WorkflowError, keys};

/// How long a status is used before rechecking the ledger, the clock and the keys.
const FRESH: Duration = Duration::from_secs(30);
/// Minimum time between checks for changed files.
const LOOK: Duration = Duration::from_millis(900);

/// The cached status and pages of one plan.
pub(super) struct Known {
    pub(super) status: PlanStatus,
    /// Fingerprints of the plan's folder and of the project files outside `plans/`.
    mark: (u64, u64),
    made: Instant,
    /// Its changes, for pages that show some of them.
    listed: OnceLock<Listed>,
    /// Rendered pages, by name.
    pages: Mutex<BTreeMap<String, Html>>,
}

/// The state of all plans at one point in time.
pub(super) struct Snapshot {
    pub(super) plans: Vec<Arc<Known>>,
    /// Folders whose plan cannot be read at all, and why.
    pub(super) unread: Vec<(String, WorkflowError)>,
    pub(super) rules: RuleTexts,
    /// The current user, identified by their signing key.
    pub(super) person: Option<Label>,
    /// Changes whenever the content of a page would change.
    pub(super) version: String,
    looked: Instant,
}

/// Holds the latest [`Snapshot`].
#[derive(Default)]
pub(super) struct Board {
    kept: Mutex<Option<Arc<Snapshot>>>,
    /// Whether a background refresh is running.
    renews: AtomicBool,
}

impl Known {
    /// Returns the cached page, rendering it on first use.
    pub(super) fn page(&self, name: &str, make: impl FnOnce() -> Html) -> Html {
        if let Some(page) = self.pages.lock().unwrap_or_else(PoisonError::into_inner).get(name) {
            return page.clone();
        }
        let page = make();
        let mut pages = self.pages.lock().unwrap_or_else(PoisonError::into_inner);
        pages.insert(name.to_owned(), page.clone());
        page
    }

    /// The plan's changes; `None` if the plan is invalid.
    pub(super) fn listed(&self) -> Option<(&Listed, &Effect)> {
        let examined = self.status.examined.as_deref()?;
        let listed = || shown(examined, None, Listed::of);
        Some((self.listed.get_or_init(listed), &examined.plan().document().effect))
    }

    /// Name of its folder.
    pub(super) fn name(&self) -> &str {
        self.status.typed.rsplit('/').next().unwrap_or_default()
    }
}

impl Snapshot {
    fn marks(&self) -> Vec<(u64, u64)> {
        self.plans.iter().map(|known| known.mark).collect()
    }

    /// The plan of this name.
    pub(super) fn plan(&self, name: &Label) -> Option<&Arc<Known>> {
        self.plans.iter().find(|known| known.name() == name.as_str())
    }
}

impl Board {
    /// Returns the current plans. Changes caused only by the ledger, the clock or the keys are
    /// picked up in the background and appear on a later request.
    ///
    /// # Errors
    /// The trusted side does not load.
    pub(super) fn look(server: &Arc<Server>) -> Result<Arc<Snapshot>, WorkflowError> {
        let board = &server.board;
        // Concurrent requests wait for this result.
        let mut kept = board.kept.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = kept.as_ref().filter(|known| known.looked.elapsed() < LOOK) {
            return Ok(Arc::clone(known));
        }
        let snapshot = Arc::new(found(&server.context(), kept.as_deref(), false)?);
        *kept = Some(Arc::clone(&snapshot));
        drop(kept);
        if snapshot.plans.iter().any(|known| known.made.elapsed() > FRESH)
            && !board.renews.swap(true, Ordering::SeqCst)
        {
            let (server, before) = (Arc::clone(server), Arc::clone(&snapshot));
            std::thread::spawn(move || {
                let renewed = found(&server.context(), Some(&before), true);
                let mut kept = server.board.kept.lock().unwrap_or_else(PoisonError::into_inner);
                // Discard the result if a request has seen newer files in the meantime.
                if let (Ok(renewed), Some(known)) = (renewed, kept.as_ref())
                    && known.marks() == renewed.marks()
                {
                    *kept = Some(Arc::new(renewed));
                }
                server.board.renews.store(false, Ordering::SeqCst);
            });
        }
        Ok(snapshot)
    }

    /// Clears the cache.
    pub(super) fn forget(&self) {
        *self.kept.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Loads all plans, reusing unchanged ones from `before` unless `renews`.
fn found(
    context: &Arc<Context>,
    before: Option<&Snapshot>,
    renews: bool,
) -> Result<Snapshot, WorkflowError> {
    let mut visitor = Visitor::reading();
    let mut session = Session::new(context, &mut visitor);
    let project = session.project()?;
    let others = files::fingerprint(&project, Some(&project.join("plans")));
    let trusted = session.trusted(false)?;
    let (mut plans, mut unread) = (Vec::new(), Vec::new());
    for typed in every_plan(&session)? {
        let mark = (files::fingerprint(&session.path(&typed), None), others);
        let known = before.and_then(|before| before.of(&typed));
        let is_fresh = |known: &&Arc<Known>| known.mark == mark && !renews;
        if let Some(known) = known.filter(is_fresh) {
            plans.push(Arc::clone(known));
            continue;
        }
        let found = workflow::status(std::slice::from_ref(&typed), &mut session);
        for status in found.unwrap_or_else(|fault| {
            unread.push((typed.display().to_string(), fault));
            Vec::new()
        }) {
            // Keep rendered pages whose content is unchanged.
            let same =
                known.filter(|known| known.mark == mark && says(&known.status) == says(&status));
            let pages = same
                .map(|known| known.pages.lock().unwrap_or_else(PoisonError::into_inner).clone());
            let pages = Mutex::new(pages.unwrap_or_default());
            plans.push(Arc::new(Known {
                status,
                mark,
                made: Instant::now(),
                listed: OnceLock::new(),
                pages,
            }));
        }
    }
    let person = keys::person(None, true, &trusted, &mut session).ok();
    let person = person.map(|person| person.principal);
    let mut hasher = DefaultHasher::new();
    plans.iter().for_each(|known| says(&known.status).hash(&mut hasher));
    person.hash(&mut hasher);
    unread.iter().for_each(|(name, fault)| (name, fault.lines(None)).hash(&mut hasher));
    let version = format!("{:016x}", hasher.finish());
    let (rules, looked) = (rule_texts(&trusted), Instant::now());
    Ok(Snapshot { plans, unread, rules, person, version, looked })
}

impl Snapshot {
    fn of(&self, typed: &Path) -> Option<&Arc<Known>> {
        self.plans.iter().find(|known| Path::new(&known.status.typed) == typed)
    }
}

/// The digest and status text of a plan, for detecting changes.
fn says(status: &PlanStatus) -> String {
    format!("{:?}{}", status.digest, status.text(Style::default(), false))
}
