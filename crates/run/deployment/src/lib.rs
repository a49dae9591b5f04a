//! Reads a whole cluster from the YAML that deploys it: a Docker Compose file, or Strimzi resources.
//!
//! [`read`] returns a [`Deployment`]: the nodes with their properties, the topics, and what the files leave open.
//! `scenario` defines that type and turns it into a simulated cluster, but knows nothing of images or operators. Its
//! callers connect the two crates in [`Files::deployment`].

#![cfg_attr(not(internal_docs), doc(hidden))]

mod compose;
mod strimzi;
#[cfg(test)]
mod tests;
mod values;

use scenario::deployed::Deployment;
use scenario::{Files, Problems, Source, code, yaml};

/// `files` has the other files of a Compose project. `None` after an error.
pub fn read(source: &Source, files: &dyn Files, problems: &mut Problems) -> Option<Deployment> {
    let documents = yaml::parse(&source.text, problems)?;
    let is_compose =
        documents.iter().any(|document| document.get(&["services"]).or(document.get(&["include"])).is_some());
    let deployment = if is_compose {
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
    Some(deployment)
}
