//! Checks that the scenario has what `focus` and `final_leader` name.

use std::ops::Range;

use crate::lint::context::Lint;
use crate::model::Load;
use crate::model::focus::Focus;
use crate::syntax::diagnostic::{Spanned, Suggest, code};

impl Lint<'_> {
    pub(super) fn check_final_leader(&mut self) {
        let host = self.scenario.stated_final_leader.clone();
        if !host.is_empty() && self.scenario.final_leader().is_none() {
            self.no_such_host(&host, self.find("final_leader"));
        }
    }

    pub(super) fn check_focus(&mut self) {
        let scenario = self.scenario;
        let Some(Spanned { value: focus, span }) = scenario.chaos.as_ref().and_then(|chaos| chaos.focus.as_ref())
        else {
            return;
        };
        if !scenario.needs_cluster() {
            let title = "`focus` needs a Kafka cluster, but echo loads run without one";
            self.problems.error(code::NOT_TOGETHER, span.clone(), title);
            return;
        }

        let loads = || scenario.loads.iter();
        match focus {
            Focus::Log { topic, partition } => self.check_own_partition(topic, *partition, span),
            Focus::Group { group } => {
                self.check_name(group, "consumer group", scenario.groups().map(|group| &group.name), span);
            }
            Focus::Transaction { load } => {
                self.check_name(load, "transactional load", scenario.transacting().map(|load| &load.name.value), span);
            }
            Focus::SharePartition { group, topic, partition } => {
                let members = || loads().filter(|load| load.queue().is_some());
                self.check_own_partition(topic, *partition, span);
                self.check_name(group, "share group", members().filter_map(Load::group_name), span);

                let is_read = members().any(|load| load.group_name() == Some(group) && load.consumes(topic));
                if !is_read && !self.problems.has_errors() {
                    let title = format!("the share group `{group}` does not read `{topic}`");
                    self.problems.error(code::NOT_TOGETHER, span.clone(), title).label("name a topic of its `consume`");
                }
            }
            Focus::Metadata => {}
        }
    }

    /// Checks a partition of a topic in `[topics]`.
    fn check_own_partition(&mut self, topic: &str, partition: i32, span: &Range<usize>) {
        let place = self.inside(span, topic);
        match self.scenario.topic(topic) {
            Some(_) => self.partition(topic, Some(partition), place),
            None => self.no_such_topic(topic, place, ""),
        }
    }

    fn check_name<'a>(&mut self, name: &str, what: &str, known: impl Iterator<Item = &'a String>, span: &Range<usize>) {
        let known: Vec<&str> = known.map(String::as_str).collect();
        if !known.contains(&name) {
            let place = self.inside(span, name);
            let title = format!("there is no {what} `{name}`");
            self.problems.error(code::NO_SUCH_LOAD, place, title).suggest(name, &format!("{what}s"), known);
        }
    }
}
