//! Methods that earlier releases had.

use super::handle::Handle;
use super::message::Message;
use super::writer::StateWriter;

impl Handle {
    /// Raises `kraft.version` to 1. `Err` contains the reason if that is not possible.
    pub async fn name_voters(&self) -> Result<(), String> {
        self.raise_kraft_version().await.map_err(|error| error.to_string())
    }
}

impl StateWriter {
    /// Reports that there is nothing to write yet.
    pub fn decline(self) {
        self.post.post(Message::SnapshotWritten(Ok(None)));
    }
}
