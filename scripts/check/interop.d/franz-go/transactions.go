package main

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// transactions makes a commit, an abort, a transaction whose producer is fenced, and a commit of the next producer.
func transactions() error {
	const topic = "franz-go-transactions"
	old, next := client(kgo.TransactionalID(topic)), client(kgo.TransactionalID(topic))
	defer old.Close()
	defer next.Close()
	write := func(c *kgo.Client, value string) error {
		return errors.Join(c.BeginTransaction(), c.ProduceSync(patient, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
	if err := errors.Join(
		create(topic, 1, nil),
		write(old, "first"), old.EndTransaction(patient, kgo.TryCommit),
		write(old, "aborted"), old.EndTransaction(patient, kgo.TryAbort),
		write(old, "fenced"),
		write(next, "last"), next.EndTransaction(patient, kgo.TryCommit),
	); err != nil {
		return err
	}
	if old.EndTransaction(patient, kgo.TryCommit) == nil {
		return errors.New("a fenced producer committed")
	}
	back, err := consume(topic, 2, 1, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err == nil && (string(back[0].Value) != "first" || string(back[1].Value) != "last") {
		err = fmt.Errorf("%q and %q came", back[0].Value, back[1].Value)
	}
	return err
}
