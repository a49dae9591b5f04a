//! The quotas that were set, and the one that applies to a client.

use std::net::IpAddr;

use collections::SortedMap;
use protocol::Str;

pub const USER: &str = "user";
pub const CLIENT_ID: &str = "client-id";
pub const IP: &str = "ip";

/// Types with their names, in order. No name stands for the default.
pub type Entity = Vec<(Str, Option<Str>)>;

/// Those who share a count: a user, a client id, or both.
pub type Account = (Option<Str>, Option<Str>);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Key {
    Produce,
    Fetch,
    RequestTime,
    Mutations,
    Connections,
}

impl Key {
    pub const ALL: [Self; 5] = [Self::Produce, Self::Fetch, Self::RequestTime, Self::Mutations, Self::Connections];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Produce => "producer_byte_rate",
            Self::Fetch => "consumer_byte_rate",
            Self::RequestTime => "request_percentage",
            Self::Mutations => "controller_mutation_rate",
            Self::Connections => "connection_creation_rate",
        }
    }

    /// Whether the quota limits bytes per second.
    pub const fn is_byte_rate(self) -> bool {
        matches!(self, Self::Produce | Self::Fetch)
    }
}

/// The address in the name of an `ip`. Kafka looks names up; only `localhost` is the same on every node.
pub fn address_of(name: &str) -> Option<IpAddr> {
    if name == "localhost" { "127.0.0.1" } else { name }.parse().ok()
}

#[derive(Clone, Debug, Default)]
pub struct Quotas {
    all: SortedMap<Entity, SortedMap<Str, f64>>,
    /// `connection_creation_rate`, in whichever way the address was written.
    by_address: SortedMap<IpAddr, f64>,
}

impl Quotas {
    pub fn set(&mut self, entity: Entity, key: Str, value: f64) {
        if let [(_, Some(name))] = &entity[..]
            && key == Key::Connections.name()
        {
            self.by_address.extend(address_of(name).map(|address| (address, value)));
        }
        self.all.entry(entity).or_default().insert(key, value);
    }

    pub const fn all(&self) -> &SortedMap<Entity, SortedMap<Str, f64>> {
        &self.all
    }

    fn get(&self, entity: &[(Str, Option<Str>)], key: Key) -> Option<f64> {
        self.all.get(entity)?.get(key.name()).copied()
    }

    /// The most specific quota of a client, and the account in which it counts.
    pub fn of_client(&self, key: Key, user: &Str, client_id: &Str) -> Option<(f64, Account)> {
        let parts = |kind, name: &Str| [Some(name.clone()), None].map(|name| (Str::from_static(kind), name));
        let clients = parts(CLIENT_ID, client_id);
        let account = |has_user: bool, has_id: bool| {
            move |quota| (quota, (has_user.then(|| user.clone()), has_id.then(|| client_id.clone())))
        };
        let of_user = parts(USER, user).into_iter().find_map(|user| {
            let both = clients.iter().find_map(|client| self.get(&[client.clone(), user.clone()], key));
            both.map(account(true, true)).or_else(|| self.get(&[user], key).map(account(true, false)))
        });
        of_user.or_else(|| clients.into_iter().find_map(|client| self.get(&[client], key)).map(account(false, true)))
    }

    pub fn of_address(&self, host: &str) -> Option<f64> {
        let own = host.parse::<IpAddr>().ok().and_then(|address| self.by_address.get(&address).copied());
        own.or_else(|| self.get(&[(Str::from_static(IP), None)], Key::Connections))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_of_the_eight_entities_wins_over_those_before_it() {
        let mut quotas = Quotas::default();
        let order = [("", "*"), ("", "c"), ("*", ""), ("*", "*"), ("*", "c"), ("u", ""), ("u", "*"), ("u", "c")];
        for (value, (user, client)) in (1..).map(f64::from).zip(order) {
            let parts = [(CLIENT_ID, client), (USER, user)].into_iter().filter(|(_, name)| !name.is_empty());
            let entity = parts.map(|(kind, name)| (kind.into(), (name != "*").then(|| name.into())));
            quotas.set(entity.collect(), Key::Fetch.name().into(), value);
            let account = ((!user.is_empty()).then(|| "u".into()), (!client.is_empty()).then(|| "c".into()));
            assert_eq!(quotas.of_client(Key::Fetch, &"u".into(), &"c".into()), Some((value, account)));
        }
        assert_eq!(quotas.of_client(Key::Produce, &"u".into(), &"c".into()), None);
    }
}
