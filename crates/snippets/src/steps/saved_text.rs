//! Undoes what copying and saving do to an answer. Every line keeps its number.

use countersign_change::proposal::fenced_block::Blocks;

use super::script::is_script;
use crate::edit::yaml;

const NO_BREAK_SPACE: char = '\u{a0}';

/// The text with plain line endings and indentation, and without a fence around all of it.
pub(super) fn normalize(saved: &str) -> String {
    // A browser copies indentation in this way. Elsewhere, such a space can be part of a value.
    let is_from_browser =
        saved.lines().any(|line| line.trim_start_matches(' ').starts_with(NO_BREAK_SPACE));
    let mut text = saved.replace("\r\n", "\n");
    if is_from_browser {
        text = text.replace(NO_BREAK_SPACE, " ");
    }
    without_outer_fence(&text).unwrap_or(text)
}

fn without_outer_fence(text: &str) -> Option<String> {
    let (first, rest) = text.split_once('\n')?;
    let fence = first.strip_suffix("markdown").or(first.strip_suffix("md"))?;
    let inner = rest.trim_end().strip_suffix(fence).filter(|_| fence.starts_with("```"))?;
    let inner = format!("\n{inner}");
    // Otherwise the last fence closes another block than the first.
    let is_balanced = Blocks::parse(&inner).blocks.iter().all(|block| block.closed);
    is_balanced.then_some(inner)
}

/// Puts fences around the commands and the YAML that are set off by indentation alone. The fences
/// take the place of the empty lines around them.
pub(super) fn fence_indented_code(text: &str) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    lines.push(String::new());
    let around = Blocks::parse(text).around;
    let is_in_run =
        |line: &str| line.trim().is_empty() || line.starts_with("    ") || line.starts_with('\t');
    let runs = around.chunk_by(|(number, line), (next_number, next)| {
        number + 1 == *next_number && is_in_run(line) && is_in_run(next)
    });
    for run in runs {
        let is_content = |(_, line): &&(u32, &str)| !line.trim().is_empty();
        let mut content = run.iter().filter(is_content);
        let Some((first, first_line)) = content.next().filter(|(_, line)| is_in_run(line)) else {
            continue;
        };
        let last = content.next_back().map_or(first, |(number, _)| number);
        let code: String = run.iter().map(|(_, line)| *line).collect();
        let Some(language) = language_of(&code) else { continue };
        // Line numbers start at 1, and positions at 0.
        let position = |number: u32| usize::try_from(number).ok();
        let slots = first.checked_sub(2).and_then(position).zip(position(*last));
        let Some((above, below)) = slots else { continue };
        if let Ok([above, below]) = lines.get_disjoint_mut([above, below])
            && above.trim().is_empty()
            && below.trim().is_empty()
        {
            let margin = first_line.strip_suffix(first_line.trim_start()).unwrap_or_default();
            (*above, *below) = (format!("{margin}```{language}"), format!("{margin}```"));
        }
    }
    lines.join("\n")
}

/// `None` for prose, which list items indent as well.
fn language_of(code: &str) -> Option<&'static str> {
    if is_script(code) {
        return Some("sh");
    }
    let first = code.trim_start().trim_start_matches("- ");
    let (key, _) = first.split_once(':')?;
    // "Note: ..." is valid YAML too.
    let is_field = !key.contains([' ', '`', '*', '\n']) && key.starts_with(char::is_lowercase);
    (is_field && yaml::parse_shortened(code).is_some()).then_some("yaml")
}
