// Writes orders idempotently, with a minute of retries. It ends if the client gives a record up.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/IBM/sarama"
)

func check(err error) {
	if err != nil {
		log.Fatal("program gives up: ", err)
	}
}

func main() {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	config := sarama.NewConfig()
	config.Version = sarama.V2_8_0_0
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Retry.Max = 120
	config.Producer.Retry.Backoff = 500 * time.Millisecond
	config.Producer.Return.Successes = true
	config.Metadata.Retry.Max = 60
	config.Metadata.Retry.Backoff = time.Second
	producer, err := sarama.NewAsyncProducer(brokers, config)
	check(err)
	go func() {
		for id := time.Now().UnixMicro(); running.Err() == nil; id++ {
			producer.Input() <- &sarama.ProducerMessage{
				Topic: "orders",
				Key:   sarama.StringEncoder(fmt.Sprint(id)),
				Value: sarama.StringEncoder(fmt.Sprintf(`{"id": %d}`, id)),
			}
			time.Sleep(50 * time.Millisecond)
		}
		producer.AsyncClose()
	}()
	go func() {
		for failure := range producer.Errors() {
			check(failure)
		}
	}()
	for record := range producer.Successes() {
		fmt.Println("stored", record.Key)
	}
}
