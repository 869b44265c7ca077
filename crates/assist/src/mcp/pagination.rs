//! Splits long text into pages, because clients reject results above about 25,000 tokens.

use countersign_core::document::exit_code::Code;
use countersign_project::custody::masked::{Masked, Masker};
use countersign_project::workflow_error::WorkflowError;

/// About 10,000 tokens.
const MAX_PAGE_BYTES: usize = 40_000;

/// Returns page `number` (from 1). Splits at line breaks unless a line is longer than a page.
///
/// # Errors
/// The text has fewer pages.
pub(super) fn page(masked: &Masked, number: usize) -> Result<Masked, WorkflowError> {
    let text = masked.as_str();
    let (mut pages, mut start) = (Vec::new(), 0);
    while text.len() - start > MAX_PAGE_BYTES {
        let most = text.floor_char_boundary(start + MAX_PAGE_BYTES);
        let line = text.get(start..most).and_then(|piece| piece.rfind('\n'));
        let end = line.map_or(most, |line| start + line + 1);
        pages.push(start..end);
        start = end;
    }
    pages.push(start..text.len());
    let count = pages.len();
    let found = number.checked_sub(1).and_then(|at| masked.get(pages.get(at)?.clone()));
    let found = found.ok_or_else(|| {
        WorkflowError::new(
            Code::Usage,
            format!("there is no page {number}: the last one is {count}"),
        )
    })?;
    let footer = match count {
        1 => return Ok(found),
        _ if number < count => {
            format!("\n[page {number} of {count}; `page: {}` gives the next]\n", number + 1)
        }
        _ => format!("\n[page {number} of {count}]\n"),
    };
    Ok(Masked::concat([&found, &Masker::with_secrets([]).mask_message(&footer)]))
}
