// At least once: fetch, write to all replicas, then commit. The Writer has neither idempotence nor transactions.
package main

import (
	"context"
	"errors"
	"log"
	"time"

	"clients/service"
	"github.com/segmentio/kafka-go"
)

func main() { service.Run(copyOrders) }

func copyOrders(ctx context.Context, brokers []string) error {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: brokers, GroupID: "billing", Topic: "orders", IsolationLevel: kafka.ReadCommitted,
		ErrorLogger: log.Default(), WatchPartitionChanges: true,
	})
	defer reader.Close()
	writer := &kafka.Writer{
		Addr: kafka.TCP(brokers...), Topic: "invoices", RequiredAcks: kafka.RequireAll, ErrorLogger: log.Default(),
		AllowAutoTopicCreation: true,
	}
	defer writer.Close()
	for {
		orders, err := fetchBatch(ctx, reader)
		if err != nil {
			return err
		}
		if len(orders) == 0 {
			continue
		}
		var invoices []kafka.Message
		for _, order := range orders {
			invoices = append(invoices, kafka.Message{Key: order.Key, Value: order.Value})
		}
		if err := writer.WriteMessages(ctx, invoices...); err != nil {
			return err
		}
		if err := reader.CommitMessages(ctx, orders...); err != nil {
			return err
		}
	}
}

// fetchBatch collects records for a while, because each write waits up to a second for its batch to fill.
func fetchBatch(ctx context.Context, reader *kafka.Reader) ([]kafka.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	var orders []kafka.Message
	for {
		order, err := reader.FetchMessage(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			return orders, nil
		}
		if err != nil {
			return nil, err
		}
		orders = append(orders, order)
	}
}
