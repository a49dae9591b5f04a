//! What becomes of the placeholders in a file of properties, which the caller has tried to resolve.

use crate::parse::property::{self, PropertyOf, PropertyProblem, Setting};
use crate::parse::relevance::ignored_server_property;
use crate::syntax::diagnostic::{Problems, Severity, Source, code};

/// Properties that a simulated node does not take, but that tell the shape of the cluster.
const SHAPING: &[&str] =
    &["broker.rack", "controller.quorum.bootstrap.servers", "controller.quorum.voters", "process.roles"];

/// Removes the settings of a node that have no value. That is an error only if the run needs the value: the property
/// has an effect, and the scenario has not replaced it. Returns the others that could change an answer.
pub(super) fn drop_unresolved(
    settings: &mut Vec<Setting>,
    is_replaced: impl Fn(&str) -> bool,
    problems: &mut Problems,
) -> Vec<String> {
    let mut ignored = Vec::new();
    drop_unneeded(settings, problems, |name, (value, severity)| {
        if !is_replaced(name) && !property::OF_DIRECTORIES.contains(&name) {
            ignored.extend(ignored_server_property(name, value));
        }
        if SHAPING.contains(&name) {
            *severity = Severity::Warning;
            return true;
        }
        if property::OF_DIRECTORIES.contains(&name) {
            return value.contains(',') && !is_replaced(name);
        }
        let checked = property::check(PropertyOf::Node, name, value);
        matches!(checked, Ok(()) | Err(PropertyProblem::Value(_))) && !is_replaced(name)
    });
    ignored
}

/// Removes the settings that have no value, and their problems unless `matters` says otherwise of a name.
pub(crate) fn drop_unneeded(
    settings: &mut Vec<Setting>,
    problems: &mut Problems,
    mut matters: impl FnMut(&str, (&str, &mut Severity)) -> bool,
) {
    problems.list.retain_mut(|problem| {
        if problem.code != code::UNRESOLVED {
            return true;
        }
        let at = problem.span();
        let Some(index) = settings.iter().position(|(_, value)| Some(&value.span) == at.as_ref()) else { return true };
        let (name, value) = settings.remove(index);
        matters(&name.value, (&value.value, &mut problem.severity))
    });
}

/// Takes the values that the file does not show, such as those of placeholders, out of the problems. They may be
/// secrets.
pub(crate) fn hide_resolved(settings: &[Setting], source: &Source, problems: &mut Problems) {
    for (_, value) in settings {
        let written = source.text.get(value.span.clone()).unwrap_or_default();
        if !written.is_empty() && !written.contains(&value.value) {
            let about = problems
                .list
                .iter_mut()
                .filter(|it| it.place.as_ref().is_some_and(|it| it.start() == value.span.start));
            for problem in about {
                problem.hide(&value.value);
            }
        }
    }
}
