//! Finds the files that a Jsonnet program reads. It is not evaluated.

use std::collections::BTreeSet;

use countersign_manifest::kustomization::split;

use crate::gitops::engine::Engine;
use crate::gitops::failure::Built;
use crate::gitops::inputs::Inputs;
use crate::gitops::tree::{Tree, locate};

/// Records a program and its imports, whose paths are always literals.
pub(super) fn record_imports(
    engine: &Engine,
    tree: &Tree,
    program: &str,
    libraries: &[&str],
    inputs: &mut Inputs,
) -> Built<()> {
    let (mut open, mut seen) = (vec![(program.to_owned(), true)], BTreeSet::new());
    while let Some((path, is_code)) = open.pop() {
        let Ok(blob) = inputs.file(tree, &path) else { continue };
        let text = String::from_utf8_lossy(engine.bytes(&blob)?);
        if text.contains("argoproj.io/v1") {
            // It may declare applications.
            inputs.record(tree, "");
        }
        // Stored plans of edition 1 are also bound to what a text seems to import.
        if !is_code && engine.setup.reads_more {
            continue;
        }
        for rest in text.split("import").skip(1) {
            let imports_code = !rest.starts_with("str") && !rest.starts_with("bin");
            let rest = rest.trim_start_matches("str").trim_start_matches("bin").trim_start();
            let name = rest.strip_prefix(['"', '\'']).and_then(|one| one.split(['"', '\'']).next());
            if let Some(name) = name.filter(|name| !name.contains('\\')) {
                let folders = libraries.iter().copied().chain([split(&path).0]);
                let found =
                    folders.filter_map(|folder| locate("", &format!("./{folder}/{name}")).ok());
                open.extend(
                    found.map(|path| (path, imports_code)).filter(|one| seen.insert(one.clone())),
                );
            } else if rest.starts_with(['"', '\'', '@', '/', '#', '(']) {
                // An escape or a comment hides the path.
                inputs.record(tree, "");
            }
        }
    }
    Ok(())
}
