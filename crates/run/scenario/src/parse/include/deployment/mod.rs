//! Takes a whole cluster from the YAML that deploys it. The crate `deployment` reads that YAML into the [`model`].

pub mod model;
pub(super) mod topics;

use config::names::{self, Standing};

use crate::parse::include::placeholders;
use crate::syntax::diagnostic::{Problems, Source, code};
use model::{Deployment, Version};

/// The simulation has the feature levels and defaults of this release and of the later ones.
const OLDEST_MODELLED: Version = (3, 9);

/// Whether a file is YAML. A flat list of Kafka's properties as `name: value` is also a valid properties file.
pub(super) fn is_yaml(source: &Source) -> bool {
    let lines = || source.text.lines().map(|line| line.split('#').next().unwrap_or_default().trim_end());
    if lines().any(|line| line.starts_with("services:") || line.starts_with("apiVersion:")) {
        return true;
    }

    let has_extension = [".yaml", ".yml", ".json"].iter().any(|end| source.path.to_ascii_lowercase().ends_with(end));
    let opens_map = |line: &str| line.starts_with('{') || line.ends_with(':') && !line.contains(['.', '=']);
    let sets_property = |line: &str| {
        line.split_once([':', '=']).is_some_and(|(name, _)| names::of_node(name.trim()) != Standing::Unknown)
    };
    has_extension && (lines().any(opens_map) || !lines().any(sets_property))
}

/// Removes the settings whose values are unknown, and checks the number of brokers. `None` after an error.
/// `is_replaced` says whether the scenario has its own value for a property.
pub(super) fn validate(
    mut deployment: Deployment,
    is_replaced: &dyn Fn(&str) -> bool,
    problems: &mut Problems,
) -> Option<Deployment> {
    // Settings from one file share a position, so each is checked by itself.
    for node in &mut deployment.nodes {
        for (name, value) in node.settings.extract_if(.., |(name, _)| node.unresolved.contains(&name.value)) {
            let mut found = Problems::default();
            found
                .error(code::UNRESOLVED, value.span.clone(), format!("`{}` depends on a variable", name.value))
                .label("give its value with --set, or define the variable in `.env` beside a Compose file");
            let ignored = placeholders::drop_unresolved(&mut vec![(name, value)], is_replaced, &mut found);
            deployment.remarks.ignored.extend(ignored);
            problems.list.extend(found.list);
        }
        if problems.has_errors() {
            return None;
        }
    }

    if !(1..=model::MAX_BROKERS).contains(&deployment.brokers().count()) {
        problems.whole(code::OUT_OF_RANGE, "this YAML file must describe 1 to 99 brokers");
        return None;
    }

    deployment.apply_controller_defaults();
    if let Some((major, minor)) = deployment.version.filter(|version| *version < OLDEST_MODELLED) {
        let release = format!("Kafka {major}.{minor}");
        let text = format!(
            "the version {major}.{minor} behaves like 3.9, although it may refuse writes to a topic with fewer replicas \
             than min.insync.replicas, and ignores unclean.leader.election.enable"
        );
        deployment.remarks.assume(&release, text);
    }
    Some(deployment)
}
