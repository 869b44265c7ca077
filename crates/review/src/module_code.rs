//! The code that a root module's plan runs: providers, downloaded modules and commands.

use countersign_manifest::document::effect::Effect;
use countersign_manifest::document::root_module::ModuleSource;
use countersign_project::secrets::text::abbreviate_masks;

use super::Detail;
use super::span::{Line, Span, listing};
use super::view_model::{Quote, quote};

/// None of these is folded: the approval binds them, and no change shows them.
pub(super) fn lines(effect: &Effect) -> Vec<Line> {
    let Some(module) = effect.module() else { return Vec::new() };
    let providers = module.providers.iter().map(|(address, provider)| {
        vec![Span::name(address), Span::text(" "), Span::name(&provider.version)]
    });
    let mut lines = Vec::from_iter(listing("Providers: ", providers, usize::MAX));

    // A module that is called many times is named once.
    let mut sources: Vec<&ModuleSource> = module.modules.values().collect();
    sources.sort_by_key(|one| (&one.source, &one.version));
    sources.dedup_by_key(|one| (&one.source, &one.version));
    lines.extend(listing("Downloaded modules: ", sources.into_iter().map(source), usize::MAX));
    lines
}

/// The commands of provisioners and external data sources, each after its address.
pub(super) fn commands(effect: &Effect) -> Option<Quote> {
    let mut text = String::new();
    for (address, commands) in &effect.module()?.runs {
        for command in commands {
            text.push_str(&format!("{address}, {}\n", abbreviate_masks(command)));
        }
    }
    quote("What the apply runs (untrusted)", &text, Detail::Full)
}

fn source(module: &ModuleSource) -> Line {
    let mut line = vec![Span::name(&module.source)];
    if !module.version.is_empty() {
        line.extend([Span::text(" "), Span::name(&module.version)]);
    }
    line
}
