//! What belongs to one start of a process.

use std::any::Any;
use std::sync::{Arc, Mutex};

use crate::credentials::ProcessCredentials;
use crate::sync::lock;

/// The credentials of a process, and at most one value of each type that a program of one's own keeps there.
#[derive(Default, Debug)]
pub struct Locals {
    pub(crate) credentials: Mutex<ProcessCredentials>,
    values: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
}

impl Clone for Locals {
    fn clone(&self) -> Self {
        let credentials = lock(&self.credentials).clone();
        let values = lock(&self.values).clone();
        Self { credentials: Mutex::new(credentials), values: Mutex::new(values) }
    }
}

impl Locals {
    /// Replaces the value of this type.
    pub fn set<T: Any + Send + Sync>(&self, value: T) {
        let mut all = lock(&self.values);
        all.retain(|known| !known.is::<T>());
        all.push(Arc::new(value));
    }

    /// Drops the credentials and all values.
    pub fn clear(&self) {
        *lock(&self.credentials) = ProcessCredentials::default();
        lock(&self.values).clear();
    }

    /// The value of this type.
    pub fn get<T: Any + Send + Sync>(&self) -> Option<Arc<T>> {
        lock(&self.values).iter().find_map(|known| Arc::clone(known).downcast().ok())
    }
}
