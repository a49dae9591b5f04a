// franz-go, a client in pure Go that shares no code with the others. See scripts/check/interop.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const count = 50

var (
	seeds   []string
	nodes   int
	login   []kgo.Opt
	admin   *kadm.Client
	patient context.Context // of the current step
	answers = bufio.NewReader(os.Stdin)
	names   = []string{"none", "gzip", "snappy", "lz4", "zstd"}
	codecs  = map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
)

func step(feature string, work func() error) {
	ctx, end := context.WithTimeout(context.Background(), 120*time.Second)
	defer end()
	patient = ctx
	outcome, detail := "ok", ""
	if err := work(); err != nil {
		outcome, detail = "FAIL", strings.Join(strings.Fields(err.Error()), " ")
	}
	fmt.Printf("%s\t%s\t%s\n", feature, outcome, detail)
}

func client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(seeds...)}, login, options)...)
	if err != nil {
		panic(err)
	}
	return c
}

// until waits until a broker has learnt of a change that the controller has made.
func until(good func() error) error {
	var err error
	for range 100 {
		if err = good(); err == nil {
			return nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

func create(topic string, partitions int32, configs map[string]*string) error {
	_, err := admin.CreateTopic(patient, partitions, int16(min(3, nodes)), configs, topic)
	return err
}

func values(topic string, count int) []*kgo.Record {
	var records []*kgo.Record
	for number := range count {
		records = append(records, &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%s %d again and again and again", topic, number)})
	}
	return records
}

func produce(records []*kgo.Record, options ...kgo.Opt) error {
	c := client(options...)
	defer c.Close()
	return c.ProduceSync(patient, records...).FirstErr()
}

func consume(topic string, count int, partitions int32, options ...kgo.Opt) ([]*kgo.Record, error) {
	from := map[int32]kgo.Offset{}
	for partition := range partitions {
		from[partition] = kgo.NewOffset().At(0)
	}
	c := client(append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}))...)
	defer c.Close()
	var records []*kgo.Record
	for len(records) < count {
		fetches := c.PollFetches(patient)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("%d of %d came: %w", len(records), count, err)
		}
		records = append(records, fetches.Records()...)
	}
	return records, nil
}

func same(topic string, count int) error {
	back, err := consume(topic, count, 1)
	if err != nil {
		return err
	}
	for at, wanted := range values(topic, count) {
		if !bytes.Equal(back[at].Value, wanted.Value) {
			return fmt.Errorf("%s: %q where %q should be", topic, back[at].Value, wanted.Value)
		}
	}
	return nil
}

func thereAndBack(topic string, count int, options ...kgo.Opt) error {
	return errors.Join(produce(values(topic, count), options...), same(topic, count))
}

func metadata() error {
	found, err := admin.BrokerMetadata(patient)
	if err == nil && len(found.Brokers) != nodes {
		err = fmt.Errorf("%d brokers", len(found.Brokers))
	}
	return err
}

func partitions(topic string, wanted int) error {
	return until(func() error {
		found, err := admin.ListTopics(patient, topic)
		if err == nil && len(found[topic].Partitions) != wanted {
			err = fmt.Errorf("%s has %d partitions", topic, len(found[topic].Partitions))
		}
		return err
	})
}

func topics() error {
	for _, codec := range names {
		if err := create("x-franz-go-"+codec, 1, nil); err != nil {
			return err
		}
	}
	return errors.Join(create("franz-go", 3, nil), partitions("franz-go", 3))
}

func headers() error {
	headers := []kgo.RecordHeader{{Key: "origin", Value: []byte("interop")}, {Key: "null"}, {Key: "origin", Value: []byte{}}}
	record := kgo.Record{Topic: "franz-go-headers", Key: []byte("k"), Headers: headers}
	if err := errors.Join(create(record.Topic, 1, nil), produce([]*kgo.Record{&record})); err != nil {
		return err
	}
	back, err := consume(record.Topic, 1, 1)
	if err != nil {
		return err
	}
	equal := func(a, b kgo.RecordHeader) bool {
		return a.Key == b.Key && bytes.Equal(a.Value, b.Value) && (a.Value == nil) == (b.Value == nil)
	}
	if got := back[0]; !slices.EqualFunc(got.Headers, headers, equal) || string(got.Key) != "k" || got.Value != nil {
		return fmt.Errorf("%v, key %q, value %v", got.Headers, got.Key, got.Value)
	}
	return nil
}

func timestamps() error {
	then, appended := time.UnixMilli(1_700_000_000_123), "LogAppendTime"
	before := time.Now().Add(-time.Millisecond)
	err := errors.Join(
		create("franz-go-times", 1, nil),
		create("franz-go-appended", 1, map[string]*string{"message.timestamp.type": &appended}),
		produce([]*kgo.Record{{Topic: "franz-go-times", Timestamp: then}, {Topic: "franz-go-appended", Timestamp: then}}),
	)
	if err != nil {
		return err
	}
	created, err := consume("franz-go-times", 1, 1)
	if err != nil || !created[0].Timestamp.Equal(then) {
		return fmt.Errorf("another create time, or %w", err)
	}
	stamped, err := consume("franz-go-appended", 1, 1)
	if err != nil || stamped[0].Timestamp.Before(before) || stamped[0].Attrs.TimestampType() != 1 {
		return fmt.Errorf("no append time, or %w", err)
	}
	return nil
}

func big() error {
	limit, payload := "8000000", bytes.Repeat([]byte("0123456789abcdef"), 300_000)
	record := func() *kgo.Record { return &kgo.Record{Topic: "franz-go-big", Value: payload} }
	large := []kgo.Opt{kgo.ProducerBatchMaxBytes(8_000_000), kgo.ProducerBatchCompression(kgo.NoCompression())}
	err := errors.Join(
		create("franz-go-big", 1, map[string]*string{"max.message.bytes": &limit}), create("franz-go-small", 1, nil),
		produce([]*kgo.Record{record(), record()}, large...),
	)
	if err != nil {
		return err
	}
	back, err := consume("franz-go-big", 2, 1, kgo.FetchMaxPartitionBytes(1000))
	if err != nil || !bytes.Equal(back[0].Value, payload) || !bytes.Equal(back[1].Value, payload) {
		return fmt.Errorf("other bytes, or %w", err)
	}
	err = produce([]*kgo.Record{{Topic: "franz-go-small", Value: payload}}, large...)
	if !errors.Is(err, kerr.MessageTooLarge) {
		return fmt.Errorf("5 MB where 1 MB is the limit: %v", err)
	}
	return nil
}

func many() error {
	const partitions = 200
	var records []*kgo.Record
	for partition := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "franz-go-many", Partition: partition, Value: fmt.Appendf(nil, "%d", partition)})
	}
	err := errors.Join(create("franz-go-many", partitions, nil), produce(records, kgo.RecordPartitioner(kgo.ManualPartitioner())))
	if err != nil {
		return err
	}
	back, err := consume("franz-go-many", partitions, partitions)
	for _, record := range back {
		if string(record.Value) != strconv.Itoa(int(record.Partition)) {
			return fmt.Errorf("%s in partition %d", record.Value, record.Partition)
		}
	}
	return err
}

// expect compares the offsets of a topic's first partition.
func expect(topic string, wanted int64, listed kadm.ListedOffsets, err error) error {
	if found, _ := listed.Lookup(topic, 0); err == nil && found.Offset != wanted {
		err = fmt.Errorf("offset %d of %s, not %d", found.Offset, topic, wanted)
	}
	return err
}

func offsets() error {
	const topic = "x-franz-go-none"
	first, err := admin.ListStartOffsets(patient, topic)
	if err = expect(topic, 0, first, err); err != nil {
		return err
	}
	last, err := admin.ListEndOffsets(patient, topic)
	return expect(topic, count, last, err)
}

func byTime() error {
	const topic = "franz-go-by-time"
	if err := create(topic, 1, nil); err != nil {
		return err
	}
	for _, at := range []int64{1000, 2000, 3000} {
		if err := produce([]*kgo.Record{{Topic: topic, Timestamp: time.UnixMilli(at)}}); err != nil {
			return err
		}
	}
	// For a time after the last record, kadm returns the end of the log.
	for at, offset := range map[int64]int64{0: 0, 1001: 1, 3001: 3} {
		found, err := admin.ListOffsetsAfterMilli(patient, at, topic)
		if err = expect(topic, offset, found, err); err != nil {
			return err
		}
	}
	found, err := admin.ListMaxTimestampOffsets(patient, topic)
	return expect(topic, 2, found, err)
}

func acks() error {
	return errors.Join(
		create("franz-go-acks", 1, nil),
		produce(values("franz-go-acks", 10), kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite()),
		produce(values("franz-go-acks", 10), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()),
		func() error { _, err := consume("franz-go-acks", 20, 1); return err }(),
	)
}

func configs() error {
	value := "1000000"
	change := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "retention.ms", Value: &value}}
	if _, err := admin.AlterTopicConfigs(patient, change, "franz-go"); err != nil {
		return err
	}
	is := func(wanted, name string, described kadm.ResourceConfigs, err error) error {
		if err != nil {
			return err
		}
		for _, config := range described[0].Configs {
			if config.Key == name && config.MaybeValue() == wanted {
				return nil
			}
		}
		return fmt.Errorf("%s is not %s", name, wanted)
	}
	if err := until(func() error {
		described, err := admin.DescribeTopicConfigs(patient, "franz-go")
		return is(value, "retention.ms", described, err)
	}); err != nil {
		return err
	}
	described, err := admin.DescribeBrokerConfigs(patient, 1)
	return is("1", "num.partitions", described, err)
}

func deleteRecords() error {
	const topic = "franz-go-cut"
	if err := errors.Join(create(topic, 1, nil), produce(values(topic, count))); err != nil {
		return err
	}
	cut := kadm.Offsets{}
	cut.AddOffset(topic, 0, 20, -1)
	if _, err := admin.DeleteRecords(patient, cut); err != nil {
		return err
	}
	first, err := admin.ListStartOffsets(patient, topic)
	return expect(topic, 20, first, err)
}

func deleteTopic() error {
	if _, err := admin.DeleteTopic(patient, "franz-go-cut"); err != nil {
		return err
	}
	return until(func() error {
		found, err := admin.ListTopics(patient)
		if err == nil && found.Has("franz-go-cut") {
			err = errors.New("it is still there")
		}
		return err
	})
}

// ask asks for a node to be killed or started, and waits until that is done.
func ask(what string, node int32) {
	fmt.Printf("!%s %d\n", what, node)
	answers.ReadString('\n')
}

func leaderKilled() error {
	const topic = "franz-go-killed"
	if err := errors.Join(create(topic, 1, nil), partitions(topic, 1)); err != nil {
		return err
	}
	found, err := admin.ListTopics(patient, topic)
	if err != nil {
		return err
	}
	leader := found[topic].Partitions[0].Leader
	c := client(kgo.ProducerLinger(5 * time.Millisecond))
	var lock sync.Mutex
	acknowledged, sent := map[string]int{}, 0
	load := func(span time.Duration) {
		for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
			c.Produce(context.Background(), &kgo.Record{Topic: topic, Value: []byte(strconv.Itoa(sent))}, func(r *kgo.Record, failed error) {
				lock.Lock()
				defer lock.Unlock()
				acknowledged[string(r.Value)] = 0
				err = errors.Join(err, failed)
			})
			sent++
		}
	}
	load(time.Second)
	ask("kill", leader)
	load(6 * time.Second)
	ask("start", leader)
	load(time.Second)
	err = errors.Join(c.Flush(patient), err)
	c.Close()
	if err != nil {
		return err
	}
	back, err := consume(topic, sent, 1)
	for _, record := range back {
		acknowledged[string(record.Value)]++
	}
	for value, times := range acknowledged {
		if times != 1 {
			return fmt.Errorf("record %s is there %d times", value, times)
		}
	}
	return err
}

// drain reads with all members in turn, and commits, until every value has come and the group's offsets count all.
func drain(members []*kgo.Client, group string, missing map[string]bool, committed int64) (int, error) {
	came, last := 0, error(nil)
	for patient.Err() == nil {
		for _, member := range members {
			short, end := context.WithTimeout(patient, 300*time.Millisecond)
			for _, record := range member.PollFetches(short).Records() {
				came++
				delete(missing, string(record.Value))
			}
			end()
			// An error means that the group rebalances, or has no coordinator at present.
			soon, end := context.WithTimeout(patient, 5*time.Second)
			member.CommitUncommittedOffsets(soon)
			end()
		}
		found, err := offsetsOf(group)
		if len(missing) == 0 && found == committed {
			return came, nil
		}
		last = fmt.Errorf("%d are missing, %d of %d committed: %w", len(missing), found, committed, err)
	}
	return came, last
}

// newcomer knows no coordinator and has no connection yet. An older client keeps asking a coordinator that has died.
func newcomer() *kadm.Client {
	return kadm.NewClient(client())
}

func offsetsOf(group string) (int64, error) {
	asker := newcomer()
	defer asker.Close()
	found, err := asker.FetchOffsets(patient, group)
	var sum int64
	found.Each(func(offset kadm.OffsetResponse) { sum += max(0, offset.At) })
	return sum, err
}

func member(group string) *kgo.Client {
	return client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(group), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
}

func sent(topic string, from, to int) map[string]bool {
	all := map[string]bool{}
	for _, record := range values(topic, to)[from:] {
		all[string(record.Value)] = true
	}
	return all
}

func group() error {
	const topic = "franz-go-group"
	if err := errors.Join(create(topic, 6, nil), produce(values(topic, 300))); err != nil {
		return err
	}
	members := []*kgo.Client{member(topic), member(topic)}
	_, err := drain(members, topic, sent(topic, 0, 300), 300)
	for _, member := range members {
		member.Close()
	}
	late := member(topic)
	defer late.Close()
	short, end := context.WithTimeout(patient, 3*time.Second)
	defer end()
	if again := late.PollFetches(short).NumRecords(); again > 0 {
		err = errors.Join(err, fmt.Errorf("%d records came twice", again))
	}
	return err
}

func groupOffsets() error {
	const topic = "franz-go-group"
	back := kadm.Offsets{}
	back.AddOffset(topic, 0, 1, -1)
	if err := admin.CommitAllOffsets(patient, topic, back); err != nil {
		return err
	}
	if _, err := admin.DeleteGroup(patient, topic); err != nil {
		return err
	}
	left, err := offsetsOf(topic)
	if left != 0 {
		err = fmt.Errorf("offsets are still there: %d", left)
	}
	return err
}

func coordinatorKilled() error {
	const topic = "franz-go-failover"
	if err := errors.Join(create(topic, 6, nil), produce(values(topic, 2000)[:1000])); err != nil {
		return err
	}
	members := []*kgo.Client{member(topic), member(topic)}
	defer members[0].Close()
	defer members[1].Close()
	if _, err := drain(members, topic, sent(topic, 0, 1000), 1000); err != nil {
		return err
	}
	asker := newcomer()
	defer asker.Close()
	described, err := asker.DescribeGroups(patient, topic)
	if err != nil {
		return err
	}
	coordinator := described[topic].Coordinator.NodeID
	ask("kill", coordinator)
	if err := produce(values(topic, 2000)[1000:]); err != nil {
		return err
	}
	_, err = drain(members, topic, sent(topic, 1000, 2000), 2000)
	ask("start", coordinator)
	return err
}

func main() {
	arguments := os.Args[1:]
	read, secured := arguments[0] == "read", arguments[0] == "secure"
	if read || secured {
		arguments = arguments[1:]
	}
	seeds = strings.Split(arguments[0], ",")
	admin = kadm.NewClient(client())
	if read {
		for _, writer := range strings.Split(arguments[1], ",") {
			step(writer, func() error {
				var err error
				for _, codec := range names {
					err = errors.Join(err, same("x-"+writer+"-"+codec, count))
				}
				return err
			})
		}
		return
	}
	nodes, _ = strconv.Atoi(arguments[1])
	if secured {
		step("secure", secure)
		return
	}
	plain := kgo.ProducerBatchCompression(kgo.NoCompression())
	step("metadata", metadata)
	step("topics", topics)
	step("produce", func() error { return produce(values("x-franz-go-none", count), kgo.DisableIdempotentWrite(), plain) })
	step("consume", func() error { return same("x-franz-go-none", count) })
	for _, codec := range names[1:] {
		step(codec, func() error {
			return thereAndBack("x-franz-go-"+codec, count, kgo.ProducerBatchCompression(codecs[codec]))
		})
	}
	step("headers", headers)
	step("timestamps", timestamps)
	step("big messages", big)
	step("many partitions", many)
	step("offsets", offsets)
	step("offset by time", byTime)
	step("acks 0 and 1", acks)
	step("idempotent", func() error {
		return errors.Join(create("franz-go-idempotent", 1, nil), thereAndBack("franz-go-idempotent", 2000))
	})
	step("configs", configs)
	step("more partitions", func() error {
		_, err := admin.UpdatePartitions(patient, 6, "franz-go")
		return errors.Join(err, partitions("franz-go", 6))
	})
	step("delete records", deleteRecords)
	step("delete topic", deleteTopic)
	step("group", group)
	step("group offsets", groupOffsets)
	step("transactions", transactions)
	if nodes > 1 {
		step("leader killed", leaderKilled)
		step("coordinator killed", coordinatorKilled)
	}
}
