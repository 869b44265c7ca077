//! `--log FILE`: writes a log as JSON lines, with secrets masked.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use tracing_subscriber::Layer as _;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;

use crate::custody::masked::Masker;
use crate::document::exit_code::Code;
use crate::workflow::{Context, WorkflowError, masker};

/// Starts logging to a file, appending if it exists.
///
/// # Errors
/// The file cannot be written.
pub(super) fn init(typed: &Path, context: &Context) -> Result<(), WorkflowError> {
    // Without a project, only the secrets in the environment are known.
    let masker = match context.trusted(false).and_then(|trusted| masker::build(&trusted, context)) {
        Ok(masker) => masker,
        Err(_) => {
            let known = masker::environment_secrets(context);
            Masker::with_secrets(known.iter().map(|value| value.as_slice()))
        }
    };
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
        let masked = masker.mask_text(&String::from_utf8_lossy(line));
        let mut file = file.lock().unwrap_or_else(PoisonError::into_inner);
        file.write_all(masked.as_str().as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner).flush()
    }
}
