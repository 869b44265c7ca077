//! Finds the versions of tools that a repository pins, in the files of tfenv, tofuenv, tgenv, tenv,
//! tfswitch, asdf and mise, or with an exact `required_version`.

use std::collections::BTreeMap;
use std::path::Path;

use countersign_core::collect::CollectMap as _;
use countersign_project::config::{Config, Target};
use countersign_project::files;

use super::needs::{Tool, tools_of};
use super::read_text;

/// A version that a file asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pin {
    /// Untrusted text, such as `1.9.8` or `latest`.
    pub(crate) version: String,
    /// From the top of the repository.
    pub(crate) file: String,
}

impl Pin {
    /// Whether it names one release.
    pub(crate) fn is_exact(&self) -> bool {
        let (release, suffix) = self.version.split_once('-').unwrap_or((&self.version, ""));
        release.split('.').count() == 3
            && release
                .split('.')
                .all(|part| part.bytes().all(|c| c.is_ascii_digit()) && !part.is_empty())
            && suffix.chars().all(|c| c.is_ascii_alphanumeric() || c == '.')
    }
}

/// For each tool, the different versions that the targets ask for. The file nearest to a target counts.
pub(crate) fn find_pins(
    top: &Path,
    prefix: &str,
    config: &Config,
) -> BTreeMap<&'static str, Vec<Pin>> {
    let mut found: BTreeMap<&'static str, Vec<Pin>> = BTreeMap::new();
    for (.., target) in config.all_targets() {
        let folder = format!("{prefix}{}", folder_of(target));
        for tool in tools_of(target) {
            let Some(pin) = nearest_pin(top, Path::new(&folder), tool) else { continue };
            let known = found.entry(tool.name).or_default();
            if known.iter().all(|other| other.version != pin.version) {
                known.push(pin);
            }
        }
    }
    found
}

/// The same for the top of a repository that has no project.
pub(crate) fn pins_at_top<'t>(
    top: &Path,
    tools: impl IntoIterator<Item = &'t Tool>,
) -> BTreeMap<&'static str, Vec<Pin>> {
    let find = |tool: &Tool| Some((tool.name, vec![nearest_pin(top, Path::new(""), *tool)?]));
    tools.into_iter().filter_map(find).collect_map()
}

fn folder_of(target: &Target) -> String {
    let built = target.render_settings().map(|settings| settings.folder);
    let folder = target.as_module().map(|module| &module.path).or(built);
    folder.map(|folder| folder.prefix()).unwrap_or_default()
}

fn nearest_pin(top: &Path, folder: &Path, tool: Tool) -> Option<Pin> {
    let in_files = folder.ancestors().find_map(|above| pin_in(top, above, tool));
    match in_files {
        Some(pin) if pin.is_exact() => Some(pin),
        // Such as `min-required`, which refers to the module.
        inexact => required_version(top, folder, tool).or(inexact),
    }
}

fn pin_in(top: &Path, folder: &Path, tool: Tool) -> Option<Pin> {
    let name = if tool.name == "tofu" { "opentofu" } else { tool.name };
    let find = |file: &str, read_version: &dyn Fn(&str) -> Option<String>| {
        let file = folder.join(file);
        let version = read_version(&read_text(&top.join(&file))?)?;
        let version = version.trim_start_matches('v').to_owned();
        Some(Pin { version, file: file.display().to_string() })
    };
    let alone =
        |text: &str| lines_of_words(text).find_map(|words| Some((*words.first()?).to_owned()));
    let of_asdf = |text: &str| {
        let words = lines_of_words(text).find(|words| words.first() == Some(&name))?;
        Some((*words.get(1)?).to_owned())
    };
    let of_mise = |text: &str| {
        let settings: serde_json::Value = toml::from_str(text).ok()?;
        let entry = settings.get("tools")?.get(name)?;
        Some(entry.get("version").or(entry.get(0)).unwrap_or(entry).as_str()?.to_owned())
    };
    find(&format!(".{name}-version"), &alone)
        .or_else(|| find(".tfswitchrc", &alone).filter(|_| name == "terraform"))
        .or_else(|| ["mise.toml", ".mise.toml"].into_iter().find_map(|file| find(file, &of_mise)))
        .or_else(|| find(".tool-versions", &of_asdf))
}

fn lines_of_words(text: &str) -> impl Iterator<Item = Vec<&str>> {
    text.lines().map(|line| line.split('#').next().unwrap_or_default().split_whitespace().collect())
}

fn required_version(top: &Path, folder: &Path, tool: Tool) -> Option<Pin> {
    if !matches!(tool.name, "tofu" | "terraform") {
        return None;
    }
    let exact = regex::Regex::new(r#"(?m)^[^#/\n]*required_version\s*=\s*"=?\s*([^"]+)""#).ok()?;
    let names = files::list_entry_names(&top.join(folder)).ok()?;
    let mut code = names.iter().filter(|name| name.ends_with(".tf") || name.ends_with(".tofu"));
    code.find_map(|name| {
        let file = folder.join(name);
        let version = exact.captures(&read_text(&top.join(&file))?)?.get(1)?.as_str().to_owned();
        Some(Pin { version, file: file.display().to_string() }).filter(Pin::is_exact)
    })
}
