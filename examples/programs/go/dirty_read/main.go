// Copies `orders`, which are written in transactions, to `invoices` as the group `billing`. Promise: at least once.
//
// Mistake: it keeps the default isolation level, read_uncommitted, and so bills orders that were aborted.
package main

import (
	"context"
	"log"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"programs/billing"
)

func main() {
	ctx := context.Background()
	options := billing.Options(kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())
	if slices.Contains(os.Args, "--fixed") {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client, err := kgo.NewClient(options...)
	billing.Must(err)
	for {
		orders := billing.Records(client.PollFetches(ctx))
		billing.Must(client.ProduceSync(ctx, billing.Invoices(orders)...).FirstErr())
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			log.Print("not committed: ", err) // The next owner reads these records again.
		}
		client.AllowRebalance()
	}
}
