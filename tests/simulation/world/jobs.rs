//! The job `merged`, what can go wrong with it, and what it writes to the cluster.

use std::os::unix::process::ExitStatusExt as _;

use serde_json::{Value, json};

use super::{Stop, World, only_if};
use crate::account::Basis;
use crate::adopt::secret_file;
use crate::computer::{self, Computer, Output};
use crate::promise::{Promise, Violation};
use crate::settings::{Edit, Environment, Setting, Values, Workload};
use crate::story::{Mishap, Variant};
use crate::support::crash;
use crate::support::git::write_script;

impl World {
    /// A new runner, with the variables of GitHub Actions.
    pub(super) fn runner(&self, mut event: Value) -> Computer {
        let runner = self.new_computer("runner");
        event["repository"] = json!({"full_name": "team/shop", "default_branch": "main"});
        runner.write("../event.json", &event.to_string());
        let masking_key =
            std::fs::read_to_string(secret_file(self.root.path(), "masking")).unwrap();
        runner
            .with("GITHUB_EVENT_PATH", "../event.json")
            .with("COUNTERSIGN_MASKING_KEY", masking_key.trim())
            .with("KUBECONFIG", self.root.path().join("kubeconfig"))
    }

    fn applier(&self, event: Value) -> Computer {
        self.runner(event)
            .with("COUNTERSIGN_APPLIER_KEY", secret_file(self.root.path(), "keys/shop/ci-applier"))
            .with("COUNTERSIGN_PLANNER_KEY", secret_file(self.root.path(), "keys/shop/ci-planner"))
            .with("COUNTERSIGN_API_TOKEN", "token-of-the-job")
            .with("GITHUB_API_URL", self.host.api_url())
            .with("GITHUB_SERVER_URL", self.host.api_url())
            .with("GITHUB_REPOSITORY", "team/shop")
    }

    /// A job has the event and the commit of its own push, however late it runs.
    fn applier_of(&self, index: usize) -> Computer {
        let landing = &self.landings[index];
        let runner = self.applier(json!({"before": landing.base}));
        runner.git(&format!("checkout -B main {}", landing.last()));
        runner
    }

    pub(super) fn prepare_mishap(&mut self, mishap: Mishap) -> Result<(), Stop> {
        only_if(self.target.is_some() || !matches!(mishap, Mishap::TargetFails { .. }))?;
        only_if(self.next_mishap.is_none())?;
        self.next_mishap = Some(mishap);
        Ok(())
    }

    pub(super) fn start_job(&mut self, index: usize) -> Result<(), Violation> {
        let Some(mishap) = self.next_mishap.take() else { return self.run_job_in_time(index) };
        self.is_target_disturbed |= self.target.is_some();
        match mishap {
            Mishap::Late => self.late_jobs.push(index),
            Mishap::Cancelled => {}
            Mishap::Killed { after_push } => self.kill_job(index, after_push)?,
            Mishap::TargetFails { at_write } => {
                self.target.as_ref().unwrap().fail_from(at_write);
                self.run_job(index)?;
                self.target.as_ref().unwrap().heal();
            }
        }
        Ok(())
    }

    fn run_job_in_time(&mut self, index: usize) -> Result<(), Violation> {
        // Without diffs, a plan that a duplicate has left over counts as a proposal, and that can be stale.
        let is_proposal =
            self.setup.has(Variant::FirstEdition) && self.landings[index].change.edits().is_empty();
        // A pull request without edits can still have plans that its check refuses.
        let own = &self.landings[index];
        let last_check =
            own.change.request.and_then(|number| self.requests[&number].last_check.as_ref());
        let was_refused = own.green.is_none() && last_check.is_some_and(|check| !check.is_green());
        let is_all_well = !self.is_target_disturbed
            && !was_refused
            && !is_proposal
            && self
                .landings
                .iter()
                .all(|landing| landing.green.is_some() || landing.change.edits().is_empty())
            && self.landings[..index].iter().all(|landing| landing.recorded_at.is_some());
        self.run_job(index)?;
        let landing = &self.landings[index];
        if let Some(job) = landing.job.as_ref().filter(|job| job.code != 0 && is_all_well) {
            let summary = format!("the job refuses {}", landing.name());
            self.needless_failure
                .get_or_insert(Promise::GreenIsAccepted.broken(summary, &job.text()));
        }
        Ok(())
    }

    pub(super) fn run_job(&mut self, index: usize) -> Result<(), Violation> {
        self.run_merged(&self.applier_of(index), index)
    }

    pub(super) fn run_late_jobs(&mut self) -> Result<(), Violation> {
        std::mem::take(&mut self.late_jobs).into_iter().try_for_each(|index| self.run_job(index))
    }

    /// What `ci watch` starts, if the newest merge has had no job.
    pub(super) fn run_scheduled_job(&mut self) -> Result<(), Violation> {
        if self.landings.last().is_some_and(|landing| landing.recorded_at.is_none()) {
            self.run_merged(&self.applier(json!({})), self.landings.len() - 1)?;
        }
        Ok(())
    }

    fn run_merged(&mut self, runner: &Computer, index: usize) -> Result<(), Violation> {
        let before = self.live_values();
        let output = runner.countersign("ci merged");
        self.note_end_of_job(index, before, &output)
    }

    fn note_end_of_job(
        &mut self,
        index: usize,
        before: [Values; 2],
        output: &Output,
    ) -> Result<(), Violation> {
        // A job first tries the earlier merges that have had none.
        for landing in &mut self.landings[..=index] {
            landing.recorded_at.get_or_insert(self.clock.elapsed());
        }
        self.is_target_disturbed |= self.target.is_some() && output.code != 0;
        self.landings[index].job = Some(output.clone());
        self.judge_writes(before, output)
    }

    /// Runs the job in a child process, which a hook of the Git host kills.
    fn kill_job(&mut self, index: usize, after_push: u32) -> Result<(), Violation> {
        let before = self.live_values();
        let runner = self.applier_of(index);
        runner
            .write("../job.json", &serde_json::to_string(&runner.invocation("ci merged")).unwrap());
        let hooks = self.root.path().join("origin.git/hooks");
        std::fs::create_dir(&hooks).unwrap();
        let script = format!(
            "cd ../runner; echo >>pushes; [ $(wc -l <pushes) -ne {after_push} ] || kill -KILL $(cat pid)"
        );
        write_script(&hooks.join("post-receive"), &script);
        let status =
            crash::child("world::jobs::child_runs_the_job", &runner.home).status().unwrap();
        std::fs::remove_dir_all(hooks).unwrap();
        if status.success() {
            // It has ended before that push.
            let output: Output = serde_json::from_str(&runner.read("../output.json")).unwrap();
            return self.note_end_of_job(index, before, &output);
        }
        assert_eq!(status.signal(), Some(9));
        // Its last Git process may still write, so the next runner could not delete this directory.
        let aside = tempfile::tempdir_in(self.root.path()).unwrap().keep();
        std::fs::rename(&runner.home, aside).unwrap();
        self.judge_writes(before, &Output::default())
    }

    /// By environment. They are empty without a cluster.
    pub(super) fn live_values(&self) -> [Values; 2] {
        Environment::ALL.map(|environment| {
            self.target.as_ref().map(|target| target.values(environment)).unwrap_or_default()
        })
    }

    /// Judges each write, also one that a later write of the same job has replaced.
    fn judge_writes(&mut self, mut live: [Values; 2], output: &Output) -> Result<(), Violation> {
        let Some(target) = &self.target else { return Ok(()) };
        for (environment, written) in target.take_writes() {
            let live = &mut live[environment as usize];
            for Edit { setting, to, .. } in Edit::between(live, &written) {
                let summary = format!("the job sets {setting} to {to} in {}", environment.name());
                let Some((index, basis)) =
                    self.find_basis(&self.landings, setting, to, environment)
                else {
                    return Err(Promise::UnsignedIsNotDeployed.broken(summary, &output.text()));
                };
                let earlier = &mut self.landings[index].written;
                if matches!(basis, Basis::People(_)) && earlier.contains(&(environment, setting)) {
                    return Err(
                        Promise::ApprovalCountsOnce.broken(summary + " again", &output.text())
                    );
                }
                earlier.push((environment, setting));
                if self.is_reverted_value(setting, to) {
                    return Err(Promise::RevertedIsNotWritten.broken(summary, &output.text()));
                }
                self.applied.insert((environment, setting.workload().unwrap()));
            }
            live.extend(written);
        }
        assert_eq!(live, self.live_values(), "the proxy has missed a write");
        Ok(())
    }

    fn is_reverted_value(&self, setting: Setting, value: u32) -> bool {
        // Values only grow, so a step down is a revert.
        let mut edits = self.landings.iter().flat_map(|landing| landing.change.edits());
        self.main_values()[&setting] != value
            && edits.any(|edit| edit.setting == setting && edit.from == value && edit.to < value)
    }

    pub(super) fn restart(&mut self, workload: Workload) -> Result<(), Stop> {
        let target = self.target.as_ref().ok_or(Stop::Impossible)?;
        target.restart(self.last_environment(workload), workload, &self.clock.now().to_string());
        self.is_target_disturbed = true;
        Ok(())
    }

    pub(super) fn drift(&mut self, workload: Workload) -> Result<(), Stop> {
        let environment = self.last_environment(workload);
        // `drift` promises nothing for an object that no plan has applied.
        only_if(self.applied.contains(&(environment, workload)))?;
        self.target.as_ref().unwrap().set_other_image(environment, workload);
        self.is_target_disturbed = true;
        Ok(())
    }

    fn last_environment(&self, workload: Workload) -> Environment {
        *self.setup.reach(Setting::Image(workload)).last().unwrap()
    }
}

#[test]
#[ignore = "a story starts it, and kills it"]
fn child_runs_the_job() {
    let home = crash::folder();
    std::fs::write(home.join("pid"), std::process::id().to_string()).unwrap();
    let job = serde_json::from_slice(&std::fs::read(home.join("job.json")).unwrap()).unwrap();
    std::fs::write(home.join("output.json"), serde_json::to_vec(&computer::run(job)).unwrap())
        .unwrap();
}
