//! The equivalent manual steps with the AWS CLI.

/// What is done, as processes one after the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Steps {
    /// Looks at what a plan of the release build looks at, and leaves nothing behind.
    Plan,
    /// Has a change set made, and reads it.
    LeastPlan,
    /// Looks again as for the plan, then executes what it saw, and reads the events.
    Apply,
    /// Executes the change set that was read before.
    LeastApply,
}

/// Stack, change set, the file of the template.
pub(crate) struct Names<'n> {
    pub(crate) stack: &'n str,
    pub(crate) change_set: &'n str,
    pub(crate) template: &'n str,
}

impl Steps {
    /// The lines, without the name of the program.
    pub(crate) fn lines(self, names: &Names<'_>) -> Vec<Vec<String>> {
        let Names { stack, change_set, template } = names;
        let one = |action: &str, more: &[&str]| -> Vec<String> {
            let first = ["cloudformation", action, "--stack-name", stack];
            first.iter().chain(more).map(|&word| word.to_owned()).collect()
        };
        let set = ["--change-set-name", change_set];
        let described = [&set[..], &["--include-property-values"]].concat();
        let waits = |what: &str, more: &[&str]| {
            let mut line = one(what, more);
            line.insert(1, "wait".to_owned());
            line
        };
        let looks = || {
            let who = ["sts", "get-caller-identity"].map(str::to_owned).to_vec();
            vec![who, one("describe-stacks", &[]), one("get-template", &[])]
        };
        let made = || {
            let template = format!("file://{template}");
            vec![
                one("create-change-set", &[&set[..], &["--template-body", &template]].concat()),
                waits("change-set-create-complete", &set),
                one("describe-change-set", &described),
            ]
        };
        let executed =
            || vec![one("execute-change-set", &set), waits("stack-update-complete", &[])];
        match self {
            Self::Plan => [looks(), made(), vec![one("delete-change-set", &set)]].concat(),
            Self::LeastPlan => made(),
            Self::Apply => {
                let told = vec![one("describe-stack-events", &[]), one("describe-stacks", &[])];
                [looks(), made(), executed(), told].concat()
            }
            Self::LeastApply => executed(),
        }
    }
}
