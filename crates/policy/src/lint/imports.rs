//! Writes out the imported names that functions use, before the engine gets a module.
//!
//! Once a package was read as a whole, as by `import data.lib` and `lib.kinds`, regorus 0.14.1 looks
//! for its imports among its rules, and finds them undefined (`lookup_var` in `interpreter.rs`). Its
//! rules have their values by then, but its functions would be undefined, and a `deny` that calls one
//! would silently pass.

use regorus::unstable::Span;

use super::rewrites::Rewrites;
use super::symbols::ParsedModule;
use super::syntax::chain;

/// Writes out a variable that is not local, if it is the name of an import.
pub(super) fn write_out(module: &ParsedModule<'_>, variable: &Span, rewrites: &mut Rewrites) {
    let Some(path) = module.aliases.get(variable.text()) else { return };
    let mut imports = module.module.imports.iter();
    let Some(import) = imports.find(|import| chain(&import.refr).names() == *path) else {
        return;
    };
    let bytes = variable.start as usize..variable.end as usize;
    rewrites.replace(module.file, bytes, import.refr.span().text().to_owned());
}
