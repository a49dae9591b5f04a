//! Describes the requests that a program has sent in versions that Kafka 4 does not serve.

use protocol::ApiKey;

use crate::view::ProgramView;

impl ProgramView<'_> {
    /// Names the requests that the brokers have refused for their version.
    pub fn describe_refused_versions(self) -> Option<String> {
        self.describe_versions(|request| !self.was_answered(request))
    }

    /// Names the requests that an older broker has served.
    pub fn describe_served_versions(self) -> Option<String> {
        self.describe_versions(|request| self.was_answered(request))
    }

    /// Names those of them whose records have a format that the checks cannot read.
    pub fn describe_unreadable_versions(self) -> Option<String> {
        self.describe_versions(|request| {
            matches!(request.0, ApiKey::Produce | ApiKey::Fetch) && self.was_answered(request)
        })
    }

    fn was_answered(self, request: &(ApiKey, i16)) -> bool {
        self.program().abandoned.get(request) == Some(&None)
    }

    fn describe_versions(self, is_selected: impl Fn(&(ApiKey, i16)) -> bool) -> Option<String> {
        let requests = Vec::from_iter(self.program().other_versions.iter().filter(|request| is_selected(request)));
        let names = Vec::from_iter(requests.iter().map(|(api, version)| format!("{api} v{version}")));
        let are_old = requests.iter().all(|(api, version)| (0..api.min_version()).contains(version));
        let fate = if are_old { "has dropped" } else { "does not have" };
        (!names.is_empty()).then(|| format!("{} sends {}, which Kafka 4 {fate}", self.name(), names.join(" and ")))
    }
}
