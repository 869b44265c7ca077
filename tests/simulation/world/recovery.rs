//! After a story, the team does what the messages say, until what is deployed equals main. It knows
//! nothing but those messages.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::reviews::digests_in;
use super::{Stop, World};
use crate::account::{Decision, Signer, quorum};
use crate::adopt::key_file;
use crate::computer::Computer;
use crate::host::branch;
use crate::promise::{Promise, Violation};
use crate::settings::Edit;
use crate::story::{Method, Number, Person};
use crate::support::git;

/// How many pieces of advice the team follows before it gives up.
const PATIENCE: usize = 12;

/// A command in backticks whose result is meant for a pull request.
static COMMAND: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new("`((countersign plan|countersign drift --plan|git revert)[^`]*)`").unwrap()
});

/// The advice to run the job of another merge again. The name of a plan has that of its branch.
static OTHER_JOB: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(
        r"work-(\d+)\S* is (merged, and not applied: (see|it waits)|begun, and not finished)",
    )
    .unwrap()
});

static APPROVE_AGAIN: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"approve pull request (\d+) again").unwrap());

/// The advice for a committed plan that is not applied.
static NEW_APPROVAL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(plans/\S+) is merged, and not applied: merge a new approval").unwrap()
});

/// The call to sign a follow-up plan.
static FOLLOW_UP: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"what is left \(sha256 (\w+)\): an approver runs `countersign approve --pr (\d+)`")
        .unwrap()
});

#[derive(Clone, Debug, PartialEq, Eq)]
enum Advice {
    /// Sign this plan in the merged pull request, which runs its job again.
    SignFollowUp { landing: usize, number: Number, digest: String },
    /// Run the job of this landing again, with new approvals if it asks for them.
    RepeatJob(usize),
    /// Run this on a new branch, and have the result approved and merged.
    Run(String),
    /// Approve this committed plan on a new branch, and merge that.
    ApproveAgain(String),
}

impl World {
    pub(super) fn recover(&mut self) -> Result<(), Violation> {
        let mut followed = Vec::new();
        let mut diary = String::new();
        while let Some(difference) = self.difference_from_main() {
            let next = self.read_advice().into_iter().find(|advice| !followed.contains(advice));
            let Some(advice) = next.filter(|_| followed.len() < PATIENCE) else {
                let Edit { setting, from, to } = difference;
                let summary = format!("{setting} stays {to}, and main has {from}");
                return Err(Promise::AdviceWorks.broken(summary, &diary));
            };
            crate::trace(&format!("\n=== the team follows the advice {advice:?}"));
            self.clock.advance(60);
            diary += &self.follow(&advice)?;
            self.publish()?;
            followed.push(advice);
        }
        if followed.is_empty() { Ok(()) } else { self.audit() }
    }

    fn difference_from_main(&self) -> Option<Edit> {
        let mut deployed = self.live_values().to_vec();
        if self.setup.has_publisher() {
            deployed.push(self.published_values());
        }
        let main = self.main_values();
        deployed.iter().find_map(|values| Edit::between(&main, values).pop())
    }

    fn read_advice(&self) -> Vec<Advice> {
        let mut advice = commands(&self.publisher_output.text());
        for (index, landing) in self.landings.iter().enumerate() {
            let Some(job) = &landing.job else { continue };
            let text = unwrapped(&job.text());
            for warning in OTHER_JOB.captures_iter(&text) {
                advice.extend(self.landing_of(warning[1].parse().unwrap()).map(Advice::RepeatJob));
            }
            for warning in NEW_APPROVAL.captures_iter(&text) {
                advice.push(Advice::ApproveAgain(warning[1].to_owned()));
            }
            for call in FOLLOW_UP.captures_iter(&text) {
                let (number, digest) = (call[2].parse().unwrap(), call[1].to_owned());
                // The signatures may be those of a pull request with the same diff.
                let landing = self.landing_of(number).unwrap_or(index);
                advice.push(Advice::SignFollowUp { landing, number, digest });
            }
            if job.code != 0 {
                if ["job again", "apply again", "applied again"]
                    .iter()
                    .any(|words| text.contains(words))
                {
                    advice.push(Advice::RepeatJob(index));
                }
                advice.extend(commands(&text));
            }
        }
        if self.target.is_some() {
            advice.extend(commands(&self.alice_on("main").countersign("drift").text()));
        }
        // Nothing else works under a configuration that is not approved. The team would rather keep what
        // is merged than revert it.
        advice.sort_by_key(|advice| match advice {
            Advice::Run(command) if command.ends_with("--target rules") => 0,
            Advice::Run(command) if command.starts_with("git") => 2,
            _ => 1,
        });
        advice
    }

    /// Returns what was done, and the error if that has failed.
    fn follow(&mut self, advice: &Advice) -> Result<String, Violation> {
        match advice {
            Advice::SignFollowUp { landing, number, .. } => Ok(format!(
                "> the follow-up of #{number} is signed\n{}",
                self.sign_follow_up(*number, *landing)?
            )),
            Advice::RepeatJob(index) => {
                if let Some(number) = self.landings[*index].change.request {
                    let said = self.landings[*index].job.clone().unwrap_or_default().text();
                    for person in [Person::Carol, Person::Dave] {
                        if said.contains(&format!("Caused by: {person}: no")) {
                            self.sign(number, person, Decision::Approval);
                        }
                    }
                    self.collect_approvals(number);
                    for call in APPROVE_AGAIN.captures_iter(&unwrapped(&said)) {
                        // The records of the merge may be those of a pull request with the same diff.
                        let named = call[1].parse().unwrap();
                        if self.landing_of(named).is_err() {
                            self.collect_approvals(named);
                        }
                    }
                }
                self.run_job(*index)?;
                let landing = &self.landings[*index];
                let errors = &landing.job.as_ref().unwrap().stderr;
                Ok(format!("> the job of {} runs again\n{errors}", landing.name()))
            }
            Advice::ApproveAgain(plan) => {
                Ok(format!("> {plan} is approved again\n{}", self.approve_again(plan)?))
            }
            Advice::Run(command) => Ok(format!("> {command}\n{}", self.run_and_merge(command)?)),
        }
    }

    /// Returns the errors of the signers and of the job.
    fn sign_follow_up(&mut self, number: Number, index: usize) -> Result<String, Violation> {
        let mut errors = String::new();
        for &person in quorum(&self.main_values()) {
            let laptop = self.computer(&person.to_string());
            laptop.check_out("main");
            let waiting = laptop.countersign("status --requests -o json").stdout;
            let waiting: Vec<Value> = serde_json::from_str(&waiting).unwrap();
            let own = waiting.iter().filter(|plan| plan["branch"] == branch(number));
            let digests = Vec::from_iter(own.filter_map(|plan| plan["digest"].as_str())).join(",");
            let key = key_file(&laptop, Signer::under(&self.main_values(), person));
            let command = format!("approve --digest={digests} --pr {number} --key {key}");
            errors += &laptop.countersign(&command).stderr;
        }
        // These are new approvals, so they may write again what the first ones have written.
        self.landings[index].written.clear();
        self.run_job(index)?;
        Ok(errors + &self.landings[index].job.as_ref().unwrap().stderr)
    }

    /// Returns the messages of the last step that was reached.
    fn run_and_merge(&mut self, command: &str) -> Result<String, Violation> {
        let (number, alice) = self.new_branch();
        let printed = match command.split_once(' ').unwrap() {
            ("git", arguments) => {
                match alice.run_program(git::program(), &format!("{arguments} --no-commit")) {
                    Ok(printed) => printed,
                    Err(conflict) => return Ok(conflict),
                }
            }
            (_, arguments) => alice.countersign(arguments).text(),
        };
        // The check does not show a plan for rules that are merged already, so people sign it in the clone.
        if command.ends_with("--target rules") {
            for plan in alice.git("ls-files --others plans/*/plan.json").lines() {
                self.request(number).signers = self.approve_in_clone(&alice, plan, &printed);
            }
        }
        self.merge_branch(&alice, number, printed)
    }

    fn approve_again(&mut self, plan: &str) -> Result<String, Violation> {
        let (number, alice) = self.new_branch();
        let review = alice.countersign(&format!("review {plan}")).text();
        self.request(number).signers = self.approve_in_clone(&alice, plan, &review);
        self.merge_branch(&alice, number, review)
    }

    fn new_branch(&self) -> (Number, Computer) {
        let number = self.requests.keys().max().map_or(1, |last| last + 1);
        let alice = self.alice_on("main");
        alice.git(&format!("checkout -B {}", branch(number)));
        (number, alice)
    }

    /// Has what Alice's work tree holds approved and merged. Returns `printed` if that is nothing.
    fn merge_branch(
        &mut self,
        alice: &Computer,
        number: Number,
        printed: String,
    ) -> Result<String, Violation> {
        if alice.commit().is_none() {
            return Ok(printed);
        }
        self.push_branch(alice, number);
        // Not every command prints the review of the plans that it makes.
        let mut review = printed;
        for plan in alice.git("diff --name-only --diff-filter=A HEAD^ -- plans/*/plan.json").lines()
        {
            review += &alice.countersign(&format!("review {plan}")).stdout;
        }
        self.request(number).catch_up_review = Some(review);
        match self.approve_by_quorum(number).and_then(|()| self.merge(number, Method::MergeCommit))
        {
            Ok(()) => Ok(self.landings.last().unwrap().job.clone().unwrap().stderr),
            Err(Stop::Impossible) => {
                Ok(self.requests[&number].last_check.clone().unwrap().output.stderr)
            }
            Err(Stop::Broken(violation)) => Err(violation),
        }
    }

    /// Signs a plan. Returns those who could.
    fn approve_in_clone(&self, clone: &Computer, plan: &str, review: &str) -> Vec<Signer> {
        let digests = digests_in(review).join(",");
        let mut signers = Vec::new();
        // The author counts when she replaces a key.
        let author = review.contains("(alice and carol)").then_some(Person::Alice);
        for person in [Person::Bob, Person::Carol].into_iter().chain(author) {
            let signer = Signer::under(&self.main_values(), person);
            let key = key_file(clone, signer);
            if clone.countersign(&format!("approve {plan} --digest={digests} --key {key}")).code
                == 0
            {
                signers.push(signer);
            }
        }
        signers
    }
}

fn unwrapped(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// Those with a placeholder such as `COMMIT` cannot be run as they are.
fn commands(text: &str) -> Vec<Advice> {
    COMMAND
        .captures_iter(&unwrapped(text))
        .map(|command| command[1].to_owned())
        .filter(|command| !command.contains(char::is_uppercase))
        .map(Advice::Run)
        .collect()
}
