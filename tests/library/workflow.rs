//! The whole workflow through the library API.

use std::io::Read;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use countersign_commands::{
    ApplyRequest, ApproveRequest, Context, Event, PlanRequest, PlanState, ProgressCallback,
    Session, User, VerifyRequest,
};
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::receipt::Outcome;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Page;

use crate::support::apply::now;
use crate::support::project::Project;

/// Somebody who is told things, and answers nothing.
#[derive(Default)]
struct Listener {
    plans: usize,
    signed: usize,
    nothing: std::io::Empty,
}

impl User for Listener {
    fn on_event(&mut self, event: Event<'_>) {
        match event {
            Event::Plans(pages) => self.plans += pages.len(),
            Event::Signed(signed) => {
                assert!(signed.next.contains("countersign status") || signed.next.contains("git"));
                self.signed += 1;
            }
            Event::Warning(text) => panic!("{text}"),
            Event::Progress(_)
            | Event::Note(_)
            | Event::Unchanged(_)
            | Event::Sending { .. }
            | Event::Prompting => {}
        }
    }

    fn can_prompt(&self) -> bool {
        false
    }

    fn ask(&mut self, question: &str, _flag: &str) -> Result<String, WorkflowError> {
        panic!("asked: {question}")
    }

    fn review(&mut self, pages: &[Page<'_>]) -> bool {
        assert!(pages.iter().all(|page| page.verdict.is_some()));
        true
    }

    fn input(&mut self) -> &mut dyn Read {
        &mut self.nothing
    }

    fn progress_callback(&self) -> ProgressCallback {
        Arc::new(|_| {})
    }
}

/// Plans, approves, verifies and applies a change of one object; gives the file that was written.
fn change(name: &str, project: &Project, context: &Arc<Context>) -> String {
    let mut user = Listener::default();
    let session = &mut Session::new(context, &mut user);
    let file = project.root().join(format!("{name}.yaml"));
    let object = format!("{{name: {name}, namespace: shop}}");
    let text = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {object}\ndata: {{x: \"1\"}}\n");
    std::fs::write(&file, text).unwrap();
    let request = PlanRequest {
        source: countersign_commands::PlanSource::files_or_edits(vec![file]),
        name: Some(name.parse().unwrap()),
        requested_by: Some("erin".parse().unwrap()),
        ..PlanRequest::default()
    };
    let planned = countersign_assist::plan(&request, session).unwrap();
    let [one] = planned.plans.as_slice() else { panic!("{planned:?}") };
    let (digest, plan) = (one.plan.digest(), PathBuf::from(&one.place));
    let state = |session: &mut Session<'_>| {
        countersign_commands::status(std::slice::from_ref(&plan), session).unwrap().remove(0).state
    };
    assert_eq!(state(session), PlanState::Waiting);
    for person in ["alice", "bob"] {
        let request = ApproveRequest {
            plan: Some(plan.clone()),
            key: Some(project.root().join("keys").join(person).display().to_string()),
            expires_in: 3_600,
            digest: vec![digest],
            ..ApproveRequest::default()
        };
        countersign_commands::approve(&request, session).unwrap();
    }
    let request = VerifyRequest { plan: plan.clone(), live: true, ..VerifyRequest::default() };
    let verified = countersign_commands::verify(&request, |page| page.digest, session).unwrap();
    assert_eq!((verified.page, verified.cleared.plan().digest()), (digest, digest));
    let request = ApplyRequest { plan: plan.clone(), ..ApplyRequest::default() };
    let done = loop {
        match countersign_commands::apply(&request, session) {
            // The other thread is at it.
            Err(error) if error.code() == Code::LockHeld => {
                std::thread::sleep(Duration::from_millis(20));
            }
            done => break done.unwrap(),
        }
    };
    assert_eq!((done.plan, done.applied.receipt.outcome), (digest, Outcome::Applied));
    assert_eq!(state(session), PlanState::Applied);
    assert_eq!((user.plans, user.signed), (1, 2));
    let [item] = done.applied.receipt.items.as_slice() else { panic!("{done:?}") };
    item.item.clone()
}

#[test]
fn two_threads_take_plans_through_the_whole_workflow() {
    let project = Project::new();
    let root = project.root().to_owned();
    let mut context = Context::from_process().in_folder(root.join("shop"));
    let text = |name: &str| root.join(name).display().to_string();
    context.variables = [("HOME", text("home")), ("COUNTERSIGN_STATE", text("state"))]
        .map(|(name, path)| (name.to_owned(), path))
        .into();
    context.trusted = Some(PathBuf::from("."));
    context.program = env!("CARGO_BIN_EXE_countersign").into();
    context.clock = Arc::new(now);
    let context = Arc::new(context);
    std::thread::scope(|scope| {
        let work = ["left", "right"].map(|name| scope.spawn(|| change(name, &project, &context)));
        for file in work.map(|one| one.join().unwrap()) {
            assert!(root.join("shop/manifests").join(&file).exists(), "{file}");
        }
    });
}
