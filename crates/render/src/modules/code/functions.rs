//! The functions of OpenTofu and Terragrunt that build paths or pass strings on.

use countersign_manifest::kustomization::{resolve, split};
use hcl_edit::expr::{Expression, FuncCall};

use super::evaluate::{Scope, Select};
use super::pattern::{ANY, TOP, Texts, anchored, concatenate, from_glob, is_known, unknown};
use super::{Code, TERRAGRUNT_FILE};

impl Scope<'_> {
    pub(super) fn call(self, call: &FuncCall, select: &[Select]) -> Texts {
        let arguments: Vec<&Expression> = call.args.iter().collect();
        let text = |argument: &Expression| self.value(argument, &[]);
        let own = self.code.modules.get(self.module).map_or("", |module| module.folder.as_str());
        let root = self.code.root.as_str();
        match (call.name.name.as_str(), arguments.as_slice()) {
            (
                "abspath" | "chomp" | "coalesce" | "coalescelist" | "compact" | "concat"
                | "distinct" | "flatten" | "mark_as_read" | "merge" | "nonsensitive" | "one"
                | "pathexpand" | "reverse" | "sensitive" | "setsubtract" | "setunion" | "sort"
                | "tolist" | "tomap" | "toset" | "tostring" | "trimspace" | "try",
                all,
            ) => all.iter().flat_map(|one| self.value(one, select)).collect(),
            ("element" | "lookup", [collection, key, default @ ..]) => {
                let key = key.as_str().map_or(Select::Values, |key| Select::Member(key.to_owned()));
                let default = default.iter().flat_map(|one| self.value(one, select));
                default.chain(self.value(collection, &key.then(select))).collect()
            }
            ("keys", [map]) => self.value(map, &[Select::Keys]),
            ("values", [map]) => {
                self.value(map, &Select::Values.then(select.get(1..).unwrap_or_default()))
            }
            ("fileset", [_, glob]) => text(glob).iter().map(|glob| from_glob(glob)).collect(),
            ("join", [separator, Expression::Array(items)]) => {
                concatenate(items.iter().flat_map(|item| [text(separator), text(item)]).skip(1))
            }
            ("format" | "formatlist", [format, values @ ..]) => {
                let values: Vec<Texts> = values.iter().map(|one| text(one)).collect();
                text(format).iter().flat_map(|format| fill_in(format, &values)).collect()
            }
            ("get_env", [name, ..]) => {
                let set = name.as_str().and_then(|name| self.code.environment.get(name));
                set.map_or_else(unknown, |value| [value.clone()].into())
            }
            ("dirname", [path]) => text(path).iter().map(|path| parent_of(path)).collect(),
            ("get_original_terragrunt_dir" | "get_working_dir", _) => anchored(root),
            // An included file gets the unit's folder, and a file that is read gets its own.
            ("get_terragrunt_dir", _) => &anchored(root) | &anchored(own),
            ("get_parent_terragrunt_dir" | "path_relative_from_include", _) => {
                let files = self.code.terragrunt_files().filter(|_| own == root);
                files.flat_map(|(_, file)| anchored(&file.folder)).chain(anchored(own)).collect()
            }
            ("get_repo_root" | "get_path_to_repo_root", _) => anchored(""),
            ("get_path_from_repo_root", _) => [root.to_owned()].into(),
            ("path_relative_to_include", _) if own != root => root
                .strip_prefix(own)
                .map_or_else(unknown, |rest| [rest.trim_start_matches('/').to_owned()].into()),
            ("find_in_parent_folders", all) => {
                let names =
                    all.first().map_or([TERRAGRUNT_FILE.to_owned()].into(), |one| text(one));
                let mut found: Texts = all.iter().skip(1).flat_map(|one| text(one)).collect();
                for name in names {
                    let mut paths = self.code.parent_candidates(&name);
                    if paths.last().is_some_and(|last| self.code.parent_files.contains(last)) {
                        paths = paths.pop().into_iter().collect();
                    }
                    found.extend(paths.iter().flat_map(|path| anchored(path)));
                }
                found
            }
            ("read_terragrunt_config", _) => {
                self.other_terragrunt_file(select).unwrap_or_else(unknown)
            }
            // The result is unknown, but may contain a path that was passed in.
            ("join" | "replace" | "templatefile" | "trimprefix" | "trimsuffix", all) => {
                let paths = all.iter().flat_map(|one| text(one)).filter(|one| one.contains(TOP));
                paths.chain(unknown()).collect()
            }
            _ => unknown(),
        }
    }
}

impl Code {
    /// The paths that `find_in_parent_folders` tries, up to the first that exists.
    pub(super) fn parent_candidates(&self, name: &str) -> Vec<String> {
        let (mut found, mut folder) = (Vec::new(), self.root.as_str());
        while !folder.is_empty() && !found.last().is_some_and(|one| self.parent_files.contains(one))
        {
            folder = split(folder).0;
            found.extend(resolve(folder, name));
        }
        found
    }
}

fn parent_of(path: &str) -> String {
    match path.rsplit_once('/') {
        Some((folder, name)) if is_known(name) => folder.to_owned(),
        None if is_known(path) => ".".to_owned(),
        Some(_) | None => path.to_owned(),
    }
}

/// Fills in the plain verbs of a format string. Everything from any other verb on is unknown.
fn fill_in(format: &str, values: &[Texts]) -> Texts {
    let mut pieces = format.split('%');
    let mut parts: Vec<Texts> = vec![pieces.next().map(str::to_owned).into_iter().collect()];
    for (at, piece) in pieces.enumerate() {
        let Some((rest, value)) = piece.strip_prefix(['s', 'v', 'd']).zip(values.get(at)) else {
            parts.push([ANY.to_string()].into());
            break;
        };
        parts.extend([value.clone(), [rest.to_owned()].into()]);
    }
    concatenate(parts)
}
