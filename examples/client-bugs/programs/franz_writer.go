// Writes orders in transactions of four. It ends if one fails.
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

	"github.com/twmb/franz-go/pkg/kgo"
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
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.TransactionalID("shop-"+os.Getenv("WAVETANK_INSTANCE")),
		kgo.DefaultProduceTopic("orders"),
		kgo.AllowAutoTopicCreation(),
	)
	check(err)
	defer client.Close()
	for first := time.Now().UnixMicro(); running.Err() == nil; first += 4 {
		check(client.BeginTransaction())
		for id := first; id < first+4; id++ {
			record := kgo.KeyStringRecord(fmt.Sprint(id), fmt.Sprintf(`{"id": %d}`, id))
			check(client.ProduceSync(context.Background(), record).FirstErr())
			time.Sleep(40 * time.Millisecond)
		}
		check(client.EndTransaction(context.Background(), kgo.TryCommit))
		for id := first; id < first+4; id++ {
			fmt.Println("stored", id)
		}
	}
}
