//! Extracts the Proposal from a model's answer. It must be exactly one complete fenced block;
//! ambiguous answers are rejected. Input that is itself a document is read in full, even if its
//! values contain fences.

use std::borrow::Cow;

use countersign_core::document::merge_conflict;
use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::{object, read};
use countersign_project::config::Limits;

use super::fenced_block::{Block, Blocks};
use super::source_text::{Report, SourceText};
use super::typography::{self, is_blank, is_quote};
use super::{document, object_body, operation, patch, stack, strip_reasoning};

/// Maximum number of blocks listed in one message.
const MAX_LISTED_BLOCKS: usize = 5;

/// Selects the text to parse: the fenced Proposal, or the whole input.
pub(super) fn extract_source_text<'s>(
    file: &'s str,
    text: &'s str,
    limits: &Limits,
    report: &mut Report,
) -> Option<SourceText<'s>> {
    match strip_reasoning(text) {
        Ok(Cow::Borrowed(text)) => extract(file, text, limits, report),
        Ok(Cow::Owned(text)) => {
            let page = extract(file, &text, limits, report)?;
            let (file, text) = (file.into(), page.text.into_owned().into());
            let SourceText { index, first_line, indents, .. } = page;
            Some(SourceText { index, file, text, first_line, indents })
        }
        Err(problem) => {
            report.add(file, problem);
            None
        }
    }
}

/// Whether a text is a document or a template, or has a fenced Proposal.
pub fn has_own_reader(text: &str, blocks: &Blocks<'_>, limits: &Limits) -> bool {
    let is_fenced = blocks.blocks.iter().any(|block| block.margin == 0);
    find_unfenced_document(blocks).is_some()
        || blocks.blocks.iter().any(|block| looks_like_proposal(block, "", limits))
        || (!is_fenced
            && (is_template(text) || reads_as_documents(&SourceText::from_file("", text), limits)))
}

/// The line of the fence, if the text is read as prose around a fenced Proposal.
pub fn fenced_proposal_line(text: &str, limits: &Limits) -> Option<u32> {
    let mut ignored = Report::new(false, Default::default());
    let page = extract("", text, limits, &mut ignored)?;
    page.first_line.checked_sub(1).filter(|line| *line > 0)
}

/// The template of a text: its only fenced one, or all of it.
pub(super) fn extract_template<'s>(file: &'s str, text: &'s str) -> SourceText<'s> {
    // Within a template, a fence is indented.
    let blocks = Blocks::parse(text).blocks;
    let mut templates = blocks
        .iter()
        .filter(|block| block.margin == 0 && block.closed && is_template(&block.contents()));
    match (templates.next(), templates.next()) {
        (Some(only), None) => only.to_source_text(file),
        _ => SourceText::from_file(file, text),
    }
}

fn extract<'s>(
    file: &'s str,
    text: &'s str,
    limits: &Limits,
    report: &mut Report,
) -> Option<SourceText<'s>> {
    let whole = SourceText::from_file(file, text);
    let taken_apart = Blocks::parse(text);
    let document = find_unfenced_document(&taken_apart);
    let beside = document.and_then(|_| find_stray_text(&taken_apart));
    if (document.is_some() && beside.is_none())
        || reads_as_documents(&whole, limits)
        || is_template(text)
    {
        return Some(whole);
    }
    let found = match (document, beside) {
        (Some(document), Some(beside)) => Err(stray_text_problem(text, document, beside)),
        _ => find_proposal_block(&taken_apart, file, limits),
    };
    match found {
        Ok(Some(block)) => {
            let line = block.line;
            report.note(format!(
                "{file}: read the Proposal fenced at line {line}; the text around it is not read"
            ));
            Some(block.to_source_text(file))
        }
        Ok(None) => {
            // The file may be anything, such as `.env`, so nothing of it is quoted.
            let message = "neither a document nor a text with a fenced change";
            let hint =
                "give manifests, a Proposal, a diff, commands, or a text that has them in fences";
            report.add(file, Problem::new(message).at(1, 1).hint(hint));
            None
        }
        Err(problem) => {
            report.add(file, problem);
            None
        }
    }
}

/// The diagnostic for input that mixes a document with other text.
fn stray_text_problem(text: &str, document: u32, beside: u32) -> Problem {
    if let Some(line) = merge_conflict::find_line(text.as_bytes()) {
        let line = u32::try_from(line).unwrap_or(u32::MAX);
        return Problem::new(merge_conflict::MESSAGE).at(line, 1).hint(merge_conflict::HINT);
    }
    let message =
        format!("text that does not belong to the document that begins at line {document}");
    let hint = "take it out; or fence the document, and it alone, with ``` above and below";
    Problem::new(message).at(beside, 1).hint(hint)
}

/// Whether the text is a template, rather than prose that mentions resources.
fn is_template(text: &str) -> bool {
    stack::is_template(text) && text.contains("AWS::") && !text.contains("countersign/")
}

/// Finds the single complete Proposal among the blocks; `None` if there are no blocks.
fn find_proposal_block<'a, 't>(
    text: &'a Blocks<'t>,
    file: &str,
    limits: &Limits,
) -> Result<Option<&'a Block<'t>>, Problem> {
    let blocks = &text.blocks;
    let proposals: Vec<_> =
        blocks.iter().filter(|block| looks_like_proposal(block, file, limits)).collect();
    let refused =
        |line, message: String, hint: &str| Err(Problem::new(message).at(line, 1).hint(hint));
    match (proposals.as_slice(), blocks.first()) {
        ([], None) => Ok(None),
        ([], Some(first)) => {
            let named = blocks
                .iter()
                .take(MAX_LISTED_BLOCKS)
                .map(|block| describe_block(block, file, limits));
            let named: Vec<_> = named.collect();
            refused(
                first.line,
                format!("no fenced block of the text is a Proposal; found {}", named.join("; ")),
                "fence one document that begins with `apiVersion: countersign/v1`, or give the manifests that are meant as a file of their own",
            )
        }
        ([one], _) if is_in_block_scalar(text, one) => refused(
            one.line,
            "a Proposal inside a string of another document".to_owned(),
            "to use it, save it as a file of its own",
        ),
        ([one], _) if !one.closed => refused(
            one.line,
            "the fence of the Proposal is opened and never closed".to_owned(),
            "the answer may have been cut off; if it is whole, end the Proposal with a fence that is not indented deeper than it is",
        ),
        ([one], _) => match (find_empty_block_scalar(one), find_unfenced_remainder(text, one)) {
            (None, None) => Ok(Some(one)),
            (Some(line), _) => refused(
                line,
                "a multi-line string starts here, but the fence closes before its content"
                    .to_owned(),
                "indent the whole text, its own fences too",
            ),
            (None, Some(line)) => refused(
                line,
                format!(
                    "this looks like a part of the Proposal that is fenced at line {}, but is outside the fence",
                    one.line
                ),
                "if it is one, indent all of the text before it; otherwise take it out",
            ),
        },
        ([_, second, ..], _) => {
            let lines: Vec<_> = proposals
                .iter()
                .take(MAX_LISTED_BLOCKS)
                .map(|block| block.line.to_string())
                .collect();
            let lines = lines.join(" and at line ");
            let message = format!("{} fenced Proposals, at line {lines}", proposals.len());
            refused(second.line, message, "keep only one")
        }
    }
}

/// Whether the whole text parses as documents, with no prose mistaken for a key.
fn reads_as_documents(page: &SourceText<'_>, limits: &Limits) -> bool {
    let reading = page.parse(limits, Dialect::Proposal);
    let document = |one: &read::Document| {
        one.value.as_object().is_some_and(|members| !members.keys().any(|name| name.contains(' ')))
    };
    reading.problems.is_empty() && reading.documents.iter().all(document)
}

/// The first line of an unfenced document.
fn find_unfenced_document(text: &Blocks<'_>) -> Option<u32> {
    let mut lines = text.around.iter().filter(|(_, line)| !line.trim_matches(is_blank).is_empty());
    let (first, line) = lines.next()?;
    let json = line.strip_prefix('{').map(|rest| rest.trim_matches(is_blank));
    let next = lines.next().map(|(_, line)| line.trim_matches(is_blank)).unwrap_or_default();
    let member = |text: &str| text.starts_with(|c| is_quote(c) || c == '}');
    if json.is_some_and(|rest| member(if rest.is_empty() { next } else { rest })) {
        return Some(*first);
    }
    let begins = |name| {
        let mut all = text.around.iter();
        all.find(|(_, line)| typography::top_level_value(line, name).is_some()).map(|(at, _)| *at)
    };
    match (begins("apiVersion"), begins("kind")) {
        (Some(version), Some(kind)) => Some(version.min(kind)),
        // Without an unindented fence, it can only be a document.
        (one, other) if text.blocks.iter().all(|block| block.margin > 0) => one.or(other),
        _ => None,
    }
}

/// The first line that cannot be part of a document: an unindented fence or a sentence.
fn find_stray_text(text: &Blocks<'_>) -> Option<u32> {
    let fence = text.blocks.iter().find(|block| block.margin == 0).map(|block| block.line);
    let sentence = text.around.iter().find(|(_, line)| is_sentence(line)).map(|(at, _)| *at);
    fence.into_iter().chain(sentence).min()
}

/// Whether an unindented line is prose rather than YAML or JSON.
fn is_sentence(line: &str) -> bool {
    let line = line.trim_end_matches(is_blank);
    let own = |c: char| is_blank(c) || is_quote(c) || "#-{}[],%?.&!*<".contains(c);
    let name = line.split(':').next().unwrap_or_default();
    !line.is_empty() && !line.starts_with(own) && (name.len() == line.len() || name.contains(' '))
}

/// Whether a block is meant as a Proposal, even if it cannot be read.
fn looks_like_proposal(block: &Block<'_>, file: &str, limits: &Limits) -> bool {
    let named = |line: &str| line.contains("countersign") || line.contains("Proposal");
    if !block.lines.iter().any(|line| named(line.text)) {
        return false;
    }
    let page = block.to_source_text(file);
    let text = typography::normalize(&page.text).map_or(page.text, |restored| restored.text.into());
    let reading = SourceText::from_file(file, &text).parse(limits, Dialect::Proposal);
    let is_header = |line: &str| {
        let plain: String = line.chars().filter(|c| !is_blank(*c) && !is_quote(*c)).collect();
        let plain = plain.trim_matches(['{', ',']);
        plain == "kind:Proposal" || plain.starts_with("apiVersion:countersign/")
    };
    // An indented Proposal may be a string inside another document.
    let at_the_margin = |line: &&str| !line.starts_with(' ') || text.trim_start().starts_with('{');
    reading.documents.iter().any(|document| document::is_proposal(&document.value))
        || (!reading.problems.is_empty() && text.lines().filter(at_the_margin).any(is_header))
}

/// Describes a block for a message.
fn describe_block(block: &Block<'_>, file: &str, limits: &Limits) -> String {
    let page = block.to_source_text(file);
    let reading = page.parse(limits, Dialect::Proposal);
    let named = reading.documents.first().and_then(|one| object::identity(&one.value).ok());
    let what = named.map(|one| format!("{} {}", one.kind, one.name)).unwrap_or_else(|| {
        let word: String = block.fence.info.chars().take(20).collect();
        if word.is_empty() { "a block".to_owned() } else { format!("{word:?}") }
    });
    format!("{what} at line {}", block.line)
}

/// The first line outside the Proposal that appears to belong to it. This happens when an
/// unindented fence inside a value closes the block early.
fn find_unfenced_remainder(text: &Blocks<'_>, proposal: &Block<'_>) -> Option<u32> {
    let others = text.blocks.iter().filter(|block| block.line != proposal.line);
    let mut lines = text.around.clone();
    lines.extend(others.flat_map(Block::numbered_lines));
    lines.retain(|(_, line)| !line.trim_matches(is_blank).is_empty());
    lines.sort_by_key(|(number, _)| *number);
    let operation = lines.iter().enumerate().find_map(|(index, (number, line))| {
        let next = lines.get(index + 1).map(|(_, line)| *line).unwrap_or_default();
        is_operation(line, next).then_some(*number)
    });
    // The value's closing fence then opens a new block without an info string.
    let next = text.blocks.iter().find(|block| block.line > proposal.line);
    let rest = next.filter(|block| block.fence.info.is_empty()).and_then(|block| {
        let (number, line) =
            block.numbered_lines().find(|(_, line)| !line.trim_matches(is_blank).is_empty())?;
        let goes_on = block.column > proposal.column && ends_in_block_scalar(proposal);
        (goes_on || starts_with_proposal_key(line)).then_some(number)
    });
    operation.into_iter().chain(rest).min()
}

/// Keys that are typical of an operation or Proposal and rare elsewhere.
const PROPOSAL_KEYS: [&[&str]; 2] =
    [&operation::COMMON_FIELDS, &["environment", "target", "intent", "operations"]];

/// Keys that appear directly under a verb.
const BODY_KEYS: [&[&str]; 3] =
    [&object_body::RESOURCE_FIELDS, &patch::PATCH_FIELDS, &["metadata", "propagation", "template"]];

/// If the text starts with one of these keys, returns what follows the colon.
fn strip_key<'l>(text: &'l str, names: &[&[&str]]) -> Option<&'l str> {
    let around = |c: char| is_blank(c) || is_quote(c) || "-?{[,>+".contains(c);
    let text = text.trim_start_matches(around);
    let name = text.split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default();
    let rest = text.get(name.len()..)?.trim_start_matches(|c| is_blank(c) || is_quote(c));
    names.iter().any(|names| names.contains(&name)).then(|| rest.strip_prefix(':')).flatten()
}

fn starts_with_proposal_key(line: &str) -> bool {
    strip_key(line, &PROPOSAL_KEYS).is_some()
}

/// Whether a line has a verb whose body starts on the same or the next line.
fn is_operation(line: &str, next: &str) -> bool {
    let verbs: [&[&str]; 1] = [&operation::VERBS];
    let is_body = |text: &str| strip_key(text, &BODY_KEYS).is_some();
    let opens = |rest: &str| rest.trim_matches(|c| is_blank(c) || c == '{').is_empty();
    if let Some(rest) = strip_key(line, &verbs) {
        return is_body(rest) || (opens(rest) && is_body(next));
    }
    // `- {id: web, delete: {...}}`
    let mut members = line.split(['{', ',']).skip(1);
    members.any(|part| strip_key(part, &verbs).is_some_and(&opens))
        && line.split(['{', ',']).any(is_body)
}

/// The number of leading blank characters.
fn indent_width(line: &str) -> usize {
    line.chars().take_while(|c| is_blank(*c)).count()
}

/// Whether a fenced block is nested in a YAML block scalar.
fn is_in_block_scalar(text: &Blocks<'_>, block: &Block<'_>) -> bool {
    let mut above = text.around.iter().rev().skip_while(|(number, _)| *number > block.line);
    let outer = above.find(|(_, line)| {
        !line.trim_matches(is_blank).is_empty() && indent_width(line) < block.margin
    });
    outer.is_some_and(|(_, line)| is_block_scalar_header(line.trim_end_matches(is_blank)))
}

/// Whether a line starts a block scalar: `README.md: |`.
fn is_block_scalar_header(line: &str) -> bool {
    let mut words = line.rsplit(is_blank).filter(|word| !word.is_empty());
    let header = words.next().is_some_and(|word| {
        word.starts_with(['|', '>']) && word.bytes().skip(1).all(|c| b"+-123456789".contains(&c))
    });
    header && words.next().is_some_and(|before| before.ends_with(':') || before == "-")
}

/// Whether a block's last value is a block scalar.
fn ends_in_block_scalar(block: &Block<'_>) -> bool {
    let lines = block.lines.iter().rev().map(|line| line.text.trim_end_matches(is_blank));
    let mut least = usize::MAX;
    for line in lines.filter(|line| !line.is_empty()) {
        let column = indent_width(line);
        if column < least && is_block_scalar_header(line) {
            return true;
        }
        least = least.min(column);
    }
    false
}

/// The line of a block's last value, if that is an empty block scalar.
fn find_empty_block_scalar(block: &Block<'_>) -> Option<u32> {
    let content = |line: &str| !line.trim_matches(is_blank).is_empty() && !line.starts_with('#');
    let last = block.numbered_lines().filter(|(_, line)| content(line)).last();
    last.filter(|(_, line)| is_block_scalar_header(line)).map(|(number, _)| number)
}
