//! Reads a whole cluster from the YAML that deploys it: a Docker Compose file, or Strimzi resources.

mod compose;
pub(super) mod model;
mod strimzi;
#[cfg(test)]
mod tests;
pub(super) mod topics;

use config::names::{self, Standing};

use crate::parse::include::files::Files;
use crate::parse::include::placeholders;
use crate::syntax::diagnostic::{Problems, Source, code};
use crate::syntax::yaml;
use model::Deployment;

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

/// `None` after an error. `is_replaced` says whether the scenario has its own value for a property.
pub(super) fn read(
    source: &Source,
    files: &dyn Files,
    is_replaced: &dyn Fn(&str) -> bool,
    problems: &mut Problems,
) -> Option<Deployment> {
    let documents = yaml::parse(&source.text, problems)?;
    let is_compose =
        documents.iter().any(|document| document.get(&["services"]).or(document.get(&["include"])).is_some());
    let mut deployment = if is_compose {
        compose::read(&source.path, documents, files, problems)?
    } else {
        strimzi::read(&documents, problems)?
    };

    // A value may come from another file of a Compose project, such as `.env`, whose encoding has not been checked.
    let mut settings = deployment.nodes.iter().flat_map(|node| &node.settings);
    if let Some((name, value)) = settings.find(|(_, value)| value.value.contains(char::REPLACEMENT_CHARACTER)) {
        problems
            .error(code::NOT_UTF8, value.span.clone(), format!("the value of `{}` is not valid UTF-8", name.value))
            .label("save the file that defines it as UTF-8");
        return None;
    }

    // Only the deployment knows the values of the shell's variables and of config providers. Settings from one file
    // share a position, so each is checked by itself.
    for node in &mut deployment.nodes {
        let (unresolved, resolved): (Vec<_>, _) =
            node.settings.drain(..).partition(|(_, value)| value.value.contains('$'));
        node.settings = resolved;
        for (name, value) in unresolved {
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
    Some(deployment)
}
