//! The routes and the middleware that guards them.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::{DefaultBodyLimit, Form, Path, Query, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::{Html, SCRIPT, STYLE};

use super::frame::{self, Reply, error_page, render_response};
use super::plan_cache::PlanCache;
use super::{Server, apply, decide, history, plans, pull_request};

/// Maximum size of a request body.
const MAX_FORM_BYTES: usize = 64 << 10;

const ICON: &str = r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><rect width="16" height="16" rx="3" fill="#0a53be"/><path d="M4 8.5l3 3 5.5-7" fill="none" stroke="#fff" stroke-width="2"/></svg>"##;

/// The fields of a form or query string.
pub(super) type Fields = Vec<(String, String)>;

type ServerState = State<Arc<Server>>;

/// The first value of a field, or an empty string.
pub(super) fn field<'f>(fields: &'f Fields, name: &str) -> &'f str {
    fields.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
}

/// Builds the router.
pub(super) fn router(server: &Arc<Server>) -> Router {
    let text = |kind: &'static str, text: &'static str| {
        get(move || async move { ([(header::CONTENT_TYPE, kind)], text) })
    };
    // Use full paths: the cookie is sent only below the root prefix.
    let at = |path: &str| format!("{}{path}", server.login.root());
    let of_plan = |path: &str| at(&format!("/plans/{{plan}}{path}"));
    Router::new()
        .route("/enter/{token}", get(log_in))
        .route(&at("/"), show_form(plans::list))
        .route(&at("/update"), post(update))
        .route(&at("/history"), show_form(history::page))
        .route(&at("/version"), get(version))
        .route(&at("/style.css"), text("text/css", STYLE))
        .route(&at("/page.js"), text("text/javascript", SCRIPT))
        .route(&at("/icon.svg"), text("image/svg+xml", ICON))
        .route(&of_plan(""), show(plans::show_plan))
        .route(&of_plan("/approve"), show(decide::approval_form).merge(submit(decide::approve)))
        .route(&of_plan("/reject"), show(decide::rejection_form).merge(submit(decide::reject)))
        .route(&of_plan("/apply"), get(follow_apply).merge(submit(apply::start)))
        // The name of a branch can have slashes, so it is in the query.
        .route(&at("/request"), show_form(pull_request::show))
        .route(
            &at("/request/approve"),
            show_form(pull_request::approval_form).merge(submit_form(pull_request::approve)),
        )
        .route(
            &at("/request/reject"),
            show_form(pull_request::rejection_form).merge(submit_form(pull_request::reject)),
        )
        .fallback(|| async { (StatusCode::NOT_FOUND, "There is no such page.\n") })
        .layer(DefaultBodyLimit::max(MAX_FORM_BYTES))
        .layer(middleware::from_fn_with_state(Arc::clone(server), guard_request))
        .with_state(Arc::clone(server))
}

/// Runs the guard before the body is read, and adds the security headers to every response.
async fn guard_request(State(server): ServerState, request: Request, next: Next) -> Response {
    let checked = server.guard.check(request.method(), request.uri().path(), request.headers());
    let mut answer = match checked {
        Ok(()) => next.run(request).await,
        Err(refusal) => (refusal.status(), format!("{}\n", refusal.text())).into_response(),
    };
    answer.headers_mut().extend(frame::headers());
    answer
}

#[derive(Template)]
#[template(path = "web/templates/enter.html")]
struct LoginTemplate<'e> {
    root: &'e str,
}

/// Logs a browser in. Returns a page that navigates onward: after an HTTP redirect, the browser
/// would still treat the file as the initiator and withhold the `SameSite` cookie.
async fn log_in(State(server): ServerState, Path(token): Path<String>) -> Response {
    match server.login.redeem_token(&token) {
        Ok(true) => {
            let page =
                Html::from_template(&LoginTemplate { root: server.login.root() }).into_string();
            let kind = (header::CONTENT_TYPE, "text/html; charset=utf-8".to_owned());
            ([kind, (header::SET_COOKIE, server.login.set_cookie())], page).into_response()
        }
        Ok(false) => {
            let text = "This address was used already: each works once. Reopen the file that `countersign web` printed.\n";
            (StatusCode::FORBIDDEN, text).into_response()
        }
        Err(fault) => {
            (StatusCode::INTERNAL_SERVER_ERROR, countersign_review::error_text(&fault, None))
                .into_response()
        }
    }
}

/// Renders a page on a blocking thread, so that other requests are not held up.
async fn page(
    server: Arc<Server>,
    make: impl FnOnce(&Arc<Server>) -> Result<Reply, WorkflowError> + Send + 'static,
) -> Response {
    let answered = run_blocking(&server, make).await;
    let reply = match answered {
        Some(Ok(reply)) => reply,
        Some(Err(error)) => error_page(&error),
        None => error_page(&internal_error()),
    };
    render_response(&server, &reply)
}

fn internal_error() -> WorkflowError {
    WorkflowError::new(Code::Error, "the page failed with an internal error")
}

async fn run_blocking<T: Send + 'static>(
    server: &Arc<Server>,
    make: impl FnOnce(&Arc<Server>) -> T + Send + 'static,
) -> Option<T> {
    // The semaphore is never closed.
    let _turn = server.permits.acquire().await.ok()?;
    let of = Arc::clone(server);
    tokio::task::spawn_blocking(move || make(&of)).await.ok()
}

/// Checks the CSRF token, then handles the form.
async fn handle_form(
    server: Arc<Server>,
    fields: Fields,
    make: impl FnOnce(&Arc<Server>, &Fields) -> Result<Reply, WorkflowError> + Send + 'static,
) -> Response {
    use countersign_core::document::ids::Digest;

    if Digest::of(field(&fields, "form").as_bytes())
        != Digest::of(server.login.csrf_token().as_bytes())
    {
        let text = "This form did not come from this server. Open the page again.\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    page(server, move |server| make(server, &fields)).await
}

async fn update(State(server): ServerState, Form(fields): Form<Fields>) -> Response {
    let root = format!("{}/", server.login.root());
    let answer = handle_form(server, fields, plans::update).await;
    // Redirect, so that reloading does not resubmit the form.
    if answer.status() == StatusCode::OK { Redirect::to(&root).into_response() } else { answer }
}

/// Returns the version string that pages poll to know when to reload.
async fn version(State(server): ServerState, Query(fields): Query<Fields>) -> Response {
    let found = run_blocking(&server, move |server| match field(&fields, "apply") {
        "" => PlanCache::snapshot(server).map(|found| plans::version(server, &found)),
        plan => Ok(apply::version(server, plan)),
    });
    match found.await {
        Some(Ok(version)) => version.into_response(),
        Some(Err(fault)) => countersign_review::error_text(&fault, None).into_response(),
        None => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

async fn follow_apply(State(server): ServerState, Path(plan): Path<Label>) -> Response {
    page(server, move |server| apply::show_progress(server, &plan)).await
}

/// Makes a page from the fields of a query or a form.
type FormPage = fn(&Arc<Server>, &Fields) -> Result<Reply, WorkflowError>;

fn show_form(make: FormPage) -> MethodRouter<Arc<Server>> {
    get(move |State(server): ServerState, Query(fields): Query<Fields>| {
        page(server, move |server| make(server, &fields))
    })
}

/// Answers `POST` of a form, if the form came from this server.
fn submit_form(make: FormPage) -> MethodRouter<Arc<Server>> {
    post(move |State(server): ServerState, Form(fields): Form<Fields>| {
        handle_form(server, fields, make)
    })
}

/// Makes a page about one plan.
type PlanPage = fn(&Arc<Server>, &Label, &Fields) -> Result<Reply, WorkflowError>;

/// Answers `GET` with a page about a plan.
fn show(make: PlanPage) -> MethodRouter<Arc<Server>> {
    get(move |State(server): ServerState, Path(plan): Path<Label>, Query(fields): Query<Fields>| {
        page(server, move |server| make(server, &plan, &fields))
    })
}

/// Answers `POST` of a form about a plan, if the form came from this server.
fn submit(make: PlanPage) -> MethodRouter<Arc<Server>> {
    post(move |State(server): ServerState, Path(plan): Path<Label>, Form(fields): Form<Fields>| {
        handle_form(server, fields, move |server, fields| make(server, &plan, fields))
    })
}
