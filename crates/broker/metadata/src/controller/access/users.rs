//! AlterUserScramCredentials (KIP-554).

use collections::SortedMap;
use protocol::messages::alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion};
use protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use protocol::messages::remove_user_scram_credential_record::RemoveUserScramCredentialRecord;
use protocol::messages::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse};
use protocol::{ErrorCode, MetadataRecord as Record};
use security::sasl::scram::{Hash, ITERATIONS};

use super::draft::{AccessChange, ApiError, Draft, outcome};
use crate::kept::Subject;

impl AccessChange for AlterUserScramCredentialsRequest {
    fn apply(&self, draft: &mut Draft<'_>) -> AlterUserScramCredentialsResponse {
        let deletions = self.deletions.iter().map(|it| (&it.name, deletion(draft, it)));
        let mut by_user = SortedMap::new();
        for (user, record) in deletions.chain(self.upsertions.iter().map(|it| (&it.name, upsertion(draft, it)))) {
            let twice = (ErrorCode::DuplicateResource, "a request may change one credential of a user");
            by_user.entry(user.clone()).and_modify(|first| *first = Err(twice)).or_insert(record);
        }
        let results = by_user.into_iter().map(|(user, record)| {
            let (error_code, error_message) = outcome(record.and_then(|record| draft.add(vec![record])));
            AlterUserScramCredentialsResult { user, error_code, error_message, ..Default::default() }
        });
        AlterUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
    }
}

fn hash_of(draft: &Draft<'_>, user: &str, mechanism: i8) -> Result<Hash, ApiError> {
    if !draft.state.version().has_scram() {
        return Err((ErrorCode::UnsupportedVersion, "SCRAM needs metadata.version 3.5-IV2"));
    }
    if user.is_empty() {
        return Err((ErrorCode::UnacceptableCredential, "the name of the user is empty"));
    }
    Hash::from_code(mechanism).ok_or((ErrorCode::UnsupportedSaslMechanism, "unknown SCRAM mechanism"))
}

fn deletion(draft: &Draft<'_>, it: &ScramCredentialDeletion) -> Result<Record, ApiError> {
    hash_of(draft, &it.name, it.mechanism)?;
    if !draft.state.kept.contains_key(&Subject::Scram(it.name.clone(), it.mechanism)) {
        return Err((ErrorCode::ResourceNotFound, "the user has no credential of this mechanism"));
    }
    Ok(RemoveUserScramCredentialRecord { name: it.name.clone(), mechanism: it.mechanism, ..Default::default() }.into())
}

fn upsertion(draft: &Draft<'_>, it: &ScramCredentialUpsertion) -> Result<Record, ApiError> {
    let hash = hash_of(draft, &it.name, it.mechanism)?;
    if !ITERATIONS.contains(&it.iterations) || it.salt.len() > 1_024 {
        return Err((
            ErrorCode::UnacceptableCredential,
            "a credential has 4096 to 16384 iterations, and at most 1 KiB of salt",
        ));
    }
    if it.salted_password.is_empty() {
        return Err((ErrorCode::UnacceptableCredential, "the salted password is empty"));
    }
    Ok(hash.credential(&it.name, &it.salted_password, &it.salt, it.iterations).into())
}
