//! `--log FILE`: writes a log as JSON lines, with secrets masked.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use countersign_commands::Context;
use countersign_commands::session::masker;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::json::to_text;
use countersign_project::custody::masked::{Masked, Masker};
use countersign_project::workflow_error::WorkflowError;
use serde_json::{Map, Value};
use tracing_subscriber::Layer as _;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;

/// Starts logging to a file, appending if it exists.
///
/// # Errors
/// The file cannot be written.
pub(super) fn init(typed: &Path, context: &Context) -> Result<(), WorkflowError> {
    let masker = masker::for_context(context);
    let file = File::options().append(true).create(true).mode(0o600).open(context.path(typed));
    let file = file.map_err(|error| {
        WorkflowError::new(Code::Error, format!("--log {} cannot be written", typed.display()))
            .because(error.to_string())
    })?;
    let writer = MaskedFile(Arc::new((Mutex::new(file), masker)));
    let layer = tracing_subscriber::fmt::layer().json().flatten_event(true).with_writer(writer);
    // Below INFO, libraries log headers and bodies.
    let wanted = Targets::new()
        .with_default(LevelFilter::INFO)
        .with_target("countersign", LevelFilter::DEBUG);
    let subscriber = tracing_subscriber::registry().with(layer.with_filter(wanted));
    // This fails only if the process has already run another command.
    let _kept = tracing::subscriber::set_global_default(subscriber);
    Ok(())
}

/// A file writer that masks each line.
#[derive(Clone)]
struct MaskedFile(Arc<(Mutex<File>, Masker)>);

impl<'w> MakeWriter<'w> for MaskedFile {
    type Writer = Self;

    fn make_writer(&'w self) -> Self {
        self.clone()
    }
}

impl Write for MaskedFile {
    /// Takes one whole line, as the layer writes it.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let (file, masker) = &*self.0;
        let masked = mask_record(line, masker);
        let mut file = file.lock().unwrap_or_else(PoisonError::into_inner);
        file.write_all(masked.as_str().as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner).flush()
    }
}

/// Masks each field of a record as the text that it is, so that the line stays JSON.
fn mask_record(line: &[u8], masker: &Masker) -> Masked {
    let Ok(mut record) = serde_json::from_slice::<Map<String, Value>>(line) else {
        return masker.mask_text(&String::from_utf8_lossy(line));
    };
    for value in record.values_mut().filter(|value| !value.is_number() && !value.is_boolean()) {
        let text = to_text(value);
        *value = masker.mask_text(&text).as_str().into();
    }
    masker.mask_rendered(&format!("{}\n", masker.mask_value(&record.into())))
}
