//! Reports a pull request check as a comment, a job summary and annotations.

use std::path::Path;

use super::event::Event;
use crate::cli::request::not_planned;
use crate::cli::session::Session;
use crate::document::exit_code::Code;
use crate::files::{self, Mode};
use crate::request::Uncovered;
use crate::review::escape::code_span;
use crate::review::sanitize::{Kind, sanitize, terminal};
use crate::review::{self, Detail, Page, StandingView};
use crate::workflow::WorkflowError;
use crate::workflow::plan_folder::file_fault;
use crate::workflow::request_check::Checked;
use crate::workflow::view::View;

/// Lets the step that posts the comment find the previous one.
const MARK: &str = "<!-- countersign -->";
/// The maximum number of uncovered files or error lines to list.
const NAMED: usize = 20;

/// Writes the comment, the summary and the annotations.
pub(super) fn write(
    checked: &Checked,
    event: &Event,
    comment: Option<&Path>,
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    put_all(&document(checked), event, comment, session)?;
    if event.annotates && !session.json() {
        let lines: String = checked.coverage.uncovered.iter().map(annotation).collect();
        session.print(&lines);
    }
    Ok(())
}

/// Writes the comment and the summary for a check that could not run.
pub(super) fn write_fault(
    fault: &WorkflowError,
    event: &Event,
    comment: Option<&Path>,
    session: &Session<'_, '_>,
) -> Result<(), WorkflowError> {
    let mut text = format!("{MARK}\n{}", heading(Some(fault)));
    for line in fault.causes().iter().chain(fault.hints()).take(NAMED) {
        text.push_str(&format!("- {}\n", code_span(&short(line))));
    }
    put_all(&text, event, comment, session)
}

fn put_all(
    text: &str,
    event: &Event,
    comment: Option<&Path>,
    session: &Session<'_, '_>,
) -> Result<(), WorkflowError> {
    [comment, event.summary.as_deref()]
        .into_iter()
        .flatten()
        .try_for_each(|path| put(&session.path(path), text))
}

fn put(path: &Path, text: &str) -> Result<(), WorkflowError> {
    let named = path.parent().zip(path.file_name().and_then(|name| name.to_str()));
    let (parent, name) = named.ok_or_else(|| {
        WorkflowError::new(Code::Usage, format!("{} is not the name of a file", path.display()))
    })?;
    let written = files::open_folder(parent)
        .and_then(|folder| folder.replace(name, text.as_bytes(), Mode::Open));
    written.map_err(|error| file_fault(&error))
}

/// Renders the comment. Untrusted text is formatted as code to prevent mentions and links.
fn document(checked: &Checked) -> String {
    let mut text = format!("{MARK}\n{}", heading(checked.fault().as_ref()));
    for Uncovered { path, because, .. } in checked.coverage.uncovered.iter().take(NAMED) {
        text.push_str(&format!("- {}: {}\n", code_span(&short(path)), code_span(&short(because))));
    }
    if let more @ 1.. = checked.coverage.uncovered.len().saturating_sub(NAMED) {
        text.push_str(&format!("- and {more} more\n"));
    }
    for name in &checked.unplanned {
        text.push_str(&format!("- {}\n", not_planned(name)));
    }
    text.push('\n');
    let examined = checked
        .plans
        .iter()
        .filter_map(|one| Some((format!("plans/{}", one.name), View::of(one.examined.as_ref()?))));
    let views: Vec<(String, View<'_>)> = examined.collect();
    let standings: Vec<Option<StandingView<'_>>> =
        views.iter().map(|(_, view)| view.standing()).collect();
    let pages: Vec<Page<'_>> = views
        .iter()
        .zip(&standings)
        .map(|((place, view), standing)| Page {
            in_request: true,
            ..view.page(standing.as_ref(), Some(place))
        })
        .collect();
    if !pages.is_empty() {
        text.push_str(&review::markdown(&pages, Detail::Folded));
    }
    text
}

/// The verdict.
fn heading(refusal: Option<&WorkflowError>) -> String {
    let Some(refusal) = refusal else { return "**This request may be merged.**\n\n".to_owned() };
    let (message, code) = (code_span(&terminal(refusal.message())), refusal.code().name());
    format!("**Not to be merged yet:** {message} `{code}`\n\n")
}

/// Sanitizes untrusted text into one short line.
fn short(text: &str) -> String {
    sanitize(text, Kind::Value, 100).text
}

/// A line that GitHub shows beside the file. Source: GitHub Actions, "Workflow commands".
fn annotation(uncovered: &Uncovered) -> String {
    let data = |text: &str| text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    let file = data(&uncovered.path).replace(':', "%3A").replace(',', "%2C");
    format!("::error file={file},title=Countersign::{}\n", data(&uncovered.because))
}
