//! The ways in which main moves.

use serde_json::json;

use super::{Landing, Stop, World, only_if};
use crate::promise::Violation;
use crate::story::{Method, Number};

impl World {
    pub(super) fn merge(&mut self, number: Number, method: Method) -> Result<(), Stop> {
        only_if(self.check(number)?.is_green())?;
        let last = self.host.prepare_merge("main", &self.head(number)?, method);
        Ok(self.land(&last.ok_or(Stop::Impossible)?, Some(number), Some(method))?)
    }

    pub(super) fn merge_past_check(&mut self, number: Number) -> Result<(), Stop> {
        self.wait_for_comment(number)?;
        let last = self.host.prepare_merge("main", &self.head(number)?, Method::Squash);
        Ok(self.land(&last.ok_or(Stop::Impossible)?, Some(number), None)?)
    }

    /// As on GitHub, each entry is checked on top of the one ahead, and the green ones land one by one.
    pub(super) fn merge_by_queue(&mut self, numbers: [Number; 2]) -> Result<(), Stop> {
        for number in numbers {
            only_if(self.check(number)?.is_green())?;
        }
        let mut ahead = self.host.main();
        let mut entries = Vec::new();
        for number in numbers {
            let Some(entry) = self.host.prepare_merge(&ahead, &self.head(number)?, Method::Squash)
            else {
                break;
            };
            let group =
                json!({"base_ref": "refs/heads/main", "base_sha": ahead, "head_sha": entry});
            let check = self.run_check(&entry, None, json!({"merge_group": group}));
            self.ensure_green_is_signed(&check)?;
            if !check.is_green() {
                break;
            }
            ahead.clone_from(&entry);
            entries.push((number, entry));
        }
        only_if(!entries.is_empty())?;
        for (number, entry) in entries {
            self.land(&entry, Some(number), Some(Method::Squash))?;
        }
        Ok(())
    }

    /// Drops a direct push that the publisher holds.
    pub(super) fn force_push_back(&mut self) -> Result<(), Stop> {
        let push = self.landings.last().ok_or(Stop::Impossible)?;
        only_if(self.setup.has_publisher() && push.base == self.published)?;
        only_if(push.change.request.is_none() && !push.findings.is_empty())?;
        self.host.set_ref("refs/heads/main", &self.published);
        self.landings.pop();
        self.late_jobs.retain(|&index| index < self.landings.len());
        self.outdate_checks();
        Ok(())
    }

    /// Moves main to `last`, which starts the job `merged`.
    pub(super) fn land(
        &mut self,
        last: &str,
        request: Option<Number>,
        green: Option<Method>,
    ) -> Result<(), Violation> {
        let change = self.change_to(last, request);
        if change.edits().iter().any(|edit| edit.setting.is_rule()) {
            // A revocation would also stop the earlier merges that are not published yet.
            self.publish()?;
        }
        let base = self.host.main();
        let commits = self.host.commits(&format!("{base}..{last}"));
        let time = self.clock.elapsed();
        let findings = self.account.judge(&change, time);
        self.host.set_ref("refs/heads/main", last);
        let mut records = None;
        if let Some(number) = request {
            records = self.host.find(&format!("refs/countersign-requests/{number}"));
            self.host.close(number, &commits);
        }
        self.account.spend(&change, &findings);
        self.landings.push(Landing {
            base,
            commits,
            change,
            findings,
            green,
            time,
            records,
            recorded_at: None,
            job: None,
            written: Vec::new(),
        });
        self.outdate_checks();
        self.start_job(self.landings.len() - 1)
    }
}
