//! The line that ends other faults.

use super::spec::*;

pub(super) const FAMILY: Family = Family { title: "Healing", faults: FAULTS, write: |_, _| {} };

const FAULTS: &[FaultSpec] = &[FaultSpec {
    kind: FaultKind::Heal,
    help: "Ends active faults: all faults, the fault with this label, or all faults on this link",
    example: r#"heal = "all""#,
    traits: Traits {
        target: TargetKind::Other("`all`, a label or a link"),
        has_duration: false,
        on_real_cluster: Support::BuiltIn,
        ..Traits::NODES
    },
    parse: |keys| {
        if term::is_link(keys.fields.peek(keys.name)) {
            return Some(Action::Heal(Heal::Link(keys.link()?)));
        }
        let label = keys.text(keys.name)?;
        Some(Action::Heal(if label.value == "all" { Heal::All } else { Heal::Label(label) }))
    },
    impact: |_, _| &[],
    no_effect: "no matching fault was active",
    random: Random::Never("use `for`, `restart_after` or `heal_at_end` to end faults"),
}];
