//! Evaluates `rules`, `only` and `except` for a kind of event, as far as that needs no commit.

use serde_json::Value;

/// A longer expression is not evaluated, which bounds the time and the recursion.
const MAX_EXPRESSION_BYTES: usize = 4096;

/// Whether something holds for the events of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Likelihood {
    Never,
    /// It depends on the commit, or on something that is not evaluated here.
    Maybe,
    Always,
}

impl Likelihood {
    fn of(holds: bool) -> Self {
        if holds { Self::Always } else { Self::Never }
    }

    pub(super) fn not(self) -> Self {
        match self {
            Self::Never => Self::Always,
            Self::Maybe => Self::Maybe,
            Self::Always => Self::Never,
        }
    }

    pub(crate) fn any(values: impl IntoIterator<Item = Self>) -> Self {
        values.into_iter().max().unwrap_or(Self::Never)
    }

    fn all(values: impl IntoIterator<Item = Self>) -> Self {
        values.into_iter().min().unwrap_or(Self::Always)
    }
}

/// What starts a pipeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trigger {
    /// A merge request into the default branch.
    MergeRequest,
    /// A merge request into any branch.
    AnyMergeRequest,
    /// A push to another branch than the default one, which has an open merge request.
    SourcePush,
    /// A push to the default branch.
    Merge,
}

/// A kind of event in one project.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event<'a> {
    pub(crate) trigger: Trigger,
    pub(crate) default_branch: &'a str,
}

/// What is known about one side of a comparison.
#[derive(Clone, Copy)]
enum Operand<'a> {
    /// Empty if a variable is not set.
    Text(&'a str),
    /// The name of a branch that is not the default one.
    OtherBranch,
    NotEmpty,
    Unknown,
}

impl<'a> Event<'a> {
    /// The `if` of a rule that matches exactly these events.
    pub(crate) fn condition(self) -> String {
        let source = format!("$CI_PIPELINE_SOURCE == \"{}\"", self.source());
        let branch = self.default_branch;
        match self.trigger {
            Trigger::MergeRequest => {
                format!("{source} && $CI_MERGE_REQUEST_TARGET_BRANCH_NAME == \"{branch}\"")
            }
            Trigger::AnyMergeRequest => source,
            Trigger::SourcePush => format!(
                "{source} && $CI_OPEN_MERGE_REQUESTS && $CI_COMMIT_BRANCH != $CI_DEFAULT_BRANCH"
            ),
            Trigger::Merge => format!("{source} && $CI_COMMIT_BRANCH == \"{branch}\""),
        }
    }

    pub(crate) fn is_merge_request(self) -> bool {
        matches!(self.trigger, Trigger::MergeRequest | Trigger::AnyMergeRequest)
    }

    fn source(self) -> &'static str {
        if self.is_merge_request() { "merge_request_event" } else { "push" }
    }

    fn variable(self, name: &str) -> Operand<'a> {
        let is_merge = self.trigger == Trigger::Merge;
        match name {
            "CI_COMMIT_TAG" => Operand::Text(""),
            "CI_DEFAULT_BRANCH" => Operand::Text(self.default_branch),
            "CI_PIPELINE_SOURCE" => Operand::Text(self.source()),
            "CI_COMMIT_BRANCH" if self.is_merge_request() => Operand::Text(""),
            "CI_COMMIT_BRANCH" | "CI_COMMIT_REF_NAME" if is_merge => {
                Operand::Text(self.default_branch)
            }
            "CI_COMMIT_BRANCH" | "CI_COMMIT_REF_NAME" => Operand::OtherBranch,
            "CI_COMMIT_REF_PROTECTED" if is_merge => Operand::Text("true"),
            "CI_OPEN_MERGE_REQUESTS" if is_merge => Operand::Text(""),
            "CI_OPEN_MERGE_REQUESTS" => Operand::NotEmpty,
            _ if name.starts_with("CI_MERGE_REQUEST_") && !self.is_merge_request() => {
                Operand::Text("")
            }
            "CI_MERGE_REQUEST_TARGET_BRANCH_NAME" if self.trigger == Trigger::MergeRequest => {
                Operand::Text(self.default_branch)
            }
            "CI_MERGE_REQUEST_IID"
            | "CI_MERGE_REQUEST_ID"
            | "CI_MERGE_REQUEST_SOURCE_BRANCH_NAME"
            | "CI_MERGE_REQUEST_TARGET_BRANCH_NAME" => Operand::NotEmpty,
            _ => Operand::Unknown,
        }
    }

    fn operand<'w>(self, word: &'w str) -> Operand<'w>
    where
        'a: 'w,
    {
        let word = word.trim();
        if word == "null" {
            return Operand::Text("");
        }
        if let Some(name) = word.strip_prefix('$') {
            return self.variable(name);
        }
        let unquote = |quote: char| word.strip_prefix(quote)?.strip_suffix(quote);
        // GitLab tells an empty text from a variable that is not set, and `Operand` does not.
        let text = unquote('"').or(unquote('\'')).filter(|text| !text.is_empty());
        text.map_or(Operand::Unknown, Operand::Text)
    }

    fn are_equal(self, left: &str, right: &str) -> Likelihood {
        match (self.operand(left), self.operand(right)) {
            (Operand::Text(left), Operand::Text(right)) => Likelihood::of(left == right),
            (Operand::Text(text), other) | (other, Operand::Text(text)) => match other {
                Operand::OtherBranch | Operand::NotEmpty if text.is_empty() => Likelihood::Never,
                Operand::OtherBranch if text == self.default_branch => Likelihood::Never,
                Operand::Text(_) | Operand::OtherBranch | Operand::NotEmpty | Operand::Unknown => {
                    Likelihood::Maybe
                }
            },
            _ => Likelihood::Maybe,
        }
    }

    /// Evaluates an expression of `if` or `variables`. Patterns are not evaluated.
    fn holds(self, expression: &str) -> Likelihood {
        let expression = expression.trim();
        if expression.len() > MAX_EXPRESSION_BYTES {
            return Likelihood::Maybe;
        }
        if let Some((left, right)) = split_at_operator(expression, "||") {
            return self.holds(left).max(self.holds(right));
        }
        if let Some((left, right)) = split_at_operator(expression, "&&") {
            return self.holds(left).min(self.holds(right));
        }
        if let Some(inner) = expression.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')) {
            return self.holds(inner);
        }
        if ["=~", "!~"].iter().any(|operator| split_at_operator(expression, operator).is_some()) {
            return Likelihood::Maybe;
        }
        if let Some((left, right)) = split_at_operator(expression, "==") {
            return self.are_equal(left, right);
        }
        let (left, right) = split_at_operator(expression, "!=").unwrap_or((expression, "null"));
        self.are_equal(left, right).not()
    }

    /// Whether `rules` let a job or a pipeline exist. The first rule that matches decides.
    pub(super) fn passes_rules(self, rules: &[Value]) -> Likelihood {
        // From the last rule back, this is the result if none of the earlier rules matches.
        let mut result = Likelihood::Never;
        for rule in rules.iter().rev() {
            // A reference that could not be followed may stand for any rules.
            if !rule.is_object() {
                result = Likelihood::Maybe;
                continue;
            }
            let own = Likelihood::of(rule.get("when").is_none_or(|when| when != "never"));
            result = match self.matches_rule(rule) {
                Likelihood::Always => own,
                Likelihood::Maybe if own != result => Likelihood::Maybe,
                Likelihood::Maybe | Likelihood::Never => result,
            };
        }
        result
    }

    fn matches_rule(self, rule: &Value) -> Likelihood {
        let condition = rule.get("if").and_then(Value::as_str).map(|text| self.holds(text));
        let files = rule.get("changes").or(rule.get("exists")).map(|_| Likelihood::Maybe);
        Likelihood::all(condition.into_iter().chain(files))
    }

    /// Whether `only` lets a job exist. Without `refs`, it stands for branches and tags.
    pub(super) fn passes_only(self, only: &Value) -> Likelihood {
        let mut parts = self.match_policy(only);
        if !only.is_array() && only.get("refs").is_none() {
            parts.push(self.matches_ref("branches"));
        }
        Likelihood::all(parts)
    }

    pub(super) fn passes_except(self, except: &Value) -> Likelihood {
        Likelihood::any(self.match_policy(except)).not()
    }

    /// Whether each member of an `only` or `except` matches.
    fn match_policy(self, policy: &Value) -> Vec<Likelihood> {
        if policy.is_array() {
            return vec![any_item(policy, |pattern| self.matches_ref(pattern))];
        }
        let members = policy.as_object().into_iter().flatten();
        members
            .map(|(name, items)| match name.as_str() {
                "refs" => any_item(items, |pattern| self.matches_ref(pattern)),
                "variables" => any_item(items, |expression| self.holds(expression)),
                _ => Likelihood::Maybe,
            })
            .collect()
    }

    fn matches_ref(self, pattern: &str) -> Likelihood {
        const OTHER_SOURCES: [&str; 9] = [
            "api",
            "chat",
            "external",
            "external_pull_requests",
            "pipelines",
            "schedules",
            "tags",
            "triggers",
            "web",
        ];
        if let Some((pattern, _project)) = pattern.split_once('@') {
            return self.matches_ref(pattern).min(Likelihood::Maybe);
        }
        match pattern {
            "merge_requests" => Likelihood::of(self.is_merge_request()),
            _ if self.is_merge_request() || OTHER_SOURCES.contains(&pattern) => Likelihood::Never,
            "branches" | "pushes" => Likelihood::Always,
            _ if pattern.starts_with('/') => Likelihood::Maybe,
            name => self.are_equal("$CI_COMMIT_BRANCH", &format!("'{name}'")),
        }
    }
}

fn any_item(list: &Value, matches: impl Fn(&str) -> Likelihood) -> Likelihood {
    let Some(items) = list.as_array() else { return Likelihood::Maybe };
    Likelihood::any(items.iter().map(|item| item.as_str().map_or(Likelihood::Maybe, &matches)))
}

/// Splits at the first `operator` outside of parentheses, strings and patterns.
fn split_at_operator<'e>(expression: &'e str, operator: &str) -> Option<(&'e str, &'e str)> {
    let mut depth = 0_usize;
    let mut open_quote = None;
    let mut characters = expression.char_indices();
    while let Some((at, character)) = characters.next() {
        match (open_quote, character) {
            (Some('/'), '\\') => _ = characters.next(),
            (Some(quote), _) if quote == character => open_quote = None,
            (Some(_), _) => {}
            (None, '"' | '\'' | '/') => open_quote = Some(character),
            (None, '(') => depth += 1,
            (None, ')') => depth = depth.saturating_sub(1),
            (None, _) => {
                let (left, rest) = expression.split_at(at);
                if let Some(right) = rest.strip_prefix(operator).filter(|_| depth == 0) {
                    return Some((left, right));
                }
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::Likelihood::{Always, Maybe, Never};
    use super::*;

    #[test]
    fn an_expression_is_decided_only_where_the_event_tells() {
        let triggers = [Trigger::MergeRequest, Trigger::SourcePush, Trigger::Merge];
        for (expression, expected) in [
            ("$CI_COMMIT_BRANCH", [Never, Always, Always]),
            ("$CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH", [Never, Never, Always]),
            ("$CI_COMMIT_BRANCH != 'main'", [Always, Always, Never]),
            ("$CI_COMMIT_BRANCH == \"develop\"", [Never, Maybe, Never]),
            ("$CI_MERGE_REQUEST_IID || $CI_COMMIT_TAG", [Always, Never, Never]),
            ("($CI_COMMIT_TAG || $CI_MERGE_REQUEST_ID) && ($DEPLOY)", [Maybe, Never, Never]),
            ("$CI_COMMIT_BRANCH && $CI_COMMIT_TITLE =~ /a||b\\/==(/", [Never, Maybe, Maybe]),
            ("$CI_MERGE_REQUEST_LABELS !~ /skip/", [Maybe, Maybe, Maybe]),
            ("$CI_COMMIT_TITLE == 'a || $CI_COMMIT_BRANCH'", [Maybe, Maybe, Maybe]),
        ] {
            let found =
                triggers.map(|trigger| Event { trigger, default_branch: "main" }.holds(expression));
            assert_eq!(found, expected, "{expression}");
        }
    }
}
