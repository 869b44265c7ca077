//! Commands that change resources or state.

use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;

use super::event::Event;
use super::failure::{Diagnostic, TofuError};
use super::program::{Program, to_arguments};

/// Runs `apply` and `state push`.
#[derive(Debug)]
pub struct Writer<'p> {
    program: &'p Program,
}

impl<'p> Writer<'p> {
    /// Creates a writer that uses this program.
    pub fn new(program: &'p Program) -> Self {
        Self { program }
    }

    /// Applies a plan file and calls `each` for every event, or with `None` while idle. `lock` is
    /// the number of seconds to wait for the state lock. With `repeats_variables`, the program gets the
    /// variable files again.
    ///
    /// # Errors
    /// [`TofuError`]. The events show what was done before the failure.
    pub fn apply(
        &self,
        plan: &Path,
        lock: u32,
        repeats_variables: bool,
        each: &mut dyn FnMut(Option<Event>),
    ) -> Result<(), TofuError> {
        let mut arguments = to_arguments(&["apply", "-input=false", "-no-color", "-json"]);
        arguments.push(format!("-lock-timeout={lock}s").into());
        let options = &self.program.options;
        arguments.extend(
            options.variable_arguments(repeats_variables || options.has_ephemeral_variables),
        );
        arguments.extend(options.parallelism_argument());
        arguments.push(plan.into());
        let mut said: Vec<Diagnostic> = Vec::new();
        let ended = self.program.runner.run(&arguments, &mut |line| {
            let Some(line) = line else { return each(None) };
            if let Some(event) = Event::parse(&line) {
                said.extend(event.diagnostic.clone());
                each(Some(event));
            }
        });
        let ended = self.program.check_started("apply", ended)?;
        // A successful exit after an interrupt means that nothing was left to do.
        match ended.status.success() && ended.status.signal().is_none() {
            true => Ok(()),
            false => Err(self.program.exit_error("apply", &ended, said)),
        }
    }

    /// Pushes a state file that an apply failed to save.
    ///
    /// # Errors
    /// [`TofuError`].
    pub fn push_state(&self, file: &Path) -> Result<(), TofuError> {
        let mut arguments = self.program.command(&["state", "push"]);
        arguments.push(file.into());
        self.program.capture_output("state push", &arguments).map(drop)
    }
}
