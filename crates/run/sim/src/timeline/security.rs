//! Faults of certificates, passwords and permissions. Each lasts as long as any fault with the same subject does.

use load::access::Change;
use runtime::Observation;
use scenario::{Action, Security, SecurityFault};
use security::sasl::Mechanism;

use crate::timeline::driver::Driver;
use crate::timeline::state::{Job, JobKind};

impl Driver<'_> {
    /// The fault with this index has begun or ended.
    pub(super) fn security_changed(&mut self, index: usize) {
        if self.security_fault(index).is_none() {
            return;
        }
        let fault = &self.timeline.faults[index].span;
        let label = fault.label.clone();
        let what = fault.describe();
        let has_ended = self.timeline.faults[index].ended;
        let event = if has_ended { Observation::FaultEnded { label } } else { Observation::FaultBegan { label, what } };
        self.world.observe(None, event);
        self.enforce(index);
    }

    /// Brings about what the faults that last now mean for the subject of this one.
    pub(super) fn enforce(&mut self, index: usize) -> Option<()> {
        let security = self.scenario.security.as_ref()?;
        let fault = self.security_fault(index)?;
        let subject = fault.subject();
        let is_alike = |other: &usize| self.security_fault(*other).is_some_and(|it| it.subject() == subject);
        let lasting = (0..self.timeline.faults.len()).filter(|it| !self.timeline.faults[*it].ended).filter(is_alike);
        let lasts = lasting.clone().next().is_some();
        let change = match (fault, security.mechanism) {
            (SecurityFault::ChangePassword(user), Mechanism::Scram(hash)) => {
                Change::password(hash, &user.value, if lasts { "changed" } else { Security::PASSWORD })
            }
            (SecurityFault::Revoke(right), _) => {
                let is_denied_anyway = security.acls(self.scenario).contains(&(right.value.clone(), false));
                Change::denial(&right.value, lasts || is_denied_anyway)
            }
            (SecurityFault::ExpireCertificate(_), _) => {
                let hosts = lasting.flat_map(|it| self.timeline.faults[it].span.hosts.clone());
                let hosts = Vec::from_iter(hosts);
                self.with_watch(|watch| watch.surveyor.set_expired(&hosts));
                self.cluster.secure.as_ref()?.set_expired(hosts.into_iter().collect());
                let fault = &mut self.timeline.faults[index].span;
                fault.hits = fault.hosts.len() as u64;
                return Some(());
            }
            (SecurityFault::ChangePassword(_), _) => return None,
        };
        let index = Some(index).filter(|it| !self.timeline.faults[*it].ended);
        self.topics.jobs.push(Job {
            index,
            topic: format!("User:{}", subject?),
            order: JobKind::Access(change),
            begun: None,
        });
        self.topics_go_on();
        Some(())
    }

    fn security_fault(&self, index: usize) -> Option<&SecurityFault> {
        let label = &self.timeline.faults[index].span.label;
        match &self.timeline.current_plan.faults.iter().find(|line| line.label == *label)?.action {
            Action::Security(fault) => Some(fault),
            _ => None,
        }
    }
}
