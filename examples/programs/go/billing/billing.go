// Package billing has what the programs that copy `orders` to `invoices` share.
package billing

import (
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Options are those of a member of the group `billing`, and more.
func Options(more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.SessionTimeout(6 * time.Second),
		kgo.HeartbeatInterval(time.Second),
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.FetchMaxWait(500 * time.Millisecond),
	}, more...)
}

// Records returns the records of a poll, and logs its errors, from which the client recovers by itself.
func Records(fetches kgo.Fetches) []*kgo.Record {
	fetches.EachError(func(topic string, partition int32, err error) { log.Print(topic, "/", partition, ": ", err) })
	return fetches.Records()
}

// Invoices returns an invoice for each order, with its key and value.
func Invoices(orders []*kgo.Record) (invoices []*kgo.Record) {
	for _, order := range orders {
		invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value})
	}
	return invoices
}

// Must ends the process after an error. The next one goes on at the committed offsets.
func Must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
