// Package service has what the Go programs share.
package service

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// Run calls work until SIGTERM. Each call makes new clients, and so begins at the committed offsets.
func Run(work func(ctx context.Context, brokers []string) error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	for {
		err := work(ctx, strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ","))
		if ctx.Err() != nil {
			return
		}
		log.Print("new clients after: ", err)
		time.Sleep(time.Second)
	}
}
