//! Connects workflows to the terminal: streams, options, progress and prompts.

use std::io::{self, Read};
use std::ops::Deref;
use std::path::Path;
use std::sync::{Arc, Mutex};

use serde_json::Value;

use super::process::World;
use super::progress::Progress;
use super::{Colour, Options, Output, output, pager};
use crate::document::exit_code::Code;
use crate::document::statement::Decision;
use crate::review::sanitize::{Kind, sanitize, terminal};
use crate::review::{self, Detail, Page, Style};
use crate::workflow::{self, Context, Event, Signed, Teller, User, WorkflowError};

/// The options and I/O state of one command.
pub(crate) struct Session<'s, 'w> {
    options: Options,
    world: &'s mut World<'w>,
    context: Arc<Context>,
    progress: Progress,
    /// How much of a plan is shown.
    detail: Detail,
    /// JSON reviews that have not been printed yet.
    reviews: Vec<Value>,
    /// Whether a result was printed, so that the next one needs a separator.
    shown: bool,
    /// The first error from writing to stdout.
    unwritten: Option<io::Error>,
}

/// Sanitizes an untrusted line, preserving its spaces.
fn source(line: &str) -> String {
    sanitize(line, Kind::Source, usize::MAX).text
}

impl Deref for Session<'_, '_> {
    type Target = Context;

    fn deref(&self) -> &Context {
        &self.context
    }
}

impl<'s, 'w> Session<'s, 'w> {
    pub(super) fn new(options: Options, world: &'s mut World<'w>) -> Self {
        let directory = match &options.directory {
            Some(directory) => world.directory.join(directory),
            None => world.directory.clone(),
        };
        let context = Context {
            variables: world.variables.clone(),
            environment: world.environment.clone(),
            directory,
            trusted: options.trusted.clone(),
            program: world.program.clone(),
            host: world.host.clone(),
            attended: world.answers,
            clock: Arc::clone(&world.clock),
            interrupted: Arc::clone(&world.interrupted),
            known: Mutex::default(),
        };
        Self {
            options,
            world,
            context: Arc::new(context),
            progress: Progress::new(),
            detail: Detail::Folded,
            reviews: Vec::new(),
            shown: false,
            unwritten: None,
        }
    }

    /// Creates a session for calling a workflow.
    pub(super) fn work(&mut self) -> workflow::Session<'_> {
        let context = Arc::clone(&self.context);
        workflow::Session::new(&context, self)
    }

    /// The shared context, for servers that create their own sessions.
    #[cfg(any(feature = "mcp", feature = "web"))]
    pub(super) fn context(&self) -> Arc<Context> {
        Arc::clone(&self.context)
    }

    pub(super) fn options(&self) -> &Options {
        &self.options
    }

    pub(super) fn world(&mut self) -> &mut World<'w> {
        self.world
    }

    /// Sets whether plans are shown in full or folded.
    pub(super) fn show_all(&mut self, all: bool) {
        self.detail = if all { Detail::Full } else { Detail::Folded };
    }

    /// Takes the JSON reviews of the plans created so far.
    pub(super) fn take_reviews(&mut self) -> Vec<Value> {
        std::mem::take(&mut self.reviews)
    }

    /// Uses `folder` as the trusted side.
    pub(super) fn trust(&mut self, folder: &Path) {
        self.context = Arc::new(self.context.trusting(folder));
    }

    pub(super) fn json(&self) -> bool {
        self.options.output == Output::Json
    }

    pub(super) fn quiet(&self) -> bool {
        self.options.quiet
    }

    pub(super) fn style(&self) -> Style {
        let colour = match self.options.color {
            Colour::Always => true,
            Colour::Never => false,
            Colour::Auto => self.world.terminal && self.world.variable("NO_COLOR").is_none(),
        };
        let style = Style { colour, reasons: self.options.verbose, ..Style::default() };
        let columns = output::columns(std::io::stdout()).filter(|_| self.world.watched);
        Style { width: columns.unwrap_or(style.width).min(style.width), ..style }
    }

    /// A style that wraps lines only on a terminal, so that piped output can be searched.
    pub(super) fn unbroken(&self) -> Style {
        let style = self.style();
        let width = if self.world.terminal { style.width } else { usize::MAX };
        Style { width, ..style }
    }

    /// Writes long text to stdout, through a pager on a terminal.
    pub(super) fn page(&mut self, text: &str) {
        self.progress.pause();
        if self.options.no_pager || !pager::show(text, self.world) {
            self.put(text);
        }
    }

    /// Sanitizes and pages untrusted multi-line text.
    pub(super) fn page_lines(&mut self, text: &str) {
        let text: String = text.lines().map(|line| source(line) + "\n").collect();
        self.page(&text);
    }

    /// Pages untrusted text as a block quote.
    #[cfg(feature = "model")]
    pub(super) fn quote(&mut self, lead: &str, text: &str) {
        let quoted: String = text.lines().map(|line| format!("> {}\n", source(line))).collect();
        self.page(&format!("{}\n{quoted}", terminal(lead)));
    }

    /// Asks for one line.
    pub(super) fn work_ask(&mut self, question: &str, flag: &str) -> Result<String, WorkflowError> {
        self.ask(question, flag)
    }

    /// Writes text to stdout.
    pub(super) fn print(&mut self, text: &str) {
        self.progress.pause();
        self.put(text);
    }

    fn put(&mut self, text: &str) {
        let written = output::write(self.world.stdout, text);
        self.unwritten = self.unwritten.take().or(written.err());
    }

    /// Takes the first error from writing to stdout, if any.
    pub(super) fn unwritten(&mut self) -> Option<io::Error> {
        self.unwritten.take()
    }

    /// Writes one JSON document to stdout.
    pub(super) fn print_json<T: serde::Serialize>(&mut self, value: &T) {
        self.print(&output::json(value));
    }

    /// Writes text to stderr, even with `--quiet`.
    pub(super) fn tell(&mut self, text: &str) {
        self.progress.pause();
        output::raw(self.world.stderr, text);
    }

    /// Writes a sanitized one-line message to stdout.
    pub(super) fn say(&mut self, text: &str) {
        self.progress.pause();
        let columns = output::columns(std::io::stdout()).filter(|_| self.world.watched);
        self.put(&review::message("", text, columns));
    }

    /// Writes a sanitized message to stderr, unless `--quiet` is set.
    pub(super) fn note(&mut self, text: &str) {
        if !self.options.quiet {
            self.warn(text);
        }
    }

    /// Writes a sanitized message to stderr, even with `--quiet`.
    pub(super) fn warn(&mut self, text: &str) {
        self.progress.pause();
        let columns = output::columns(std::io::stderr()).filter(|_| self.world.watched);
        output::line(self.world.stderr, text, columns);
    }

    /// Reports the current step if the command takes longer than half a second.
    pub(super) fn progress(&mut self, text: &str) {
        if !self.options.quiet && self.world.watched {
            self.progress.doing(text);
        }
    }

    /// Pauses progress output before a result or prompt.
    pub(super) fn pause(&self) {
        self.progress.pause();
    }

    /// Fails if `-C` is not a folder. Otherwise a different project could be found above it.
    pub(super) fn entered(&self) -> Result<(), WorkflowError> {
        let Some(typed) = &self.options.directory else {
            return Ok(());
        };
        match self.directory.is_dir() {
            true => Ok(()),
            false => Err(WorkflowError::new(
                Code::Error,
                format!("-C {}: no such folder", typed.display()),
            )),
        }
    }
}

impl User for Session<'_, '_> {
    fn hear(&mut self, event: Event<'_>) {
        match event {
            Event::Progress(text) => self.progress(text),
            Event::Note(text) => self.note(text),
            Event::Warning(text) => self.warn(text),
            Event::Asking => self.pause(),
            Event::Plan(page) if self.json() => self.reviews.push(review::json(page)),
            Event::Plan(page) => {
                let style = Style { detail: self.detail, ..self.style() };
                let place = page.place.filter(|_| !self.options.quiet);
                let text = review::terminal(&Page { place, ..*page }, style).text;
                self.set_off();
                self.print(&text);
            }
            Event::Sending { text, address } => self.sending(text.as_str(), address),
            Event::Unchanged(_) if self.json() => {}
            Event::Unchanged(target) => {
                self.set_off();
                self.print(&workflow::unchanged(target));
            }
            Event::Signed(_) if self.json() => {}
            Event::Signed(signed) => self.signed(signed),
        }
    }

    fn answers(&self) -> bool {
        self.world.answers && !self.options.no_input
    }

    fn ask(&mut self, question: &str, flag: &str) -> Result<String, WorkflowError> {
        if !self.answers() {
            return Err(WorkflowError::unanswered(question, flag));
        }
        self.progress.pause();
        output::raw(self.world.stderr, &format!("{} ", terminal(question)));
        let mut line = Vec::new();
        let mut byte = [0_u8; 1];
        loop {
            match self.world.stdin.read(&mut byte) {
                Ok(1) if byte != [b'\n'] && line.len() < 4096 => line.extend(byte),
                Ok(_) => break,
                Err(error) => return Err(WorkflowError::of(Code::Error, &error)),
            }
        }
        Ok(String::from_utf8_lossy(&line).trim().to_owned())
    }

    fn review(&mut self, page: &Page<'_>) -> bool {
        let style = Style { detail: self.detail, ..self.style() };
        let rendered = review::terminal(page, style);
        if self.json() {
            // The plan must be shown before signing, even with `--quiet`.
            self.tell(&rendered.text);
        } else {
            self.print(&rendered.text);
        }
        self.tell(&review::gravest(&Page { place: None, ..*page }, style));
        rendered.whole
    }

    fn input(&mut self) -> &mut dyn Read {
        &mut self.world.stdin
    }

    fn teller(&self) -> Teller {
        if self.options.quiet || !self.world.watched {
            return Arc::new(|_: &str| {});
        }
        // Progress messages can contain untrusted text.
        let more = self.progress.more();
        Arc::new(move |text: &str| more(&terminal(text)))
    }
}

impl Session<'_, '_> {
    /// Prints a blank line before every result except the first.
    fn set_off(&mut self) {
        if std::mem::replace(&mut self.shown, true) {
            self.print("\n");
        }
    }

    /// Shows the text that is about to be sent to `address`.
    fn sending(&mut self, text: &str, address: &str) {
        self.tell(&format!("This would be sent to {}:\n\n", terminal(address)));
        let text: String = text.lines().map(|line| source(line) + "\n").collect();
        self.tell(&(text + "\n"));
    }

    fn signed(&mut self, signed: &Signed) {
        let Signed { decision, principal, expires, file, sign, next, .. } = signed;
        let file = review::typed(file);
        if let Some(sign) = sign {
            self.print(&format!("Prepared {file}. Sign it with:\n  {sign}\n"));
            return;
        }
        let (word, until) = match decision {
            Decision::Approve => ("Approved", format!(" until {expires}")),
            Decision::Reject => ("Rejected", String::new()),
        };
        self.say(&format!("{word} by {principal}{until}: {file}"));
        if !self.options.quiet {
            self.print(next);
        }
    }
}
