//! Checks the log directories that a fault names.

use collections::SortedSet;

use crate::derived::node;
use crate::fault::{Action, DirectoryFault, FaultLine, Mistake, Target};
use crate::lint::context::Lint;
use crate::syntax::diagnostic::{Spanned, Suggest, code};
use crate::syntax::term::NodeTerm;

impl Lint<'_> {
    /// Whether a fault is for all directories of its node, or names one that has a metadata log.
    pub(super) fn hits_metadata_log(&self, fault: &FaultLine) -> bool {
        let Some(dir) = &fault.details.dir else { return true };
        self.scenario
            .cluster
            .broker_hosts()
            .iter()
            .any(|host| node::layout(self.scenario, host).for_metadata == dir.value)
    }

    pub(super) fn check_directories(&mut self, fault: &FaultLine) {
        let is_move = matches!(fault.action, Action::Directory(DirectoryFault::Move(_)));
        if matches!(fault.action, Action::Directory(DirectoryFault::BadStart(_, Mistake::Dropped)))
            && self.hits_metadata_log(fault)
        {
            self.problems
                .error(
                    code::NOT_TOGETHER,
                    fault.span.clone(),
                    "the directory that holds the metadata log cannot be dropped from `log.dirs`",
                )
                .label("set `dir` to another entry of `log.dirs`");
            return;
        }
        if !is_move && fault.details.dir.is_none() {
            return;
        }
        let hosts = match fault.action.target() {
            Target::Hosts([Spanned { value: NodeTerm::Host(host), .. }]) => vec![host.clone()],
            _ => self.scenario.cluster.broker_hosts(),
        };
        let mut known = SortedSet::new();
        for host in hosts {
            let layout = node::layout(self.scenario, &host);
            if !is_move {
                known.insert(layout.for_metadata);
            }
            known.extend(layout.for_replicas);
        }
        if known.len() < 2 {
            self.problems
                .error(code::NOT_TOGETHER, fault.span.clone(), "this fault needs a broker with several log directories")
                .label("set `\"log.dirs\" = \"/disk1,/disk2\"` in `config` of [cluster]");
            return;
        }
        let Some(Spanned { value: dir, span }) = &fault.details.dir else { return };
        if !known.contains(dir) {
            self.problems
                .error(code::UNKNOWN_WORD, span.clone(), format!("there is no log directory `{dir}`"))
                .suggest(dir, "directories", known.iter().map(String::as_str));
        } else if !is_move && fault.details.of.is_some() {
            self.problems
                .error(code::NOT_TOGETHER, span.clone(), "`dir` and `of` cannot be combined in one fault")
                .label("select the directory either by path (`dir`) or by a replica in it (`of`)");
        }
    }
}
