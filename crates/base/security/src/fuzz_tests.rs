//! Seeded changes of valid input: no parser panics, and no change makes a wrong password right.

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::sasl::tests::{at, log_in, login, session};
use crate::sasl::{Mechanism, scram};
use crate::{Expression, PrincipalRules, jaas, jwt};

fn changed(rng: &mut ChaCha8Rng, mut bytes: Vec<u8>) -> Vec<u8> {
    for _ in 0..rng.random_range(0..3) {
        let from = rng.random_range(0..=bytes.len());
        let to = bytes.len().min(from + (1 << rng.random_range(0..6)) / 2);
        let signs = b"\0\x01,=;\"'\\/*$.{}[]()7\n\xc3";
        bytes.splice(from..to, signs.get(rng.random_range(0..=signs.len())).copied());
    }
    bytes
}

#[test]
fn changed_exchanges_let_no_wrong_secret_in() {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for (mechanism, is_right) in Mechanism::ALL.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let login = login(mechanism, "ann", is_right);
        let mut logins = 0;
        for _ in 0..1_000 {
            let mut session = session();
            log_in(&mut session, at(0), &login, |message| changed(&mut rng, message));
            if session.user().is_some() {
                logins += 1;
            }
        }
        assert_eq!(logins > 0, is_right, "{mechanism:?}");
    }
}

#[test]
fn changed_settings_are_read_or_refused_without_their_secret() {
    type Parse = fn(&str) -> Option<String>;
    fn message<T>(outcome: Result<T, impl ToString>) -> Option<String> {
        outcome.err().map(|error| error.to_string())
    }
    let samples: [(&str, Parse); 7] = [
        (r#"a.B required /* c */ user_a="tulip\101" b='tulip';"#, |it| message(jaas::module(it))),
        ("S { // c\n a.B required p=tulip q=\"${{tulip}}${/}\"; };", |it| message(jaas::sections(it, &|_| None))),
        (r"RULE:^CN=(a),O=\/$/$1\$/L,DEFAULT", |it| message(PrincipalRules::parse(it).map(|it| it.user("CN=a,O=/")))),
        (r"(?i)[^\w-.&&[a-c]]\Qa\E(?<n>\x41{1,2})\p{Alpha}\k<n>$", |it| {
            message(Expression::parse(it).map(|it| it.matches("-aAbA")))
        }),
        ("SCRAM-SHA-256=[name=a,salt=AAAA,saltedpassword=tulipAAA]", |it| message(scram::first_users(it, Vec::new))),
        (r#"{"access_token":"tulip","expires_in":7}"#, |it| message(jwt::Issued::parse(it.as_bytes()))),
        (r#"{"keys":[{"kty":"RSA","n":"tulip"}]}"#, |it| message(jwt::KeySet::parse(it.as_bytes()))),
    ];
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for (sample, parse) in samples {
        assert_eq!(parse(sample), None);
        let errors: Vec<_> =
            (0..3_000).filter_map(|_| parse(&String::from_utf8_lossy(&changed(&mut rng, sample.into())))).collect();
        assert!(errors.len() > 500 && !errors.concat().contains("tulip"), "{sample}");
    }
}
