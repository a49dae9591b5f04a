//! The keys of `[security]`.

use collections::SortedMap;
use config::secure::Protocol;
use security::quota::Key;
use security::sasl::Mechanism;

use crate::model::security::{NEEDED, Right, Security};
use crate::model::swarm::Kind;
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{boolean, custom, words};
use crate::parse::key::table::keys;
use crate::parse::reader::common::{file_name, host_lists};
use crate::syntax::diagnostic::{Spanned, code};
use crate::syntax::document::{Entry, Fields, read_at, table};
use crate::syntax::permissions;
use crate::syntax::toml_text::{self, list, quoted};
use crate::syntax::units::{self, ParseError};

const ACLS_MAX: usize = 100_000;

keys! {
    static SECURITY: Security = "Security";

    /// With SSL, clients have certificates too. PLAINTEXT has no users, and therefore no ACLs or quotas.
    "protocol": words(Protocol::WORDS) => field!(protocol), default("SASL_PLAINTEXT"), always,
        swarm_as(Kind::Word(&["SSL", "SASL_PLAINTEXT", "SASL_SSL"]));
    /// The SASL mechanism of loads and programs. Nodes use PLAIN.
    "mechanism": words(&Mechanism::ALL.map(|it| (it.name(), it))[..3]) => field!(mechanism), default("PLAIN"), always,
        written_if(|security| security.protocol.has_sasl()), swarm;
    /// Whether programs need a client certificate with the protocol SSL.
    "mutual_tls": boolean() => field!(requires_program_certificates), default(true);
    /// Loads and programs that share a user. Every other load or program authenticates with its own name.
    "users": host_lists(|lines| lines.join("\n")) => field!(users), dotted;
    /// At most 100,000 entries: `allow PERMISSION`, `deny PERMISSION` or `needed`. `needed` grants each load its
    /// minimal permissions, and each program all permissions on topics, groups and transactional ids.
    "acls": custom("list", read_acls, show_acls) => ACLS, derived("no authorizer"), hint("authorizer");
    /// For one user, or as `default` for each user: `producer_byte_rate`, `consumer_byte_rate`, `request_percentage`
    /// and `controller_mutation_rate`. Quotas apply [at each broker](docs/broker/security.md#quotas).
    "quotas": custom("table of tables", read_quotas, show_quotas) => field!(quotas), dotted;
}

/// Returns `None` for PLAINTEXT.
pub(super) fn read(mut fields: Fields<'_>, cx: &mut Context<'_>) -> Option<Security> {
    let blank = Security {
        protocol: Protocol::Plaintext,
        mechanism: Mechanism::Plain,
        requires_program_certificates: true,
        users: Vec::new(),
        acls: None,
        grants_needed: false,
        quotas: Vec::new(),
    };
    let security = SECURITY.read_all(blank, &mut fields, cx)?;

    for (user, clients) in &security.users {
        let span = clients.first().map_or(&fields.span, |it| &it.span);
        read_at(user, span.clone(), cx.problems, cx.source, file_name);
    }
    if let (Some(span), Protocol::Ssl) = (fields.valid("mechanism"), security.protocol) {
        let warning = cx.problems.warning(code::IN_VAIN, span, "the protocol SSL does not use a SASL mechanism");
        warning.label("use SASL_SSL for TLS with SASL authentication");
    }
    if security.protocol != Protocol::Plaintext {
        return Some(security);
    }

    if security.has_authorizer() || !security.quotas.is_empty() {
        let title = "ACLs and quotas need authenticated users, which PLAINTEXT does not provide";
        cx.conflict(fields.valid("protocol")?, title, "use SASL_PLAINTEXT for authentication without TLS");
    }
    None
}

/// The explicit ACLs, and whether the list has [`NEEDED`].
type Acls = (Vec<Spanned<(Right, bool)>>, bool);

const ACLS: Place<Security, Acls> = Place::Computed(
    |security| Some((security.acls.clone()?, security.grants_needed)),
    |security, (acls, grants_needed)| {
        security.acls = Some(acls);
        security.grants_needed = grants_needed;
    },
);

fn read_acls(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<Acls> {
    let (needed, acls): (Vec<_>, Vec<_>) =
        fields.texts(key, cx.problems).into_iter().partition(|it| it.value == NEEDED);
    if let Some(extra) = acls.get(ACLS_MAX) {
        cx.problems.error(
            code::OUT_OF_RANGE,
            extra.span.clone(),
            format!("a scenario can have at most {ACLS_MAX} ACLs"),
        );
        return None;
    }
    let acls = acls.into_iter().filter_map(|it| read_at(&it.value, it.span, cx.problems, cx.source, permissions::acl));
    fields.has(key).then(|| (acls.collect(), !needed.is_empty()))
}

fn show_acls((acls, grants_needed): Acls) -> String {
    let acls = acls.iter().map(|it| format!("{} {}", if it.value.1 { "allow" } else { "deny" }, it.value.0));
    list(grants_needed.then(|| NEEDED.to_owned()).into_iter().chain(acls).map(|acl| quoted(&acl)))
}

type Quotas = Vec<(Spanned<String>, SortedMap<Key, u64>)>;

fn read_quotas(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<Quotas> {
    Some(fields.entries(key, cx.problems).iter().filter_map(|user| quotas_of(user, cx)).collect())
}

fn show_quotas(users: Quotas) -> String {
    let mut lines = Vec::new();
    for (user, quotas) in users {
        let quotas = quotas.iter().map(|(kind, value)| format!("{} = {}", kind.name(), *value as f64 / 1e3));
        lines.push(format!("{} = {}", toml_text::key(&user.value), toml_text::table(&Vec::from_iter(quotas))));
    }
    lines.join("\n")
}

fn quotas_of(user: &Entry, cx: &mut Context<'_>) -> Option<(Spanned<String>, SortedMap<Key, u64>)> {
    if Key::ALL.iter().any(|key| key.name() == user.key) {
        cx.problems
            .error(code::UNKNOWN_KEY, user.key_span.clone(), "this quota does not specify a user")
            .label(format!("to apply it to every user, write `quotas.default.{}`", user.key));
        return None;
    }
    let entries = table(&user.node, &user.key, cx.problems)?;
    let mut fields = Fields::new(format!("the quotas of `{}`", user.key), user.key_span.clone(), entries);
    let of_users = [Key::Produce, Key::Fetch, Key::RequestTime, Key::Mutations].into_iter().filter_map(|key| {
        let node = &fields.get(key.name())?.node;
        let text = node.value.as_property().unwrap_or_default();
        Some((key, read_at(&text, node.span.clone(), cx.problems, cx.source, |text| quota(key, text))?.value))
    });
    let quotas = of_users.collect();
    fields.finish(cx.problems);
    Some((Spanned::new(user.key.clone(), user.key_span.clone()), quotas))
}

/// In thousandths.
fn quota(key: Key, text: &str) -> Result<u64, ParseError> {
    let is_bytes = matches!(key, Key::Produce | Key::Fetch);
    let digits = if key == Key::RequestTime { text.strip_suffix('%').unwrap_or(text) } else { text };
    let value = match digits.parse::<f64>() {
        Err(_) if is_bytes => units::size(text.strip_suffix("/s").unwrap_or(text))? as f64,
        number => number.unwrap_or_default(),
    };
    if (0.001..=1e12).contains(&value) && !(is_bytes && value.fract() > 0.0) {
        return Ok((value * 1e3).round() as u64);
    }
    let wanted = if is_bytes {
        "whole bytes per second, from 1 to 1e12: 1048576 or \"1MiB/s\""
    } else {
        "a number from 0.001 to 1e12"
    };
    Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), format!("`{}` cannot be `{text}`", key.name()))
        .label(wanted))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    const TEXT: &str = r#"schema = 2
name = "s"
about = "A secure cluster."
cluster.brokers = 3
topics.orders.replicas = 3
load.writers = { produce = "orders", rate = "1/s" }
timeline.phases = [{ name = "a", for = "9s" }]
expect.safety = "all"
"#;

    fn read(sets: &[&str]) -> Result<crate::Reading, Box<crate::Rejection>> {
        let sets = Vec::from_iter(sets.iter().map(ToString::to_string));
        crate::read("s.toml", TEXT.as_bytes(), &sets)
    }

    #[test]
    fn kafkas_names_set_the_table_and_it_is_written_back() {
        let sets = [
            "security.inter.broker.protocol=SASL_SSL",
            "producer_byte_rate=1KiB/s",
            "request_percentage=0.5",
            "security.acls=['needed', 'DENY User:writers DescribeConfigs Topic ord*']",
            "timeline.faults=[{ at = '1s', revoke = '* alter cluster' }, { at = '1s', expire_certificate = 'b1' }]",
            "chaos={ window = 'a', every = '1s', menu = { revoke = 1 } }",
        ];
        let scenario = read(&sets).unwrap().scenario;
        let text = scenario.resolved();
        assert!(text.contains("quotas.default = { producer_byte_rate = 1024, request_percentage = 0.5 }"), "{text}");
        assert!(text.contains("deny writers describe-configs topic ord*") && text.contains("SASL_SSL"), "{text}");
        assert_eq!(crate::good(&text).resolved(), text);
        assert_eq!(scenario.derive(1).faults.len(), 2 + 8);
    }

    #[test]
    fn mistakes_are_named() {
        for (set, words) in [
            ("security.acls=['allow writer write topic orders']", "did you mean `writers`"),
            ("security.acls=['allow writers write group g']", "not a valid operation on this resource"),
            ("security.acls=['allow writers write topic *s']", "only allowed at the end of a name"),
            ("security.acls=[]", "do not allow `writers write topic orders`"),
            ("producer_byte_rate=0", "whole bytes per second"),
            ("security={ protocol = 'PLAINTEXT', acls = [] }", "need authenticated users"),
            ("timeline.faults=[{ at = '1s', change_password = 'writers' }]", "SCRAM"),
        ] {
            let rejection = read(&[set]).unwrap_err();
            let error = rejection.problems.render(&rejection.source, false);
            assert!(error.contains(words), "{error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn any_acl_is_refused_or_reads_back(acl in " ?(allow|ö|) +(writers|[*]|User:) (read|all|é) (topic|cluster|) ?[*öa ]{0,4}") {
            if let Ok(reading) = read(&[&format!("security.acls=['{acl}']")]) {
                let text = reading.scenario.resolved();
                prop_assert_eq!(crate::good(&text).resolved(), text);
            }
        }
    }
}
