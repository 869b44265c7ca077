//! Translates `apply`, `destroy`, `import` and `taint` of OpenTofu, Terraform and Terragrunt.

use serde_json::{Map, Value, json};

use super::flags::{Flags, Syntax, pair};
use super::{Call, Destination, Translation};
use crate::steps::Change;

const FORMS: &str = "`apply` and `destroy` with `-var`, `-replace` and `-target`, `import` and `taint` are translated; to move or forget a resource, add a `moved` or `removed` block";

const SYNTAX: Syntax = Syntax {
    switches: &[
        "all",
        "auto-approve",
        "compact-warnings",
        "destroy",
        "force-copy",
        "h",
        "help",
        "input",
        "json",
        "lock",
        "migrate-state",
        "no-color",
        "non-interactive",
        "reconfigure",
        "refresh",
        "refresh-only",
        "upgrade",
        "version",
    ],
    short: &[],
    lists: &[],
    has_single_dash: true,
};
const READING: [&str; 20] = [
    "",
    "console",
    "fmt",
    "get",
    "graph",
    "init",
    "login",
    "output",
    "plan",
    "providers",
    "show",
    "validate",
    "version",
    "state list",
    "state pull",
    "state show",
    "workspace list",
    "workspace show",
    "run-all plan",
    "run plan",
];
/// Commands of Terragrunt that run no module.
const TERRAGRUNT_READING: [&str; 7] = ["dag", "find", "hcl", "hclfmt", "info", "list", "render"];
const HARMLESS: [&str; 8] = [
    "auto-approve",
    "compact-warnings",
    "input",
    "json",
    "lock-timeout",
    "no-color",
    "non-interactive",
    "parallelism",
];

/// A run of a root module.
#[derive(Clone, Debug)]
pub struct ModuleCommand {
    /// The module's folder; empty for the working folder.
    pub folder: String,
    /// The files of variables, which must be the target's.
    pub variable_files: Vec<String>,
    /// The body of a `module` operation.
    pub options: Value,
}

pub(super) fn translate(call: &Call<'_>) -> Translation {
    let mut flags = Flags::parse(call.arguments, &SYNTAX);
    let verb = match flags.word(0) {
        first @ ("state" | "workspace" | "run-all" | "run") => format!("{first} {}", flags.word(1)),
        first => first.to_owned(),
    };
    let migrates = flags.last("migrate-state").or(flags.last("force-copy")).is_some();
    if flags.last("help").or(flags.last("h")).is_some()
        || TERRAGRUNT_READING.contains(&verb.as_str())
        || (READING.contains(&verb.as_str()) && !migrates)
    {
        return Translation::reads(&verb, None);
    }
    let folder = flags
        .take_pairs(&["chdir", "working-dir"])
        .pop()
        .map_or_else(|| call.state.folder.clone(), |(_, folder)| call.state.path(&folder));
    let variable_files = flags.take_all("var-file");
    let options =
        parse_options(&mut flags).and_then(|options| flags.finish(&HARMLESS).map(|()| options));
    let change = options.map(|options| {
        Change::Module(ModuleCommand { folder: folder.clone(), variable_files, options })
    });
    Translation {
        destination: Some(Destination::Module(folder)),
        ..Translation::writes(&verb, change, FORMS)
    }
}

fn parse_options(flags: &mut Flags) -> Result<Value, String> {
    let mut variables = Map::new();
    for text in flags.take_all("var") {
        let (name, value) = pair(&text)?;
        let structured =
            serde_json::from_str(&value).ok().filter(|_| value.starts_with(['[', '{']));
        variables.insert(name, structured.unwrap_or(Value::String(value)));
    }
    let (mut replace, mut import, mut destroy) =
        (flags.take_all("replace"), Map::new(), flags.take_switch("destroy")?);
    match *flags.positional.iter().map(String::as_str).collect::<Vec<_>>() {
        ["apply"] => {}
        ["apply", _] => return Err("a saved plan is not read; leave its file out".to_owned()),
        ["destroy"] => destroy = true,
        ["taint", address] => replace.push(address.to_owned()),
        ["import", address, id] => drop(import.insert(address.to_owned(), id.into())),
        _ => return Err("this form has no translation".to_owned()),
    }
    Ok(json!({
        "variables": variables, "replace": replace, "import": import, "destroy": destroy,
        "targets": flags.take_all("target"), "refreshOnly": flags.take_switch("refresh-only")?,
    }))
}
