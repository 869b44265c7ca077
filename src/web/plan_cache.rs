//! Caches plan status until files change, so that pages of large plans load quickly. The cache is
//! only for display: signing and applying check everything again.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use countersign_commands::plan_files::applied::list_plans;
use countersign_commands::review::view::{PageData, rule_texts};
use countersign_commands::session::keys;
use countersign_commands::status::overview::is_same_change;
use countersign_commands::{Context, PlanState, PlanStatus, Session};
use countersign_core::document::ids::Label;
use countersign_gate::OfflineChecks;
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::{Html, PolicySources};
use countersign_review::{Page, Style};

use super::Server;

/// How long a status is used before rechecking the ledger, the clock and the keys.
const MAX_AGE: Duration = Duration::from_secs(30);
/// Minimum time between checks for changed files.
const SCAN_INTERVAL: Duration = Duration::from_millis(900);

/// The cached status and pages of one plan.
pub(super) struct CachedPlan {
    pub(super) status: PlanStatus,
    /// Fingerprints of the plan's folder and of the project files outside `plans/`.
    fingerprints: (u64, u64),
    loaded_at: Instant,
    /// Rendered pages, by name.
    pages: Mutex<BTreeMap<String, Html>>,
}

/// The state of all plans at one point in time.
pub(super) struct Snapshot {
    pub(super) plans: Vec<Arc<CachedPlan>>,
    /// Folders whose plan cannot be read at all, and why.
    pub(super) unread: Vec<(String, WorkflowError)>,
    pub(super) rules: PolicySources,
    /// The current user, identified by their signing key.
    pub(super) person: Option<Label>,
    /// Changes whenever the content of a page would change.
    pub(super) version: String,
    scanned_at: Instant,
}

/// Holds the latest [`Snapshot`].
#[derive(Default)]
pub(super) struct PlanCache {
    latest: Mutex<Option<Arc<Snapshot>>>,
    /// Whether a background refresh is running.
    is_refreshing: AtomicBool,
}

impl CachedPlan {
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

    /// Name of its folder.
    pub(super) fn name(&self) -> &str {
        self.status.raw_path.rsplit('/').next().unwrap_or_default()
    }
}

/// The plans that are reviewed and approved together.
pub(super) struct Change<'c> {
    pub(super) plans: Vec<&'c CachedPlan>,
}

impl Change<'_> {
    pub(super) fn examined(&self) -> Vec<&OfflineChecks> {
        self.plans.iter().filter_map(|plan| plan.status.examined.as_deref()).collect()
    }

    /// `NAME:DIGEST,…` of the plans after the first, as links and forms name them.
    pub(super) fn others(&self) -> String {
        let others = self.plans.iter().skip(1);
        let named =
            others.filter_map(|plan| Some(format!("{}:{}", plan.name(), plan.status.digest?)));
        named.collect::<Vec<_>>().join(",")
    }

    /// Renders the pages of the plans with `show`, or takes the result of this name from the cache.
    pub(super) fn render(
        &self,
        name: &str,
        context: &Context,
        show: impl FnOnce(&[Page<'_>]) -> Html,
    ) -> Html {
        use PlanState::{Abandoned, Applied, Begun, NotReady, RolledBack};
        let Some(first) = self.plans.first() else { return Html::default() };
        first.page(&format!("{name} {}", self.others()), || {
            let examined = self.examined();
            // Once the approvals are used, nothing is left to decide.
            if matches!(first.status.state, Applied | NotReady | Begun | RolledBack | Abandoned) {
                return show(&Vec::from_iter(
                    examined.iter().map(|checks| Page::new(checks.plan(), None)),
                ));
            }
            with_pages(examined, context, show)
        })
    }
}

/// Calls `show` with the pages of these plans, including their verdicts and approvals.
pub(super) fn with_pages<'p>(
    plans: impl IntoIterator<Item = &'p OfflineChecks>,
    context: &Context,
    show: impl FnOnce(&[Page<'_>]) -> Html,
) -> Html {
    let views = Vec::from_iter(plans.into_iter().map(|plan| PageData::for_review(plan, context)));
    let approvals = Vec::from_iter(views.iter().map(PageData::approval_status));
    let pages = std::iter::zip(&views, &approvals);
    show(&Vec::from_iter(pages.map(|(view, approvals)| view.page(approvals.as_ref(), None))))
}

impl Snapshot {
    fn fingerprints(&self) -> Vec<(u64, u64)> {
        self.plans.iter().map(|known| known.fingerprints).collect()
    }

    /// This plan, and then the others of its `change.json`, or those that come from the same edits
    /// and wait for the same people.
    pub(super) fn change_of<'s>(&'s self, plan: &'s CachedPlan) -> Change<'s> {
        let signed_in = |one: &CachedPlan| Some(one.status.examined.as_ref()?.change()?.digest());
        let others = self.plans.iter().map(|other| &**other).filter(|other| {
            let is_listed_too = signed_in(plan).is_some() && signed_in(plan) == signed_in(other);
            other.name() != plan.name()
                && (is_listed_too || is_same_change(&plan.status, &other.status))
        });
        Change { plans: std::iter::once(plan).chain(others).collect() }
    }

    /// The plan of this name.
    pub(super) fn plan(&self, name: &Label) -> Option<&Arc<CachedPlan>> {
        self.plans.iter().find(|known| known.name() == name.as_str())
    }
}

impl PlanCache {
    /// Returns the current plans. Changes caused only by the ledger, the clock or the keys are
    /// picked up in the background and appear on a later request.
    ///
    /// # Errors
    /// The trusted side does not load.
    pub(super) fn snapshot(server: &Arc<Server>) -> Result<Arc<Snapshot>, WorkflowError> {
        let board = &server.plan_cache;
        // Concurrent requests wait for this result.
        let mut kept = board.latest.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) =
            kept.as_ref().filter(|known| known.scanned_at.elapsed() < SCAN_INTERVAL)
        {
            return Ok(Arc::clone(known));
        }
        let snapshot = Arc::new(load_snapshot(&server.context(), kept.as_deref(), false)?);
        *kept = Some(Arc::clone(&snapshot));
        drop(kept);
        if snapshot.plans.iter().any(|known| known.loaded_at.elapsed() > MAX_AGE)
            && !board.is_refreshing.swap(true, Ordering::SeqCst)
        {
            let (server, before) = (Arc::clone(server), Arc::clone(&snapshot));
            std::thread::spawn(move || {
                let renewed = load_snapshot(&server.context(), Some(&before), true);
                let mut kept =
                    server.plan_cache.latest.lock().unwrap_or_else(PoisonError::into_inner);
                // Discard the result if a request has seen newer files in the meantime.
                if let (Ok(renewed), Some(known)) = (renewed, kept.as_ref())
                    && known.fingerprints() == renewed.fingerprints()
                {
                    *kept = Some(Arc::new(renewed));
                }
                server.plan_cache.is_refreshing.store(false, Ordering::SeqCst);
            });
        }
        Ok(snapshot)
    }

    /// Clears the cache.
    pub(super) fn invalidate(&self) {
        *self.latest.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Loads all plans, reusing unchanged ones from `before` unless `renews`.
fn load_snapshot(
    context: &Arc<Context>,
    before: Option<&Snapshot>,
    renews: bool,
) -> Result<Snapshot, WorkflowError> {
    let mut session = Session::silent(context);
    let project = session.project()?;
    let others = files::fingerprint(&project, Some(&project.join("plans")));
    let trusted = session.trusted(false)?;
    let (mut plans, mut unread) = (Vec::new(), Vec::new());
    for typed in list_plans(&session)? {
        let mark = (files::fingerprint(&session.path(&typed), None), others);
        let known = before.and_then(|before| before.plan_at(&typed));
        let is_fresh = |known: &&Arc<CachedPlan>| known.fingerprints == mark && !renews;
        if let Some(known) = known.filter(is_fresh) {
            plans.push(Arc::clone(known));
            continue;
        }
        let found = countersign_commands::status(std::slice::from_ref(&typed), &mut session);
        for status in found.unwrap_or_else(|fault| {
            unread.push((typed.display().to_string(), fault));
            Vec::new()
        }) {
            // Keep rendered pages whose content is unchanged.
            let same = known.filter(|known| {
                known.fingerprints == mark && status_key(&known.status) == status_key(&status)
            });
            let pages = same
                .map(|known| known.pages.lock().unwrap_or_else(PoisonError::into_inner).clone());
            let pages = Mutex::new(pages.unwrap_or_default());
            plans.push(Arc::new(CachedPlan {
                status,
                fingerprints: mark,
                loaded_at: Instant::now(),
                pages,
            }));
        }
    }
    let person = keys::identify(&trusted, &mut session);
    let mut hasher = DefaultHasher::new();
    plans.iter().for_each(|known| status_key(&known.status).hash(&mut hasher));
    person.hash(&mut hasher);
    unread.iter().for_each(|(name, fault)| {
        (name, countersign_review::error_text(fault, None)).hash(&mut hasher)
    });
    let version = format!("{:016x}", hasher.finish());
    let (rules, looked) = (rule_texts(&trusted), Instant::now());
    Ok(Snapshot { plans, unread, rules, person, version, scanned_at: looked })
}

impl Snapshot {
    fn plan_at(&self, typed: &Path) -> Option<&Arc<CachedPlan>> {
        self.plans.iter().find(|known| Path::new(&known.status.raw_path) == typed)
    }
}

/// The digest and status text of a plan, for detecting changes.
fn status_key(status: &PlanStatus) -> String {
    format!("{:?}{}", status.digest, status.text(Style::default(), false))
}
