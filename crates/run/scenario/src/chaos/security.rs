//! Draws the faults of certificates, passwords and rights.

use security::acl::Operation;

use crate::chaos::dice::Dice;
use crate::chaos::drawn::{DrawnFault, MS, S, lasting};
use crate::chaos::targets::{Targets, placeless};
use crate::fault::security::precondition;
use crate::fault::{Action, SecurityFault};
use crate::model::Scenario;
use crate::model::chaos::ChaosWord;

/// `None` if the seed's cluster has nothing that the fault could hit.
pub(super) fn draw(word: ChaosWord, scenario: &Scenario, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
    let security = scenario.security.as_ref()?;
    if !(precondition(word.word()).is_met)(security) {
        return None;
    }
    let fault = match word {
        ChaosWord::ExpireCertificate => {
            let hosts = if security.protocol.has_sasl() { targets.some(dice) } else { targets.some_or_member(dice) };
            SecurityFault::ExpireCertificate(hosts)
        }
        ChaosWord::ChangePassword => {
            let user = dice.some(Vec::from_iter(security.users(scenario)), 1).pop()?.to_owned();
            SecurityFault::ChangePassword(placeless(user))
        }
        _ => {
            let loads = scenario.loads.iter().filter(|load| load.unusual().is_none());
            let mut right = dice.some(loads.flat_map(|load| security.needed_by(load)).collect(), 1).pop()?;
            right.operation = *dice.pick(&[right.operation, Operation::All]);
            SecurityFault::Revoke(placeless(right))
        }
    };
    Some(lasting(Action::Security(fault), dice.log(300 * MS, 10 * S)))
}
