//! Asks the fault budget whether a fault of a random plan may begin.

use history::Keep;
use history::hosts::{node_id, partition_of_file};
use scenario::{FaultKind, FaultLine};
use scenario_runner::SkipReason;

use crate::timeline::driver::Driver;
use scenario_runner::budget::{BudgetRefusal, Impact};

impl Driver<'_> {
    /// Whether a fault of a random plan may begin.
    pub(super) fn admit(&mut self, line: &FaultLine, hosts: &[String], impact: &Impact) -> Result<(), SkipReason> {
        let down = hosts.iter().find(|host| !line.action.downs().is_empty() && !self.cluster.is_up(host));
        let counted = self.lasting().filter(|applied| applied.counted).count();
        let limit = self.scenario.max_concurrent.map_or(usize::MAX, |limit| limit as usize);
        let now = self.now();
        let (reason, why) = if let Some(host) = down {
            ("nobody", format!("{host} is down already"))
        } else if line.details.unclean && self.scenario.expect.keep != Keep::Nothing {
            ("budget", "an unclean leader may lack committed records".to_owned())
        } else if impact.harms_data().next().is_some() && self.is_placing_replicas() {
            instrument::sometimes!("damage_skipped_during_creation");
            ("budget", "partitions are being created, and they rely on the disks that are sound now".to_owned())
        } else {
            let refusal = if counted >= limit {
                Some(BudgetRefusal::Concurrent { active: counted })
            } else {
                self.with_watch(|watch| watch.budget.ask(now, impact)).err().or_else(|| self.loses_segment(line, hosts))
            };
            match refusal {
                None => return Ok(()),
                Some(refusal) => (refusal.word(), refusal.to_string()),
            }
        };
        Err(SkipReason { reason, why })
    }

    /// Refuses a power failure that takes a compacted segment while it is renamed. No broker can tell that gap from
    /// one that compaction has left, so the replica would stay in sync.
    fn loses_segment(&self, line: &FaultLine, hosts: &[String]) -> Option<BudgetRefusal> {
        if line.action.kind() != FaultKind::PowerOff {
            return None;
        }
        hosts.iter().find_map(|host| {
            let id = self.cluster.id(host)?;
            let files: Vec<_> =
                self.world.devices(id).iter().flat_map(|it| self.world.endangered_files(id, it)).collect();
            let partition =
                files.iter().filter(|path| path.ends_with(".log")).find_map(|path| partition_of_file(path))?;
            instrument::sometimes!("power_failure_skipped_at_rename");
            Some(BudgetRefusal::Partition { partition, damaged: vec![node_id(host)] })
        })
    }
}
