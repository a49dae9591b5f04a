// Three brokers of franz-go's kfake, with the users admin and team. The arguments are the password and the ports.
package main

import (
	"log"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kfake"
)

func main() {
	password := os.Args[1]
	var ports []int
	for _, word := range os.Args[2:] {
		port, err := strconv.Atoi(word)
		if err != nil {
			log.Fatal(err)
		}
		ports = append(ports, port)
	}
	admin := kfake.Superuser("PLAIN", "admin", password)
	team := kfake.User("PLAIN", "team", password)
	if _, err := kfake.NewCluster(kfake.Ports(ports...), kfake.EnableSASL(), kfake.EnableACLs(), admin, team); err != nil {
		log.Fatal(err)
	}
	select {}
}
