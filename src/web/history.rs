//! The history page: receipts from every ledger, newest first.

use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use countersign_commands::Session;
use countersign_commands::log::all_logs;
use countersign_core::instant::Instant;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::{self, Html};
use countersign_review::log::Entry;

use super::Server;
use super::frame::{Reply, Tab, render_error};
use super::plan_cache::PlanCache;
use super::routes::{Fields, field};

/// Maximum number of receipts on the page.
const MAX_RECEIPTS: usize = 200;

#[derive(Template)]
#[template(path = "web/templates/history.html")]
struct HistoryTemplate<'h> {
    root: &'h str,
    text: &'h str,
    target: &'h str,
    since: &'h str,
    targets: BTreeSet<String>,
    receipts: Vec<Html>,
    /// How many more there are.
    more: usize,
    faults: Vec<Html>,
}

/// Lists the receipts that match the filters.
pub(super) fn page(server: &Arc<Server>, fields: &Fields) -> Result<Reply, WorkflowError> {
    let context = server.context();
    let found = PlanCache::snapshot(server)?;
    let session = &mut Session::silent(&context);
    let (text, target, since) =
        (field(fields, "text"), field(fields, "target"), field(fields, "since"));
    let words: Vec<String> = text.to_lowercase().split_whitespace().map(str::to_owned).collect();
    let root = server.login.root();
    let mut targets = BTreeSet::new();
    let mut receipts: Vec<(Instant, Html)> = Vec::new();
    let mut faults = Vec::new();
    for log in all_logs(session)? {
        let log = match log {
            Ok(log) => log,
            Err(error) => {
                faults.push(render_error(&error, ""));
                continue;
            }
        };
        log.with_entries(session, |entries, _| {
            for entry in entries {
                let place = format!("{}/{}", entry.receipt.environment, entry.receipt.target);
                targets.insert(place.clone());
                let started = entry.receipt.started_at;
                let fits = (target.is_empty() || target == place)
                    && started.to_string().as_str() >= since
                    && words.iter().all(|word| search_text(entry).contains(word));
                if fits {
                    let known =
                        found.plans.iter().find(|known| known.status.digest == Some(entry.plan));
                    let plan = known.map(|known| format!("{root}/plans/{}", known.name()));
                    receipts.push((started, html::receipt(entry, plan.as_deref())));
                }
            }
        });
    }
    receipts.sort_by_key(|(started, _)| std::cmp::Reverse(*started));
    let more = receipts.len().saturating_sub(MAX_RECEIPTS);
    let receipts = receipts.into_iter().take(MAX_RECEIPTS).map(|(_, receipt)| receipt).collect();
    let page = HistoryTemplate { root, text, target, since, targets, receipts, more, faults };
    Ok(Reply::new("History", Tab::History, Html::from_template(&page))
        .with_live_reload(found.version.clone()))
}

fn search_text(entry: &Entry<'_>) -> String {
    let people = entry.reasons.iter().map(|reason| reason.principal.as_str());
    let people = people.collect::<Vec<_>>().join(" ");
    let Entry { name, plan, receipt, .. } = entry;
    format!("{name} {plan} {} {people}", receipt.principal).to_lowercase()
}
