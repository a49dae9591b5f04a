//! All consumer groups of a coordinator, as the rest of it sees them.

use collections::{SortedMap, SortedSet};
use metadata::Image;
use protocol::{Offset, Str};

use super::group::Group;
use super::resolve::{Resolution, Resolver};
use super::topics::Topics;
use crate::classic;
use crate::core::Core;
use crate::pattern::Pattern;
use crate::record::Record;
use crate::viewer::Viewer;

/// See the module's documentation.
#[derive(Clone, Debug, Default)]
pub struct Groups {
    pub all: SortedMap<Str, Group>,
    pub topics: Topics,
    /// Classic groups as they were at their upgrade, with the offset of its first record.
    pub upgraded: SortedMap<Str, (Offset, classic::Group)>,
    resolver: Resolver,
}

impl Groups {
    /// Builds the groups from their records after an election.
    pub fn load(core: &mut Core) -> Self {
        let epochs = core.state.epochs.iter().map(|(name, _)| name);
        let names: SortedSet<Str> =
            epochs.chain(core.state.members.iter().map(|(key, _)| &key.group)).cloned().collect();
        let all = names.into_iter().map(|name| (name.clone(), Group::load(core, name))).collect();
        Self { all, topics: Topics::new(&core.image), ..Self::default() }
    }

    pub fn contains(&self, group: &str) -> bool {
        self.all.contains_key(group)
    }

    /// Takes note of topics that were created, changed or removed. `before` is the image until now.
    pub(crate) fn metadata_changed(&mut self, core: &Core, before: &Image) {
        self.topics.changed(before, &core.image);
    }

    /// Whether the group has no members.
    pub fn is_empty(&self, group: &str) -> bool {
        self.all.get(group).is_none_or(|group| group.index.members == 0)
    }

    /// Whether a member is subscribed to the topic.
    pub fn is_subscribed(&self, group: &str, topic: &str) -> bool {
        self.all.get(group).is_some_and(|group| group.index.topics.contains_key(topic))
    }

    /// Removes the regular expressions whose last subscriber was lost in an unclean election. Their topics would count
    /// as subscribed, so their offsets would never expire.
    pub(crate) fn remove_orphaned_regexes(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        name: &Str,
    ) {
        let Some(group) = self.all.get_mut(name) else { return };
        if group.remove_unused_regexes(core) {
            self.end(core, classic, name);
        }
    }

    /// Removes an empty group.
    pub fn remove(&mut self, core: &mut Core, name: &Str) {
        let Some(mut group) = self.all.remove(name) else { return };
        assert_eq!(group.index.members, 0, "{name}: a group is removed that has members");
        group.repair(core);
        core.write(Record::TargetEpoch(name.clone(), None));
        group.remove_unused_regexes(core);
        core.write(Record::TopicsRemoved(name.clone()));
        core.write(Record::Epoch(name.clone(), None));
    }

    /// Begins to resolve the regular expressions of a group, unless that is under way. One may be `compiled` already.
    pub(crate) fn begin_resolution(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        name: &Str,
        compiled: Option<(Str, Pattern)>,
        viewer: Option<Viewer>,
    ) {
        let Some(group) = self.all.get(name) else { return };
        if self.resolver.is_resolving(name) {
            return;
        }
        let resolution = Resolution::new(core, group, &mut self.topics, compiled, viewer);
        if let Some(complete) = self.resolver.begin(core, resolution) {
            self.end_resolution(core, classic, complete);
        }
    }

    /// The pause of the resolutions is over.
    pub(crate) fn resume_resolution(&mut self, core: &mut Core, classic: &mut SortedMap<Str, classic::Group>) {
        if let Some(complete) = self.resolver.resume(core) {
            self.end_resolution(core, classic, complete);
        }
    }

    fn end_resolution(&mut self, core: &mut Core, classic: &mut SortedMap<Str, classic::Group>, complete: Resolution) {
        let name = complete.group.clone();
        let Some(group) = self.all.get_mut(&name) else { return };
        group.resolve(core, &mut self.topics, complete);
        group.report(core);
        self.end(core, classic, &name);
    }

    /// Ends an operation on a group. If its records were too large, the group is again what its records say.
    pub fn end(&mut self, core: &mut Core, classic: &mut SortedMap<Str, classic::Group>, name: &Str) {
        if core.end_operation().is_ok() {
            return;
        }
        self.all.remove(name);
        classic.remove(name);
        if core.state.is_consumer(name) {
            self.all.insert(name.detached(), Group::load(core, name.detached()));
        } else if let Some(record) = core.state.classic.get(name).cloned() {
            classic.insert(name.detached(), classic::Group::loaded(core, name.detached(), &record));
        }
    }

    pub fn check_invariants(&self, core: &Core) {
        for (name, group) in &self.all {
            assert!(*name == group.name && core.state.is_consumer(name), "{name} is no consumer group");
            group.check_invariants(core);
        }
    }
}
