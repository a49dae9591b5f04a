create table invoices (number serial primary key, order_id bigint not null);
create table processed (order_id bigint primary key);
create table outbox (id serial primary key, is_sent boolean not null default false);
