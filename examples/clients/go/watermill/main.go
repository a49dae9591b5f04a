// At least once: the router acknowledges an order when its invoice is published, and otherwise gets it again.
package main

import (
	"context"

	"clients/service"
	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	"github.com/ThreeDotsLabs/watermill/message"
)

func main() { service.Run(copyOrders) }

func copyOrders(ctx context.Context, brokers []string) error {
	logger := watermill.NewStdLogger(false, false)
	reading := kafka.DefaultSaramaSubscriberConfig()
	reading.Consumer.Offsets.Initial = sarama.OffsetOldest
	reading.Consumer.IsolationLevel = sarama.ReadCommitted
	subscriber, err := kafka.NewSubscriber(kafka.SubscriberConfig{
		Brokers: brokers, ConsumerGroup: "billing", Unmarshaler: kafka.DefaultMarshaler{},
		OverwriteSaramaConfig: reading,
	}, logger)
	if err != nil {
		return err
	}
	defer subscriber.Close()

	writing := kafka.DefaultSaramaSyncPublisherConfig()
	writing.Producer.RequiredAcks = sarama.WaitForAll
	writing.Producer.Idempotent = true
	writing.Net.MaxOpenRequests = 1
	publisher, err := kafka.NewPublisher(kafka.PublisherConfig{
		Brokers: brokers, Marshaler: kafka.DefaultMarshaler{}, OverwriteSaramaConfig: writing,
	}, logger)
	if err != nil {
		return err
	}
	defer publisher.Close()

	router, err := message.NewRouter(message.RouterConfig{}, logger)
	if err != nil {
		return err
	}
	router.AddHandler("bill", "orders", subscriber, "invoices", publisher, bill)
	return router.Run(ctx)
}

func bill(order *message.Message) ([]*message.Message, error) {
	return []*message.Message{message.NewMessage(watermill.NewUUID(), order.Payload)}, nil
}
