//! `[hardware]` as it was released.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::model::{self as current, DiskSpec, LinkSpec};
use crate::syntax::diagnostic::Spanned;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Hardware {
    pub link: LinkSpec,
    pub disk: DiskSpec,
    pub hosts: BTreeMap<String, (LinkSpec, DiskSpec)>,
    pub costs: Costs,
}

/// The costs of the hardware. It is the only released part of a scenario that may have private fields, so it is also
/// where a released scenario refers to the one from which it was made.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Costs {
    pub preset: Option<&'static str>,
    pub name: Option<String>,
    pub compared: Option<String>,
    pub shared: Vec<(String, Vec<Spanned<String>>)>,
    /// `None` if a program has made the value itself.
    pub(super) origin: Option<Arc<current::Scenario>>,
}

impl Hardware {
    pub(super) fn of(origin: Arc<current::Scenario>) -> Self {
        let current::Hardware { link, disk, hosts, costs } = origin.hardware.clone();
        let current::costs::Costs { preset, name, compared, shared, .. } = costs;
        Self { link, disk, hosts, costs: Costs { preset, name, compared, shared, origin: Some(origin) } }
    }

    pub(super) fn current(&self) -> current::Hardware {
        current::Hardware { link: self.link, disk: self.disk, hosts: self.hosts.clone(), costs: self.costs.current() }
    }
}

impl Costs {
    fn current(&self) -> current::costs::Costs {
        let Self { preset, name, compared, shared, origin } = self.clone();
        let parameters = origin.map(|origin| origin.hardware.costs.clone()).unwrap_or_default();
        current::costs::Costs { preset, name, compared, shared, ..parameters }
    }

    /// The name of the hardware in reports.
    pub fn title(&self) -> &str {
        let unnamed = if self.are_none() { current::costs::IDEAL } else { "custom" };
        self.name.as_deref().or(self.preset).unwrap_or(unnamed)
    }

    /// Whether no CPU, drive or card sets a limit.
    pub fn are_none(&self) -> bool {
        self.current().are_none()
    }
}

impl PartialEq for Costs {
    fn eq(&self, other: &Self) -> bool {
        self.current() == other.current()
    }
}

impl Eq for Costs {}
