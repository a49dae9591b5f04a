// Copies `orders` to `invoices` as the group `billing`, in transactions. Promise: exactly once.
//
// Mistake: only the output is in the transaction. The offsets are committed after it.
package main

import (
	"context"
	"log"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"programs/billing"
)

func main() {
	ctx := context.Background()
	session, err := kgo.NewGroupTransactSession(billing.Options(
		kgo.TransactionalID("billing-"+os.Getenv("WAVETANK_INSTANCE")),
		kgo.TransactionTimeout(10*time.Second),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	)...)
	billing.Must(err)
	client := session.Client()
	for {
		orders := billing.Records(session.PollFetches(ctx))
		if len(orders) == 0 {
			continue
		}
		billing.Must(session.Begin())
		billing.Must(session.ProduceSync(ctx, billing.Invoices(orders)...).FirstErr())
		if slices.Contains(os.Args, "--fixed") {
			// After a rebalance this aborts, and goes back to the committed offsets.
			_, err = session.End(ctx, kgo.TryCommit)
			billing.Must(err)
			continue
		}
		billing.Must(client.EndTransaction(ctx, kgo.TryCommit))
		if err := client.CommitRecords(ctx, orders...); err != nil {
			log.Print("not committed: ", err)
		}
	}
}
