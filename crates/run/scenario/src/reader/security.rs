//! Reads `[security]`.

use collections::SortedMap;
use config::secure::Protocol;
use security::quota::Key;
use security::sasl::Mechanism;

use crate::diagnostic::{Spanned, code};
use crate::document::{Entry, Fields, read_at, table};
use crate::model::security::{NEEDED, Security};
use crate::reader::context::{Context, file_name, host_lists};
use crate::rights;
use crate::units::{self, ParseError};

const ACLS_MAX: usize = 100_000;

/// `None` for PLAINTEXT.
pub(super) fn read(entry: &Entry, entries: &[Entry], cx: &mut Context<'_>) -> Option<Security> {
    let mut fields = Fields::new("[security]", entry.key_span.clone(), entries);
    fields.hint("authorizer", "acls");
    let protocol = fields.word("protocol", Protocol::WORDS, &[], cx.problems);
    let mechanisms = Mechanism::ALL.map(|it| (it.name(), it));
    let mechanism = fields.word("mechanism", &mechanisms[..3], &[], cx.problems);
    let users = host_lists(&mut fields, "users", cx.problems);
    for (user, clients) in &users {
        let span = clients.first().map_or(&entry.key_span, |it| &it.span);
        read_at(user, span.clone(), cx.problems, cx.source, file_name);
    }
    let (needed, acls): (Vec<_>, Vec<_>) =
        fields.texts("acls", cx.problems).into_iter().partition(|it| it.value == NEEDED);
    if let Some(extra) = acls.get(ACLS_MAX) {
        cx.problems.error(code::OUT_OF_RANGE, extra.span.clone(), format!("a scenario has at most {ACLS_MAX} ACLs"));
        return None;
    }
    let acls = acls.into_iter().filter_map(|it| read_at(&it.value, it.span, cx.problems, cx.source, rights::acl));
    let acls = fields.has("acls").then(|| acls.collect());
    let quotas = fields.table("quotas", cx.problems).map_or(&[][..], |(_, entries)| entries);
    let quotas = Vec::from_iter(quotas.iter().filter_map(|entry| quotas_of(entry, cx)));
    fields.finish(cx.problems);
    if let Some(mechanism) = &mechanism
        && protocol.as_ref().is_some_and(|it| it.value == Protocol::Ssl)
    {
        cx.problems
            .warning(code::IN_VAIN, mechanism.span.clone(), "the protocol SSL has no mechanism")
            .label("SASL_SSL has TLS and a login");
    }
    if let Some(plain) = protocol.as_ref().filter(|it| it.value == Protocol::Plaintext) {
        if acls.is_some() || !quotas.is_empty() {
            cx.problems
                .error(code::NOT_TOGETHER, plain.span.clone(), "ACLs and quotas need users, and PLAINTEXT has none")
                .label("SASL_PLAINTEXT has users and no TLS");
        }
        return None;
    }
    Some(Security {
        protocol: protocol.map_or(Protocol::SaslPlaintext, |it| it.value),
        mechanism: mechanism.map_or(Mechanism::Plain, |it| it.value),
        users,
        acls,
        grants_needed: !needed.is_empty(),
        quotas,
    })
}

fn quotas_of(user: &Entry, cx: &mut Context<'_>) -> Option<(Spanned<String>, SortedMap<Key, u64>)> {
    if Key::ALL.iter().any(|key| key.name() == user.key) {
        cx.problems
            .error(code::UNKNOWN_KEY, user.key_span.clone(), "a quota needs its user")
            .label(format!("for each user it is `quotas.default.{}`", user.key));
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
        "whole bytes a second, from 1 to 1e12: 1048576 or \"1MiB/s\""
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
            ("security.acls=['allow writers write group g']", "no operation on this resource"),
            ("security.acls=['allow writers write topic *s']", "can only end a name"),
            ("security.acls=[]", "do not allow `writers write topic orders`"),
            ("producer_byte_rate=0", "whole bytes a second"),
            ("security={ protocol = 'PLAINTEXT', acls = [] }", "need users"),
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
