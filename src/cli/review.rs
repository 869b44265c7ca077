//! `countersign review`

use std::path::PathBuf;

use clap::Args;
use countersign_commands::review::view::{PageData, rule_texts};
use countersign_commands::{PlanReview, ReviewContent};
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::{self, Html, HtmlOptions, PolicySources};
use countersign_review::{ApprovalsView, Detail, Page, Style};
use countersign_terminal::options::OutputFormat;
use countersign_terminal::session::Session;

/// Show what a plan does, worst effect first
///
/// Example: countersign review plans/scale-web -o markdown
#[derive(Debug, Args)]
pub(super) struct ReviewArgs {
    /// The plans' directories, or their plan.json
    #[arg(value_name = "PLAN", required = true)]
    plan: Vec<PathBuf>,
    /// Show everything, including checksums, chart labels and whole new or deleted objects
    #[arg(long)]
    full: bool,
}

pub(super) fn run(args: &ReviewArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let detail = if args.full { Detail::Full } else { Detail::Folded };

    let plans = countersign_commands::review(&args.plan, &mut session.workflow())?;
    let views: Vec<Option<PageData<'_>>> = plans
        .iter()
        .map(|one| match &one.content {
            ReviewContent::Examined(examined) => Some(PageData::for_review(examined, session)),
            ReviewContent::PlanOnly(..) => None,
        })
        .collect();
    let standings: Vec<Option<ApprovalsView<'_>>> =
        views.iter().map(|view| view.as_ref().and_then(PageData::approval_status)).collect();
    let pages: Vec<Page<'_>> = plans
        .iter()
        .zip(views.iter().zip(&standings))
        .filter_map(|(PlanReview { place, content: read }, (view, standing))| match (read, view) {
            (ReviewContent::PlanOnly(plan, notes), _) => {
                Some(Page { notes, ..Page::new(plan, Some(place.as_str())) })
            }
            (ReviewContent::Examined(_), view) => {
                view.as_ref().map(|view| view.page(standing.as_ref(), Some(place)))
            }
        })
        .collect();
    if session.json() {
        session.print_json(&pages.iter().map(countersign_review::json).collect::<Vec<_>>());
        return Ok(Code::Ok);
    }
    if session.options().output == OutputFormat::Markdown {
        let masker = countersign_commands::session::masker::for_context(session);
        session.print(countersign_review::markdown(&pages, detail, &masker).as_str());
        return Ok(Code::Ok);
    }
    if session.options().output == OutputFormat::Html {
        let rules = session.trusted(false).map(|trusted| rule_texts(&trusted)).unwrap_or_default();
        session.print(&render_html(&pages, detail, &rules));
        return Ok(Code::Ok);
    }
    let style = Style { detail, ..session.review_style() };
    let text =
        countersign_review::text_for_reviewer(&pages, style, session.job_log_masker().as_ref());
    session.page(&text);
    Ok(Code::Ok)
}

/// Renders a self-contained HTML document.
fn render_html(pages: &[Page<'_>], detail: Detail, rules: &PolicySources) -> String {
    let names: Vec<&str> = pages.iter().map(|page| page.plan.proposal.name.as_str()).collect();
    let options = HtmlOptions { rules, actions: &Html::default(), state: None };
    html::document(&names.join(", "), &html::article(pages, detail, &options))
}
