// Exactly once: a transaction for the records of a partition that have arrived, with the member's generation.
package main

import (
	"context"
	"os"
	"sync"

	"clients/service"
	"github.com/IBM/sarama"
)

func main() { service.Run(copyOrders) }

func copyOrders(ctx context.Context, brokers []string) error {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Producer.Transaction.ID = "billing-" + os.Getenv("WAVETANK_INSTANCE")
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Net.MaxOpenRequests = 1
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	group, err := sarama.NewConsumerGroup(brokers, "billing", config)
	if err != nil {
		return err
	}
	defer group.Close()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	for ctx.Err() == nil {
		if err := group.Consume(ctx, []string{"orders"}, &biller{producer: producer, fail: fail}); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

type biller struct {
	// Each partition has a goroutine, and the producer has one transaction at a time.
	turn     sync.Mutex
	producer sarama.SyncProducer
	// Ends the session and both clients. The next producer settles the open transaction.
	fail context.CancelCauseFunc
}

func (*biller) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*biller) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (b *biller) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case <-session.Context().Done():
			return nil
		case first, isOpen := <-claim.Messages():
			if !isOpen {
				return nil
			}
			orders := []*sarama.ConsumerMessage{first}
			for range len(claim.Messages()) {
				if order, isOpen := <-claim.Messages(); isOpen {
					orders = append(orders, order)
				}
			}
			b.turn.Lock()
			if session.Context().Err() == nil {
				if err := b.bill(session, orders); err != nil {
					b.fail(err)
				}
			}
			b.turn.Unlock()
		}
	}
}

func (b *biller) bill(session sarama.ConsumerGroupSession, orders []*sarama.ConsumerMessage) error {
	var invoices []*sarama.ProducerMessage
	for _, order := range orders {
		invoices = append(invoices, &sarama.ProducerMessage{
			Topic: "invoices", Key: sarama.ByteEncoder(order.Key), Value: sarama.ByteEncoder(order.Value),
		})
	}
	if err := b.producer.BeginTxn(); err != nil {
		return err
	}
	if err := b.producer.SendMessages(invoices); err != nil {
		return err
	}
	member := sarama.NewConsumerGroupMetadataFromSession(session, "billing", nil)
	if err := b.producer.AddMessageToTxnWithGroupMetadata(orders[len(orders)-1], member, nil); err != nil {
		return err
	}
	return b.producer.CommitTxn()
}
