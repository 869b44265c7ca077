//! Reads and repairs `workflow:rules` in `.gitlab-ci.yml`, which decide whether a pipeline exists at
//! all. Without a merge request's pipeline, any green one of its branch allows the merge.
//! Source: GitLab, `doc/ci/yaml/workflow.md`.

use countersign_manifest::Limits;
use countersign_manifest::read::documents;
use serde_json::Value;

/// The pipelines that our jobs need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pipeline {
    MergeRequest,
    Merge,
}

impl Pipeline {
    fn condition(self, branch: &str) -> String {
        let (source, variable) = match self {
            Self::MergeRequest => ("merge_request_event", "CI_MERGE_REQUEST_TARGET_BRANCH_NAME"),
            Self::Merge => ("push", "CI_COMMIT_BRANCH"),
        };
        if branch.is_empty() {
            return format!("$CI_PIPELINE_SOURCE == \"{source}\"");
        }
        format!("$CI_PIPELINE_SOURCE == \"{source}\" && ${variable} == \"{branch}\"")
    }

    /// The value of a variable, which is empty if it is not set; `None` if that depends on the commit.
    fn variable(self, name: &str, branch: &str) -> Option<String> {
        let value = match (self, name) {
            (_, "CI_COMMIT_TAG") => "",
            (_, "CI_DEFAULT_BRANCH") => branch,
            (Self::MergeRequest, "CI_PIPELINE_SOURCE") => "merge_request_event",
            (Self::MergeRequest, "CI_COMMIT_BRANCH") => "",
            (Self::MergeRequest, "CI_MERGE_REQUEST_TARGET_BRANCH_NAME") => branch,
            (Self::MergeRequest, "CI_MERGE_REQUEST_IID" | "CI_MERGE_REQUEST_ID") => "a number",
            (Self::Merge, "CI_PIPELINE_SOURCE") => "push",
            (Self::Merge, "CI_COMMIT_BRANCH" | "CI_COMMIT_REF_NAME") => branch,
            (Self::Merge, "CI_COMMIT_REF_PROTECTED") => "true",
            (Self::Merge, "CI_OPEN_MERGE_REQUESTS") => "",
            (Self::Merge, _) if name.starts_with("CI_MERGE_REQUEST_") => "",
            (Self::MergeRequest | Self::Merge, _) => return None,
        };
        Some(value.to_owned())
    }

    /// Whether an `if` holds; `None` if that is not known, as with patterns and parentheses.
    fn holds(self, condition: &str, branch: &str) -> Option<bool> {
        if condition.contains(['(', '~']) {
            return None;
        }
        let all_hold = |part: &str| {
            combine(part.split("&&").map(|comparison| self.compare(comparison, branch)), false)
        };
        combine(condition.split("||").map(all_hold), true)
    }

    fn compare(self, comparison: &str, branch: &str) -> Option<bool> {
        let value = |word: &str| match word.trim() {
            "null" => Some(String::new()),
            word if word.starts_with(['"', '\'']) => {
                Some(word.trim_matches(['"', '\'']).to_owned())
            }
            word => self.variable(word.strip_prefix('$')?, branch),
        };
        if let Some((left, right)) = comparison.split_once("==") {
            return Some(value(left)? == value(right)?);
        }
        let (left, right) = comparison.split_once("!=").unwrap_or((comparison, "null"));
        Some(value(left)? != value(right)?)
    }

    /// Whether the rules create this pipeline for every commit. The first rule that matches decides.
    fn is_certain(self, rules: &[Value], branch: &str) -> bool {
        for rule in rules {
            let condition = rule.get("if").and_then(Value::as_str);
            let mut matches = condition.map_or(Some(true), |text| self.holds(text, branch));
            if !rule.is_object() || rule.get("changes").or(rule.get("exists")).is_some() {
                matches = matches.filter(|matches| !matches);
            }
            let refuses = !rule.is_object() || rule.get("when").is_some_and(|when| when == "never");
            match matches {
                Some(true) => return !refuses,
                None if refuses => return false,
                Some(false) | None => {}
            }
        }
        false
    }
}

/// `||` if `decisive` is true, else `&&`, of values that may be unknown.
fn combine(values: impl Iterator<Item = Option<bool>>, decisive: bool) -> Option<bool> {
    let values: Vec<Option<bool>> = values.collect();
    if values.contains(&Some(decisive)) {
        return Some(decisive);
    }
    (!values.contains(&None)).then_some(!decisive)
}

/// The text of a top-level key and its value.
fn section<'t>(text: &'t str, key: &str) -> Option<&'t str> {
    let start = format!("\n{text}").find(&format!("\n{key}:"))?;
    let rest = text.get(start..)?;
    let begins_key =
        |line: &&str| line.starts_with(|c: char| c.is_alphanumeric() || ".\"'".contains(c));
    let mut lines = rest.split_inclusive('\n');
    let first = lines.next()?.len();
    rest.get(..first + lines.take_while(|line| !begins_key(line)).map(str::len).sum::<usize>())
}

/// The value of a top-level key. Only that is parsed, because the others may have tags of GitLab.
pub(crate) fn top_level_value(text: &str, key: &str) -> Option<Value> {
    let document = documents(section(text, key)?, &Limits::default()).ok()?.pop()?;
    document.value.get(key).cloned()
}

/// The `if` of each rule that `workflow:rules` needs at its start, for the check and the apply to run.
/// Without a protected `branch`, only merge requests need a pipeline.
pub(crate) fn missing_rules(text: &str, branch: Option<&str>) -> Vec<String> {
    if !section(text, "workflow").is_some_and(|workflow| workflow.contains("rules")) {
        return Vec::new();
    }
    let workflow = top_level_value(text, "workflow").unwrap_or_default();
    let rules = workflow.get("rules").and_then(Value::as_array).cloned().unwrap_or_default();
    let pipelines = [Pipeline::MergeRequest].into_iter().chain(branch.map(|_| Pipeline::Merge));
    let branch = branch.unwrap_or_default();
    let uncertain = pipelines.filter(|pipeline| !pipeline.is_certain(&rules, branch));
    // Rules that cannot be parsed, such as references, may have been given ours by hand.
    let is_there = |condition: &String| workflow.is_null() && text.contains(condition.as_str());
    uncertain.map(|pipeline| pipeline.condition(branch)).filter(|rule| !is_there(rule)).collect()
}

/// Puts `items` at the start of the list under `key`, within the top-level `parent`, which may be that
/// key itself. `None` if it is not a list with an item on each line.
pub(crate) fn prepend_items(
    text: &str,
    parent: &str,
    key: &str,
    items: &[String],
) -> Option<String> {
    let old = section(text, parent)?;
    let mut lines: Vec<String> = old.split_inclusive('\n').map(str::to_owned).collect();
    let code = |line: &String| line.split('#').next().unwrap_or_default().trim().to_owned();
    let after_key = lines.iter().position(|line| code(line) == format!("{key}:"))? + 1;
    let first = lines.iter().skip(after_key).find(|line| !code(line).is_empty())?;
    let (indentation, _) = first.split_once("- ").filter(|(before, _)| before.trim().is_empty())?;
    let added: String = items.iter().map(|item| format!("{indentation}- {item}\n")).collect();
    lines.insert(after_key, added);
    let (above, below) = text.split_at_checked(format!("\n{text}").find(&format!("\n{old}"))?)?;
    Some(format!("{above}{}{}", lines.concat(), below.strip_prefix(old)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_that_may_leave_a_pipeline_out_are_repaired() {
        let for_requests = "- if: $CI_PIPELINE_SOURCE == \"merge_request_event\"";
        let no_duplicates = "- if: $CI_COMMIT_BRANCH && $CI_OPEN_MERGE_REQUESTS\n    when: never";
        let no_drafts = "- if: $CI_COMMIT_MESSAGE =~ /-draft$/\n    when: never";
        for (rules, count) in [
            (vec!["- if: $CI_COMMIT_BRANCH"], 1),
            (vec![for_requests], 1),
            (vec![for_requests, no_duplicates, "- if: $CI_COMMIT_BRANCH"], 0),
            (vec!["- if: $CI_MERGE_REQUEST_IID || $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH"], 0),
            (vec!["- if: $CI_MERGE_REQUEST_IID\n    when: never", "- when: always"], 1),
            (vec![no_drafts, "- when: always"], 2),
            (vec!["- changes: [src/*]"], 2),
            (vec!["- !reference [.shared, rules]"], 2),
        ] {
            let text =
                format!("a: 1\nworkflow:\n  rules: # ours\n  {}\nlint: {{}}\n", rules.join("\n  "));
            let missing = missing_rules(&text, Some("main"));
            assert_eq!(missing.len(), count, "{text}");
            let items: Vec<String> = missing.iter().map(|rule| format!("if: {rule}")).collect();
            let repaired = prepend_items(&text, "workflow", "rules", &items).unwrap();
            assert_eq!(missing_rules(&repaired, Some("main")), [""; 0], "{repaired}");
            assert_eq!(repaired.lines().count(), text.lines().count() + count);
        }
        assert_eq!(missing_rules("workflow:\n  name: ours\n", Some("main")), [""; 0]);
    }
}
