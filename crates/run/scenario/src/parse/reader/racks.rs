//! The racks of clients, and the keys of the links between racks.

use crate::model::program::Program;
use crate::model::rack_links::{RackLink, RackLinks, RackPair};
use crate::model::{Cluster, Load, Work, client_host};
use crate::parse::key::context::Context;
use crate::parse::key::declaration::{Place, field};
use crate::parse::key::format::{Format, custom, duration, integer, parsed};
use crate::parse::key::table::keys;
use crate::syntax::diagnostic::{Spanned, code};
use crate::syntax::document::{Fields, read_at};
use crate::syntax::toml_text::{self, list, quoted};
use crate::syntax::units::ParseError;

/// The place of a price in a field of [`RackLink`].
macro_rules! price_in {
    ($field:ident) => {
        Place::<PricedLink, BytePrice>::Computed(
            |it| Some(BytePrice { millionths_per_gb: it.link.$field?, currency: it.currency.clone() }),
            |it, price| it.link.$field = Some(price.millionths_per_gb),
        )
    };
}

keys! {
    static RACK_LINK: PricedLink = "Between racks";

    /// The one-way latency between hosts in different racks. The `link` of a single host overrides these keys.
    "latency": duration().optional() => field!(link.latency), unset("as in `link`");
    /// The maximum random delay that is added to the latency.
    "jitter": duration().optional() => field!(link.jitter), unset("as in `link`");
    /// The bandwidth between two hosts in Mbit/s.
    "mbit_s": integer(1..=1_000_000).optional() => field!(link.mbit_s), unset("as in `link`");
    /// The price of traffic in either direction, like `"$0.02/GB"` or `"18 EUR/TiB"`.
    "price": byte_price() => price_in!(price_per_gb), hint("cost");
    /// Replaces `price` for Produce requests and responses.
    "producing_price": byte_price() => price_in!(producing_price);
    /// Replaces `price` for fetches between nodes. Use `"0/GB"` if the provider does not charge for replication.
    "replicating_price": byte_price() => price_in!(replicating_price);
    /// Replaces `price` for the fetches of clients.
    "consuming_price": byte_price() => price_in!(consuming_price);
}

#[derive(Default)]
pub(crate) struct PricedLink {
    link: RackLink,
    currency: String,
}

fn byte_price() -> Format<BytePrice> {
    parsed("price", price, |it| format!("{}{}/GB", it.currency, it.millionths_per_gb as f64 / 1e6))
}

/// `racks = "all"`: those of the brokers.
const ALL: &str = "all";

/// `racks` of a load or a program. [`place_clients`] replaces [`ALL`].
pub(super) fn client_racks() -> Format<Vec<String>> {
    custom(
        "`\"all\"`, a name or a list",
        |fields, key, cx| Some(fields.one_or_more(key, cx.problems).iter().map(|it| it.value.to_owned()).collect()),
        |racks: Vec<String>| list(racks.iter().map(|rack| quoted(rack))),
    )
}

/// Gives loads and programs the racks in which `racks` of `[cluster]` lists them or their hosts.
pub(super) fn place_clients(cluster: &mut Cluster, loads: &mut [Load], programs: &mut [Program], cx: &mut Context<'_>) {
    for load in loads.iter_mut().filter(|load| matches!(load.work, Work::Produce(_) | Work::Consume { .. })) {
        place(cluster, &load.name, load.clients, &mut load.options.shape.racks, cx);
    }
    for program in programs {
        place(cluster, &program.name, program.instances, &mut program.racks, cx);
    }
}

fn place(cluster: &mut Cluster, name: &Spanned<String>, clients: u32, racks: &mut Vec<String>, cx: &mut Context<'_>) {
    if *racks == [ALL] && cluster.rack(ALL).is_empty() {
        let brokers = cluster.broker_hosts();
        let with_brokers = cluster.racks().into_iter().filter(|(_, hosts)| hosts.iter().any(|it| brokers.contains(it)));
        *racks = with_brokers.map(|(rack, _)| rack).collect();
        if racks.is_empty() {
            cx.problems
                .error(
                    code::NO_SUCH_HOST,
                    name.span.clone(),
                    format!("`{}` is spread over all racks, but the cluster has no racks", name.value),
                )
                .label("add `racks = { east = [\"b1\"], west = [\"b2\"] }` in [cluster]");
        }
    }
    let nodes = cluster.hosts();
    let mut take_listed = |host: &String| {
        if nodes.contains(host) { None } else { cluster.host_config.remove(host)?.remove("broker.rack") }
    };
    if let Some(rack) = take_listed(&name.value)
        && racks.is_empty()
    {
        racks.push(rack);
    }
    let listed: Vec<Option<String>> =
        (0..clients).map(|client| take_listed(&client_host(&name.value, client))).collect();
    if listed.iter().any(Option::is_some) {
        let mut in_turn = std::mem::take(racks).into_iter().cycle();
        for own in listed {
            let usual = in_turn.next();
            racks.push(own.or(usual).unwrap_or_default());
        }
    }
}

pub(super) fn rack_links() -> Format<RackLinks> {
    let values = "[table](#between-racks)".to_owned();
    Format { values, kind: None, read: Box::new(read_links), parse: Box::new(|_| None), show: Box::new(show_links) }
}

fn read_links(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<RackLinks> {
    let mut fields = fields.open(key, "`between_racks`", cx.problems)?;
    let mut links = RackLinks::default();
    links.all = read_link(&mut fields, &mut links.currency, cx);

    let is_pair = |key: &str| key.contains('|');
    for entry in fields.rest(is_pair) {
        let racks = read_at(&entry.key, entry.key_span.clone(), cx.problems, cx.source, pair);
        let own = Fields::of(entry, format!("`{}`", entry.key), cx.problems);
        let Some((racks, mut own)) = racks.zip(own) else { continue };
        let link = read_link(&mut own, &mut links.currency, cx);
        links.pairs.push(RackPair { racks, link });
        own.finish(cx.problems);
    }
    fields.finish_except(cx.problems, is_pair);
    Some(links)
}

fn show_links(links: RackLinks) -> String {
    let priced = |link| PricedLink { link, currency: links.currency.clone() };
    let mut lines = RACK_LINK.write(&mut priced(links.all));
    for pair in &links.pairs {
        let racks = pair.racks.value.join(" | ");
        lines.push(format!("{} = {}", quoted(&racks), RACK_LINK.write_inline(&mut priced(pair.link))));
    }
    toml_text::table(&lines)
}

/// `east | west`.
fn pair(text: &str) -> Result<[String; 2], ParseError> {
    match Vec::from_iter(text.split('|').map(str::trim))[..] {
        [one, other] if one != other && !one.is_empty() && !other.is_empty() => Ok([one, other].map(str::to_owned)),
        _ => Err(ParseError::new(code::BAD_TERM, 0..text.len(), "expected a pair of racks")
            .label("for example `east | west`")),
    }
}

/// `currency` is that of the prices so far.
fn read_link(fields: &mut Fields<'_>, currency: &mut String, cx: &mut Context<'_>) -> RackLink {
    let mut priced = PricedLink::default();
    RACK_LINK.read(&mut priced, fields, cx);
    for key in ["price", "producing_price", "replicating_price", "consuming_price"] {
        let (Some(span), Ok(own)) = (fields.valid(key), price(fields.peek(key))) else { continue };
        if currency.is_empty() {
            *currency = own.currency;
        } else if !own.currency.is_empty() && own.currency != *currency {
            let title = "this price uses a different currency than the first price";
            cx.conflict(span, title, "costs are summed, so all prices must use the same currency");
        }
    }
    priced.link
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct BytePrice {
    millionths_per_gb: u64,
    currency: String,
}

/// `$0.02/GB`, `0.02 EUR/GiB`, `20/TB`.
fn price(text: &str) -> Result<BytePrice, ParseError> {
    const UNITS: [(&str, f64); 4] = [("GB", 1e9), ("GiB", 1_073_741_824.0), ("TB", 1e12), ("TiB", 1_099_511_627_776.0)];
    let refusal = |title: &str| {
        ParseError::new(code::OUT_OF_RANGE, 0..text.len(), title).label("for example `$0.02/GB` or `0.018 EUR/GiB`")
    };
    let (amount, unit) = text.rsplit_once('/').ok_or_else(|| refusal("this price has no data unit"))?;
    let bytes = UNITS.iter().find(|(word, _)| *word == unit.trim()).map(|(_, bytes)| *bytes);
    let bytes = bytes.ok_or_else(|| refusal("a price must be per GB, GiB, TB or TiB"))?;
    let is_of_currency = |letter: char| !letter.is_ascii_digit() && !".,-+".contains(letter);
    let number = amount.trim_matches(is_of_currency);
    let currency = amount.replacen(number, "", 1).trim().to_owned();
    let is_plain = number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    match number.parse::<f64>().map(|value| value * 1e15 / bytes) {
        Ok(millionths @ ..=1e12) if is_plain && currency.chars().count() <= 4 && !currency.contains(' ') => {
            Ok(BytePrice { millionths_per_gb: millionths.round() as u64, currency })
        }
        _ => Err(refusal("a price must be a decimal number with an optional currency")),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_price_has_its_currency_before_or_behind_it() {
        let read = |text| price(text).ok().map(|it| (it.millionths_per_gb, it.currency));
        assert_eq!(read("$0.02/GB"), Some((20_000, "$".to_owned())));
        assert_eq!(read("20 EUR / TB"), Some((20_000, "EUR".to_owned())));
        assert_eq!(read("0.01/GiB"), Some((9_313, String::new())));
        for wrong in ["0.02", "0,02/GB", "-1/GB", "$/GB", "0.02/Gb", "1e9/GB", "two cents 2/GB"] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn no_price_is_beyond_its_limit(text in "[$€ 0-9.e-]{0,24}/(GB|TiB)") {
            prop_assert!(price(&text).ok().is_none_or(|it| it.millionths_per_gb <= 1_000_000_000_000));
        }
    }
}
