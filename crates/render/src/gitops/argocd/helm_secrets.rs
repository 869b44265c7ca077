//! Stands in for helm-secrets, the plugin that decrypts files of values. SOPS leaves their keys
//! readable, so the chart can be rendered with a placeholder for each value.

use countersign_manifest::document::json::strings_mut;
use serde_json::Value;

use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::tree::Blob;
use crate::gitops::value::{CIPHERTEXT, Fields, digest, parse, start, unknown};

/// The file of `secrets://PATH` or `secrets+KIND-import://KEY?PATH`; `None` for any other address.
pub(super) fn path_in<'a>(scheme: &str, rest: &'a str) -> Option<&'a str> {
    let imports_key = scheme.starts_with("secrets+") && scheme.contains("-import");
    let path = match rest.split_once('?') {
        Some((_key, path)) if imports_key => path,
        None if scheme == "secrets" => rest,
        Some(_) | None => return None,
    };
    // These choose another backend than SOPS, or a remote file.
    (!path.contains('!') && !path.contains("://")).then_some(path)
}

/// The values of a file, with placeholders for those that are encrypted.
pub(super) fn without_ciphertext(
    engine: &Engine,
    path: &str,
    file: Blob,
    inputs: &mut Inputs,
) -> Built<Blob> {
    // The parser's message could quote a secret.
    let mut values = parse(path, engine.bytes(&file)?).map_err(|failure| failure.because(""))?;
    if values.delete("sops").is_null() {
        return Ok(file);
    }
    for text in strings_mut(&mut values).into_iter().filter(|text| text.starts_with(CIPHERTEXT)) {
        if !text.ends_with("type:str]") {
            // A switch or a count decides which objects there are, and no placeholder can stand for it.
            return Err(Failure::external(format!("{path} has an encrypted switch or number")));
        }
        *text = unknown(&start(&digest(text), 32));
    }
    inputs.conditional.insert(file.id().to_owned());
    Ok(Blob::new(Value::to_string(&values)))
}
