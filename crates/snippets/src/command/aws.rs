//! Translates `aws cloudformation deploy` and `delete-stack`, and knows the other commands that write to
//! a stack. Source: `aws cloudformation help`.

use super::flags::{Flags, Syntax, pair};
use super::{Call, Destination, Translation};
use crate::steps::Change;

const FORMS: &str = "an AWS call has no preview, so describe the resource instead: in a template with `aws cloudformation deploy --stack-name NAME --template-file FILE`, or in a diff of a root module";

const SYNTAX: Syntax = Syntax {
    switches: &[
        "debug",
        "disable-rollback",
        "enable-termination-protection",
        "fail-on-empty-changeset",
        "force-upload",
        "no-cli-auto-prompt",
        "no-cli-pager",
        "no-enable-termination-protection",
        "no-execute-changeset",
        "no-fail-on-empty-changeset",
        "no-paginate",
        "no-sign-request",
        "no-verify-ssl",
        "use-previous-template",
    ],
    short: &[],
    lists: &["capabilities", "parameter-overrides", "tags"],
    has_single_dash: false,
};
const HARMLESS: [&str; 4] =
    ["fail-on-empty-changeset", "no-cli-pager", "no-fail-on-empty-changeset", "output"];

/// The operations of CloudFormation that change a stack or its protection.
const STACK_WRITERS: [&str; 11] = [
    "cancel-update-stack",
    "continue-update-rollback",
    "create-stack",
    "delete-stack",
    "deploy",
    "execute-change-set",
    "execute-stack-refactor",
    "rollback-stack",
    "set-stack-policy",
    "update-stack",
    "update-termination-protection",
];

/// A change of a stack.
#[derive(Clone, Debug, Default)]
pub struct StackCommand {
    /// The stack.
    pub name: String,
    /// The file of its template; `None` deletes the stack.
    pub template: Option<String>,
    /// Parameters by name.
    pub parameters: Vec<(String, String)>,
    /// Tags by key.
    pub tags: Vec<(String, String)>,
    /// Acknowledged capabilities.
    pub capabilities: Vec<String>,
    /// The region, which must be the target's.
    pub region: Option<String>,
    /// The profile, which must be the target's.
    pub profile: Option<String>,
}

pub(super) fn translate(call: &Call<'_>) -> Translation {
    let mut flags = Flags::parse(call.arguments, &SYNTAX);
    let (service, operation) = (flags.word(0), flags.word(1));
    let verb = format!("{service} {operation}");
    // Some calls that are named like reads create credentials.
    let reads = ["describe-", "get-", "head-", "list-", "validate-"]
        .iter()
        .any(|start| operation.starts_with(start));
    if (reads && !operation.contains("token")) || matches!(operation, "ls" | "wait" | "help") {
        return Translation::reads(&verb, None);
    }
    let writes = service == "cloudformation" && STACK_WRITERS.contains(&operation);
    let destination =
        (writes && flags.last("no-execute-changeset").is_none()).then(|| stack_of(&flags));
    let command = parse(&verb, &mut flags, call)
        .and_then(|command| flags.finish(&HARMLESS).map(|()| Change::Stack(command)));
    Translation { destination, ..Translation::writes(&verb, command, FORMS) }
}

/// The CDK and SAM build a template themselves, so their commands have no translation.
pub(super) fn translate_framework(call: &Call<'_>) -> Translation {
    let flags = Flags::parse(call.arguments, &SYNTAX);
    // Their switches are not known here, so the verb may have been taken for the value of one.
    let mut words = call.arguments.iter().map(|word| word.text.as_str());
    let verb = words
        .find(|word| ["delete", "deploy", "destroy", "rollback", "sync", "watch"].contains(word));
    let refusal = Err("this command has no translation".to_owned());
    Translation {
        destination: verb.filter(|_| flags.last("help").is_none()).map(|_| stack_of(&flags)),
        ..Translation::writes(verb.unwrap_or_default(), refusal, FORMS)
    }
}

fn stack_of(flags: &Flags) -> Destination {
    let name = flags.last("stack-name").map(|typed| {
        // `arn:aws:cloudformation:REGION:ACCOUNT:stack/NAME/ID`
        typed.split('/').nth(1).unwrap_or(typed).to_owned()
    });
    Destination::Stack { name, region: flags.last("region").map(str::to_owned) }
}

fn parse(verb: &str, flags: &mut Flags, call: &Call<'_>) -> Result<StackCommand, String> {
    let mut command = StackCommand::default();
    match verb {
        "cloudformation deploy" if flags.positional.len() == 2 => {
            command.template = Some(call.state.path(&flags.require("template-file")?));
            let mut pairs =
                |name| flags.take_all(name).iter().map(|text| pair(text)).collect::<Result<_, _>>();
            (command.parameters, command.tags) = (pairs("parameter-overrides")?, pairs("tags")?);
            command.capabilities = flags.take_all("capabilities");
        }
        "cloudformation delete-stack" if flags.positional.len() == 2 => {}
        _ => return Err("this call has no translation".to_owned()),
    }
    Ok(StackCommand {
        name: flags.require("stack-name")?,
        region: flags.take("region")?,
        profile: flags.take("profile")?,
        ..command
    })
}
