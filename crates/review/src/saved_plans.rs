//! The reviews of saved plans, as each command prints them.

use countersign_project::custody::masked::{Masked, Masker};

use super::{ChangeContext, ChangeReview, Detail, Page, Style};

/// A review as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TerminalPage {
    /// The text, ending with a line feed.
    pub text: String,
    /// Whether `--full` would show no more of what changes.
    pub is_complete: bool,
}

/// The context of a review for whoever made the change, and so knows its sources.
fn for_author(style: Style) -> ChangeContext<'static> {
    ChangeContext {
        detail: style.detail,
        is_verbose: style.reasons,
        shows_sources: style.detail == Detail::Full,
        ..ChangeContext::default()
    }
}

/// People sign the sources too, and a build can miss one of their effects.
fn for_approver(style: Style) -> ChangeContext<'static> {
    ChangeContext { shows_sources: true, ..for_author(style) }
}

fn print(review: &ChangeReview<'_>, style: Style) -> TerminalPage {
    TerminalPage { text: review.text(style), is_complete: review.is_complete() }
}

/// Renders a plan that was just made.
pub fn terminal(page: &Page<'_>, style: Style) -> TerminalPage {
    print(&ChangeReview::new(std::slice::from_ref(page), for_author(style)), style)
}

/// Like [`terminal`], without secrets.
pub fn masked_text(page: &Page<'_>, style: Style, masker: &Masker) -> Masked {
    let context = ChangeContext { masker: Some(masker), ..for_author(style) };
    masker.mask_rendered(&ChangeReview::new(std::slice::from_ref(page), context).text(style))
}

/// Renders a plan for somebody who is about to sign it, and so needs no next step.
pub fn terminal_for_signing(page: &Page<'_>, style: Style) -> TerminalPage {
    let mut review = ChangeReview::new(std::slice::from_ref(page), for_approver(style));
    for status in &mut review.statuses {
        status.summary.next = None;
    }
    print(&review, style)
}

/// Renders several plans as one change, with its sources.
pub fn terminal_pages(pages: &[Page<'_>], style: Style) -> String {
    ChangeReview::new(pages, for_approver(style)).text(style)
}

/// Like [`terminal_pages`], without secrets.
pub fn masked_pages(pages: &[Page<'_>], style: Style, masker: &Masker) -> Masked {
    let context = ChangeContext { masker: Some(masker), ..for_approver(style) };
    masker.mask_rendered(&ChangeReview::new(pages, context).text(style))
}

/// Several plans as one comment, without secrets. The pull request has the sources.
pub fn markdown(pages: &[Page<'_>], detail: Detail, masker: &Masker) -> Masked {
    let context = ChangeContext { detail, masker: Some(masker), ..ChangeContext::default() };
    masker.mask_rendered(&ChangeReview::new(pages, context).markdown())
}

/// The plans in the comment of the check, which itself says who signs and whether to merge.
pub fn markdown_of_check(pages: &[Page<'_>], is_mergeable: bool, masker: &Masker) -> Masked {
    if pages.is_empty() {
        return Masked::from_static("");
    }
    let context = ChangeContext { masker: Some(masker), ..ChangeContext::default() };
    let mut review = ChangeReview::new(pages, context);
    if !is_mergeable {
        review.statuses.iter_mut().for_each(|status| status.hide_approval_state());
    }
    masker.mask_rendered(&review.markdown())
}
