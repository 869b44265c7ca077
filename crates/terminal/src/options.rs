//! The options that every command takes.

use clap::{Args, ValueEnum};

/// Heading of the options that every command takes.
const GLOBAL_HEADING: &str = "Global options";

/// Options that every command takes.
#[derive(Clone, Debug, Args)]
pub struct GlobalOptions {
    /// Work as if started in this directory
    #[arg(short = 'C', value_name = "DIR", global = true, help_heading = GLOBAL_HEADING)]
    pub directory: Option<std::path::PathBuf>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text, global = true, value_name = "FORMAT", help_heading = GLOBAL_HEADING)]
    pub output: OutputFormat,
    /// When to use colour
    #[arg(long, value_enum, default_value_t = Colour::Auto, global = true, value_name = "WHEN", help_heading = GLOBAL_HEADING)]
    pub color: Colour,
    /// Hide progress and most notes
    #[arg(short, long, global = true, help_heading = GLOBAL_HEADING)]
    pub quiet: bool,
    /// Explain why each change has its class
    #[arg(short, long, global = true, help_heading = GLOBAL_HEADING)]
    pub verbose: bool,
    /// Never prompt; fail and name the required option instead
    #[arg(long, global = true, help_heading = GLOBAL_HEADING)]
    pub no_input: bool,
    /// Do not use a pager
    #[arg(long, global = true, help_heading = GLOBAL_HEADING)]
    pub no_pager: bool,
    /// Read countersign.toml, trust.json and the policies from this directory, usually a checkout
    /// of the protected branch
    #[arg(long, value_name = "DIR", global = true, help_heading = GLOBAL_HEADING)]
    pub trusted: Option<std::path::PathBuf>,
    /// Write a log to this file, as JSON lines with secrets masked
    #[arg(long, value_name = "FILE", global = true, help_heading = GLOBAL_HEADING)]
    pub log: Option<std::path::PathBuf>,
}

/// The format of results on stdout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Human-readable text.
    Text,
    /// Exactly one JSON document.
    Json,
    /// For pull requests (`diff`, `review` and `drift` only).
    Markdown,
    /// One file for a browser (`diff` and `review` only).
    Html,
    /// For a spreadsheet (`audit` only).
    Csv,
}

/// When colour is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Colour {
    /// On a terminal, unless NO_COLOR is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}
