//! The reviews of saved plans, as each command prints them.

use countersign_project::custody::masked::{Masked, Masker};

use super::{ChangeContext, ChangeReview, Detail, Lead, Page, Style};

/// A review as text, for somebody who is about to sign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TerminalPage {
    /// The text, ending with a line feed.
    pub text: String,
    /// Its first line.
    pub lead: Lead,
    /// Whether `--full` would show no more of what changes.
    pub is_complete: bool,
}

/// The context of a review for whoever made the change, and so knows its sources.
fn for_author(style: Style, masker: Option<&Masker>) -> ChangeContext<'_> {
    ChangeContext {
        detail: style.detail,
        is_verbose: style.reasons,
        shows_sources: style.detail == Detail::Full,
        masker,
        ..ChangeContext::default()
    }
}

/// People sign the sources too, and a build can miss one of their effects.
fn for_approver(style: Style, masker: Option<&Masker>) -> ChangeContext<'_> {
    ChangeContext { shows_sources: true, ..for_author(style, masker) }
}

/// Renders plans that were just made as one change. A `masker` hides secrets.
pub fn text_for_author(pages: &[Page<'_>], style: Style, masker: Option<&Masker>) -> String {
    ChangeReview::new(pages, for_author(style, masker)).text(style)
}

/// Like [`text_for_author`], with the sources.
pub fn text_for_reviewer(pages: &[Page<'_>], style: Style, masker: Option<&Masker>) -> String {
    ChangeReview::new(pages, for_approver(style, masker)).text(style)
}

/// Like [`text_for_author`], for a reader who must get no secret.
pub fn masked_text(pages: &[Page<'_>], style: Style, masker: &Masker) -> Masked {
    masker.mask_rendered(&text_for_author(pages, style, Some(masker)))
}

/// Renders plans for somebody who is about to sign them, and so needs no next step.
pub fn terminal_for_signing(pages: &[Page<'_>], style: Style) -> TerminalPage {
    let mut review = ChangeReview::new(pages, for_approver(style, None));
    for status in &mut review.statuses {
        status.summary.next = None;
    }
    TerminalPage {
        text: review.text(style),
        lead: review.lead(),
        is_complete: review.is_complete(),
    }
}

/// Several plans as one comment, without secrets. The pull request has the sources.
pub fn markdown(pages: &[Page<'_>], detail: Detail, masker: &Masker) -> Masked {
    let context = ChangeContext { detail, masker: Some(masker), ..ChangeContext::default() };
    masker.mask_rendered(&ChangeReview::new(pages, context).markdown())
}

/// The comment of the check: the effect of the plans, and then the `verdict`. That is Markdown, and says
/// who signs, with which command, and whether to merge.
pub fn markdown_of_check(
    pages: &[Page<'_>],
    verdict: &str,
    is_mergeable: bool,
    masker: &Masker,
) -> Masked {
    if pages.is_empty() {
        return masker.mask_rendered(verdict);
    }
    let context = ChangeContext { masker: Some(masker), ..ChangeContext::default() };
    let mut review = ChangeReview::new(pages, context);
    for status in &mut review.statuses {
        status.drop_approve_command();
        if !is_mergeable {
            status.hide_approval_state();
        }
    }
    masker.mask_rendered(&review.markdown_with(Some(verdict)))
}
