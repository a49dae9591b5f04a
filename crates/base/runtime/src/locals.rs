//! Values that belong to one start of a process, such as its credentials.

use std::any::Any;
use std::sync::{Arc, Mutex};

use crate::sync::lock;

/// At most one value of each type.
#[derive(Default, Debug)]
#[non_exhaustive]
pub struct Locals(Mutex<Vec<Arc<dyn Any + Send + Sync>>>);

impl Clone for Locals {
    fn clone(&self) -> Self {
        Self(Mutex::new(lock(&self.0).clone()))
    }
}

impl Locals {
    /// Replaces the value of this type.
    pub fn set<T: Any + Send + Sync>(&self, value: T) {
        let mut all = lock(&self.0);
        all.retain(|known| !known.is::<T>());
        all.push(Arc::new(value));
    }

    /// Drops all values.
    pub fn clear(&self) {
        lock(&self.0).clear();
    }

    /// The value of this type.
    pub fn get<T: Any + Send + Sync>(&self) -> Option<Arc<T>> {
        lock(&self.0).iter().find_map(|known| Arc::clone(known).downcast().ok())
    }
}
