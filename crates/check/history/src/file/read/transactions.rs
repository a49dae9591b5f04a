//! The lines about transactions.

use super::state::{Reader, any_partition};
use crate::clients::{Bookmark, Input, Takeover};
use crate::file::fields::{Field, Fields, Read};

pub fn producer(field: Field<'_>) -> Read<(i64, i16)> {
    let [id, epoch] = field.tuple("`[producer id, epoch]`")?;
    Ok((id.int()?, epoch.int()?))
}

pub fn transaction(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let client = reader.client(fields)?;
    let began_ns = reader.time(fields.need("began_ns")?)?;
    let asked_ns = fields.maybe("commit_ns", |field| reader.time_after(field, "began_ns", began_ns))?;
    let committed_ns = fields.maybe("committed_ns", |field| {
        reader.time_after(field, "commit_ns", asked_ns.ok_or_else(|| fields.missing("commit_ns"))?)
    })?;
    let name = fields.need("name")?;
    let id = match fields.maybe("transactional_id", Field::text)? {
        Some(id) => id.into_owned(),
        None => format!("{}, called {}", reader.history.host(client), super::state::name(name)?),
    };
    let named = reader.transaction(fields, name)?;
    if std::mem::replace(&mut named.is_described, true) {
        return Err(name.error("a transaction with this name is already declared"));
    }
    let transaction = &mut named.item;
    transaction.load = client.load;
    transaction.client = client.client;
    transaction.id = (*id).into();
    transaction.producer = fields.maybe("producer", producer)?.unwrap_or((-1, -1));
    transaction.has_own_epoch = fields.flag("version_2")?;
    transaction.shares_epoch = fields.flag("shares_epoch")?;
    transaction.began_ns = began_ns;
    transaction.asked_ns = asked_ns;
    transaction.committed_ns = committed_ns;
    Ok(())
}

pub fn input(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let partition = reader.partition(fields)?;
    let input = Input { partition, offset: fields.need("offset")?.offset()?, value: reader.value(fields)? };
    reader.transaction(fields, fields.need("transaction")?)?.item.inputs.push(input);
    Ok(())
}

pub fn offset(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let found = fields.nullable("found").map(|field| field.unless_negative().map(Field::offset).transpose());
    let bookmark = Bookmark {
        group: (*fields.need("group")?.text()?).into(),
        partition: any_partition(fields.need("topic")?, fields.need("partition")?)?,
        written: fields.need("offset")?.offset()?,
        overwritten: fields.get("overwritten").and_then(Field::unless_negative).map(Field::offset).transpose()?,
        found: found.transpose()?,
    };
    match reader.transaction(fields, fields.need("transaction")?)?.item.bookmark.replace(bookmark) {
        Some(_) => Err(fields.error("this transaction already has a `transaction_offset` line")),
        None => Ok(()),
    }
}

pub fn takeover(reader: &mut Reader, fields: &Fields<'_>) -> Read<()> {
    let takeover =
        Takeover { producer: producer(fields.need("producer")?)?, at_ns: reader.time(fields.need("at_ns")?)? };
    reader.history.takeovers.push(takeover);
    Ok(())
}
