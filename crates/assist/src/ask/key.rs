//! Reads a model's API key and other headers from their sources in the trusted configuration.

use countersign_commands::Session;
use countersign_commands::session::secrets;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::config::{HeaderValue, KeySource, ModelEntry, Secret};
use countersign_project::custody::vault::read_source;
use countersign_project::workflow_error::WorkflowError;
use zeroize::Zeroizing;

use crate::model::Header;

pub(super) fn read_headers(
    name: &Label,
    entry: &ModelEntry,
    session: &mut Session<'_>,
) -> Result<Vec<Header>, WorkflowError> {
    let mut found = Vec::new();
    for (header, value) in &entry.headers {
        let value = match value {
            HeaderValue::Text(text) => Zeroizing::new(text.clone()),
            HeaderValue::Secret(source) => read_secret(name, source, session)?,
        };
        found.push(Header { name: header.clone(), value });
    }
    if let Some(source) = &entry.key {
        found.push(Header::for_key(
            entry,
            source.header.as_deref(),
            &read_secret(name, source, session)?,
        ));
    }
    Ok(found)
}

fn read_secret(
    name: &Label,
    KeySource { env, file, command, header: _ }: &KeySource,
    session: &mut Session<'_>,
) -> Result<Zeroizing<String>, WorkflowError> {
    let folder = session.trusted_folder(false)?;
    let source = Secret {
        env: env.clone(),
        file: file.clone(),
        command: command.clone(),
        targets: Vec::new(),
        pointers: Vec::new(),
    };
    session.progress("reading the key of the model");
    let value =
        secrets::with_sources(&folder, session, |sources| read_source(name, &source, sources))?;
    let text = std::str::from_utf8(&value).map_err(|_| {
        WorkflowError::new(Code::Error, format!("the key of model {name} is not valid UTF-8"))
    })?;
    Ok(Zeroizing::new(text.trim().to_owned()))
}
