// Exactly once, with a GroupTransactSession, which aborts and goes back by itself after a rebalance.
package main

import (
	"context"
	"log"
	"os"

	"clients/service"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() { service.Run(copyOrders) }

func copyOrders(ctx context.Context, brokers []string) error {
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(brokers...),
		kgo.DisableClientMetrics(),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.TransactionalID("billing-"+os.Getenv("WAVETANK_INSTANCE")),
	)
	if err != nil {
		return err
	}
	defer session.Close()
	// A transaction that is cancelled while it ends has an unknown outcome.
	uncancelled := context.WithoutCancel(ctx)
	for ctx.Err() == nil {
		fetches := session.PollFetches(ctx)
		fetches.EachError(func(topic string, partition int32, err error) {
			log.Printf("fetch of %s/%d: %v", topic, partition, err)
		})
		if fetches.Empty() {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		sent := kgo.AbortingFirstErrPromise(session.Client())
		fetches.EachRecord(func(order *kgo.Record) {
			invoice := &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value}
			session.Produce(uncancelled, invoice, sent.Promise())
		})
		if err := sent.Err(); err != nil {
			log.Print("aborting after: ", err)
		}
		if _, err := session.End(uncancelled, sent.Err() == nil); err != nil {
			return err
		}
	}
	return nil
}
