package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func contents(path string) []byte {
	data, err := os.ReadFile(path)
	if err != nil {
		panic(err)
	}
	return data
}

// become sets the login of the clients that are made from now on.
func become(who string) {
	properties := map[string]string{}
	for line := range strings.Lines(string(contents(filepath.Join(os.Getenv("NODES_DIR"), who+".librdkafka.properties")))) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		properties[name] = value
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(contents(properties["ssl.ca.location"]))
	user, password := properties["sasl.username"], properties["sasl.password"]
	mechanism := scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	if properties["sasl.mechanism"] == "PLAIN" {
		mechanism = plain.Auth{User: user, Pass: password}.AsMechanism()
	}
	login = []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}), kgo.SASL(mechanism)}
}

func refused(expected, got error) error {
	if errors.Is(got, expected) {
		return nil
	}
	return fmt.Errorf("expected %q, got %v", expected, got)
}

func secure() error {
	const topic = "franz-go-secure"
	become("admin")
	admin = kadm.NewClient(client())
	if err := errors.Join(create(topic, 1, nil), thereAndBack(topic, count)); err != nil {
		return err
	}
	become("guest")
	denied := produce(values(topic, 1), kgo.DisableIdempotentWrite())
	become("wrong")
	wrong := client()
	defer wrong.Close()
	return errors.Join(refused(kerr.TopicAuthorizationFailed, denied), refused(kerr.SaslAuthenticationFailed, wrong.Ping(patient)))
}
