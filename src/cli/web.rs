//! `countersign web`

use std::path::PathBuf;

use clap::Args;
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

/// Review and approve pull requests and plans in a local web page
///
/// Example: countersign web --apply
#[derive(Debug, Args)]
pub(super) struct WebArgs {
    /// Allow applying approved plans from the page
    #[arg(long)]
    apply: bool,
    /// Serve on this port of 127.0.0.1; by default a free one
    #[arg(long, value_name = "PORT", default_value_t = 0, hide_default_value = true)]
    port: u16,
    /// Serve on a Unix socket at this path instead, which `ssh -L` can forward
    #[arg(long, value_name = "PATH", conflicts_with = "port")]
    socket: Option<PathBuf>,
    /// Print the single-use URL instead of opening a browser
    #[arg(long)]
    no_browser: bool,
}

#[cfg(feature = "web")]
pub(super) fn run(args: &WebArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    use crate::web::{self, ListenAddress, Settings};

    let place = match &args.socket {
        Some(path) => ListenAddress::Socket(session.path(path)),
        None => ListenAddress::Port(args.port),
    };
    let opens = !args.no_browser && args.socket.is_none();
    let context = session.context();
    web::serve(&context, &Settings { address: place, applies: args.apply }, &mut |invitation| {
        let web::LoginLink { file, address } = invitation;
        let opened = opens && open::that_detached(file).is_ok();
        if !opened {
            session.print(&format!("{address}\n"));
        }
        let file = file.display();
        session
            .note(&format!("Serving until Ctrl-C. To log in from another browser, open {file}."));
    })?;
    Ok(Code::Ok)
}

#[cfg(not(feature = "web"))]
pub(super) fn run(_: &WebArgs, _: &Session<'_, '_>) -> Result<Code, WorkflowError> {
    Err(WorkflowError::missing_feature("web"))
}
