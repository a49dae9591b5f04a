//! Static members, which keep their partitions while they restart.
//!
//! A static member that leaves with the epoch -2 stays in the group until its session ends. A member that joins with
//! its instance id takes its place, under a new member id and without a rebalance.

use std::sync::Arc;

use protocol::Str;

use super::current::Current;
use super::group::Group;
use super::valid::PAUSES;
use crate::core::Core;

impl Group {
    /// A static member leaves and will come back. The epochs of its partitions become 0: no other member gets them,
    /// and its successor may commit their offsets in any epoch.
    pub fn pause(&mut self, core: &mut Core, id: &Str) {
        let mut current = self.current(core, id);
        current.epoch = PAUSES;
        for epoch in current.assigned.values_mut() {
            *epoch = 0;
        }
        current.revoking.clear();
        self.write_assignment(core, id, Some(current.record()));
        self.await_revocation(core, id);
    }

    /// Puts a new member into the place of a static one.
    pub fn replace(&mut self, core: &mut Core, old: &Str, new: &Str) {
        instrument::sometimes!("static_consumer_returned");
        let member = Arc::clone(self.member(core, old).expect("a static member of the group"));
        let target = core.state.targets.get(&self.key(old)).map(|target| (**target).clone()).unwrap_or_default();
        let current = Current { epoch: 0, previous: 0, ..self.current(core, old) };
        self.remove_member(core, old);
        self.write_member(core, new, Some((*member).clone()));
        self.write_target(core, new, Some(target));
        self.write_assignment(core, new, Some(current.record()));
    }
}
