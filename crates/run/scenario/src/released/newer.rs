//! Puts back into a list the items for which its released form has no type.

/// `released` are the items of `origin` that a program was shown, as it has left them. The others keep their indexes.
pub(super) fn with_newer<T: Clone>(mut released: Vec<T>, origin: &[T], is_newer: impl Fn(&T) -> bool) -> Vec<T> {
    for (index, item) in origin.iter().enumerate() {
        if is_newer(item) {
            released.insert(index.min(released.len()), item.clone());
        }
    }
    released
}
