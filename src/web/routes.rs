//! The routes and the middleware that guards them.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::{DefaultBodyLimit, Form, Path, Query, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};

use super::plan_cache::Board;
use super::frame::{self, Reply, failed, framed};
use super::{Server, apply, decide, history, plans};
use crate::document::exit_code::Code;
use crate::document::ids::Label;
use crate::review::html::{Html, SCRIPT, STYLE};
use crate::workflow::WorkflowError;

/// Maximum size of a request body.
const MOST: usize = 64 << 10;

const ICON: &str = r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><rect width="16" height="16" rx="3" fill="#0a53be"/><path d="M4 8.5l3 3 5.5-7" fill="none" stroke="#fff" stroke-width="2"/></svg>"##;

/// The fields of a form or query string.
pub(super) type Fields = Vec<(String, String)>;

type Shared = State<Arc<Server>>;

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
    let at = |path: &str| format!("{}{path}", server.door.root());
    let of_plan = |path: &str| at(&format!("/plans/{{plan}}{path}"));
    Router::new()
        .route("/enter/{token}", get(enter))
        .route(&at("/"), get(list))
        .route(&at("/update"), post(update))
        .route(&at("/history"), get(past))
        .route(&at("/version"), get(version))
        .route(&at("/style.css"), text("text/css", STYLE))
        .route(&at("/page.js"), text("text/javascript", SCRIPT))
        .route(&at("/icon.svg"), text("image/svg+xml", ICON))
        .route(&of_plan(""), get(plan))
        .route(&of_plan("/changes"), get(changes))
        .route(&of_plan("/changes/{number}"), get(change))
        .route(&of_plan("/approve"), get(ask_approval).post(approve))
        .route(&of_plan("/reject"), get(ask_rejection).post(reject))
        .route(&of_plan("/apply"), get(follow_apply).post(begin_apply))
        .fallback(|| async { (StatusCode::NOT_FOUND, "There is no such page.\n") })
        .layer(DefaultBodyLimit::max(MOST))
        .layer(middleware::from_fn_with_state(Arc::clone(server), guarded))
        .with_state(Arc::clone(server))
}

/// Runs the guard before the body is read, and adds the security headers to every response.
async fn guarded(State(server): Shared, request: Request, next: Next) -> Response {
    let checked = server.guard.check(request.method(), request.uri().path(), request.headers());
    let mut answer = match checked {
        Ok(()) => next.run(request).await,
        Err(refusal) => (refusal.status(), format!("{}\n", refusal.text())).into_response(),
    };
    answer.headers_mut().extend(frame::headers());
    answer
}

#[derive(Template)]
#[template(path = "web/enter.html")]
struct Entered<'e> {
    root: &'e str,
}

/// Logs a browser in. Returns a page that navigates onward: after an HTTP redirect, the browser
/// would still treat the file as the initiator and withhold the `SameSite` cookie.
async fn enter(State(server): Shared, Path(token): Path<String>) -> Response {
    match server.door.enter(&token) {
        Ok(true) => {
            let page = Html::of(&Entered { root: server.door.root() }).into_string();
            let kind = (header::CONTENT_TYPE, "text/html; charset=utf-8".to_owned());
            ([kind, (header::SET_COOKIE, server.door.set_cookie())], page).into_response()
        }
        Ok(false) => {
            let text = "This address was used already: each works once. Reopen the file that `countersign web` printed.\n";
            (StatusCode::FORBIDDEN, text).into_response()
        }
        Err(fault) => (StatusCode::INTERNAL_SERVER_ERROR, fault.lines(None)).into_response(),
    }
}

/// Renders a page on a blocking thread, so that other requests are not held up.
async fn page(
    server: Arc<Server>,
    make: impl FnOnce(&Arc<Server>) -> Result<Reply, WorkflowError> + Send + 'static,
) -> Response {
    let answered = work(&server, make).await;
    let reply = match answered {
        Some(Ok(reply)) => reply,
        Some(Err(error)) => failed(&error),
        None => failed(&broken()),
    };
    framed(&server, &reply)
}

fn broken() -> WorkflowError {
    WorkflowError::new(Code::Error, "the page failed with an internal error")
}

async fn work<T: Send + 'static>(
    server: &Arc<Server>,
    make: impl FnOnce(&Arc<Server>) -> T + Send + 'static,
) -> Option<T> {
    // The semaphore is never closed.
    let _turn = server.turns.acquire().await.ok()?;
    let of = Arc::clone(server);
    tokio::task::spawn_blocking(move || make(&of)).await.ok()
}

/// Checks the CSRF token, then handles the form.
async fn sent(
    server: Arc<Server>,
    fields: Fields,
    make: impl FnOnce(&Arc<Server>, &Fields) -> Result<Reply, WorkflowError> + Send + 'static,
) -> Response {
    use crate::document::ids::Digest;

    if Digest::of(field(&fields, "form").as_bytes()) != Digest::of(server.door.form().as_bytes()) {
        let text = "This form did not come from this server. Open the page again.\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    page(server, move |server| make(server, &fields)).await
}

async fn list(State(server): Shared, Query(fields): Query<Fields>) -> Response {
    page(server, move |server| plans::list(server, &fields)).await
}

async fn update(State(server): Shared, Form(fields): Form<Fields>) -> Response {
    let root = format!("{}/", server.door.root());
    let answer = sent(server, fields, plans::update).await;
    // Redirect, so that reloading does not resubmit the form.
    if answer.status() == StatusCode::OK { Redirect::to(&root).into_response() } else { answer }
}

async fn past(State(server): Shared, Query(fields): Query<Fields>) -> Response {
    page(server, move |server| history::page(server, &fields)).await
}

/// Returns the version string that pages poll to know when to reload.
async fn version(State(server): Shared, Query(fields): Query<Fields>) -> Response {
    let found = work(&server, move |server| match field(&fields, "apply") {
        "" => Board::look(server).map(|found| plans::version(server, &found)),
        plan => Ok(apply::version(server, plan)),
    });
    match found.await {
        Some(Ok(version)) => version.into_response(),
        Some(Err(fault)) => fault.lines(None).into_response(),
        None => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

async fn plan(
    State(server): Shared,
    Path(plan): Path<Label>,
    Query(fields): Query<Fields>,
) -> Response {
    page(server, move |server| plans::one(server, &plan, &fields)).await
}

async fn changes(
    State(server): Shared,
    Path(plan): Path<Label>,
    Query(fields): Query<Fields>,
) -> Response {
    page(server, move |server| plans::changes(server, &plan, &fields)).await
}

async fn change(State(server): Shared, Path((plan, number)): Path<(Label, usize)>) -> Response {
    page(server, move |server| plans::change(server, &plan, number)).await
}

async fn ask_approval(
    State(server): Shared,
    Path(plan): Path<Label>,
    Query(fields): Query<Fields>,
) -> Response {
    page(server, move |server| decide::ask(server, &plan, &fields, decide::Wish::Approve)).await
}

async fn ask_rejection(
    State(server): Shared,
    Path(plan): Path<Label>,
    Query(fields): Query<Fields>,
) -> Response {
    page(server, move |server| decide::ask(server, &plan, &fields, decide::Wish::Reject)).await
}

async fn approve(
    State(server): Shared,
    Path(plan): Path<Label>,
    Form(fields): Form<Fields>,
) -> Response {
    sent(server, fields, move |server, fields| decide::approve(server, &plan, fields)).await
}

async fn reject(
    State(server): Shared,
    Path(plan): Path<Label>,
    Form(fields): Form<Fields>,
) -> Response {
    sent(server, fields, move |server, fields| decide::reject(server, &plan, fields)).await
}

async fn follow_apply(State(server): Shared, Path(plan): Path<Label>) -> Response {
    page(server, move |server| apply::follow(server, &plan)).await
}

async fn begin_apply(
    State(server): Shared,
    Path(plan): Path<Label>,
    Form(fields): Form<Fields>,
) -> Response {
    sent(server, fields, move |server, fields| apply::begin(server, &plan, fields)).await
}
